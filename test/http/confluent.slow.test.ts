// The routes of Confluent's REST proxy, on a real broker.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { request } from 'node:http'
import { createInterface } from 'node:readline'
import { after, test } from 'node:test'
import { Kafka } from '@odradek/client'
import { startKafka } from 'odradek'
import { eventually } from '../client/eventually.ts'
import { embedded, ProxyClient, type ReadRecord } from './proxy-client.ts'

const config = { 'group.consumer.heartbeat.interval.ms': 100, 'group.consumer.min.heartbeat.interval.ms': 100 }
const broker = await startKafka({ http: true, schemaRegistry: true, config, logLevel: 'ERROR' })
const kafka = new Kafka({ brokers: broker.bootstrapServers })
const [producer, admin] = [kafka.producer(), kafka.admin()]
const proxy = new ProxyClient(broker.httpUrl)
const { clusterId } = await admin.describeCluster()
const V3 = `/v3/clusters/${clusterId}`
const JSON_TYPE = { 'content-type': 'application/json' }
after(() => kafka.close().then(() => broker.close()))

const values = (records: readonly ReadRecord[]) => records.map(({ value }) => value)
const fill = (topic: string, texts: readonly string[]) =>
  producer.sendBatch(
    topic,
    texts.map((value) => ({ value }))
  )

/** The keys and values of a topic's first partition, as Latin-1. */
async function stored(topic: string): Promise<(string | null)[][]> {
  await using consumer = kafka.consumer({ 'auto.offset.reset': 'earliest', 'fetch.max.wait.ms': 10 })
  const partition = { topic, partition: 0 }
  const [end] = (await consumer.endOffsets([partition])).values()
  consumer.assign([partition])
  const found = []
  while (found.length < end) found.push(...(await consumer.poll()))
  return found.map(({ key, value }) => [key, value].map((bytes) => bytes?.toString('latin1') ?? null))
}

async function sendV3(topic: string, body: unknown) {
  const { status, text } = await proxy.request(`POST ${V3}/topics/${topic}/records`, { body, headers: JSON_TYPE })
  assert.equal(status, 200)
  return text.split('\r\n').flatMap((line) => (line === '' ? [] : JSON.parse(line)))
}

