// The rules of the S3 sink, with a store in memory whose requests can fail. packages/plugins/connectors/test/integration/s3.e2e.ts has the real server.
import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { test } from 'node:test'
import { gunzipSync } from 'node:zlib'
import { AwsCredentialsSource } from '@odradek/aws'
import {
  decimalSchema,
  type Field,
  type GivenRecord,
  RetriableError,
  type Schema,
  type Settings,
  type SinkConnector,
  type SinkRecord,
  writeTo
} from '@odradek/connect'
import { ownConnectors } from '@odradek/server/connect/own-connectors'
import type { HttpRequest, HttpResponse } from '@odradek/world'
import { createNodeWorld } from '@odradek/world/node'
import { findConversion } from '../src/s3/compatibility.ts'
import { Credentials, readCredentialsOptions } from '../src/s3/credentials.ts'
import { openSink, type Response } from './sinks.ts'

const base = {
  'store.url': 'http://127.0.0.1:1',
  's3.bucket.name': 'b',
  'aws.access.key.id': 'id',
  'aws.secret.access.key': 'secret',
  'flush.size': '1'
}
const partition = { topic: 't', partition: 0 }
const blank = { ...partition, keySchema: null, key: null, valueSchema: null, timestamp: 0, headers: [] }
const node = createNodeWorld({ logger: { log: () => undefined, isEnabled: () => false } })

function createStore(fails: () => boolean = () => false, refusals: Partial<Record<string, HttpResponse[]>> = {}) {
  const objects = new Map<string, HttpRequest>()
  const time = { ms: 0 }
  const request = async (given: HttpRequest): Promise<HttpResponse> => {
    const key = decodeURIComponent(new URL(given.url).pathname).replace('/b/', '')
    const found = objects.get(key)
    const body = Buffer.alloc(0)
    const refusal = refusals[String(given.method)]?.shift()
    if (refusal !== undefined) return refusal
    if (fails()) return { status: 503, body }
    if (given.method === 'HEAD') return { status: found ? 200 : 404, headers: found?.headers, body }
    if (found && given.headers['if-none-match'] === '*') return { status: 412, body }
    objects.set(key, given)
    if (fails()) throw new Error('the answer is lost')
    return { status: 200, body }
  }
  const world = {
    ...node,
    clock: { now: () => time.ms, monotonicMs: () => time.ms },
    network: { ...node.network, request }
  }
  const connector = ownConnectors(world, '1').find(({ name }) => name === 'odradek.S3Sink') as SinkConnector
  const context = {
    signal: new AbortController().signal,
    reject: (_: SinkRecord, error: Error) => Promise.reject(error),
    log: () => undefined
  }
  return {
    time,
    keys: () => [...objects.keys()],
    files: () =>
      [...objects.values()].map(({ body }) =>
        String(body)
          .trimEnd()
          .split('\n')
          .map((line) => JSON.parse(line))
      ),
    open: async (settings: Settings) => connector.open({ ...context, settings: { ...base, ...settings } }),
    write: (settings: Settings, records: readonly GivenRecord[]) =>
      writeTo(connector, { ...base, ...settings }, records)
  }
}

test('each record is stored once by tasks that run at the same time, crash, rewind and end their files at different offsets', async () => {
  for (let seed = 1; seed <= 8; seed++) {
    let state = seed
    const below = (limit: number): number => {
      state = (state * 48271) % 2147483647
      return state % limit
    }
    const store = createStore(() => below(12) === 0)
    const log = Array.from(
      { length: 80 },
      (_, n): SinkRecord => ({ ...blank, offset: 2 * n, timestamp: below(3) * 3_600_000, value: n })
    )
    let committed = 0
    const retried = async (call: () => unknown): Promise<void> => {
      try {
        await call()
      } catch (error) {
        if (!(error instanceof RetriableError)) throw error
        await retried(call)
      }
    }
    const task = async (from: number, isLast = false): Promise<void> => {
      const sink = await store.open({
        'partitioner.class': 'HourlyPartitioner',
        'flush.size': String(1 + below(16)),
        'rotate.schedule.interval.ms': '1'
      })
      const left = log.filter(({ offset }) => offset >= from)
      while (left.length > 0) {
        const records = left.splice(0, 1 + below(5))
        const write = () => sink.write(records)
        if (isLast || below(4) > 0) await retried(write)
        else return write()?.catch((error) => assert.ok(error instanceof RetriableError))
        if (left.length === 0 || below(4) === 0) store.time.ms++
        await retried(() => sink.tick?.())
        committed = sink.heldFrom?.(partition) ?? records[records.length - 1].offset + 1
      }
    }
    for (let round = 0; round < 10; round++) await Promise.all([task(committed), task(below(8) === 0 ? 0 : committed)])
    await task(committed, true)
    assert.deepEqual(
      store
        .files()
        .flat()
        .sort((a, b) => a - b),
      log.map(({ value }) => value),
      `seed ${seed}`
    )
    assert.equal(committed, 159, `seed ${seed}`)
  }
})

