// Tiered storage in single situations, with exact expectations: offsets, retention, limits, damage, and Odradek's own
// features.
import assert from 'node:assert/strict'
import { createPrng, REMOTE_LOG_METADATA_TOPIC, randomUuid } from '@odradek/base'
import { Kafka } from '@odradek/client'
import { CONFIG_RESOURCE_TOPIC } from '@odradek/metadata'
import {
  AclOperation,
  AclPermissionType,
  CreateAclsRequest,
  DeleteTopicsRequest,
  ErrorCode,
  encodeBatch,
  FetchRequest,
  FetchResponse,
  IncrementalAlterConfigsRequest,
  iterateBatches,
  PatternType,
  ResourceType
} from '@odradek/protocol'
import { encodeRemoteLogMetadata, type RemoteSegment, segmentStates } from '@odradek/remote'
import { ORDERS } from '../cluster/incident.ts'
import { hostOf, PORT, TOPIC } from '../cluster/sim-cluster.ts'
import { fetchBatches, listOffset } from './requests.ts'
import { deleteRecords, SEGMENT_BYTES, type TieredIncident, tieredIncident } from './tiered-incident.ts'

const [EARLIEST, MAX_TIMESTAMP, EARLIEST_LOCAL, LATEST_TIERED, EARLIEST_PENDING_UPLOAD] = [-2, -3, -4, -5, -6]
const SEGMENT_FILE = '/data/orders-0/00000000000000000000.log'

const offsetsAt = (steps: TieredIncident, timestamps: readonly number[]) =>
  steps.ask(1, async (client) => {
    const offsets: number[] = []
    for (const timestamp of timestamps) offsets.push((await listOffset(client, ORDERS, timestamp)).offset)
    return offsets
  })

const fetchAt = (steps: TieredIncident, fetchOffset: number, id = 1) =>
  steps.ask(id, (client) => fetchBatches(client, steps.history, { topic: ORDERS, fetchOffset }))

async function configure(steps: TieredIncident, resourceName: string, settings: Record<string, string>) {
  const configs = Object.entries(settings).map(([name, value]) => ({ name, value, configOperation: 0 }))
  const resources = [{ resourceType: CONFIG_RESOURCE_TOPIC, resourceName, configs }]
  const { responses } = await steps.call(
    'incrementalAlterConfigs',
    IncrementalAlterConfigsRequest.create({ resources })
  )
  return responses[0].errorCode
}

function appendMetadata(steps: TieredIncident, ...values: Buffer[]): void {
  const { leader } = steps.cluster.image.partition(REMOTE_LOG_METADATA_TOPIC, 0) ?? assert.fail()
  const batch = encodeBatch({ records: values.map((value) => ({ value })), timestamp: 1 })
  const partition = steps.server(leader).replicas.get(REMOTE_LOG_METADATA_TOPIC, 0)
  assert.equal(partition?.append(batch, { origin: 'client', now: 1 }).errorCode, ErrorCode.NONE)
}

const firstStored = ({ store }: TieredIncident) => store.segments.values().next().value ?? assert.fail()

// ---- reading

tieredIncident('the largest timestamp is found alongside a larger one that is deleted', {}, async (steps) => {
  await steps.createTiered([1])
  const times = new Map([
    [12, 9_000],
    [13, 7_000],
    [16, 8_000],
    [17, 8_000],
    [25, 7_500]
  ])
  for (let offset = 0; offset < 35; offset++) await steps.write(1, { timestamp: times.get(offset) ?? 100 })
  await steps.offloaded(1)
  for (const [logStartOffset, expected] of [
    [12, 12],
    [13, 16],
    [18, 25]
  ]) {
    assert.equal(await deleteRecords(steps, ORDERS, logStartOffset), ErrorCode.NONE)
    assert.deepEqual(await offsetsAt(steps, [MAX_TIMESTAMP]), [expected])
  }
})

