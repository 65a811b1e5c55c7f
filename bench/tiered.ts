// npm run bench -- --part tiered [--megabytes N] [--segments N] [--only odradek|apache] [--measure
// transfers|starts|unused] [--built | --sources]
//
// Tiered storage of Odradek and of Apache Kafka 4.4 in turn, both with LocalTieredStorage in a folder of this machine.
// Ours runs as it is installed; `--built` takes the last `npm run build`.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { existsSync, globSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { randomUuid } from '@odradek/base'
import { type Admin, Kafka, type OffsetSpec } from '@odradek/client'
import { encodeBatch } from '@odradek/protocol'
import { encodeRemoteLogMetadata, type RemoteSegment, type TopicIdPartition } from '@odradek/remote'
import { eventually } from '../test/client/eventually.ts'
import {
  type BrokerKind,
  type BrokerProcess,
  freePort,
  serverJavaFlags,
  startBroker,
  temporaryDir
} from '../test/interop/support/brokers.ts'
import { localTieredSettings, quickTiering } from '../test/interop/support/tiered.ts'
import { repositoryRoot, tieredClassPath } from '../test/interop/support/toolchains.ts'
import { createReadyTopic, type Figures, librdkafka, measured, median, rawFetch, residentMegabytes } from './support.ts'

const { values } = parseArgs({
  options: {
    megabytes: { type: 'string', default: '800' },
    segments: { type: 'string', default: '100000' },
    measure: { type: 'string' },
    only: { type: 'string' },
    built: { type: 'boolean' },
    sources: { type: 'boolean' }
  }
})
const megabytes = Number(values.megabytes)
const segments = Number(values.segments)
const WAIT_MS = 120_000
const RECORD_BYTES = 1000
const SEGMENTS_OF_ARCHIVE = 16
const WARM_UP_ROUNDS = 2
const ROUNDS = 3
/** The first one warms up. */
const COPY_ROUNDS = 7
const tiered = { 'remote.storage.enable': 'true', 'retention.ms': '-1', 'local.retention.ms': '1' }

function start(kind: BrokerKind, folder: string, nodeId = 1, more: Record<string, string> = {}, port?: number) {
  const overrides = {
    ...localTieredSettings(join(folder, 'store')),
    ...quickTiering(1),
    'log.segment.delete.delay.ms': '100',
    'rlmm.config.remote.log.metadata.topic.num.partitions': '1',
    ...more
  }
  const dataDir = join(folder, `node-${nodeId}`)
  return startBroker({ kind, dataDir, port, overrides, classPath: tieredClassPath(), javaFlags: serverJavaFlags })
}

async function listOffset(admin: Admin, topic: string, spec: OffsetSpec): Promise<number> {
  const [{ offset }] = (await admin.listOffsets([{ topic, partition: 0, spec }])).values()
  return offset
}

async function until(holds: () => Promise<boolean> | boolean): Promise<void> {
  await eventually(async () => assert.ok(await holds(), `${holds}`), WAIT_MS)
}

/** In µs, of one record at a time until `during` ends. */
async function producerLatencies(kafka: Kafka, during: Promise<unknown>): Promise<number[]> {
  await using producer = kafka.producer({ lingerMs: 0 })
  const value = Buffer.alloc(100)
  const samples: number[] = []
  let isOver = false
  const over = during.finally(() => (isOver = true))
  await producer.send('live', { value })
  do {
    const beganMs = performance.now()
    await producer.send('live', { value })
    samples.push(1000 * (performance.now() - beganMs))
  } while (!isOver)
  await over
  return samples
}

function p99(samples: number[]): number {
  return samples.sort((a, b) => a - b)[Math.floor(0.99 * samples.length)]
}

/** Returns the number of records. */
async function fill(broker: BrokerProcess, topic: string, size: number, configs = {}): Promise<number> {
  const records = Math.ceil((size * 1e6) / RECORD_BYTES)
  const segmentBytes = Math.max(2 ** 20, Math.ceil((megabytes * 1e6) / SEGMENTS_OF_ARCHIVE))
  await createReadyTopic(broker, topic, 1, { 'segment.bytes': String(segmentBytes), ...configs })
  await librdkafka('produce', broker, { topic, records, size: RECORD_BYTES, last: '1' })
  return records
}

/** The latencies of a producer while a new topic is copied, and before and after that. */
async function measureCopies(broker: BrokerProcess, kafka: Kafka, topic: string) {
  const admin = kafka.admin()
  const records = await fill(broker, topic, megabytes)
  // The wait for the copies polls the broker, and so does this one.
  const withoutCopies = () => {
    execFileSync('sync')
    const endMs = performance.now() + Math.min(1000, 10 * megabytes)
    const isOver = async () => (await listOffset(admin, 'small', 'latestTiered')) >= 0 && performance.now() > endMs
    return producerLatencies(kafka, until(isOver))
  }
  const before = await withoutCopies()
  const ops = Object.entries(tiered).map(([name, value]) => ({ name, value, op: 'SET' as const }))
  await admin.incrementalAlterConfigs([{ type: 'TOPIC', name: topic, ops }])
  await until(async () => (await listOffset(admin, topic, 'latestTiered')) >= 0)
  const firstOffset = await listOffset(admin, topic, 'latestTiered')
  // The last segment is copied only after it has been rolled, so the copying would pause before it.
  const isCopied = async () => (await listOffset(admin, topic, 'latestTiered')) >= 0.85 * records
  const beganMs = performance.now()
  const copying = await producerLatencies(kafka, until(isCopied))
  const rate = ((0.85 * records - firstOffset) * RECORD_BYTES) / 1000 / (performance.now() - beganMs)
  await until(async () => (await listOffset(admin, topic, 'earliestLocal')) === records)
  return { copying, rate, quiet: [...before, ...(await withoutCopies())] }
}