test('folders follow the calendar of the time zone, and names have the original topic', async () => {
  const timestamp = Date.parse('2025-12-30T20:50:00Z')
  const byTime = {
    'partitioner.class': 'io.confluent.connect.storage.partitioner.TimeBasedPartitioner ',
    'path.format': "'Y'=YYYY/MM-dd/HHmm"
  }
  const byField = { ...byTime, 'timestamp.extractor': 'RecordField', 'timestamp.field': 'at.text' }
  const cases: [Settings, string][] = [
    [{}, 'topics/routed/partition=0'],
    [{ 'topics.dir': '' }, 'routed/partition=0'],
    [{ 'topics.dir': '/a/b/', 'partitioner.class': 'DailyPartitioner' }, 'a/b/routed/year=2025/month=12/day=30'],
    [{ ...byTime, 'partition.duration.ms': '3600000', timezone: 'Asia/Kolkata' }, 'topics/routed/Y=2025/12-31/0200'],
    [{ ...byField, timezone: 'America/New_York' }, 'topics/routed/Y=2024/07-01/0800'],
    [{ ...byTime, 'timestamp.extractor': 'Wallclock' }, 'topics/routed/Y=1970/01-01/0000'],
    [
      { 'partitioner.class': 'FieldPartitioner', 'partition.field.name': 'shop, none' },
      'topics/routed/shop=a%2F..%2Fb/none=null'
    ]
  ]
  for (const [settings, folder] of cases) {
    const store = createStore()
    const value = { shop: 'a/../b', at: { text: '2024-07-01T12:00:00' } }
    await store.write(settings, [{ topic: 'routed', originalTopic: 't', offset: 7, timestamp, value }])
    assert.deepEqual(store.keys(), [`${folder}/t+0+0000000007.json`])
  }
})

test('files end by the time of their records, and by the clock when no record arrives', async () => {
  const store = createStore()
  const sink = await store.open({
    'flush.size': '100',
    'rotate.interval.ms': '10',
    'rotate.schedule.interval.ms': '1000'
  })
  await sink.write([0, 9, 10, 11].map((timestamp, offset) => ({ ...blank, offset, timestamp, value: timestamp })))
  store.time.ms = 999
  await sink.tick?.()
  assert.deepEqual(store.files(), [[0, 9]])
  assert.equal(sink.heldFrom?.(partition), 2)
  store.time.ms = 1000
  await sink.tick?.()
  assert.deepEqual(store.files()[1], [10, 11])
  assert.equal(sink.heldFrom?.(partition), undefined)
})

test('the last records of a quiet topic are uploaded after an hour, unless the time limit is disabled', async () => {
  for (const [settings, uploaded] of [
    [{}, [[1]]],
    [{ 'rotate.schedule.interval.ms': '-1' }, []]
  ] as const) {
    const store = createStore()
    const sink = await store.open({ 'flush.size': '100', ...settings })
    await sink.write([{ ...blank, offset: 0, value: 1 }])
    store.time.ms = 3_599_999
    await sink.tick?.()
    assert.deepEqual(store.files(), [])
    store.time.ms = 3_600_000
    await sink.tick?.()
    assert.deepEqual(store.files(), uploaded)
  }
})

test('a task holds at most s3.buffer.bytes of all its partitions', async () => {
  const store = createStore()
  const sink = await store.open({ 'flush.size': '1000000', 's3.buffer.bytes': '100000' })
  for (let offset = 0; offset < 60; offset++) {
    await sink.write([{ ...blank, partition: offset % 7, offset, value: 'x'.repeat(10_000) }])
    assert.ok(offset + 1 - store.files().flat().length < 10)
  }
})

