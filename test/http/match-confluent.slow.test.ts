// The REST proxy with and without match.confluent. The expectations for the setting are what Confluent's proxy 8.3.1
// responded and stored.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { Kafka } from '@odradek/client'
import { startKafka } from '@odradek/embedded/start-kafka'
import { embedded, ProxyClient } from './proxy-client.ts'

async function start(http: Record<string, boolean>) {
  const config = { 'offsets.topic.num.partitions': 1 }
  const broker = await startKafka({ http, schemaRegistry: true, config, logLevel: 'ERROR' })
  const kafka = new Kafka({ brokers: broker.bootstrapServers })
  after(() => kafka.close().then(() => broker.close()))
  const proxy = new ProxyClient(broker.httpUrl)
  const producer = kafka.producer()
  const consumer = kafka.consumer({ 'auto.offset.reset': 'earliest', 'fetch.max.wait.ms': 10 })
  const headers = { 'content-type': 'application/json' }
  await new ProxyClient(broker.schemaRegistryUrl).request('PUT /config', { body: { compatibility: 'NONE' }, headers })

  async function stored(topic: string): Promise<(Buffer | null)[]> {
    const partition = { topic, partition: 0 }
    const [end] = (await consumer.endOffsets([partition])).values()
    consumer.assign([partition])
    const found = []
    while (found.length < end) found.push(...(await consumer.poll()))
    return found.map(({ value }) => value)
  }

  function send(topic: string, format: string, schema: string | undefined, values: readonly string[]) {
    const records = values.map((value) => `{"value":${value}}`)
    return proxy.send(topic, format, `{"value_schema":${JSON.stringify(schema ?? null)},"records":[${records}]}`)
  }

  async function read(topic: string, format: string) {
    const instance = await proxy.consumer(topic, undefined, { format, 'fetch.min.bytes': 0 })
    await proxy.call(`POST ${instance}/assignments`, { partitions: [{ topic, partition: 0 }] })
    return () => proxy.request(`GET ${instance}/records`, { headers: { accept: embedded(format) } })
  }

  const sendV3 = (topic: string, body: string) =>
    proxy.request(`POST /v3/clusters/any/topics/${topic}/records`, { body, headers })
  return { broker, proxy, producer, stored, send, sendV3, read }
}

const [own, matched] = [await start({}), await start({ 'match.confluent': true })]
const record = (fields: object[]) => JSON.stringify({ type: 'record', name: 'R', fields })

test('match.confluent stores a null as JSON if a JSON Schema allows that', async () => {
  for (const schema of ['{"type":["null","string"]}', '{"type":"string"}'])
    await matched.send('nulls', 'jsonschema', schema, ['null'])
  const payloads = (await matched.stored('nulls')).map((bytes) => bytes?.toString('utf8', 5))
  assert.deepEqual(payloads, ['null', undefined])
})

test('only match.confluent moves keys, and only on the routes of the proxy', async () => {
  const body = '{"records":[{"key":"ann👍"},{"key":10.50},{"key":{"t":"x","2":1,"1":2}}]}'
  for (const [{ broker, proxy }, expected] of [
    [own, [10, 3, 0]],
    [matched, [4, 9, 7]]
  ] as const) {
    await broker.createTopics([{ name: 'keys', partitions: 12 }])
    const { offsets } = (await proxy.send('keys', 'json', body)).json
    assert.deepEqual(
      offsets.map(({ partition }: { partition: number }) => partition),
      expected
    )
  }

  await matched.broker.createTopics(['routes'])
  const headers = { 'content-type': 'application/json' }
  await matched.proxy.request('POST /api/topics/routes/records', { body: '{"valueJson":[1.50,"👍"]}', headers })
  await matched.sendV3('routes', '{"value":{"type":"JSON","data":[1.50,"👍"]}}')
  assert.deepEqual((await matched.stored('routes')).map(String), ['[1.50,"👍"]', '[1.5,"\\uD83D\\uDC4D"]'])
})

test('a value that is encoded in the thread is changed like a small one', async () => {
  const long = 'x'.repeat(20_000)
  const schema = '{"properties":{"a":{"default":1}}}'
  for (const { send } of [own, matched]) await send('large', 'jsonschema', schema, [`{"b":"${long}"}`])
  assert.equal(String((await own.stored('large'))[0]?.subarray(5)), `{"b":"${long}"}`)
  assert.equal(String((await matched.stored('large'))[0]?.subarray(5)), `{"a":1,"b":"${long}"}`)
})