tieredIncident('every kind of ListOffsets knows the remote records', {}, async (steps) => {
  const kinds = [EARLIEST, EARLIEST_LOCAL, LATEST_TIERED, EARLIEST_PENDING_UPLOAD]
  await steps.createTiered([1], { 'local.retention.bytes': String(SEGMENT_BYTES) })
  await steps.write(5, { timestamp: 100 })
  assert.deepEqual(await offsetsAt(steps, kinds), [0, 0, -1, 0])
  for (let offset = 5; offset < 45; offset++) await steps.write(1, { timestamp: offset === 27 ? 9_000 : 100 + offset })
  await steps.until(() => steps.log(1).localLogStartOffset === 30 && steps.stored().length === 4)
  await steps.advance(500)
  assert.deepEqual(await offsetsAt(steps, kinds), [0, 30, 39, 40])
  assert.deepEqual(await offsetsAt(steps, [0, 105, 118, 140, 9_001, MAX_TIMESTAMP]), [0, 5, 18, 27, -1, 27])
  assert.equal(await deleteRecords(steps, ORDERS, 28), ErrorCode.NONE)
  assert.deepEqual(await offsetsAt(steps, [EARLIEST, 0, 140, MAX_TIMESTAMP]), [28, 28, 40, 44])
  assert.equal((await fetchAt(steps, 27)).errorCode, ErrorCode.OFFSET_OUT_OF_RANGE)
  await steps.until(() => String(steps.stored()) === '20,30')
  await steps.assertServes(1, 28)
})

tieredIncident('a slow store delays neither local partitions nor a search beyond its timeout', {}, async (steps) => {
  await steps.createTiered([1])
  await steps.write(25)
  await steps.offloaded(1)
  steps.store.conditions.latencyMsMax = 3_600_000
  const { sim } = steps.cluster
  const startMs = sim.nowMs
  const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1_000 }]
  const request = { maxWaitMs: 3_000, minBytes: 1, topics: [ORDERS, TOPIC].map((topic) => ({ topic, partitions })) }
  const local = encodeBatch({ records: [{ value: 'local' }], timestamp: 1 })
  sim.at(100, 'a local record', () => steps.cluster.replica(1)?.append(local, { origin: 'client', now: 1 }))
  const { responses } = await steps.ask(1, (client) => client.request(FetchRequest, FetchResponse, 12, request))
  const sizes = responses.map((topic) => topic.partitions[0].records?.length)
  assert.deepEqual(sizes, [0, local.length])
  assert.ok(sim.nowMs - startMs < 400)
  assert.equal(
    (await steps.ask(1, (client) => listOffset(client, ORDERS, 0, 300))).errorCode,
    ErrorCode.REQUEST_TIMED_OUT
  )
})

tieredIncident('remote reads are ranged, read ahead and cached within their budget', {}, async (steps) => {
  const { store } = steps
  await steps.createTiered([1], { 'internal.segment.bytes': '70000' })
  await steps.write(1_100)
  await steps.offloaded(1)
  store.fetchedBytes = 0
  const fetch = (fetchOffset: number) =>
    steps.ask(1, (client) => fetchBatches(client, steps.history, { topic: ORDERS, fetchOffset, maxBytes: 1 }))
  assert.equal((await fetch(300)).batches.size, 1)
  const { fetchedBytes } = store
  assert.ok(fetchedBytes < 1_200, `${fetchedBytes} bytes for one batch`)
  await fetch(300)
  assert.equal(store.fetchedBytes, fetchedBytes)
  await fetch(301)
  await steps.advance(100)
  store.conditions.isAway = true
  assert.equal((await fetch(310)).batches.size, 1)
  store.conditions.isAway = false
  await steps.assertServes(1)
  assert.ok(store.fetchedBytes < 150_000, `${store.fetchedBytes} bytes for two segments`)
  const cache = [...(steps.server(1).remote?.metrics() ?? [])].find(({ name }) => name === 'odradek_remote_cache_bytes')
  const [{ value }] = cache?.samples ?? assert.fail()
  assert.ok(value > 16_000 && value <= 32_768, `${value} bytes are cached`)
})