test('records that cannot be stored are rejected one by one', async () => {
  const store = createStore()
  const settings = { 'partitioner.class': 'FieldPartitioner', 'partition.field.name': 'a' }
  const records = [
    { value: null },
    { value: { a: [] } },
    { value: { a: 'x'.repeat(1024) } },
    { topic: '..', value: { a: 1 } },
    { value: { a: 2 } }
  ]
  const rejected = [
    ...(await store.write(settings, records)),
    ...(await store.write({ 'format.class': 'AvroFormat' }, [{ value: 1 }]))
  ]
  assert.match(
    rejected.map(({ error }) => error.message).join('\n'),
    /no value.*\n.*an array.*\n.*1024 bytes\n.*"\.\."\n.*with a schema/
  )
  assert.deepEqual(await store.write({ 'behavior.on.null.values': 'ignore' }, [{ value: null }]), [])
  assert.deepEqual(store.files(), [[{ a: 2 }]])
})

test('a topic that was created again neither replaces old files nor loses its records', async () => {
  const store = createStore()
  await store.write({}, [{ timestamp: 1, value: 'old' }])
  await assert.rejects(store.write({}, [{ timestamp: 2, value: 'new' }]), /earlier topic of this name/)
  assert.deepEqual(store.files(), [['old']])
})

test('wrong and unsupported settings are refused by their names', async () => {
  const wrong = {
    'flush.size': '0',
    's3.bucket.name': 's3://b',
    's3.region': 'a/b',
    'store.url': 'localhost:1',
    'format.class': 'Csv',
    timezone: 'Mars',
    'path.format': 'year=YYYY',
    's3.object.tagging': 'maybe',
    's3.sse.customer.key': 'secret',
    'aws.session.token': 'secret\nx',
    'aws.access.key.id': ' '
  }
  for (const [name, value] of Object.entries(wrong))
    await assert.rejects(
      createStore().write({ 'partitioner.class': 'TimeBasedPartitioner', 'path.format': 'YYYY', [name]: value }, []),
      ({ message }: Error) => message.includes(`configuration ${name}:`) && !/secret(?!\.access)/.test(message)
    )
})

test('records whose offsets go back while the task runs are stored or fail it, and are never skipped', async () => {
  const store = createStore()
  const sink = await store.open({ 'partitioner.class': 'DailyPartitioner', 'flush.size': '2' })
  const write = (timestamp: number, values: string[]) =>
    sink.write(values.map((value, offset) => ({ ...blank, offset, timestamp, value })))
  await write(1, ['a', 'b', 'c'])
  await write(86_400_000, ['d', 'e'])
  assert.deepEqual(store.files(), [['a', 'b'], ['c'], ['d', 'e']])
  await assert.rejects(async () => write(2, ['f', 'g']), /earlier topic of this name/)
})

test('schema.compatibility converts the versions on one side of the open file, and starts a file for the others', async () => {
  const name = { name: 'name', schema: { type: 'STRING', default: '?' } } as const
  const id = { name: 'id', schema: { type: 'INT32' } } as const
  const records = [1, 2, 1, 2].map(
    (version, n): GivenRecord => ({
      valueSchema: { type: 'STRUCT', name: 'user', version, fields: version === 1 ? [id] : [id, name] },
      value: version === 1 ? { id: n } : { id: n, name: 'a' }
    })
  )
  const [backward, forward] = [createStore(), createStore()]
  await backward.write({ 'schema.compatibility': 'backward', 'flush.size': '3' }, records)
  assert.deepEqual(backward.files(), [
    [{ id: 0 }],
    [
      { id: 1, name: 'a' },
      { id: 2, name: '?' },
      { id: 3, name: 'a' }
    ]
  ])
  await forward.write({ 'schema.compatibility': 'FORWARD', 'flush.size': '4' }, records)
  assert.deepEqual(forward.files(), [[{ id: 0 }, { id: 1 }, { id: 2 }, { id: 3 }]])
})

const missing = ({ method }: HttpRequest) => ({ status: method === 'HEAD' ? 404 : 200 })
const uploads = ({ requests }: { requests: HttpRequest[] }) =>
  requests
    .filter(({ method }) => method === 'PUT')
    .map(({ url, body }) => [decodeURIComponent(new URL(url).pathname), body] as const)

