// The S3 sink with a real server (moto). Apache Arrow and fastavro read its files.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { promisify } from 'node:util'
import { gunzipSync } from 'node:zlib'
import { topic } from '@odradek/client'
import {
  type ConnectValue,
  Decimal,
  RetriableError,
  type Schema,
  type Settings,
  type SinkConnector,
  writeTo
} from '@odradek/connect'
import { ownConnectors } from '@odradek/server/connect/own-connectors'
import type { HttpRequest } from '@odradek/world'
import { createNodeWorld } from '@odradek/world/node'
import { createBucket, startS3 } from '../../../../../examples/collaboration/servers/s3.ts'
import { Processes, put } from '../../../../../test/connect/processes.ts'
import { pythonWithClients, toolchain } from '../../../../../test/support/toolchains.ts'
import { eventually } from '../../../../services/connect/test/support/test-worker.ts'
import { serverOrSkip } from './local-servers.ts'

const { server, skip } = await serverOrSkip(startS3)
after(() => server?.[Symbol.asyncDispose]())
const world = createNodeWorld()
const sinkOf = (given: typeof world) =>
  ownConnectors(given, '1').find(({ name }) => name === 'odradek.S3Sink') as SinkConnector
const sink = sinkOf(world)

const struct = (fields: Record<string, Schema>): Schema => ({
  type: 'STRUCT',
  fields: Object.entries(fields).map(([name, schema]) => ({ name, schema }))
})
const logical = (type: Schema['type'], name: string): Schema => ({
  type,
  name: `org.apache.kafka.connect.data.${name}`,
  optional: true
})
const row: Schema = { ...struct({ n: { type: 'INT64', optional: true } }), name: 'my-shop.Row', optional: true }
const schema = struct({
  id: { type: 'INT64' },
  small: { type: 'INT8', optional: true },
  ratio: { type: 'FLOAT32', optional: true },
  paid: { type: 'BOOLEAN', optional: true },
  text: { type: 'STRING', optional: true },
  bytes: { type: 'BYTES', optional: true },
  price: { ...logical('BYTES', 'Decimal'), parameters: { scale: '2' } },
  day: logical('INT32', 'Date'),
  time: logical('INT32', 'Time'),
  at: logical('INT64', 'Timestamp'),
  before: row,
  rows: { type: 'ARRAY', values: row, optional: true },
  tags: {
    type: 'MAP',
    keys: { type: 'STRING' },
    values: { type: 'ARRAY', values: { type: 'FLOAT64' } },
    optional: true
  }
})
const plain = {
  small: -8,
  ratio: 1.5,
  paid: false,
  text: 'Žluť 🧵',
  before: { n: null },
  rows: [{ n: 1 }, null, { n: null }],
  tags: { a: [0.1], b: [] }
}
const full = {
  ...plain,
  id: -(2n ** 63n),
  bytes: Buffer.from([0, 255]),
  price: new Decimal(-12345678901234567890123n, 2),
  day: new Date('2024-02-29'),
  time: new Date(3_723_000),
  at: new Date('2024-02-29T01:02:03Z')
}
const fullRead = {
  ...plain,
  id: '-9223372036854775808',
  bytes: '00ff',
  price: '-123456789012345678901.23',
  day: '2024-02-29',
  time: '01:02:03',
  at: '2024-02-29 01:02:03+00:00'
}
const nulls = Object.fromEntries(Object.keys(full).map((name) => [name, null]))

test('Avro and Parquet keep every type in every codec, and a new schema starts a new file', { skip }, async (t) => {
  const python = toolchain(t, 'Python with pyarrow and fastavro', () => pythonWithClients('file-readers.txt'))
  if (python === undefined) return
  const folder = await mkdtemp(join(tmpdir(), 'odradek-s3-'))
  t.after(() => rm(folder, { recursive: true }))
  const bucket = await createBucket(server!, 'formats')
  const formats: Settings[] = [
    ...['null', 'deflate', 'snappy'].map((codec) => ({
      'format.class': 'io.confluent.connect.s3.format.avro.AvroFormat',
      'avro.codec': codec
    })),
    { 'format.class': 'AvroFormat', 'avro.codec': 'zstandard' },
    ...['none', 'snappy', 'gzip', 'zstd', 'brotli'].map((codec) => ({
      'format.class': 'ParquetFormat',
      'parquet.codec': codec
    }))
  ]
  const later = [1, 2, 3, 4].map((n) => ({ long: String(n).repeat(30_000) }))
  const values = [
    full,
    { id: 2 },
    { id: 'x' },
    { id: 3, price: new Decimal(1n, 3) },
    { id: 4, price: new Decimal(5n, 0), rows: [], tags: {} }
  ]
  const records = [
    ...values.map((value) => ({ valueSchema: schema, value: { ...nulls, ...value } as ConnectValue })),
    ...later.map((value) => ({ valueSchema: struct({ long: { type: 'STRING' } }), value }))
  ]
  for (const [i, format] of formats.entries()) {
    const rejected = await writeTo(
      sink,
      { ...bucket.settings, ...format, 'topics.dir': String(i), 'flush.size': '4' },
      records
    )
    assert.deepEqual(
      rejected.map(({ error }) => error.message),
      ['Invalid type for INT64: a string', 'a decimal does not fit precision 38 and scale 2']
    )
  }
  const keys = await bucket.keys()
  const fileOf = (key: string): string => join(folder, key.replaceAll('/', '_'))
  for (const key of keys) await writeFile(fileOf(key), await bucket.read(key))
  const reader = join(import.meta.dirname, '../../../../../test/support/python/read_files.py')
  const { stdout } = await promisify(execFile)(python, [reader, ...keys.map(fileOf)], { maxBuffer: 1 << 24 })
  const first = [fullRead, { ...nulls, id: 2 }, { ...nulls, id: 4, price: '5.00', rows: [], tags: {} }]
  assert.deepEqual(
    stdout
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line)),
    formats.flatMap(() => [first, later])
  )
})

