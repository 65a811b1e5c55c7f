// The order of a worker's fetches after jobs with ids have overtaken a backlog.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SharePartition, type SharePartitionOptions } from '../../src/share/share-partition.ts'
import { RecordState } from '../../src/share/shared-records.ts'
import { createWorld } from '../support/virtual-node.ts'

/** Loads a state in which every tenth offset from 100 on is finished, and the gap at 501 is shorter than the others. */
async function load(gapCount: number): Promise<SharePartition> {
  const world = createWorld()
  const batches = Array.from({ length: gapCount }, (_, at) => {
    const lastOffset = 100 + 10 * at
    const firstOffset = lastOffset === 510 ? 505 : lastOffset
    return { firstOffset, lastOffset, deliveryState: RecordState.ACKNOWLEDGED, deliveryCount: 1 }
  })
  const partition = new SharePartition({
    world,
    groupId: 'sync.jobs',
    partition: { leaderEpoch: 0, leaderEpochAgeMs: Infinity, log: { logStartOffset: 0 } },
    store: { read: async () => ({ errorCode: 0, state: { stateEpoch: 0, startOffset: 0, batches } }) },
    settings: () => ({ recordsMax: 2000, deliveriesMax: 5 })
  } as unknown as SharePartitionOptions)
  await world.advance(0)
  return partition
}

test('at the limit of gaps, a worker gets a released job first, and otherwise the shortest gap', async () => {
  const nothingReleased = { findPreferred: () => undefined }
  const below = await load(999)
  assert.deepEqual([below.gapCount, below.findNextWorkerOffset('m', nothingReleased)], [0, 0])

  const full = await load(1000)
  assert.deepEqual([full.gapCount, full.findNextWorkerOffset('m', nothingReleased)], [1000, 501])
  const released = { findPreferred: () => ({ firstOffset: 20_000, lastOffset: 20_000 }) }
  assert.equal(full.findNextWorkerOffset('m', released), 20_000)
})
