// Healing and repair after long pauses, and with a wall clock that was wrong.
import assert from 'node:assert/strict'
import { encodeBatch } from '@odradek/protocol'
import { type Incident, incident, ORDERS } from '../incident.ts'

const DAY_MS = 86_400_000
const HEAL_MS = 8000
const HEALING = { brokers: 3, settings: { 'odradek.heal.after.ms': String(HEAL_MS) } }
const SEGMENT = `/data/${ORDERS}-0/00000000000000000000.log`

function moveClocks({ cluster }: Incident, days: number): void {
  for (const node of cluster.sim.nodes()) node.clockOffsetMs += days * DAY_MS
}

incident('the time for which a whole cluster was stopped does not count towards healing', HEALING, async (steps) => {
  const { sim, servers } = steps.cluster
  await steps.create([[1, 2]])
  await steps.commit(['a', 'b'])
  await steps.stop(2)
  const running = servers.filter(({ node }) => node.isAlive)
  await steps.stop(1, 3)
  for (const { node } of running) node.kill()
  moveClocks(steps, 40)
  for (const server of running) server.boot(server.node.restart())
  await steps.until(() => running.every(({ isUp }) => isUp))

  moveClocks(steps, 40)
  await sim.advance(HEAL_MS / 2)
  assert.deepEqual(steps.state().replicas, [1, 2])

  // A clock that is set back does not delay healing either.
  moveClocks(steps, -40)
  await steps.until(() => steps.state().replicas.includes(3), 2 * HEAL_MS)
  await steps.assertInSync([1, 3], 2)
})

incident('healing keeps the last replica with the records, however long it is away', HEALING, async (steps) => {
  await steps.create([[1, 2]])
  await steps.stop(2)
  await steps.commit(['a', 'b'])
  await steps.stop(1)
  await steps.start(2)
  moveClocks(steps, 40)
  await steps.cluster.sim.advance(2 * HEAL_MS)
  assert.ok(steps.state().replicas.includes(1))

  await steps.start(1)
  await steps.assertInSync([1, 2], 2)
})

incident('a replica that decayed during a stop of 40 days is repaired', { brokers: 2 }, async (steps) => {
  await steps.create([[1, 2]], { 'internal.segment.bytes': '1024' })
  for (let count = 0; count < 12; count++) await steps.commit(['a'])
  await steps.assertInSync([1, 2], 12)
  await steps.stop(2)
  const intact = Buffer.from(steps.storage(2).peek(SEGMENT))
  steps.storage(2).misdirect(SEGMENT, { from: 0, to: 300, length: 20 })
  moveClocks(steps, 40)

  // The scrubber's pass is overdue, and starts without a request.
  await steps.start(2)
  await steps.until(() => steps.storage(2).peek(SEGMENT).equals(intact), 600_000)
  await steps.assertInSync([1, 2], 12)
})

const CLEANING = { brokers: 2, settings: { 'log.cleaner.backoff.ms': '200' } }
const COMPACTED = { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0', 'internal.segment.bytes': '1024' }

incident('a repair from a replica that missed removed tombstones is reported', CLEANING, async (steps) => {
  const write = async (prefix: string): Promise<void> => {
    for (let count = 0; count < 8; count++) await steps.commit([`${prefix}${count}`])
    await steps.cluster.sim.advance(1000)
  }
  // A lost end of a file cannot be patched in place, so the repair copies the whole log.
  const repair = async (): Promise<string[]> => {
    const { length } = steps.logged(/is repaired/)
    await steps.stop(1)
    steps.storage(1).truncate(SEGMENT, 200)
    await steps.start(1)
    if (!steps.cluster.brokers[1].isUp) await steps.start(2)
    await steps.until(() => steps.logged(/is repaired/).length > length && steps.state().isr.length === 2, 120_000)
    return steps.logged(/Keys that were deleted/)
  }
  await steps.create([[1, 2]], COMPACTED)
  await write('a')
  await steps.commit(['deleted'])
  await write('b')
  assert.deepEqual(await repair(), [], 'an in-sync replica has missed nothing')
  await steps.stop(2)

  const tombstone = encodeBatch({ records: [{ key: Buffer.from('deleted'), value: null }], timestamp: 1 })
  const leader = await steps.leader()
  leader.append(tombstone, { origin: 'client', now: 1 })
  await write('c')
  moveClocks(steps, 40)
  await write('d')
  assert.ok(!steps.logBytes(1).includes('deleted'), 'the tombstone is gone')
  assert.match(String(await repair()), /orders-0 .* broker 2, .* offset 17\b/)
})