tieredIncident('read_committed finds markers many segments later, and reads no further', {}, async (steps) => {
  await steps.createTiered([1])
  const transactional = (producerId: number) => steps.write(1, { kind: 'transactional', producerId })
  await transactional(1)
  await transactional(2)
  await steps.write(1, { kind: 'abort', producerId: 2 })
  await steps.write(30)
  await steps.advance(2_000)
  assert.deepEqual(steps.stored(), [], 'a segment with an open transaction was copied')
  await steps.write(1, { kind: 'abort', producerId: 1 })
  await transactional(1)
  await steps.write(1, { kind: 'commit', producerId: 1 })
  await steps.write(300)
  await transactional(2)
  await steps.write(10)
  await steps.write(1, { kind: 'abort', producerId: 2 })
  await steps.offloaded(1)
  steps.store.calls.fetchIndex = 0
  await steps.ask(1, (client) =>
    fetchBatches(client, steps.history, { topic: ORDERS, fetchOffset: 34, isCommitted: true })
  )
  assert.ok(steps.store.calls.fetchIndex < 8, `${steps.store.calls.fetchIndex} indexes for one fetch`)
  await steps.assertServes(1)
})

tieredIncident('wrong bytes of the store reach no consumer, even where no CRC covers them', {}, async (steps) => {
  await steps.createTiered([1])
  await steps.write(15)
  await steps.offloaded(1)
  const bytes = firstStored(steps).parts.get('log') ?? assert.fail()
  bytes[100] ^= 1
  assert.equal((await fetchAt(steps, 0)).errorCode, ErrorCode.KAFKA_STORAGE_ERROR)
  assert.equal(steps.logged(/orders-0 cannot be read at offset 0: .* is damaged/).length, 1)
  bytes[100] ^= 1
  // The leader epoch of the first batch is wrong in one read.
  bytes[15] ^= 4
  const { fetchedBytes } = steps.store
  steps.cluster.sim.addInvariant('the damage passes', () => {
    if (steps.store.fetchedBytes > fetchedBytes) bytes[15] &= ~4
  })
  await steps.assertServes(1)
})

tieredIncident('gaps of a topic that was compacted before are skipped', {}, async (steps) => {
  await steps.create([[1]], { 'internal.segment.bytes': '200' })
  const leader = await steps.leader()
  const offsets = [0, 5, 6, 20, 21, 40]
  for (const baseOffset of offsets) {
    const batch = encodeBatch({ baseOffset, partitionLeaderEpoch: 0, records: [{ value: 'v' }], timestamp: 1 })
    if (baseOffset === 20 || baseOffset === 40) leader.log.roll(1, baseOffset)
    assert.equal(leader.append(batch, { origin: 'replication', now: 1 }).errorCode, ErrorCode.NONE)
  }
  await configure(steps, ORDERS, { 'remote.storage.enable': 'true', 'local.retention.bytes': '1' })
  await steps.offloaded(1)
  for (const fetchOffset of [1, 7, 22]) {
    const topics = [{ topic: ORDERS, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1 }] }]
    const { responses } = await steps.ask(1, (client) => client.request(FetchRequest, FetchResponse, 12, { topics }))
    const [batch] = iterateBatches(responses[0].partitions[0].records ?? assert.fail())
    assert.equal(
      batch.baseOffset,
      offsets.find((offset) => offset > fetchOffset)
    )
  }
})

// ---- copies and retention

tieredIncident('local segments stay while the store is away, and the broker reports it', {}, async (steps) => {
  steps.store.conditions.isAway = true
  await steps.createTiered([1])
  await steps.write(25)
  await steps.advance(12_000)
  assert.equal(steps.log(1).localLogStartOffset, 0)
  assert.equal(steps.logged(/WARN.*Copying orders-0 .* is held up .*store is away/).length, 1)
  const [{ copyLagSegments, heldUp }] = steps.server(1).remote?.status() ?? []
  assert.deepEqual([copyLagSegments, heldUp?.reason], [2, 'The simulated store is away'])
  steps.store.conditions.isAway = false
  await steps.until(() => steps.log(1).localLogStartOffset === 20 && steps.stored().length === 2)
  assert.equal(steps.logged(/Copying orders-0 .* works again/).length, 1)
})

tieredIncident('the total retention counts local and remote bytes once', {}, async (steps) => {
  const local = { 'local.retention.bytes': String(2 * SEGMENT_BYTES) }
  await steps.createTiered([1], { ...local, 'retention.bytes': String(4 * SEGMENT_BYTES) })
  await steps.write(85)
  await steps.advance(3_000)
  assert.deepEqual([steps.log(1).logStartOffset, steps.log(1).localLogStartOffset], [40, 60])
  assert.deepEqual(steps.stored(), [40, 50, 60, 70])
})