test("Confluent's class takes folders from the records and the schedule from the clock", async () => {
  const schedule = {
    'partitioner.class': 'HourlyPartitioner',
    'flush.size': '9',
    'rotate.schedule.interval.ms': '60000'
  }
  const run = await openSink('io.confluent.connect.s3.S3SinkConnector', { ...base, ...schedule }, missing)
  run.nowMs = 3_659_000
  await run.write([{ value: 1 }])
  run.nowMs += 1000
  await run.sink.tick?.()
  assert.equal(uploads(run)[0][0], '/b/topics/t/year=1970/month=01/day=01/hour=00/t+0+0000000000.json')
})

test("Aiven's class writes its names and formats at each commit", async () => {
  const login = {
    aws_s3_bucket: 'b',
    'aws.s3.endpoint': base['store.url'],
    'aws.access.key.id': 'id',
    'aws.secret.access.key': 's'
  }
  const open = (settings: Settings) => openSink('AivenKafkaConnectS3SinkConnector', { ...login, ...settings }, missing)
  const plain = { 'file.compression.type': 'none' }
  const template = '{{timestamp:unit=yyyy}}/{{ topic }}-{{partition:padding=true}}-{{start_offset}}'
  const cases: [Settings, string, string][] = [
    [{}, 't-0-7.gz', 'w6k=\n'],
    [
      {
        'aws.s3.prefix': '{{ utc_date }}/',
        'format.output.fields': 'key,offset,value',
        'format.output.fields.value.encoding': 'none'
      },
      '1970-01-01/t-0-00000000000000000007.gz',
      'aw==,7,é\n,8,'
    ],
    [
      {
        ...plain,
        'file.name.template': template,
        'format.output.type': 'jsonl',
        'format.output.fields': 'value,timestamp'
      },
      '1970/t-0000000000-7',
      '{"value":"é","timestamp":"1970-01-01T00:00:00Z"}\n{"value":null,"timestamp":"1970-01-01T00:00:00Z"}'
    ],
    [{ ...plain, 'format.output.type': 'json', 'format.output.envelope': 'false' }, 't-0-7', '[\n"é",\nnull\n]']
  ]
  for (const [settings, key, text] of cases) {
    const run = await open(settings)
    await run.write([
      { offset: 7, key: 'k', value: 'é' },
      { offset: 8, value: null }
    ])
    await run.sink.flush?.()
    const [[path, body]] = uploads(run)
    assert.equal(path, `/b/${key}`)
    assert.deepEqual(String(key.endsWith('.gz') ? gunzipSync(body as Buffer) : body), text)
    assert.equal(run.sink.heldFrom?.(partition), undefined)
  }
  const busy = await openSink('AivenKafkaConnectS3SinkConnector', login, () => ({
    status: 503,
    headers: { 'retry-after': '1' }
  }))
  await busy.write([{ value: 'v' }])
  await assert.rejects(async () => busy.sink.flush?.(), { name: 'RetriableException', retryAfterMs: undefined })
  const wrong = { 'file.name.template': '{{key}}', 'format.output.type': 'parquet', 'aws.s3.region': 'a/b' }
  for (const [name, value] of Object.entries(wrong))
    await assert.rejects(open({ [name]: value }), new RegExp(`configuration ${name}:`))
})

test('an endpoint under a name that has no effect is refused', async () => {
  const { 'store.url': url, ...settings } = base
  await assert.rejects(
    openSink('S3Sink', { ...settings, 's3.endpoint': url }, missing),
    /s3.endpoint: .* set store.url/
  )
})

test('credentials come from the environment, and are read again when the store refuses them', async (t) => {
  const { env } = process
  t.after(() => Object.assign(process, { env }))
  process.env = { AWS_EC2_METADATA_DISABLED: 'true', AWS_ACCESS_KEY_ID: 'first', AWS_SECRET_ACCESS_KEY: 'secret' }
  const run = await openSink('S3Sink', { ...base, 'aws.access.key.id': '', 'aws.secret.access.key': '' }, (request) => {
    process.env.AWS_ACCESS_KEY_ID = 'second'
    return request.headers.authorization.includes('=second/') ? missing(request) : { status: 403 }
  })
  await run.write([{ value: 1 }])
  assert.equal(run.requests.length, 3)
  assert.equal(uploads(run).length, 1)
})

