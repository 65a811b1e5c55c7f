// What looks like damage and is none, and repairs among replicas that compaction has made different.
import assert from 'node:assert/strict'
import {
  AclOperation,
  AclPermissionType,
  CreateAclsRequest,
  encodeBatch,
  PatternType,
  ResourceType
} from '@odradek/protocol'
import { tieredIncident } from '../../tiered/tiered-incident.ts'
import { type Incident, incident } from '../incident.ts'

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

/** Apache Kafka does this at its start. */
function removeDeletedFiles(steps: Incident, id: number): void {
  const storage = steps.storage(id)
  for (const path of storage.list()) if (path.endsWith('.deleted')) storage.image.removeTree(path)
}

/** Leaves the folder as a follower of Apache Kafka does, which names a segment after its first batch. */
async function returnFromApache(steps: Incident, segments: number[][], end: 'stop' | 'kill'): Promise<void> {
  const { log } = await steps.leader()
  for (const baseOffsets of segments) {
    log.roll(1, baseOffsets[0])
    for (const baseOffset of baseOffsets) {
      const records = [{ key: String(baseOffset), value: 'v' }]
      const batch = encodeBatch({ records, timestamp: 1, baseOffset, partitionLeaderEpoch: 0 })
      assert.equal(log.append(batch, { origin: 'replication', now: 1, leaderEpoch: 0 }).errorCode, 0)
    }
  }
  await steps.cluster.sim.advance(1_000)
  await steps[end](1)
  removeDeletedFiles(steps, 1)
  await steps.start(1)
  assert.deepEqual(offsets(steps, 1), segments.flat())
  assert.deepEqual(logOf(steps, 1).damage.ranges, [])
  await steps.stop(1).then(() => steps.start(1))
  assert.deepEqual(logOf(steps, 1).damage.ranges, [])
}

for (const [title, config, segments, end = 'stop'] of [
  ['gaps that another broker has made without moving the cleaner offset are no damage', COMPACTED, [[0], [1], [5]]],
  ['gaps that another broker has made before its crash are no damage', COMPACTED, [[0], [1], [5]], 'kill'],
  ['an inherited gap is no damage although nothing shows compaction', SMALL, [[0, 1], [5, 6], [7]]],
  ['compaction in a later segment explains a gap before it', SMALL, [[0, 1], [5, 8], [12]]],
  ['compaction in an earlier segment explains a gap after it', SMALL, [[0, 3], [7, 8], [12]]],
  ['compaction in the active segment explains a gap before it', SMALL, [[0], [5, 8]]]
] as [string, typeof SMALL, number[][], 'kill'?][])
  incident(title, { brokers: 1 }, async (steps) => {
    await steps.create([[1]], config)
    await returnFromApache(steps, segments, end)
  })

for (const policy of ['delete', 'compact'])
  incident(`a segment that went missing under another program is copied (${policy})`, { brokers: 3 }, async (steps) => {
    await steps.create([[1, 2, 3]], { ...SMALL, 'cleanup.policy': policy })
    for (const key of 'abcdefg') await steps.commit([key])
    await steps.stop(1)
    steps.storage(1).image.removeTree(segment(2))
    steps.storage(1).image.removeTree('/data/orders-0/odradek-segments')
    removeDeletedFiles(steps, 1)
    await steps.start(1)
    await steps.until(() => logOf(steps, 1).damage.repairCount > 0)
    await steps.assertInSync([1, 2, 3], 7)
  })

incident(
  'an inherited gap stays where another replica is only less compacted',
  { brokers: 2, settings },
  async (steps) => {
    await steps.stop(2)
    await steps.start(2, { 'log.cleaner.backoff.ms': '3600000' })
    await steps.create([[2, 1]], COMPACTED)
    for (const key of 'axbxcxdxe') await steps.commit([key])
    await steps.until(() => !offsets(steps, 1).includes(5))
    await steps.stop(1)
    removeDeletedFiles(steps, 1)
    await steps.start(1)
    const { damage } = logOf(steps, 1)
    assert.ok(damage.hasUnverifiedGaps)
    await steps.until(() => !damage.hasUnverifiedGaps)
    assert.deepEqual([damage.segments, damage.repairCount], [[], 0])
  }
)

incident('a repair prefers the copy that accounts for all its keys', { brokers: 3 }, async (steps) => {
  await steps.create([[2, 3, 1]], { ...SMALL, 'cleanup.policy': 'compact' })
  for (const key of 'abcdefghi') await steps.commit([key])
  await steps.assertInSync([1, 2, 3], 9)
  await steps.stop(1)
  const log = logOf(steps, 2)
  const read = log.read.bind(log)
  // Offsets 4 and 5 could have been tombstones for the keys at 2 and 3.
  log.read = (offset, options) => read(offset >= 2 && offset < 6 ? 6 : offset, { ...options, maxBytes: 200 })
  steps.storage(1).truncate(segment(4), 0)
  await steps.start(1)
  await steps.until(() => logOf(steps, 1).damage.repairCount > 0)
  assert.deepEqual(offsets(steps, 1), offsets(steps, 3))
})

