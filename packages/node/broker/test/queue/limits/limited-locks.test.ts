// Lock requests in a queue with a concurrency.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ZERO_UUID } from '@odradek/base'
import { LockAction, LockResult } from '@odradek/protocol'
import { SharePartition, type SharePartitionOptions } from '../../../src/share/share-partition.ts'
import { createWorld } from '../../support/virtual-node.ts'

test('a lost lock is reclaimed only if its place is free, and a pause does not end a running job', async () => {
  const world = createWorld()
  const log = { logStartOffset: 0, logEndOffset: 2, leaderEpochs: [{ epoch: 0, startOffset: 0 }] }
  const partition = new SharePartition({
    world,
    groupId: 'sms.jobs',
    partition: { leaderEpoch: 0, leaderEpochAgeMs: Infinity, log },
    store: { read: async () => ({ errorCode: 0, state: { stateEpoch: 0, startOffset: 0, batches: [] } }) },
    settings: () => ({ recordsMax: 2000, deliveriesMax: 5, lockDurationMs: 30_000, canRenew: true }),
    limiter: { settings: { concurrency: 1 }, decide: () => ({ count: 0, heldBy: 'pause' }) }
  } as unknown as SharePartitionOptions)
  const request = { topicId: ZERO_UUID, partition: 0, leaderEpoch: 0, action: LockAction.HOLD, attempts: 0 }
  const hold = (memberId: string, offset: number) => partition.serveLocks(memberId, [{ ...request, offset }])
  await world.advance(0)

  assert.deepEqual([await hold('a', 0), await hold('b', 1), await hold('a', 0)], [[1], [LockResult.NOT_HELD], [1]])
  partition.releaseUnseen('a')
  assert.deepEqual(await hold('b', 1), [1])
  partition.close()
})