test('files of keys and headers have the rows of their file of values, even after a crash between them', async () => {
  let isDown = () => false
  const store = createStore(() => isDown())
  const settings = {
    'store.kafka.keys': 'true',
    'store.kafka.headers': 'true',
    'keys.format.class': 'io.confluent.connect.s3.format.json.JsonFormat',
    'headers.format.class': 'JsonFormat'
  }
  const headers = [{ name: 'h', schema: null, value: 1 }]
  const records = [0, 1, 2].map((offset) => ({ ...blank, offset, key: `k${offset}`, value: offset, headers }))
  isDown = () => store.keys().length > 0
  await assert.rejects(async () => (await store.open({ ...settings, 'flush.size': '3' })).write(records))
  isDown = () => false
  const sink = await store.open({ ...settings, 'flush.size': '2' })
  await sink.write(records)
  const name = 'topics/t/partition=0/t+0+0000000000'
  assert.deepEqual(store.keys(), [`${name}.keys.json`, `${name}.headers.json`, `${name}.json`])
  const row = { headers: [{ key: 'h', value: '1' }] }
  assert.deepEqual(store.files(), [
    ['k0', 'k1'],
    [row, row],
    [0, 1]
  ])
  await assert.rejects(async () => sink.write([{ ...records[0], offset: 3, key: null }]), /store\.kafka\.keys/)
  const avro = createStore()
  const typed = { ...records[0], keySchema: { type: 'STRING' } } as const
  await avro.write(
    { 'store.kafka.keys': 'true', 'store.kafka.headers': 'true', 'keys.format.class': 'ParquetFormat' },
    [typed]
  )
  assert.deepEqual(avro.keys(), [`${name}.keys.snappy.parquet`, `${name}.headers.avro`, `${name}.json`])
})

test('files get tags, and are stored without them only when errors of tags are ignored', async () => {
  const tagged = {
    ...base,
    'flush.size': '2',
    's3.object.tagging': 'true',
    's3.object.tagging.key.value.pairs': 'team:a b'
  }
  const records = [4, 7].map((offset) => ({ offset, value: offset }))
  const open = (settings: Settings, status: number) =>
    openSink('S3Sink', settings, ({ method, headers }) => ({
      status: method === 'HEAD' ? 404 : 'x-amz-tagging' in headers ? status : 200
    }))
  const tags = 'startOffset=4&endOffset=7&recordCount=2&team=a%20b'
  for (const [status, sent] of [
    [200, [tags]],
    [403, [tags, undefined]]
  ] as const) {
    const run = await open(tagged, status)
    await run.write(records)
    assert.deepEqual(
      run.requests.slice(1).map(({ headers }) => headers['x-amz-tagging']),
      sent
    )
    assert.equal(run.warnings.length, sent.length - 1)
  }
  const strict = await open({ ...tagged, 's3.object.behavior.on.tagging.error': 'fail' }, 403)
  await assert.rejects(strict.write(records), /s3:PutObjectTagging/)
})

test('a refused upload, or a file that cannot be looked up, is not committed', async () => {
  for (const refused of ['HEAD', 'PUT']) {
    const run = await openSink('S3Sink', base, (request) =>
      request.method === refused ? { status: 403 } : missing(request)
    )
    await assert.rejects(run.write([{ value: 1 }]), /refuses a request \(HTTP 403\)/)
    assert.equal(run.sink.heldFrom?.(partition), 0)
  }
})

test('the file of another topic with the same name, time and offsets does not count as stored', async () => {
  const first = await openSink('S3Sink', base, missing)
  await first.write([{ value: 1 }])
  const headers = Object.entries(first.requests[1].headers).map(([name, value]) => [
    name,
    value === 't' ? 'other' : value
  ])
  const second = await openSink('S3Sink', base, () => ({ status: 200, headers: Object.fromEntries(headers) }))
  await assert.rejects(second.write([{ value: 1 }]), /exists with records from another/)
})

test('uploads ask for the configured encryption, and have the checksum that Object Lock needs', async () => {
  const run = await openSink('S3Sink', { ...base, 's3.ssea.name': 'aws:kms', 's3.sse.kms.key.id': 'k' }, missing)
  await run.write([{ value: 1 }])
  const { headers } = run.requests[1]
  assert.equal(headers['x-amz-server-side-encryption'], 'aws:kms')
  assert.equal(headers['x-amz-server-side-encryption-aws-kms-key-id'], 'k')
  assert.equal(headers['content-md5'], hash('md5', '1\n', 'base64'))
})