tieredIncident('a timestamp in the future keeps its records in the store, and not on the disk', {}, async (steps) => {
  const retention = { 'local.retention.bytes': '-2', 'local.retention.ms': '2000', 'retention.ms': '4000' }
  await steps.createTiered([1], retention)
  const { clock } = (await steps.leader()).log.node.world
  await steps.write(1, { timestamp: clock.now() + 1_800_000 })
  await steps.write(24)
  await steps.advance(1_500)
  assert.equal(steps.log(1).localLogStartOffset, 0)
  await steps.until(() => steps.log(1).localLogStartOffset === 25)
  await steps.advance(5_000)
  await steps.assertServes(1)
})

tieredIncident('an empty cleanup policy frees the disk and keeps all records', {}, async (steps) => {
  await steps.createTiered([1], { 'cleanup.policy': '', 'retention.ms': '100', 'local.retention.bytes': '-2' })
  await steps.write(15)
  await steps.until(() => steps.log(1).localLogStartOffset === 15)
  await steps.advance(2_000)
  await steps.assertServes(1)
})

tieredIncident('without copying, remote records stay readable and all expire in order', {}, async (steps) => {
  await steps.createTiered([1])
  await steps.write(20)
  await steps.write(5, { timestamp: 1 })
  await steps.offloaded(1)
  const settings = { 'remote.log.copy.disable': 'true', 'local.retention.bytes': '-2', 'retention.ms': '10000' }
  assert.equal(await configure(steps, ORDERS, settings), ErrorCode.NONE)
  await steps.write(20, { timestamp: 1 })
  await steps.advance(3_000)
  assert.deepEqual(steps.stored(), [0, 10])
  await steps.assertServes(1)
  await steps.until(() => steps.log(1).logStartOffset === 45 && steps.stored().length === 0)
})