for (const [lost, skipped] of [
  [0, 4],
  [4, 2]
])
  incident(`a repair at ${lost} takes no copy that skips a hole at ${skipped}`, { brokers: 3 }, async (steps) => {
    await steps.create([[2, 3, 1]], { ...SMALL, 'cleanup.policy': 'compact', 'min.insync.replicas': '1' })
    for (const key of 'abcdefghi') await steps.commit([key])
    await steps.assertInSync([1, 2, 3], 9)
    const intact = offsets(steps, 1)
    await steps.stop(1, 3)
    const log = logOf(steps, 2)
    const read = log.read.bind(log)
    // Apache Kafka reads on in the next segment when one is missing.
    log.read = (offset, options) => read(offset === skipped ? offset + 2 : offset, { ...options, maxBytes: 200 })
    steps.storage(1).truncate(segment(lost), 0)
    await steps.start(1)
    await steps.until(() => logOf(steps, 1).damage.stepsAside === 'never')
    assert.deepEqual(offsets(steps, 1), intact.toSpliced(lost, 2))
    assert.equal(steps.logged(/ERROR.*lacks records that are intact here/).length > 0, true)
    await steps.start(3)
    await steps.until(() => logOf(steps, 1).damage.repairCount > 0, 60_000)
    assert.deepEqual(offsets(steps, 1), intact)
  })

const AUTHORIZED = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': 'true'
}

incident('a repair needs no Read on the topic', { brokers: 2, settings: AUTHORIZED }, async (steps) => {
  await steps.create([[2, 1]], SMALL)
  for (const key of 'abcdef') await steps.commit([key])
  const acl = {
    resourceType: ResourceType.TOPIC,
    resourceName: 'orders',
    resourcePatternType: PatternType.LITERAL,
    principal: 'User:auditor',
    host: '*',
    operation: AclOperation.READ,
    permissionType: AclPermissionType.ALLOW
  }
  assert.equal((await steps.call('createAcls', CreateAclsRequest.create({ creations: [acl] }))).results[0].errorCode, 0)
  await steps.stop(1)
  steps.storage(1).truncate(segment(2), 0)
  await steps.start(1)
  await steps.until(() => logOf(steps, 1).damage.repairCount > 0)
  await steps.assertInSync([1, 2], 6)
})

const CHECKPOINTED = { ...settings, 'log.flush.offset.checkpoint.interval.ms': '500' }

tieredIncident(
  'tiered replicas heal what their recoveries have skipped',
  { brokers: 2, settings: CHECKPOINTED },
  async (steps) => {
    await steps.createTiered([1, 2], { 'flush.messages': '1', 'min.insync.replicas': '2' })
    // The transaction begins in the store, and broker 1 loses its marker.
    await steps.write(22, { kind: 'transactional', producerId: 7 })
    await steps.write(1, { kind: 'abort', producerId: 7 })
    await steps.write(4)
    await steps.offloaded(1, 2)
    await steps.advance(6_000)
    for (const { node } of steps.cluster.brokers) node.kill()
    for (const id of [1, 2]) steps.storage(id).flipBit(segment(20), id === 1 ? 300 : 100)
    for (const id of [1, 2]) await steps.start(id)
    await steps.until(() => steps.logged(/orders-0 was damaged.*is repaired/).length === 2, 90_000)
    await steps.until(() => steps.state().isr.length === 2)
    await steps.write(15)
    await steps.offloaded(1, 2)
    for (const id of [1, 2]) await steps.assertServes(id)
  }
)

incident('a first segment that is lost before the first checkpoint comes back', { brokers: 2 }, async (steps) => {
  await steps.create([[1, 2]], SMALL)
  for (const key of 'abcdef') await steps.commit([key])
  await steps.cluster.sim.complete(logOf(steps, 2).flush())
  await steps.kill(2)
  steps.storage(2).image.unlink(segment(0))
  await steps.start(2)
  await steps.cluster.sim.advance(5_000)
  assert.deepEqual(offsets(steps, 2), [0, 1, 2, 3, 4, 5])
})

tieredIncident(
  'so does that of a tiered log, if the snapshot of its producers is lost too',
  { brokers: 2 },
  async (steps) => {
    steps.store.conditions.isAway = true
    await steps.createTiered([1, 2])
    await steps.write(25)
    await steps.stop(2)
    for (const path of [segment(0), segment(10).replace('.log', '.snapshot')]) steps.storage(2).image.unlink(path)
    await steps.start(2)
    await steps.cluster.sim.advance(5_000)
    assert.equal(steps.log(2).localLogStartOffset, 0)
    await steps.assertServes(2)
  }
)

tieredIncident('a damaged leader epoch does not reach the store', { brokers: 2 }, async (steps) => {
  await steps.createTiered([1, 2])
  await steps.write(3)
  steps.storage(1).flipBit(segment(0), 13)
  await steps.write(12)
  await steps.offloaded(1)
  await steps.assertServes(1)
})