async function measureTransfers(kind: BrokerKind, folder: string): Promise<Figures> {
  await using broker = await start(kind, folder)
  await using kafka = new Kafka({ brokers: broker.bootstrapServers })
  const admin = kafka.admin()
  const whenRemote = (topic: string, records: number) =>
    until(async () => (await listOffset(admin, topic, 'earliestLocal')) === records)
  await createReadyTopic(broker, 'live', 1)
  await whenRemote('small', await fill(broker, 'small', megabytes / SEGMENTS_OF_ARCHIVE, tiered))
  await whenRemote('last', await fill(broker, 'last', megabytes / SEGMENTS_OF_ARCHIVE, tiered))
  const copies = []
  for (let round = 0; round < COPY_ROUNDS; round++) {
    const topic = round === COPY_ROUNDS - 1 ? 'archive' : `copied-${round}`
    copies.push(await measureCopies(broker, kafka, topic))
    if (topic !== 'archive') await admin.deleteTopics([topic])
    await until(() => globSync(join(folder, '**/copied-*/*.log')).length === 0)
  }
  copies.shift()

  const read = () => rawFetch(broker, { topic: 'archive', partitions: 1, megabytes })
  const reads = []
  for (let round = 0; round < WARM_UP_ROUNDS + ROUNDS; round++) reads.push(await measured(broker, read))
  reads.splice(0, WARM_UP_ROUNDS)
  return {
    'reading remote records, MB/s': megabytes / median(reads.map(({ result }) => result)),
    "reading remote records, the broker's CPU, ms for each GB": (1e6 * median(reads.map(({ cpu }) => cpu))) / megabytes,
    "a producer's p99 before and after the copies, µs": median(copies.map(({ quiet }) => p99(quiet))),
    "a producer's p99 while segments are copied, µs": median(copies.map(({ copying }) => p99(copying))),
    'its requests while segments are copied': median(copies.map(({ copying }) => copying.length)),
    'copying beside that producer, MB/s': median(copies.map(({ rate }) => rate)),
    ...(await measureNewReplicas(kind, folder, broker, admin))
  }
}

async function measureNewReplicas(
  kind: BrokerKind,
  folder: string,
  first: BrokerProcess,
  admin: Admin
): Promise<Figures> {
  const port = await freePort()
  const settings = {
    'process.roles': 'broker',
    'node.id': '2',
    'controller.quorum.voters': `1@localhost:${first.controllerPort}`,
    listeners: `PLAINTEXT://localhost:${port}`
  }
  await using second = await start(kind, folder, 2, settings, port)
  await until(() => second.output().includes('Kafka Server started'))
  const inSyncMs = async (topic: string): Promise<number> => {
    const beganMs = performance.now()
    await admin.alterPartitionReassignments([{ topic, partition: 0, targetReplicas: [1, 2] }])
    await until(async () => (await admin.describeTopics([topic])).get(topic)?.partitions[0].isr.length === 2)
    return performance.now() - beganMs
  }
  // The first tiered partition of a broker also loads the code and the metadata.
  const records = await fill(first, 'first', 1, tiered)
  await eventually(() => inSyncMs('first'), WAIT_MS)
  await until(async () => (await listOffset(admin, 'first', 'earliestLocal')) === records)
  const figures = {
    [`a new replica is in sync with ${Math.round(megabytes / SEGMENTS_OF_ARCHIVE)} MB remote, ms`]:
      await inSyncMs('small'),
    [`a new replica is in sync with ${megabytes} MB remote, ms`]: await inSyncMs('archive'),
    // Requests to the leader wait behind a fetch, so the time also depends on the order.
    'a new replica is in sync with the smaller size again, ms': await inSyncMs('last')
  }
  await second.kill()
  return figures
}

/**
 * Makes the directory that of a broker that has copied one segment for each offset. The store is never asked for them.
 */