test('the records of a released partition are left to its next owner', async () => {
  const run = await openSink('S3Sink', { ...base, 'flush.size': '9', 'rotate.schedule.interval.ms': '1' }, missing)
  await run.write([{ value: 1 }])
  await run.sink.release?.([partition])
  run.nowMs = 10
  await run.sink.tick?.()
  assert.deepEqual([run.requests, run.sink.heldFrom?.(partition)], [[], undefined])
})

const valued = (...values: (string | number)[]) =>
  values.map((value, offset) => ({ ...blank, offset, key: value, value }))
const s3Error = (status: number, code: string) => ({ status, body: `<Error><Code>${code}</Code></Error>` })

test('no offset inside a stored file of any folder is committed, until the offsets go back', async () => {
  const store = createStore()
  const daily = { 'partitioner.class': 'DailyPartitioner' }
  const log = [0, 1, 0, 0].map((day, offset) => ({ ...blank, offset, timestamp: day * 86_400_000, value: offset }))
  await store.write({ ...daily, 'flush.size': '4' }, log)
  for (const size of ['1', '3']) {
    const sink = await store.open({ ...daily, 'flush.size': size })
    const held = await Array.fromAsync(
      log,
      async (record) => (await sink.write([record])) ?? sink.heldFrom?.(partition)
    )
    assert.deepEqual(
      [held, store.files()],
      [
        [0, 0, 0, undefined],
        [[0, 2, 3], [1]]
      ]
    )
  }
  const sink = await store.open({ ...daily, 'flush.size': '2' })
  await sink.write([...log.slice(0, 3), { ...blank, offset: 1, value: 'new' }])
  assert.equal(sink.heldFrom?.(partition), 1)
  await sink.write([{ ...blank, offset: 2, value: 'new' }])
  assert.deepEqual(store.files()[2], ['new', 'new'])
  assert.equal(sink.heldFrom?.(partition), undefined)
})

test('a retry repeats no dead letter, and each stored file begins the count of retries again', async () => {
  const statuses = [409, 200, 412, 200]
  const run = await openSink('S3Sink', { ...base, 'errors.tolerance': 'all', 'max.retries': '1' }, ({ method }) => ({
    status: method === 'HEAD' ? 404 : Number(statuses.shift())
  }))
  await run.write([{ value: null }, { value: 1 }, { value: 2 }])
  assert.deepEqual(run.rejected, [0])
  assert.deepEqual(statuses, [])
  run.abort.abort()
  await assert.rejects(run.write([{ offset: 3, value: 3 }]), { name: 'AbortError' })
})

test('the code of an error decides about a retry, and only a lasting refusal costs a file its tags', async () => {
  for (const [response, tagging, puts, isRetried] of [
    [s3Error(400, 'RequestTimeout'), 'true', 1, true],
    [s3Error(501, 'NotImplemented'), 'true', 1, false],
    [s3Error(400, 'InvalidTag'), 'true', 2, false],
    [s3Error(400, 'InvalidRequest'), 'false', 1, false]
  ] as const) {
    const settings = { ...base, 's3.object.tagging': tagging, 'max.retries': '0' }
    const run = await openSink('S3Sink', settings, (request) =>
      request.method === 'PUT' ? response : missing(request)
    )
    await assert.rejects(
      run.write([{ value: 1 }]),
      ({ message }: Error) => message.includes('max.retries') === isRetried
    )
    assert.equal(uploads(run).length, puts)
    assert.deepEqual(run.warnings, [])
  }
})

test('a full buffer stores only the largest partitions, and forgets their bytes', async () => {
  const store = createStore()
  const sink = await store.open({ 'flush.size': '9', 's3.buffer.bytes': '100000' })
  for (const [offset, [partition, kilobytes]] of [
    [0, 40],
    [1, 60],
    [1, 1],
    [2, 55]
  ].entries())
    await sink.write([{ ...blank, partition, offset, value: 'x'.repeat(kilobytes * 1000) }])
  assert.deepEqual(
    [0, 1, 2].map((partition) => sink.heldFrom?.({ topic: 't', partition })),
    [0, 2, undefined]
  )
})

