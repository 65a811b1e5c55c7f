// Rules of tiered storage that matter only in rare moments, and that random faults seldom reach.

import assert from 'node:assert/strict'
import { REMOTE_LOG_METADATA_TOPIC } from '@odradek/base'
import { MetadataImage } from '@odradek/metadata'
import { encodeBatch } from '@odradek/protocol'
import { encodeRemoteLogMetadata, type RemoteSegment } from '@odradek/remote'
import { sweepSeeds } from '@odradek/testkit'
import { partial } from '@odradek/testkit/partial'
import { OrphanedSegments } from '../../packages/node/broker/src/remote/copy/orphaned-segments.ts'
import { RemoteLogMetadataManager } from '../../packages/node/broker/src/remote/metadata/remote-log-metadata.ts'
import { ORDERS } from '../cluster/incident.ts'
import { fetchBatches } from './requests.ts'
import { SEGMENT_BYTES, type TieredIncident, tieredIncident } from './tiered-incident.ts'

const topicIdPartition = { topic: ORDERS, topicId: 'XNkZ0VXkR3WP0739P1Z0EQ', partition: 0 }
const SEGMENT: RemoteSegment = {
  type: 'segment',
  topicIdPartition,
  segmentId: 'C0wJYSxWQ7SeJfb8-z8z6Q',
  brokerId: 1,
  eventTimestampMs: 0,
  startOffset: 0,
  endOffset: 9,
  maxTimestampMs: 0,
  leaderEpochs: [{ leaderEpoch: 0, startOffset: 0 }],
  sizeInBytes: 1,
  customMetadata: null,
  state: 'COPY_SEGMENT_STARTED',
  isTxnIndexEmpty: true
}

sweepSeeds('segments go only when current metadata has lacked their topic for 30 s', { seeds: 1 }, async (sim) => {
  const segments = { topicIdPartition, segments: () => [SEGMENT], segment: () => SEGMENT }
  const metadata = {
    catchUpAll: async () => [segments],
    segments: () => segments,
    publish: () => Promise.reject(new Error('a deletion begins'))
  }
  let isCurrent = true
  const cluster = { image: MetadataImage.EMPTY, whenCaughtUp: async () => isCurrent }
  const services = {
    world: sim.node('a').world,
    config: { nodeId: 1 },
    metadata,
    storage: { findSegments: async () => [] }
  }
  const orphans = new OrphanedSegments(partial(services), partial(cluster), { mayDelete: async () => true })
  await orphans.sweep(0)
  await sim.advance(29_000)
  await orphans.sweep(0)
  await sim.advance(2_000)
  isCurrent = false
  await assert.rejects(orphans.sweep(0), /the active controller does not respond/)
  isCurrent = true
  await assert.rejects(orphans.sweep(0), /a deletion begins/)
})

sweepSeeds('segments are forgotten when the metadata topic loses their records', { seeds: 1 }, async (sim) => {
  let endOffset = 1
  const topic = {
    open: async () => ({ id: topicIdPartition.topicId, partitions: new Map([[0, {}]]) }),
    endOffset: async () => endOffset,
    read: async () => encodeBatch({ records: [{ value: encodeRemoteLogMetadata(SEGMENT) }], timestamp: 1 })
  }
  const options = { folder: '/data', closing: new AbortController().signal }
  const metadata = new RemoteLogMetadataManager(sim.node('a').world, partial(topic), options)
  assert.equal((await metadata.catchUp(topicIdPartition)).segmentCount, 1)
  endOffset = 0
  await assert.rejects(metadata.catchUp(topicIdPartition), /has lost its records from offset 0 on/)
  assert.equal((await metadata.catchUp(topicIdPartition)).segmentCount, 0)
})

const KEEPS_LOCAL = { 'local.retention.bytes': '-1' }