tieredIncident('tiered storage is switched off with its records, and on again', {}, async (steps) => {
  await steps.createTiered([1])
  await steps.write(25)
  await steps.offloaded(1)
  assert.equal(await configure(steps, ORDERS, { 'remote.storage.enable': 'false' }), ErrorCode.INVALID_CONFIG)
  await configure(steps, ORDERS, { 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' })
  await steps.until(() => steps.stored().length === 0, 2_000)
  await steps.write(20)
  await steps.assertServes(1, 20)
  await configure(steps, ORDERS, { 'remote.storage.enable': 'true' })
  await steps.offloaded(1)
  await steps.advance(40_000)
  await steps.assertServes(1, 20)
})

tieredIncident('the segments of a topic that was deleted before a crash go later', {}, async (steps) => {
  await steps.createTiered([1])
  await steps.write(25)
  await steps.offloaded(1)
  steps.store.conditions.isAway = true
  await steps.call('deleteTopics', DeleteTopicsRequest.create({ topics: [{ name: ORDERS }], timeoutMs: 5_000 }))
  await steps.kill(1)
  steps.store.conditions.isAway = false
  await steps.start(1)
  await steps.createTiered([1])
  await steps.write(11)
  await steps.until(() => String(steps.stored()) === '0,0,10')
  await steps.until(() => String(steps.stored()) === '0', 60_000)
})

const QUOTAS = {
  'remote.log.manager.copy.max.bytes.per.second': String(SEGMENT_BYTES),
  'remote.log.manager.fetch.max.bytes.per.second': String(2 * SEGMENT_BYTES)
}

tieredIncident('copies and remote reads keep to their quotas', { settings: QUOTAS }, async (steps) => {
  const { sim } = steps.cluster
  const seconds = async (work: Promise<void>, startMs = sim.nowMs) => work.then(() => (sim.nowMs - startMs) / 1000)
  await steps.createTiered([1])
  await steps.write(105)
  const copying = await seconds(steps.offloaded(1))
  assert.ok(copying > 7 && copying < 11, `${copying} s for copying`)
  const reading = await seconds(steps.assertServes(1))
  assert.ok(reading > 3 && reading < 6, `${reading} s for reading`)
})

tieredIncident('a lag delays a copy', {}, async (steps) => {
  await steps.createTiered([1], { 'local.retention.bytes': '-1', 'remote.copy.lag.ms': '5000' })
  await steps.write(15)
  await steps.advance(4_000)
  assert.deepEqual(steps.stored(), [])
  await steps.until(() => steps.stored().length === 1, 2_000)
})

tieredIncident('a damaged segment is copied only after its repair', { brokers: 2 }, async (steps) => {
  await steps.createTiered([1, 2])
  await steps.write(10)
  steps.storage(1).flipBit(SEGMENT_FILE, 100)
  await steps.write(5)
  await steps.offloaded(1, 2)
  assert.equal(steps.logged(/orders-0 was damaged at offsets 0 to 0, and is repaired/).length, 1)
  await steps.assertServes(2)
})

tieredIncident('the only replica repairs a local segment from the store', {}, async (steps) => {
  await steps.createTiered([1], { 'local.retention.bytes': '-1' })
  await steps.write(15)
  await steps.until(() => steps.stored().length === 1)
  // The metadata of the copy follows its objects.
  await steps.advance(2_000)
  const intact = steps.logBytes(1)
  await steps.stop(1)
  steps.storage(1).truncate(SEGMENT_FILE, 0)
  await steps.start(1)
  await steps.until(() => steps.logBytes(1).equals(intact))
})

tieredIncident('the metrics compare the sizes with their retention', {}, async (steps) => {
  const retention = { 'retention.bytes': String(10 * SEGMENT_BYTES), 'local.retention.bytes': String(SEGMENT_BYTES) }
  await steps.createTiered([1], retention)
  await steps.write(45)
  await steps.advance(3_000)
  const { size } = steps.log(1).state.segments[0]
  const families = [...(steps.server(1).remote?.metrics() ?? [])].filter(({ name }) => name.endsWith('inpercent'))
  assert.deepEqual(
    families.map(({ samples }) => [...samples]),
    [45, 150].map((percent) => [
      { labels: { topic: ORDERS, partition: '0' }, value: Math.floor((percent * size) / SEGMENT_BYTES) }
    ])
  )
})

// ---- replicas

for (const [isLastTiered, localStart] of [['false', 250] as const, ['true', 300] as const]) {
  const settings = { 'follower.fetch.last.tiered.offset.enable': isLastTiered }
  tieredIncident(
    `a new replica begins at offset ${localStart}, and can lead`,
    { brokers: 2, settings },
    async (steps) => {
      await steps.createTiered([1], { 'local.retention.bytes': String(5 * SEGMENT_BYTES) })
      await steps.write(1, { producerId: 7 })
      await steps.write(104)
      await steps.stop(1)
      await steps.start(1)
      await steps.write(200)
      await steps.until(() => steps.log(1).localLogStartOffset === 250 && steps.log(1).state.copiedEndOffset === 300)
      Object.assign(steps.store.calls, { fetchIndex: 0, fetchSegment: 0 })
      // Broker 1 stays for now, because it reads its copies back before it deletes its replica.
      await steps.reassign([1, 2])
      await steps.until(() => steps.state().isr.length === 2)
      assert.equal(steps.log(2).localLogStartOffset, localStart)
      const { fetchSegment, fetchIndex } = steps.store.calls
      // The epochs and the producers, a look for the copy of its local segments, and the read-back of those it skips.
      const skipped = (localStart - 250) / 10
      assert.ok(
        fetchSegment === 4 * skipped && fetchIndex <= 3 + 6 * skipped,
        `${fetchSegment} and ${fetchIndex} reads`
      )
      await steps.reassign([2])
      await steps.until(() => steps.replica(2)?.isLeader === true)
      await steps.kill(2)
      await steps.start(2)
      await steps.leader()
      assert.equal(steps.log(2).state.producers.entry(7)?.batches[0].lastOffset, 0)
      await steps.assertServes(2)
    }
  )
}

tieredIncident(
  'an unclean leader serves its own records, not those that it has replaced',
  { brokers: 2 },
  async (steps) => {
    await steps.createTiered([1, 2], { 'unclean.leader.election.enable': 'true' })
    await steps.write(25)
    await steps.offloaded(1, 2)
    await steps.kill(2)
    await steps.write(60)
    await steps.offloaded(1)
    // Broker 2 returns for the metadata topic, and the store keeps it from catching up.
    steps.store.conditions.isAway = true
    await steps.start(2)
    await steps.until(() => steps.cluster.image.partition(REMOTE_LOG_METADATA_TOPIC, 0)?.isr.length === 2)
    await steps.kill(1)
    steps.store.conditions.isAway = false
    await steps.write(40)
    await steps.offloaded(2)
    const expected = steps.history.batches(steps.log(2))
    assert.equal(expected.length, 65)
    await steps.assertServes(2, 0, expected)
    await steps.start(1)
    await steps.offloaded(1)
    await steps.assertServes(1, 0, expected)
    assert.ok(steps.stored().includes(70), 'replaced records are deleted before their retention')
    await steps.configure('retention.ms', '1')
    await steps.until(() => steps.stored().length === 0)
  }
)

tieredIncident(
  'a log moves to another directory with its remote records',
  { settings: { 'log.dirs': '/data,/other' } },
  async (steps) => {
    await steps.createTiered([1])
    await steps.write(1, { producerId: 7 })
    await steps.write(1, { kind: 'transactional', producerId: 1 })
    await steps.write(21)
    await steps.write(1, { kind: 'abort', producerId: 1 })
    await steps.offloaded(1)
    const { logs } = steps.server(1)
    const target = steps.log(1).directory.path === '/data' ? '/other' : '/data'
    await steps.cluster.sim.complete(logs.move({ topic: ORDERS, partition: 0 }, target))
    await steps.until(() => steps.log(1).path === `${target}/orders-0`)
    await steps.advance(1_000)
    await steps.kill(1)
    await steps.start(1)
    await steps.leader()
    assert.equal(steps.log(1).state.producers.entry(7)?.batches[0].lastOffset, 0)
    await steps.assertServes(1)
  }
)

tieredIncident('lost leader epochs come back from the store and the local batches', {}, async (steps) => {
  await steps.createTiered([1])
  for (let epoch = 0; epoch < 3; epoch++) {
    await steps.write(25)
    if (epoch < 2) await steps.offloaded(1)
    steps.store.conditions.isAway = epoch === 2
    await steps.stop(1)
    steps.store.conditions.isAway = false
    if (epoch === 2) steps.storage(1).truncate('/data/orders-0/leader-epoch-checkpoint', 3)
    await steps.start(1)
  }
  await steps.write(1)
  await steps.offloaded(1)
  assert.deepEqual(
    steps.log(1).leaderEpochs.map(({ startOffset }) => startOffset),
    [0, 25, 50, 75]
  )
  await steps.assertServes(1)
})

// ---- the metadata topic

tieredIncident('nothing is deleted or declared lost while the metadata cannot be read', {}, async (steps) => {
  await steps.createTiered([1])
  await steps.write(25)
  await steps.offloaded(1)
  appendMetadata(steps, Buffer.from('typed into a console'))
  await steps.write(10)
  await steps.offloaded(1)
  appendMetadata(steps, Buffer.from([1, 99, 0]))
  await steps.write(10)
  await steps.stop(1)
  await steps.start(1)
  await steps.advance(8_000)
  assert.deepEqual([steps.log(1).logStartOffset, steps.log(1).localLogStartOffset], [0, 30])
  assert.equal((await fetchAt(steps, 0)).errorCode, ErrorCode.KAFKA_STORAGE_ERROR)
  assert.notDeepEqual(steps.logged(/is held up .*cannot be read by this release/), [])
})

tieredIncident('the start offset follows a deletion that only the metadata records', {}, async (steps) => {
  await steps.createTiered([1])
  await steps.write(25)
  await steps.offloaded(1)
  const { segment } = firstStored(steps)
  appendMetadata(steps, encodeRemoteLogMetadata({ ...segment, type: 'update', state: 'DELETE_SEGMENT_STARTED' }))
  await steps.until(() => String(steps.stored()) === '10')
  await steps.assertServes(1, 10)
})

tieredIncident('the record of a copy is on disk before the local segment goes', {}, async (steps) => {
  await steps.createTiered([1])
  await steps.write(15)
  await steps.offloaded(1)
  assert.equal(steps.server(1).replicas.get(REMOTE_LOG_METADATA_TOPIC, 0)?.log.state.syncedOffset, 2)
})

const UNSAFE = { 'odradek.internal.topics.unsafe.enable': 'true' }

tieredIncident('records whose metadata is lost are not given up silently', { settings: UNSAFE }, async (steps) => {
  await steps.createTiered([1])
  await steps.write(25)
  await steps.offloaded(1)
  const topics = [{ name: REMOTE_LOG_METADATA_TOPIC }]
  await steps.call('deleteTopics', DeleteTopicsRequest.create({ topics, timeoutMs: 5_000 }))
  await steps.write(10)
  await steps.offloaded(1)
  assert.equal((await fetchAt(steps, 0)).errorCode, ErrorCode.KAFKA_STORAGE_ERROR)
  assert.equal(steps.logged(/offsets 0 to 19 are neither .* odradek doctor names/).length, 1)
  await deleteRecords(steps, ORDERS, 20)
  await steps.assertServes(1, 20)
})

const SNAPSHOT = '/data/odradek-remote-metadata-0.snapshot'

/** Records of segments that were copied and deleted, after one that each replay warns of. */
function appendPastSegments(steps: TieredIncident, seed: number): void {
  const random = createPrng(seed)
  const { segment } = firstStored(steps)
  appendMetadata(steps, Buffer.from('typed into a console'))
  for (let batch = 0; batch < 4; batch++) {
    const past = Array.from({ length: 650 }, () => ({
      ...segment,
      segmentId: randomUuid((size) => random.bytes(size))
    }))
    const records = past.flatMap((each) => [
      each,
      ...segmentStates.slice(1).map((state) => ({ ...each, type: 'update' as const, state }))
    ])
    appendMetadata(steps, ...records.map(encodeRemoteLogMetadata))
  }
}

tieredIncident(
  'startup reads the metadata from its snapshot on, if that is complete and of this log',
  { settings: UNSAFE },
  async (steps) => {
    const restart = async (startOffset: number): Promise<number> => {
      const before = steps.logged(/no broker has written it/).length
      await steps.stop(1)
      await steps.start(1)
      await steps.leader()
      await steps.assertServes(1, startOffset)
      return steps.logged(/no broker has written it/).length - before
    }
    await steps.createTiered([1])
    await steps.write(35)
    await steps.offloaded(1)
    await deleteRecords(steps, ORDERS, 10)
    appendPastSegments(steps, 1)
    await steps.until(() => steps.storage(1).list().includes(SNAPSHOT))
    await steps.write(10)
    await steps.offloaded(1)
    assert.equal(await restart(10), 0)
    steps.storage(1).truncate(SNAPSHOT, steps.storage(1).peek(SNAPSHOT).length - 1)
    assert.equal(await restart(10), 1)
    assert.equal(steps.logged(/snapshot is passed over/).length, 1)

    // Another topic grows beyond the end of the snapshot.
    await steps.advance(1_000)
    const old = steps.storage(1).peek(SNAPSHOT)
    await steps.call(
      'deleteTopics',
      DeleteTopicsRequest.create({ topics: [{ name: REMOTE_LOG_METADATA_TOPIC }], timeoutMs: 5_000 })
    )
    await steps.write(10)
    await steps.offloaded(1)
    await deleteRecords(steps, ORDERS, 40)
    for (const seed of [2, 3]) appendPastSegments(steps, seed)
    await steps.advance(3_000)
    await steps.cluster.sim.complete(steps.log(1).node.world.disk.writeFileAtomic(SNAPSHOT, old))
    assert.ok((await restart(40)) > 0)
  }
)

tieredIncident('the metadata topic is guarded', {}, async (steps) => {
  await steps.createTiered([1])
  await steps.write(15)
  await steps.offloaded(1)
  const name = REMOTE_LOG_METADATA_TOPIC
  const { responses } = await steps.call(
    'deleteTopics',
    DeleteTopicsRequest.create({ topics: [{ name }], timeoutMs: 5_000 })
  )
  assert.match(responses[0].errorMessage ?? '', /would lose the records in tiered storage/)
  assert.equal(await configure(steps, name, { 'retention.ms': '1000' }), ErrorCode.INVALID_CONFIG)
  assert.equal(await configure(steps, name, { 'remote.storage.enable': 'true' }), ErrorCode.INVALID_CONFIG)
  assert.equal(await deleteRecords(steps, name, 1), ErrorCode.INVALID_TOPIC_EXCEPTION)
})

tieredIncident(
  'the unfinished copy of another broker goes only when other copies have its records',
  {},
  async (steps) => {
    await steps.createTiered([1])
    await steps.write(15)
    await steps.offloaded(1)
    const { segment } = firstStored(steps)
    const leaderEpochs = [{ leaderEpoch: 0, startOffset: 10 }]
    const offsets = { startOffset: 10, endOffset: 13, leaderEpochs }
    const unfinished: RemoteSegment = { ...segment, ...offsets, segmentId: 'unfinishedCopyOfOtherA', brokerId: 2 }
    steps.store.segments.set(unfinished.segmentId, { segment: unfinished, parts: new Map() })
    appendMetadata(steps, encodeRemoteLogMetadata(unfinished))
    await steps.advance(10_000)
    assert.ok(steps.store.segments.has(unfinished.segmentId))
    await steps.write(10)
    await steps.until(() => !steps.store.segments.has(unfinished.segmentId))
  }
)

const AUTHORIZED = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': 'true'
}

tieredIncident(
  'brokers need only ClusterAction for the metadata topic',
  { brokers: 2, settings: AUTHORIZED },
  async (steps) => {
    const acl = {
      resourceType: ResourceType.TOPIC,
      resourceName: REMOTE_LOG_METADATA_TOPIC,
      resourcePatternType: PatternType.LITERAL,
      principal: 'User:auditor',
      host: '*',
      operation: AclOperation.READ,
      permissionType: AclPermissionType.ALLOW
    }
    await steps.createTiered([1, 2])
    await steps.until(() => steps.cluster.image.topic(REMOTE_LOG_METADATA_TOPIC) !== undefined)
    const { results } = await steps.call('createAcls', CreateAclsRequest.create({ creations: [acl] }))
    assert.equal(results[0].errorCode, ErrorCode.NONE)
    await steps.write(25)
    await steps.offloaded(1, 2)
  }
)

// ---- other readers

function connect({ cluster }: TieredIncident): Kafka {
  return new Kafka({ brokers: [`${hostOf(1)}:${PORT}`], world: cluster.sim.node('application').world })
}

const SINGLE_COORDINATORS = {
  'offsets.topic.replication.factor': '1',
  'offsets.topic.num.partitions': '1',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1',
  'share.coordinator.state.topic.num.partitions': '1'
}

tieredIncident(
  'a share group begins at a time within the remote records',
  { settings: SINGLE_COORDINATORS },
  async (steps) => {
    await steps.createTiered([1])
    await steps.write(13, { timestamp: 1 })
    await steps.write(32)
    await steps.offloaded(1)
    const kafka = connect(steps)
    const offsets: number[] = []
    const consume = async (): Promise<void> => {
      const ops = [{ name: 'share.auto.offset.reset', value: 'by_duration:PT1H' }]
      await kafka.admin().incrementalAlterConfigs([{ type: 'GROUP', name: 'workers', ops }])
      const consumer = kafka.shareConsumer({ groupId: 'workers' })
      consumer.subscribe([ORDERS])
      while (offsets.at(-1) !== 44)
        for (const { offset } of await consumer.poll({ timeoutMs: 300 })) offsets.push(offset)
      await kafka.close()
    }
    await steps.cluster.sim.complete(consume(), { maxVirtualMs: 60_000 })
    assert.deepEqual(
      offsets,
      Array.from({ length: 32 }, (_, index) => 13 + index)
    )
  }
)

tieredIncident('a record that waits in the store is delivered by the next leader', { brokers: 2 }, async (steps) => {
  await steps.createTiered([1, 2], { 'odradek.deliver.at.enable': 'true' })
  const leader = await steps.leader()
  const now = leader.log.node.world.clock.now()
  const records = [{ value: 'later', headers: [{ key: 'deliverAt', value: String(now + 20_000) }] }]
  leader.clientLog.append(encodeBatch({ records, timestamp: now }), { origin: 'client', now })
  for (let count = 0; count < 25; count++) await steps.commit(['key'])
  await steps.until(() => steps.log(2).localLogStartOffset > 0)
  await steps.kill(1)
  await steps.advance(25_000)
  const stored = Array.from(steps.store.segments.values(), ({ parts }) => parts.get('log') ?? Buffer.alloc(0))
  const isDelivered = (bytes: Buffer) =>
    iterateBatches(bytes).some((batch) => !batch.isControl && batch.bytes().includes('later'))
  assert.ok([...stored, steps.logBytes(2)].some(isDelivered))
})