test('lines are compressed, and a missing bucket is reported', { skip }, async () => {
  const bucket = await createBucket(server!, 'lines')
  const settings = { ...bucket.settings, 'flush.size': '2', 's3.compression.type': 'gzip', 'topics.dir': 'ž ?#' }
  const records = [{ value: { text: 'ž\n' } }, { value: 2n ** 60n }]
  await writeTo(sink, settings, records)
  await writeTo(sink, { ...settings, 'format.class': 'ByteArrayFormat' }, [
    { value: Buffer.from([255]) },
    { value: Buffer.from([0]) }
  ])
  const read = async (extension: string) =>
    gunzipSync(await bucket.read(`ž ?#/topic/partition=0/topic+0+0000000000.${extension}.gz`))
  assert.equal(String(await read('json')), '{"text":"ž\\n"}\n1152921504606846976\n')
  assert.deepEqual([...(await read('bin'))], [255, 10, 0, 10])
  await assert.rejects(
    writeTo(sink, { ...settings, 's3.bucket.name': 'missing' }, records),
    /missing .*NoSuchBucket.*create the bucket/
  )
})

test('the late upload of a replaced task does not replace the file of its successor', { skip }, async () => {
  const bucket = await createBucket(server!, 'late')
  const records = [{ value: 0 }, { value: 1 }]
  const request = async (given: HttpRequest) => {
    if (given.method === 'PUT') await writeTo(sink, { ...bucket.settings, 'flush.size': '2' }, records)
    return world.network.request(given)
  }
  const slow = sinkOf({ ...world, network: { ...world.network, request } })
  await assert.rejects(writeTo(slow, { ...bucket.settings, 'flush.size': '1' }, records), RetriableError)
  assert.deepEqual((await Promise.all((await bucket.keys()).map(bucket.read))).map(String), ['0\n1\n'])
})

test('each record is stored once through a rebalance and kill -9 of a worker', { skip, timeout: 400_000 }, async () => {
  const bucket = await createBucket(server!, 'crashes')
  await using processes = await Processes.start()
  const admin = processes.kafka.admin()
  await admin.createTopics([topic('events', { config: { numPartitions: 2, configs: { 'retention.ms': -1 } } })])
  const producer = processes.kafka.producer()
  let sent = 0
  /** The times alternate between two folders. */
  const send = () =>
    Promise.all(
      Array.from({ length: 333 }, () =>
        producer.send('events', {
          partition: sent % 2,
          timestamp: (sent % 3) * 1_800_000 + 1_700_002_800_000,
          value: String(sent++)
        })
      )
    )
  const settings = {
    ...bucket.settings,
    'connector.class': 'io.confluent.connect.s3.S3SinkConnector',
    topics: 'events',
    'tasks.max': '2',
    'partitioner.class': 'HourlyPartitioner',
    'flush.size': '70',
    'consumer.override.heartbeat.interval.ms': '300'
  }
  const sendUntilUpload = async (): Promise<void> => {
    const { length } = await bucket.keys()
    await send()
    await eventually(async () => assert.ok((await bucket.keys()).length > length), 90_000)
  }
  const first = await processes.worker()
  await put(first.url, '/connectors/archive/config', settings)
  await sendUntilUpload()
  const second = await processes.worker()
  await send()
  await eventually(async () => {
    const { tasks } = (await (await fetch(`${second.url}/connectors/archive/status`)).json()) as {
      tasks: { state: string; worker_id: string }[]
    }
    assert.equal(new Set(tasks.filter(({ state }) => state === 'RUNNING').map((task) => task.worker_id)).size, 2)
  }, 90_000)
  await sendUntilUpload()
  await sendUntilUpload()
  first.child.kill('SIGKILL')
  await send()
  // The successor ends its files at other offsets than the killed worker did.
  const changed = { ...settings, 'flush.size': '45', 'rotate.schedule.interval.ms': '200' }
  await eventually(() => put(second.url, '/connectors/archive/config', changed), 90_000)
  await eventually(async () => {
    const offsets =
      (await admin.listConsumerGroupOffsets(['connect-archive'])).get('connect-archive')?.offsets.values() ?? []
    assert.equal(
      [...offsets].reduce((sum, position) => sum + (position?.offset ?? 0), 0),
      sent
    )
  }, 120_000)
  let text = ''
  for (const key of await bucket.keys()) text += await bucket.read(key)
  const stored = text
    .trim()
    .split('\n')
    .map((line) => Number(JSON.parse(line)))
  assert.deepEqual(
    stored.sort((a, b) => a - b),
    Array.from({ length: sent }, (_, n) => n)
  )
})

test('the settings of the guide write the file that it describes', { skip }, async () => {
  const bucket = await createBucket(server!, 'archive')
  const guide = await readFile(join(import.meta.dirname, '../../../../../docs/connect/s3-sink.md'), 'utf8')
  const [, properties, key] = /```properties\n(.*?)\n```.*?`(.*?)`/s.exec(guide) ?? []
  const settings = {
    ...Object.fromEntries(properties.split('\n').map((line) => line.split('='))),
    'store.url': server!.url
  }
  const timestamp = Date.parse('2026-03-01T09:30Z')
  await writeTo(
    sink,
    settings,
    Array.from({ length: 10_000 }, (_, n) => ({ topic: 'messages', offset: 42 + n, timestamp, value: n }))
  )
  assert.deepEqual(await bucket.keys(), [key])
})
