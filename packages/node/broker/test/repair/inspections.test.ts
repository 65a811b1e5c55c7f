import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Repairs } from '../../src/repair/repairs.ts'
import { FIRST, namesWhere, openAll } from '../support/four-partitions.ts'
import { appendTo, written } from '../support/partitions.ts'
import { fail } from '../support/virtual-node.ts'

test('a log whose inspection fails does not keep the others from theirs', async (t) => {
  const { node, world, partitions } = await openAll()
  const repairs = new Repairs(node, node.replicas, () => undefined)
  const segments = partitions.map(({ log }) => log.state.activeSegment)
  t.mock.method(node.logs.node.world.disk, 'exists', fail)
  await written(partitions[0], appendTo(partitions[0], 'a'))
  for (const { log } of partitions) {
    log.damage.suspect(log.state.activeSegment)
    repairs.add(log)
  }
  await world.advance(250)
  assert.deepEqual(
    namesWhere(partitions, (_, at) => segments[at].isSuspect),
    [FIRST]
  )
})