test('v2 stores a string key with its quotes, every digit, and null apart from empty', async () => {
  const body = '{"records":[{"key":"a","value":{"n":9007199254740993,"d":1.10}},{"value":""},{"key":0,"value":null}]}'
  assert.deepEqual((await proxy.send('whole', 'json', body)).json, {
    offsets: [0, 1, 2].map((offset) => ({ partition: 0, offset, error_code: null, error: null })),
    key_schema_id: null,
    value_schema_id: null
  })
  assert.deepEqual(await stored('whole'), [
    ['"a"', '{"n":9007199254740993,"d":1.10}'],
    [null, '""'],
    ['0', null]
  ])

  const { text } = await proxy.request(`GET ${await proxy.consumer('whole', 'whole')}/records`)
  assert.match(
    text,
    /^\[{"topic":"whole","key":"a","value":{"n":9007199254740993,"d":1\.10},"partition":0,"offset":0},/
  )
})

test('binary values and repeated headers go both ways', async () => {
  const headers = [
    { name: 'a', value: '/wA=' },
    { name: 'a', value: '' },
    { name: 'b', value: null }
  ]
  await proxy.send('bytes', 'binary', { records: [{ key: '', value: '/wA=', headers }] })
  await sendV3('bytes', { key: { type: 'STRING', data: 'k' }, headers })
  assert.deepEqual(await stored('bytes'), [
    ['', '\xff\0'],
    ['k', null]
  ])
  assert.deepEqual(await proxy.read(await proxy.consumer('bytes', 'bytes', { format: 'BINARY' })), [
    { topic: 'bytes', key: '', value: '/wA=', partition: 0, offset: 0, headers },
    { topic: 'bytes', key: 'aw==', value: null, partition: 0, offset: 1, headers }
  ])
})

test('a request of v2 with a wrong record stores nothing', async () => {
  await broker.createTopics(['refused'])
  const good = { value: 'AA==' }
  const cases: [string, unknown, number][] = [
    ['binary', { records: [good, { value: 'a b' }] }, 400],
    ['binary', { records: [good, { vaule: 'AA==' }] }, 422],
    ['binary', { records: [good, { partition: 0.5 }] }, 422],
    ['binary', { records: [good, { headers: [{ name: '\ud800' }] }] }, 422],
    ['binary', { records: [] }, 422],
    ['binary', '{"records":[', 400],
    ['xml', { records: [good] }, 415],
    ['avro', { records: [good] }, 42202],
    ['avro', { value_schema: '"string"', records: [good, { key: 1 }] }, 42201],
    ['avro', { value_schema: '"string"', records: [good, { value: 1 }] }, 400],
    ['avro', { value_schema: '{"type":"nothing"}', records: [good] }, 42205],
    ['avro', { value_schema_id: 999, records: [good] }, 42207]
  ]
  for (const [format, body, code] of cases) {
    const { status, json } = await proxy.send('refused', format, body)
    assert.deepEqual([status, json.error_code], [Number(String(code).slice(0, 3)), code], JSON.stringify([body, json]))
  }
  assert.deepEqual(await stored('refused'), [])
})

test('a record that the broker refuses has its own error, alongside those that are stored', async () => {
  await broker.createTopics([{ name: 'small', partitions: 2, config: { 'max.message.bytes': 500 } }])
  const records = [{ value: 1 }, { value: 'x'.repeat(1000), partition: 1 }]
  const { status, json } = await proxy.send('small/partitions/0', 'json', { records })
  assert.equal(status, 200)
  assert.deepEqual(json.offsets[0], { partition: 0, offset: 0, error_code: null, error: null })
  assert.deepEqual([json.offsets[1].offset, json.offsets[1].error_code], [null, 50002])
})

test('without brokers no record has an offset, and an idle instance ends', async () => {
  const http = {
    'send.timeout.ms': 1000,
    'consumer.instance.timeout.ms': 1,
    'advertised.listeners': 'https://one.example:8443'
  }
  await using own = await startKafka({ http, logLevel: 'OFF' })
  const client = new ProxyClient(own.httpUrl)
  const create = () => client.call('POST /consumers/g', { name: 'a b', 'consumer.request.timeout.ms': 0 })
  assert.equal((await create()).base_uri, 'https://one.example:8443/consumers/g/instances/a%20b')
  await eventually(create)

  await own.stop()
  const { status, json } = await client.send('t', 'json', { records: [{ value: 1 }] })
  assert.deepEqual([status, json.offsets[0].offset, json.offsets[0].error_code], [200, null, 50003])
})

const avroFields = [
  { name: 'id', type: 'long' },
  { name: 'note', type: ['null', 'string'] }
]
const schemas = {
  avro: [
    JSON.stringify({ type: 'record', name: 'a.Order', fields: avroFields }),
    '{"id":9007199254740993,"note":{"string":"x"}}'
  ],
  jsonschema: ['{"title":"a.Order","type":"object","required":["id"]}', '{"id":9007199254740993}'],
  protobuf: ['syntax = "proto3"; package a; message Order { int64 id = 1; }', '{"id":"9007199254740993"}']
}
test('a large value with a schema is encoded like a small one, or rejected', async () => {
  const value = Array(20_000).fill(1)
  const send = (value: unknown[]) =>
    proxy.send(
      'large-avro',
      'avro',
      JSON.stringify({ value_schema: '{"type":"array","items":"int"}', records: [{ value }] })
    )
  assert.equal((await send([...value, 'x'])).json.error_code, 400)
  await send(value)
  const instance = await proxy.consumer('large-avro', 'large-avro', { format: 'avro' })
  assert.deepEqual(values((await proxy.request(`GET ${instance}/records`)).json), [value])
})

for (const [format, [schema, value]] of Object.entries(schemas)) {
  test(`${format} is sent by its text, id, version and name, and read with every digit`, async () => {
    const text = JSON.stringify(schema)
    const sent = await proxy.send(format, format, `{"value_schema":${text},"records":[{"value":${value}}]}`)
    const id = sent.json.value_schema_id
    await proxy.send(format, format, `{"value_schema_id":"${id}","records":[{"value":${value}}]}`)
    const type = format.toUpperCase()
    const named = `"type":"${type}","schema":${text},"subject_name_strategy":"TOPIC_RECORD_NAME",`
    const choices = ['', `"schema_id":${id},`, '"schema_version":1,', named]
    const reports = await sendV3(format, choices.map((choice) => `{"value":{${choice}"data":${value}}}`).join(''))
    assert.deepEqual(
      reports.map(({ value: { size: _, ...rest } }) => rest),
      ['value', 'value', 'value', 'a.Order'].map((end) => ({
        type,
        subject: `${format}-${end}`,
        schema_id: id,
        schema_version: 1
      }))
    )

    const instance = await proxy.consumer(format, format, { format })
    const read = await proxy.request(`GET ${instance}/records`, { headers: { accept: embedded(format) } })
    assert.equal(read.text.split(`"key":null,"value":${value},`).length - 1, 6, read.text)
    assert.deepEqual(
      await proxy.refusal(`GET ${instance}/records`, { headers: { accept: embedded('json') } }),
      [406, 40601]
    )
  })
}

test('a stream of v3 gets each report before its next record, even after a wrong one', async () => {
  const stream = request(`${broker.httpUrl}/kafka${V3}/topics/stream/records`, { method: 'POST', headers: JSON_TYPE })
  stream.write('{"timestamp":"2021-02-05T19:14:42Z","value":{"type":"JSON","data":"}\\\\"}} {"value":{"ty')
  const [response] = await once(stream, 'response')
  const lines = createInterface({ input: response })[Symbol.asyncIterator]()
  const next = async () => JSON.parse(String((await lines.next()).value))
  assert.deepEqual(await next(), {
    error_code: 200,
    cluster_id: clusterId,
    topic_name: 'stream',
    partition_id: 0,
    offset: 0,
    timestamp: '2021-02-05T19:14:42Z',
    value: { type: 'JSON', size: 5 }
  })

  stream.write('pe":"BINARY","data":1}}\n')
  assert.equal((await next()).error_code, 400)
  stream.end('{"value":{"type":"STRING","data":"\\"{"}}{"value":')
  assert.equal((await next()).offset, 1)
  assert.match((await next()).message, /ends within a record/)
  assert.deepEqual(await stored('stream'), [
    [null, '"}\\\\"'],
    [null, '"{']
  ])
})

test('a long stream of v3 is stored and reported in its order', async () => {
  const numbers = Array.from({ length: 2500 }, (_, index) => index)
  const reports = await sendV3(
    'long',
    numbers.map((data) => JSON.stringify({ value: { type: 'JSON', data } })).join('')
  )
  assert.deepEqual(
    reports.map(({ offset }) => offset),
    numbers
  )
  assert.deepEqual(
    (await stored('long')).map(([, value]) => Number(value)),
    numbers
  )
})

test('the lists describe the cluster, and other routes are refused by name', async () => {
  await broker.createTopics([{ name: 'listed', partitions: 2, config: { 'retention.ms': 5000000 } }])
  await producer.send('listed', { partition: 1, value: 'x' })
  assert.deepEqual(await proxy.call('GET /brokers'), { brokers: [1] })
  assert.ok((await proxy.call('GET /topics')).includes('listed'))
  const { configs, partitions } = await proxy.call('GET /topics/listed')
  assert.equal(configs['retention.ms'], '5000000')
  assert.deepEqual(partitions[1], { partition: 1, leader: 1, replicas: [{ broker: 1, leader: true, in_sync: true }] })
  assert.deepEqual(await proxy.call('GET /topics/listed/partitions/1/offsets'), { beginning_offset: 0, end_offset: 1 })

  const follow = (link: { related: string }) => proxy.call(`GET ${link.related.slice(broker.httpUrl.length)}`)
  const [cluster] = (await proxy.call('GET /kafka/v3/clusters')).data
  assert.equal(cluster.metadata.self, `${broker.httpUrl}/kafka${V3}`)
  assert.equal((await follow(cluster.controller)).port, broker.port)
  const topic = (await follow(cluster.topics)).data.find((each: { topic_name: string }) => each.topic_name === 'listed')
  assert.deepEqual([topic.partitions_count, topic.replication_factor], [2, 1])
  const name = (await follow(topic.partitions)).data[1].metadata.resource_name
  assert.equal(name, `crn:///kafka=${clusterId}/topic=listed/partition=1`)

  assert.deepEqual(await proxy.refusal('GET /topics/missing'), [404, 40401])
  assert.deepEqual(await proxy.refusal('GET /topics/listed/partitions/2'), [404, 40402])
  assert.deepEqual(await proxy.refusal('GET /v3/clusters/other/topics'), [404, 404])
  assert.match((await proxy.request(`GET ${V3}/acls`)).text, /501.*leaves out ACLs/)
  assert.match((await proxy.request(`DELETE ${V3}/topics/listed`)).text, /501.*deleting topics/)
})

test('a record above max_bytes is delivered, and one that cannot be decoded is reported', async () => {
  await fill('mixed', ['"a long text"', '2', 'no JSON', '4'])
  const instance = await proxy.consumer('mixed', 'mixed')
  assert.deepEqual(values(await proxy.read(instance, '?max_bytes=1')), ['a long text'])
  assert.deepEqual(values(await proxy.read(instance)), [2])
  for (const _ of ['once', 'again'])
    assert.match((await proxy.request(`GET ${instance}/records`)).json.message, /offset 2 of partition 0 of mixed/)

  await proxy.call(`POST ${instance}/offsets`)
  assert.equal(await proxy.committed(instance, 'mixed'), 2)
  await proxy.call(`POST ${instance}/positions`, { offsets: [{ topic: 'mixed', partition: 0, offset: 3 }] })
  assert.deepEqual(values(await proxy.read(instance)), [4])
})

test('neither prefetched records nor those of a broken response are committed', async () => {
  await fill('delivered', ['1', '2', '3'])
  const first = await proxy.consumer('delivered', 'delivered', { 'consumer.request.timeout.ms': 60_000 })
  assert.deepEqual(values(await proxy.read(first, '?max_bytes=1')), [1])

  // The commit shows that the second read has begun, and it then waits with two records.
  const gone = new AbortController()
  const broken = assert.rejects(proxy.request(`GET ${first}/records`, { signal: gone.signal }))
  await eventually(async () => assert.equal(await proxy.committed(first, 'delivered'), 1))
  gone.abort()
  await broken
  assert.deepEqual(values(await proxy.read(first, '?max_bytes=1')), [2])

  await proxy.call(`DELETE ${first}`)
  assert.deepEqual(await proxy.refusal(`GET ${first}/records`), [404, 40403])
  assert.deepEqual(values(await proxy.read(await proxy.consumer('delivered', 'delivered'))), [3])
})

test('a commit stores the given offset plus one, and without automatic commits nothing else does', async () => {
  await fill('manual', ['1', '2', '3'])
  const settings = { name: 'one', 'auto.commit.enable': false }
  const instance = await proxy.consumer('manual', 'manual', settings)
  assert.deepEqual(await proxy.refusal('POST /consumers/manual', { body: settings }), [409, 40902])
  assert.deepEqual(values(await proxy.read(instance)), [1, 2, 3])
  await proxy.call(`POST ${instance}/offsets`, { offsets: [{ topic: 'manual', partition: 0, offset: 0 }] })
  await proxy.call(`DELETE ${instance}`)
  assert.deepEqual(values(await proxy.read(await proxy.consumer('manual', 'manual', settings))), [2, 3])
})

test('a silent member gives up a partition, and each record is delivered once', async () => {
  await broker.createTopics([{ name: 'shared', partitions: 2 }])
  for (const value of [0, 1, 2, 3, 4, 5]) await producer.send('shared', { partition: value % 2, value: String(value) })
  const silent = await proxy.consumer('shared', 'shared')
  const seen = values(await proxy.read(silent, '?max_bytes=1'))

  const other = await proxy.read(await proxy.consumer('shared', 'shared'))
  assert.equal(new Set(other.map(({ partition }) => partition)).size, 1)
  seen.push(...values(other), ...values(await proxy.read(silent)))
  assert.deepEqual(seen.sort(), [0, 1, 2, 3, 4, 5])
})

test('assignments, positions and patterns choose what is read', async () => {
  // Retention would delete these records of 1970 at its first check.
  await admin.createTopics([{ name: 'seek', configs: { 'retention.ms': '-1' } }])
  for (const value of [1, 2, 3]) await producer.send('seek', { value: String(value), timestamp: value * 1000 })
  const instance = await proxy.consumer('seek', undefined, { 'auto.commit.enable': 'false' })
  const partitions = [{ topic: 'seek', partition: 0 }]
  assert.deepEqual(await proxy.refusal(`GET ${instance}/records`), [409, 40903])
  assert.deepEqual(await proxy.refusal(`POST ${instance}/positions/end`, { body: { partitions } }), [409, 40903])

  await proxy.call(`POST ${instance}/assignments`, { partitions })
  assert.deepEqual(await proxy.call(`GET ${instance}/assignments`), { partitions })
  assert.deepEqual(await proxy.refusal(`POST ${instance}/subscription`, { body: { topics: ['a'] } }), [409, 40903])
  await proxy.call(`POST ${instance}/positions/end`, { partitions })
  await fill('seek', ['4'])
  assert.deepEqual(values(await proxy.read(instance)), [4])
  await proxy.call(`POST ${instance}/positions`, {
    timestamps: [{ ...partitions[0], timestamp: '1970-01-01T00:00:02Z' }]
  })
  assert.deepEqual(values(await proxy.read(instance, '?max_bytes=1')), [2])
  await proxy.call(`POST ${instance}/positions/beginning`, { partitions })
  assert.deepEqual(values(await proxy.read(instance, '?max_bytes=1')), [1])

  await proxy.call(`DELETE ${instance}/subscription`)
  await proxy.call(`POST ${instance}/subscription`, { topic_pattern: 'se+k' })
  assert.deepEqual(values(await proxy.read(instance, '?max_bytes=1')), [1])
  assert.deepEqual(await proxy.call(`GET ${instance}/subscription`), { topics: ['seek'] })
  await fill('other', ['5'])
  await proxy.call(`POST ${instance}/subscription`, { topics: ['other'] })
  assert.deepEqual(values(await proxy.read(instance)), [5])
})

test('the offsets of a deleted topic are not committed for the topic that has its name', async () => {
  await fill('again', ['1', '2', '3'])
  const instance = await proxy.consumer('again', 'again')
  assert.deepEqual(values(await proxy.read(instance, '?max_bytes=1')), [1])
  await admin.deleteTopics(['again'])
  await broker.createTopics(['again'])
  await kafka.producer().sendBatch('again', [{ value: '4' }, { value: '5' }])

  // Commits may fail until the instance has found the new topic.
  await eventually(async () => {
    await proxy.call(`POST ${instance}/offsets`)
    assert.notEqual(await proxy.committed(instance, 'again'), undefined)
  })
  assert.equal(await proxy.committed(instance, 'again'), 0)
  const body = { offsets: [{ topic: 'again', partition: 0, offset: 0 }] }
  assert.deepEqual(await proxy.refusal(`POST ${instance}/offsets`, { body }), [409, 40903])

  await proxy.call(`DELETE ${instance}`)
  const next = await proxy.consumer('again', 'again')
  assert.deepEqual(values(await proxy.read(next)), [4, 5])
  await proxy.call(`POST ${next}/offsets`, body)
})
