// What looks like damage and is none, and repairs among replicas that compaction has made different.
import assert from 'node:assert/strict'
import { encodeBatch } from '@odradek/protocol'
import { type Incident, incident } from './incident.ts'

const SMALL = { 'internal.segment.bytes': '400' }
const COMPACTED = {
  ...SMALL,
  'cleanup.policy': 'compact',
  'delete.retention.ms': '100',
  'min.cleanable.dirty.ratio': '0.01'
}
const settings = { 'log.cleaner.backoff.ms': '300', 'log.initial.task.delay.ms': '0' }
const segment = (offset: number) => `/data/orders-0/${String(offset).padStart(20, '0')}.log`
const logOf = (steps: Incident, id: number) => steps.replica(id)?.log ?? assert.fail(`broker ${id} has no log`)
const offsets = (steps: Incident, id: number) => steps.batches(id).map((batch) => Number.parseInt(batch, 10))

incident('a cluster starts anew after rm -rf /data/* and a format', { brokers: 3, isCombined: true }, async (steps) => {
  const { brokers, sim } = steps.cluster
  for (const { node } of brokers) node.kill()
  for (const broker of brokers) {
    const world = broker.node.restart()
    for (const name of await sim.complete(world.disk.readdir('/data')))
      if (!name.startsWith('.')) broker.node.storage.image.removeTree(`/data/${name}`)
    await sim.complete(broker.format())
    broker.boot(world)
  }
  await steps.until(() => brokers.every(({ isUp }) => isUp))
})

incident('a repair that loses its source brings no deleted key back', { brokers: 2, settings }, async (steps) => {
  const { sim } = steps.cluster
  await steps.stop(2)
  await steps.start(2, { 'log.cleaner.backoff.ms': '3600000' })
  await steps.create([[2, 1]], COMPACTED)
  for (const key of 'xabcde') await steps.commit([key])
  const leader = await steps.leader()
  leader.append(encodeBatch({ records: [{ key: 'x', value: null }], timestamp: 1 }), { origin: 'client', now: 1 })
  for (const key of 'fghijklm') await steps.commit([key]).then(() => sim.advance(400))
  assert.deepEqual(offsets(steps, 1).slice(0, 6), [1, 2, 3, 4, 5, 7])
  assert.equal(offsets(steps, 2)[0], 0)
  const read = leader.log.read.bind(leader.log)
  leader.log.read = (offset, options) => {
    if (offset === 4) {
      leader.log.read = read
      sim.network.partition(['broker1'], ['broker2'])
      sim.at(40_000, 'heal', () => sim.network.heal())
    }
    return read(offset, options)
  }
  await steps.stop(1)
  steps.storage(1).truncate(segment(0), 0)
  await steps.start(1)
  await steps.until(() => logOf(steps, 1).damage.repairCount > 0, 120_000)
  assert.equal(leader.log.read, read, 'the source was cut off')
  const repaired = offsets(steps, 1)
  assert.ok(repaired.includes(1) && (!repaired.includes(0) || repaired.includes(6)), `x is back in ${repaired}`)
})

incident('compaction in a later segment explains a gap before it', { brokers: 1 }, async (steps) => {
  await steps.create([[1]], SMALL)
  const { log } = await steps.leader()
  // A follower of Apache Kafka names a segment after its first batch, and has no cleaner offset for what it has copied.
  for (const baseOffsets of [[0, 1], [5, 8], [12]]) {
    log.roll(1, baseOffsets[0])
    for (const baseOffset of baseOffsets) {
      const batch = encodeBatch({ records: [{ value: 'v' }], timestamp: 1, baseOffset, partitionLeaderEpoch: 0 })
      assert.equal(log.append(batch, { origin: 'replication', now: 1, leaderEpoch: 0 }).errorCode, 0)
    }
  }
  await steps.stop(1)
  steps.storage(1).image.removeTree('/data/orders-0/odradek-segments')
  await steps.start(1)
  assert.deepEqual(offsets(steps, 1), [0, 1, 5, 8, 12])
  assert.deepEqual(logOf(steps, 1).damage.ranges, [])
})

incident('a follower notices a lost segment among gaps that it has copied', { brokers: 2, settings }, async (steps) => {
  await steps.create([[1]], COMPACTED)
  for (const key of 'axbxcxdxexfxgxhi') await steps.commit([key])
  await steps.until(() => !offsets(steps, 1).includes(11))
  await steps.configure('cleanup.policy', 'delete')
  await steps.reassign([1, 2])
  await steps.assertInSync([1, 2], 16)
  const { baseOffset } = logOf(steps, 2).state.segments[1]
  await steps.stop(2)
  steps.storage(2).image.removeTree(segment(baseOffset))
  await steps.start(2)
  await steps.until(() => logOf(steps, 2).damage.segments.length === 0)
  await steps.assertInSync([1, 2], 16)
})
