// Tiered storage after long pauses, and with a wall clock that was wrong.
import assert from 'node:assert/strict'
import { type TieredIncident, tieredIncident } from './tiered-incident.ts'

const DAY_MS = 86_400_000
const THREE = { brokers: 3 }

async function pause(steps: TieredIncident, days: number): Promise<void> {
  steps.cluster.sim.jumpWallClocks(days * DAY_MS)
  await steps.advance(1000)
}

async function assertAllServe(steps: TieredIncident, fetchOffset = 0): Promise<void> {
  await steps.until(() => steps.state().isr.length === 3)
  await steps.write(11)
  await steps.offloaded(1, 2, 3)
  for (const id of [1, 2, 3]) await steps.assertServes(id, fetchOffset)
}

tieredIncident('tiered records outlast every kind of pause, until their retention ends', THREE, async (steps) => {
  await steps.createTiered([1, 2, 3], { 'retention.ms': String(150 * DAY_MS) })
  await steps.write(25)
  await pause(steps, 40)
  await assertAllServe(steps)

  await steps.stop(1)
  await steps.write(25)
  await pause(steps, 40)
  await steps.start(1)
  await assertAllServe(steps)

  const { node } = steps.cluster.brokers[steps.state().leader - 1]
  await steps.write(11)
  node.suspend()
  await pause(steps, 3)
  await steps.until(() => steps.state().isr.length === 2)
  node.resume()
  await assertAllServe(steps)

  for (const { node } of steps.cluster.brokers) node.kill()
  await pause(steps, 40)
  for (const broker of steps.cluster.brokers) broker.boot(broker.node.restart())
  await steps.until(() => steps.cluster.brokers.every(({ isUp }) => isUp))
  await assertAllServe(steps)

  // Only the first 25 records are 150 days old. Their last segment was closed before any later record arrived.
  await pause(steps, 30)
  await assertAllServe(steps, 25)
  assert.equal(steps.stored()[0], 25)
})

tieredIncident('a month without the store expires no local record that has no copy', {}, async (steps) => {
  await steps.createTiered([1], { 'local.retention.ms': String(DAY_MS) })
  await steps.write(15)
  await steps.offloaded(1)
  steps.store.conditions.isAway = true
  await steps.write(25)
  await pause(steps, 40)
  assert.equal(steps.log(1).localLogStartOffset, 10)

  steps.store.conditions.isAway = false
  await steps.until(() => steps.log(1).localLogStartOffset === 40)
  await steps.assertServes(1)
})

tieredIncident('a copy from a month ago is read again before its local segment is deleted', {}, async (steps) => {
  await steps.createTiered([1], { 'local.retention.bytes': '-1', 'local.retention.ms': String(30 * DAY_MS) })
  await steps.write(25)
  await steps.until(() => steps.log(1).state.copiedEndOffset === 20)
  steps.store.segments.delete(steps.storedAt(0).segment.segmentId)
  await pause(steps, 40)

  await steps.until(() => steps.log(1).localLogStartOffset === 25)
  await steps.assertServes(1)
})

tieredIncident('a follower whose clock is 40 days ahead expires no remote record', THREE, async (steps) => {
  await steps.createTiered([1, 2, 3], { 'retention.ms': String(7 * DAY_MS) })
  await steps.write(25)
  await steps.offloaded(1, 2, 3)
  const { node } = steps.cluster.brokers[2]
  node.clockOffsetMs += 40 * DAY_MS
  await steps.write(25)
  await steps.advance(2000)
  node.clockOffsetMs -= 40 * DAY_MS
  await assertAllServe(steps)
})
