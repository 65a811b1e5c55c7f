import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Election } from '../src/election.ts'

test('voters that are down end an election only after another has refused', () => {
  const directoryId = 'AAAAAAAAAAAAAAAAAAAAAg'
  const voters = [1, 2, 3].map((id) => ({
    id,
    directoryId,
    endpoints: [],
    minSupportedVersion: 0,
    maxSupportedVersion: 1
  }))
  const election = new Election({ id: 1, directoryId })
  for (const id of [2, 3]) election.retry(id, 0, true)
  assert.equal(election.isLost(voters), false)
  election.count(2, false)
  assert.equal(election.isLost(voters), true)

  const split = new Election({ id: 1, directoryId }, 3)
  assert.equal(split.isLost(voters), false)
  split.count(2, false)
  assert.equal(split.isLost(voters), true, 'a split vote does not wait for the silent leader')
})
