import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NO_LEADER } from '../src/image/partition-registration.ts'
import { firstEpoch } from '../src/recovery/generation.ts'
import { recoveredImage } from '../src/recovery/recovered-image.ts'
import { TestController } from './controller/support.ts'

const GENERATION = 3

/** A partition with these replicas, after a quorum recovery that only node 3 has survived. */
function recoverPartition(replicas: number[]) {
  const controller = new TestController({ brokers: [1, 2, 3] })
  controller.createTopic('orders', { assignments: [replicas] })
  const image = recoveredImage(controller.image, { lost: [1, 2], generation: GENERATION, nowMs: 0 })
  return image.partition('orders', 0) ?? assert.fail('the partition is missing')
}

test('a recovered partition gets a leader epoch of the new generation', () => {
  assert.equal(recoverPartition([1, 2]).leaderEpoch, firstEpoch(GENERATION))
  assert.equal(recoverPartition([1, 3]).leaderEpoch, firstEpoch(GENERATION) + 1)
})

test('a recovery leaves no replica in sync or eligible, unless it is the only replica', () => {
  for (const { replicas, eligible } of [
    { replicas: [1, 2, 3], eligible: [] },
    { replicas: [3, 1], eligible: [] },
    { replicas: [3], eligible: [3] }
  ]) {
    const { leader, isr, elr, lastKnownElr } = recoverPartition(replicas)
    assert.deepEqual(
      { leader, isr, elr, lastKnownElr },
      { leader: NO_LEADER, isr: [], elr: eligible, lastKnownElr: eligible }
    )
  }
})