test('a task that loses the race for a file makes the keys fit it, or fails if it has too few', async () => {
  for (const [winner, loser] of [
    [2, 3],
    [2, 2],
    [3, 2]
  ]) {
    let [requests, failing] = [0, 2]
    const store = createStore(() => ++requests === failing)
    const settings = { 'store.kafka.keys': 'true', 'keys.format.class': 'JsonFormat' }
    const sinks = await Promise.all(
      [winner, loser].map((size) => store.open({ ...settings, 'flush.size': String(size) }))
    )
    const [first, second] = sinks.map((sink) => sink.write.bind(sink, valued(0, 1, 2)) as () => Promise<void>)
    await assert.rejects(first(), RetriableError)
    assert.deepEqual(store.keys(), [], 'the values wait for their keys')
    await Promise.all([first(), assert.rejects(second(), /another task has just written/)])
    failing = loser > winner ? requests + 3 : 0
    if (loser !== winner) await assert.rejects(second(), loser > winner ? /503/ : /two tasks have written/)
    if (loser < winner) continue
    await second()
    assert.deepEqual(store.files().slice(0, 2), [
      [0, 1],
      [0, 1]
    ])
  }
})

test('files by the clock have no gaps, and ignored tombstones go only to a queue that exists', async () => {
  const store = createStore()
  const sink = await store.open({
    'partitioner.class': 'HourlyPartitioner',
    'timestamp.extractor': 'Wallclock',
    'flush.size': '9'
  })
  for (const record of valued(0, 1)) {
    await sink.write([record])
    store.time.ms += 3_600_000
  }
  assert.deepEqual(store.files(), [[0]])
  const [tolerant, queue] = [{ 'errors.tolerance': 'all' }, { 'errors.deadletterqueue.topic.name': 'q' }]
  const ignores = { 'behavior.on.null.values': 'ignore', 'report.null.values.to.dlq': 'true' }
  for (const [settings, count] of [
    [tolerant, 0],
    [queue, 0],
    [{ ...tolerant, ...queue }, 1]
  ] as const)
    assert.equal((await store.write({ ...ignores, ...settings }, [{ value: null }])).length, count)
})

test('a task that has never had credentials fails, and one that cannot renew them waits', async (t) => {
  const keys = [undefined, { accessKeyId: 'a', secretAccessKey: 's' }]
  t.mock.method(AwsCredentialsSource.prototype, 'get', async () => keys.shift() ?? assert.fail('no keys'))
  const credentials = new Credentials(node, readCredentialsOptions(base))
  const outcomes = await Array.fromAsync([1, 2, 3], () =>
    credentials.get().then(
      () => 'found',
      (error) => error instanceof RetriableError
    )
  )
  assert.deepEqual(outcomes, [false, 'found', true])
  for (const [name, message] of [
    ['own.Provider', /Java classes/],
    ['io.confluent.connect.s3.auth.AwsAssumeRoleCredentialsProvider', /role.arn/]
  ] as const)
    assert.throws(() => readCredentialsOptions({ 's3.credentials.provider.class': name }), message)
})

test('a record is converted to the schema of its file only if each of its values has a place there', () => {
  const [int, long] = [{ type: 'INT32' }, { type: 'INT64' }] as const
  const cases: [from: Schema, to: Schema, boolean][] = [
    [int, long, true],
    [{ ...int, optional: true }, { ...int, default: 0 }, true],
    [long, int, false],
    [int, { type: 'FLOAT64' }, true],
    [int, { type: 'FLOAT32' }, false],
    [long, { type: 'FLOAT64' }, false],
    [{ ...long, avroType: 'local-timestamp-millis' }, { ...long, avroType: 'local-timestamp-micros' }, false],
    [{ type: 'STRING' }, int, false],
    [int, { ...int, name: 'other' }, false],
    [{ ...int, optional: true }, int, false],
    [{ ...int, version: 2 }, long, false],
    [decimalSchema(1), { ...decimalSchema(2), version: 2 }, false],
    [{ type: 'ARRAY', values: long }, { type: 'ARRAY', values: int }, false],
    [{ type: 'STRUCT', fields: [] }, { type: 'STRUCT', fields: [{ name: 'a', schema: int }] }, false]
  ]
  for (const [from, to, expected] of cases) {
    const conversion = findConversion('BACKWARD', { from: { version: 1, ...from }, to: { version: 2, ...to } })
    assert.equal(conversion !== undefined, expected)
  }
})