function writeRemoteSegments(dataDir: string, topicIdPartition: TopicIdPartition): void {
  const replaceLog = (name: string, baseOffset: number, bytes: Buffer): void => {
    for (const file of globSync(join(dataDir, name, '0*'))) rmSync(file)
    writeFileSync(join(dataDir, name, `${String(baseOffset).padStart(20, '0')}.log`), bytes)
    writeFileSync(join(dataDir, name, 'leader-epoch-checkpoint'), '0\n1\n0 0\n')
  }
  const timestamp = Date.now()
  const batches = Array.from({ length: segments }, (_, offset) => {
    const segment: RemoteSegment = {
      type: 'segment',
      topicIdPartition,
      segmentId: randomUuid(randomBytes),
      brokerId: 1,
      eventTimestampMs: timestamp,
      startOffset: offset,
      endOffset: offset,
      maxTimestampMs: timestamp,
      leaderEpochs: [{ leaderEpoch: 0, startOffset: offset }],
      sizeInBytes: 2 ** 30,
      customMetadata: null,
      state: 'COPY_SEGMENT_STARTED',
      isTxnIndexEmpty: true
    }
    return [segment, { ...segment, type: 'update', state: 'COPY_SEGMENT_FINISHED' } as const].map((record, index) => {
      const records = [{ value: encodeRemoteLogMetadata(record) }]
      return encodeBatch({ baseOffset: 2 * offset + index, partitionLeaderEpoch: 0, timestamp, records })
    })
  })
  replaceLog('__remote_log_metadata-0', 0, Buffer.concat(batches.flat()))
  replaceLog('many-0', segments, Buffer.alloc(0))
}

async function measureStarts(kind: BrokerKind, folder: string): Promise<Figures> {
  const dataDir = join(folder, 'node-1')
  /** The time from the open port until the broker knows the last remote offset, and its memory then. */
  const run = async (latestTiered: number) => {
    await using broker = await start(kind, folder)
    const beganMs = performance.now()
    await using kafka = new Kafka({ brokers: broker.bootstrapServers, retryBackoffMaxMs: 100 })
    const admin = kafka.admin()
    await admin.createTopics([{ name: 'many', numPartitions: 1, configs: tiered }], { ifNotExists: true })
    await until(async () => (await listOffset(admin, 'many', 'latestTiered')) === latestTiered)
    const readyMs = performance.now() - beganMs
    await until(() => existsSync(join(dataDir, '__remote_log_metadata-0/partition.metadata')))
    const topicId = (await admin.describeTopics(['many'])).get('many')?.topicId as string
    return { readyMs, memory: residentMegabytes(broker.pid), topicId }
  }
  const empty = await run(-1)
  writeRemoteSegments(dataDir, { topic: 'many', topicId: empty.topicId, partition: 0 })
  // This start rebuilds the indexes.
  await run(segments - 1)
  const full = await run(segments - 1)
  return {
    [`a start with ${segments} remote segments: from the open port to their use, ms`]: full.readyMs,
    [`a start with ${segments} remote segments: memory more than with none, MB`]: full.memory - empty.memory
  }
}

/** Brokers of both settings start in turn, each with a topic that is not tiered. */
async function measureUnused(kind: BrokerKind, folder: string): Promise<Figures> {
  const settings = {
    'without a store': {},
    'with a store and no tiered topic': { ...localTieredSettings(join(folder, 'store')), ...quickTiering(1) }
  }
  const samples: Record<string, number[]> = {}
  for (let round = 0; round < (kind === 'odradek' ? 2 * ROUNDS + 1 : 1); round++)
    for (const [index, [name, overrides]] of Object.entries(settings).entries()) {
      let beganMs = 0
      const onSpawn = () => (beganMs = performance.now())
      const java = { classPath: tieredClassPath(), javaFlags: serverJavaFlags }
      await using broker = await startBroker({
        kind,
        dataDir: join(folder, `${index}-${round}`),
        overrides,
        onSpawn,
        pollMs: 2,
        ...java
      })
      const startMs = performance.now() - beganMs
      await createReadyTopic(broker, 'plain', 1)
      const figures = { [`a start ${name}, ms`]: startMs, [`memory ${name}, MB`]: residentMegabytes(broker.pid) }
      for (const [figure, value] of Object.entries(figures)) samples[figure] = [...(samples[figure] ?? []), value]
      await broker.kill()
    }
  return Object.fromEntries(Object.entries(samples).map(([name, values]) => [name, median(values)]))
}

if (!values.built && !values.sources) execFileSync(process.execPath, [join(repositoryRoot, 'scripts/build/build.mjs')])
if (!values.sources) process.env.ODRADEK_PACKAGE = join(repositoryRoot, 'dist/odradek')
const measures = { transfers: measureTransfers, starts: measureStarts, unused: measureUnused }
const table: Record<string, Record<string, number>> = {}
for (const kind of ['odradek', 'apache'] as const) {
  if (values.only !== undefined && values.only !== kind) continue
  for (const [subject, measure] of Object.entries(measures)) {
    if (values.measure !== undefined && values.measure !== subject) continue
    console.error(`${kind}: ${subject}`)
    const folder = temporaryDir('bench-tiered')
    try {
      mkdirSync(join(folder, 'store'))
      for (const [name, value] of Object.entries(await measure(kind, folder)))
        table[name] = { ...table[name], [kind]: Math.round(value) }
    } finally {
      rmSync(folder, { recursive: true, force: true })
    }
  }
}
console.table(table)