tieredIncident('a lag in bytes delays a copy until so many follow the segment', {}, async (steps) => {
  const lag = { 'remote.copy.lag.ms': '3600000', 'remote.copy.lag.bytes': String(2 * SEGMENT_BYTES) }
  await steps.createTiered([1], { ...KEEPS_LOCAL, ...lag })
  await steps.write(25)
  await steps.advance(2_000)
  assert.deepEqual(steps.stored(), [])
  await steps.write(10)
  await steps.advance(2_000)
  assert.deepEqual(steps.stored(), [0])
})

tieredIncident('records are on the disk before their copy begins', {}, async (steps) => {
  await steps.createTiered([1], KEEPS_LOCAL)
  await steps.write(5)
  const log = steps.log(1)
  // The flush of the roll waits behind this task.
  const { promise, resolve } = Promise.withResolvers<void>()
  void log.runTask(() => promise)
  await steps.write(10)
  await steps.advance(2_000)
  assert.deepEqual([log.state.syncedOffset < 10, steps.stored()], [true, []])
  resolve()
  await steps.until(() => steps.stored().length === 1)
})

tieredIncident('an expired copy does not take earlier records with it that have none', {}, async (steps) => {
  await steps.createTiered([1], { ...KEEPS_LOCAL, 'remote.log.copy.disable': 'true', 'retention.ms': '3600000' })
  await steps.write(25)
  await steps.until(() => steps.server(1).replicas.get(REMOTE_LOG_METADATA_TOPIC, 0)?.checkLeader() === 0)
  const { topicId } = await steps.leader()
  const offsets = { startOffset: 10, endOffset: 19, leaderEpochs: [{ leaderEpoch: 0, startOffset: 10 }] }
  const copy = { ...SEGMENT, ...offsets, topicIdPartition: { ...topicIdPartition, topicId } }
  const records = [copy, { ...copy, type: 'update', state: 'COPY_SEGMENT_FINISHED' } as const]
  const batch = encodeBatch({
    records: records.map((record) => ({ value: encodeRemoteLogMetadata(record) })),
    timestamp: 1
  })
  steps.server(1).replicas.get(REMOTE_LOG_METADATA_TOPIC, 0)?.append(batch, { origin: 'client', now: 1 })
  await steps.advance(2_000)
  assert.equal(steps.server(1).remote?.status()[0].remoteSegments, 1)
  await steps.assertServes(1)
})

async function isFirstAborted(steps: TieredIncident, id: number): Promise<boolean | undefined> {
  const wanted = { topic: ORDERS, fetchOffset: 0, isCommitted: true }
  const { batches } = await steps.ask(id, (client) => fetchBatches(client, steps.history, wanted))
  return batches.get(steps.history.all[0])
}

tieredIncident('read_committed searches on after a copy without a producer snapshot', {}, async (steps) => {
  await steps.createTiered([1])
  await steps.write(1, { kind: 'transactional', producerId: 1 })
  await steps.write(20)
  await steps.write(1, { kind: 'abort', producerId: 1 })
  await steps.offloaded(1)
  for (const { parts } of steps.store.segments.values()) parts.delete('producerSnapshot')
  assert.equal(await isFirstAborted(steps, 1), true)
})

tieredIncident(
  'a remote transaction that a later leader decides again has the new outcome',
  { brokers: 2 },
  async (steps) => {
    await steps.createTiered([1])
    await steps.write(1, { kind: 'transactional', producerId: 1 })
    await steps.write(14)
    await steps.write(1, { kind: 'commit', producerId: 1 })
    await steps.offloaded(1)
    assert.equal(await isFirstAborted(steps, 1), false)
    // As after an unclean election, the marker is lost while the broker keeps its caches.
    await steps.cluster.sim.complete(steps.log(1).truncateTo(15))
    for (const id of [2, 1]) {
      await steps.reassign(id === 2 ? [2] : [1])
      await steps.until(() => steps.replica(id)?.isLeader === true)
    }
    await steps.write(1, { kind: 'abort', producerId: 1 })
    assert.equal(await isFirstAborted(steps, 1), true)
  }
)