test('input that would lose data is accepted only with match.confluent', async () => {
  const schema = record([{ name: 'a', type: 'bytes' }])
  for (const value of ['{"a":"","z":1}', '{"a":"€"}']) {
    assert.equal((await own.send('lossy', 'avro', schema, [value])).status, 400)
    assert.equal((await matched.send('lossy', 'avro', schema, [value])).status, 200)
  }

  for (const { producer } of [own, matched])
    await producer.sendBatch('trailing', [{ value: '[1]\0' }, { value: '[2] [3]' }, { value: '4x' }])
  for (const [{ read }, values, code] of [
    [own, [[1]], 50002],
    [matched, [[1], [2]], 40801]
  ] as const) {
    const next = await read('trailing', 'json')
    assert.deepEqual(
      (await next()).json.map(({ value }: { value: unknown }) => value),
      values
    )
    assert.equal((await next()).json.error_code, code)
  }
})

test('the default settings accept the other input that Confluent accepts', async () => {
  const { proxy, send, sendV3, stored, broker } = own
  const post = (path: string, json?: string) =>
    fetch(broker.httpUrl + path, { method: 'POST', body: json && Buffer.from(json) })
  await post('/topics/lenient', '\ufeff{"records":[{"value":"YQ===","partition":0.0}]}')
  await send('lenient', 'protobuf', 'syntax = "proto3"; message M { string s = 1; bool b = 2; }', [
    '{"s":5,"b":"true"}'
  ])
  await send('lenient', 'avro', record([{ name: 'a', type: 'int', aliases: ['old'] }]), ['{"old":1}'])
  await sendV3('lenient', '\ufeff{"value":{"schema_version":-1,"data":{"a":2}}}')
  const payloads = (await stored('lenient')).map((bytes, index) => bytes?.toString('hex', index === 0 ? 0 : 5))
  assert.deepEqual(payloads, ['61', '000a01351001', '02', '04'])

  assert.equal((await post('/consumers/lenient')).status, 200)
  assert.equal((await post('/consumers/lenient', '{"name":"a","consumer.request.timeout.ms":-1}')).status, 200)
  const subscription = '/consumers/lenient/instances/a/subscription'
  await proxy.call(`POST ${subscription}`, { topics: ['lenient'], topic_pattern: '' })
  assert.deepEqual(await proxy.call(`GET ${subscription}`), { topics: ['lenient'] })
  await proxy.call(`POST ${subscription}`, { topics: [], topic_pattern: 'a.*' })
  const both = { topics: ['a'], topic_pattern: 'a.*' }
  assert.deepEqual(await proxy.refusal(`POST ${subscription}`, { body: both }), [409, 40903])
})

test('match.confluent changes the codes of errors, and the limits of a send', async () => {
  const codes = async ({ proxy, send, sendV3 }: typeof own) => {
    const optional = record([{ name: 'a', type: ['null', 'int'], default: null }])
    const responses = [
      await proxy.request('GET /topics/missing'),
      await proxy.request('GET /topics', { headers: { accept: 'application/json' } }),
      await proxy.send('codes', 'json', { records: {} }),
      await send('codes', 'avro', optional, ['{"a":1}']),
      await send('codes', 'avro', optional, ['{}']),
      await sendV3('codes', '{"x":1}'),
      await sendV3('codes', '{"key":{"data":1}}'),
      await sendV3('codes', '{"value":{"schema_version":9,"data":1}}'),
      await sendV3('codes', '{"value":{"subject":"missing","schema_version":1,"data":1}}'),
      // The invalid record is found only if the number of records is allowed.
      await send('codes', 'binary', undefined, Array(10_001).fill('1')),
      await proxy.send('codes', 'json', `{"records":[{}]}${' '.repeat(5 * 2 ** 20)}`)
    ]
    return responses.map(({ status, json }) => json.error_code ?? status)
  }
  assert.deepEqual(await codes(own), [40401, 200, 422, 200, 200, 422, 42207, 42207, 42207, 413, 413])
  assert.deepEqual(await codes(matched), [40403, 406, 400, 400, 400, 400, 422, 400, 400, 400, 200])
})

test('match.confluent changes how records are read', async () => {
  const proto2 = 'syntax = "proto2"; message M { optional int32 a = 1; optional string b = 2 [default="x"]; }'
  const cases = [
    ['union', 'avro', '["null","float"]', '{"float":0.1}', '{"float":0.1}', '0.10000000149011612'],
    ['proto2', 'protobuf', proto2, '{"a":1}', '{"a":1}', '{"a":1,"b":"x"}']
  ]
  for (const [topic, format, schema, value, ...expected] of cases) {
    for (const [index, { send, read }] of [own, matched].entries()) {
      await send(topic, format, schema, [value])
      const { json } = await (await read(topic, format))()
      assert.equal(JSON.stringify(json[0].value), expected[index])
    }
  }

  await matched.producer.send('headers', { value: '1', headers: [{ key: 'a', value: Buffer.from('b') }] })
  const { json } = await (await matched.read('headers', 'json'))()
  assert.deepEqual(json, [{ topic: 'headers', key: null, value: 1, partition: 0, offset: 0 }])
})
