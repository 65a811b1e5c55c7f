import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ZERO_UUID } from '@odradek/base'
import { LeaderSearch } from '../src/leader-search.ts'

test('voters that joined later are asked alongside the bootstrap servers, each address once a round', () => {
  const at = (port: number) => ({ name: 'CONTROLLER', host: 'localhost', port })
  const voters = [1, 2, 3].map((id) => ({
    id,
    directoryId: ZERO_UUID,
    endpoints: [at(id)],
    minSupportedVersion: 0,
    maxSupportedVersion: 1
  }))
  const search = new LeaderSearch([at(1)], () => 0)
  assert.deepEqual(
    Array.from({ length: 6 }, () => search.next(voters)?.endpoints[0].port),
    [2, 3, 1, 2, 3, 1]
  )
  const withoutSilent = Array.from({ length: 4 }, () => search.next(voters, [at(1)])?.endpoints[0].port)
  assert.deepEqual(withoutSilent, [2, 3, 2, 3])
})