test('a conversion follows an alias, and starts a new file where a name or a number may mean two fields', () => {
  const text = { type: 'STRING', optional: true } as const
  const numbered = (name: string) => ({
    name,
    schema: { ...text, parameters: { 'io.confluent.connect.protobuf.Tag': '2' } }
  })
  const version = (number: number, ...fields: Field[]): Schema => ({ type: 'STRUCT', version: number, fields })
  const [name, login] = [
    { name: 'name', schema: text },
    { name: 'login', schema: text, aliases: ['name'] }
  ]
  const backward = (from: Schema, to: Schema) => findConversion('BACKWARD', { from, to })

  assert.deepEqual(backward(version(1, name), version(2, login))?.convert({ name: 'a' }), { login: 'a' })
  const forward = findConversion('FORWARD', { from: version(2, login), to: version(1, name) })
  assert.deepEqual(forward?.convert({ login: 'a' }), { name: 'a' })

  assert.equal(backward(version(1, name), version(3, login, name)), undefined)
  assert.equal(backward(version(1, numbered('email')), version(3, numbered('phone'))), undefined)
  assert.deepEqual(backward(version(1, name), version(2))?.droppedFields, ['name'])
})

test('a file without its last offset does not count as stored, and a busy store is given the time that it asks for', async () => {
  const responses: Response[] = [{ status: 503, headers: { 'retry-after': '9' } }]
  const foreign = { status: 200, headers: { 'x-amz-meta-first-timestamp': '0' } }
  const run = await openSink('S3Sink', base, () => responses.pop() ?? foreign)
  await assert.rejects(run.write([{ value: 1 }]), /another program/)
  assert.deepEqual(run.waitsMs, [9000])
})

test('a release leaves the other partitions of its topic, and the same partition of other topics', async () => {
  const run = await openSink('S3Sink', { ...base, 'flush.size': '9' }, missing)
  const all = [partition, { topic: 't', partition: 1 }, { topic: 'u', partition: 0 }]
  await run.write(all.map((place) => ({ ...place, value: 1 })))
  run.sink.release?.([partition])
  assert.deepEqual(
    all.map((place) => run.sink.heldFrom?.(place)),
    [undefined, 1, 2]
  )
})

test('a time that the files have without its unit is reported once', async () => {
  const at = { type: 'INT64', name: 'io.debezium.time.MicroTimestamp' } as const
  const record = { valueSchema: { type: 'STRUCT', fields: [{ name: 'at', schema: at }] }, value: { at: 1 } } as const
  for (const [format, hasTypes, count] of [
    ['ParquetFormat', 'false', 1],
    ['AvroFormat', 'false', 1],
    ['ParquetFormat', 'true', 0],
    ['JsonFormat', 'false', 0]
  ] as const) {
    const run = await openSink(
      'S3Sink',
      { ...base, 'format.class': format, 'odradek.time.types.enabled': hasTypes },
      missing
    )
    await run.write([record, record])
    assert.equal(run.warnings.filter((text) => text.includes('the field at as a number')).length, count, format)
  }
})

test('a temporary redirect, or an error with status 200, does not count as a stored file', async () => {
  const redirect = { status: 307, headers: { location: 'http://127.0.0.1:2/b' }, body: Buffer.alloc(0) }
  const error = (code: string) => ({ status: 200, body: Buffer.from(`<Error><Code>${code}</Code></Error>`) })
  const records = [{ ...blank, offset: 0, value: 7 }]

  const store = createStore(undefined, { PUT: [error('InternalError')] })
  const retried = await store.open({})
  await assert.rejects(async () => retried.write(records), RetriableError)
  await retried.write(records)
  assert.deepEqual(store.files(), [[7]])

  const redirected = await createStore(undefined, { PUT: [redirect] }).open({})
  await assert.rejects(async () => redirected.write(records), { name: 'Error', message: /not followed/ })

  const sink = await createStore(undefined, { PUT: [error('InvalidArgument')] }).open({})
  await assert.rejects(async () => sink.write(records), { name: 'Error', message: /InvalidArgument/ })
})
