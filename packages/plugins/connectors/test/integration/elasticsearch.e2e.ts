// The Elasticsearch sink with real servers: Elasticsearch, and then OpenSearch.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  Decimal,
  type GivenRecord,
  RetriableError,
  type Schema,
  type Settings,
  type SinkConnector,
  TIMESTAMP_SCHEMA,
  writeTo
} from '@odradek/connect'
import { ownConnectors } from '@odradek/server/connect/own-connectors'
import { createNodeWorld } from '@odradek/world/node'
import { startElasticsearch } from '../../../../../examples/collaboration/servers/elasticsearch.ts'
import { eventually, TestWorker } from '../../../../services/connect/test/support/test-worker.ts'
import { serverOrSkip } from './local-servers.ts'

const connectors = ownConnectors(createNodeWorld(), '1')
const sink = connectors.find(({ name }) => name === 'odradek.ElasticsearchSink') as SinkConnector
const checks = new Map<string, () => Promise<void>>()
let url = ''

async function request(method: string, path: string, body?: object): Promise<unknown> {
  const response = await fetch(`${url}/${path}`, {
    method,
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body)
  })
  const reply = await response.json()
  assert.ok(response.ok, JSON.stringify(reply))
  return reply
}

async function documents(index: string): Promise<Record<string, unknown>> {
  await request('POST', `${index}/_refresh`)
  const { hits } = (await request('GET', `${index}/_search`)) as { hits: { hits: { _id: string; _source: unknown }[] } }
  return Object.fromEntries(hits.hits.map(({ _id, _source }) => [_id, _source]))
}

/** Returns the offsets of the rejected records. */
async function write(topic: string, records: readonly GivenRecord[], settings: Settings = {}): Promise<number[]> {
  const rejected = await writeTo(
    sink,
    { 'connection.url': url, ...settings },
    records.map((record) => ({ topic, ...record }))
  )
  return rejected.map(({ record }) => record.offset)
}

checks.set('repeated records neither replace newer documents nor bring deleted ones back', async () => {
  const records: GivenRecord[] = [
    { key: 'none', value: null },
    { key: 'a', value: { n: 1 } },
    { key: 'b', value: { n: 2 } },
    { key: 'a', value: { n: 3, text: '🧵\n"' } },
    { key: 'b', value: null }
  ]
  for (const end of [1, 5, 3]) assert.deepEqual(await write('Orders', records.slice(0, end)), [])
  assert.deepEqual(await documents('orders'), { a: { n: 3, text: '🧵\n"' } })
})

checks.set('a key that is not a valid id rejects only its record', async () => {
  assert.deepEqual(
    await write(
      'ids',
      ['', 'ž'.repeat(257), 'a'].map((key) => ({ key, value: {} }))
    ),
    [0, 1]
  )
  assert.deepEqual(await documents('ids'), { a: {} })
})

checks.set('a request that is too large for the server is divided', async () => {
  const records = [600_000, 600_000, 1_100_000].map((size, key) => ({ key, value: { text: ' '.repeat(size) } }))
  assert.deepEqual(await write('large', records), [2])
  assert.deepEqual(Object.keys(await documents('large')), ['0', '1'])
})

checks.set('records wait while their index is blocked or closed', async () => {
  const records = [{ key: 'a', value: {} }]
  await request('PUT', 'blocked', { settings: { 'index.blocks.write': true } })
  await assert.rejects(write('blocked', records), RetriableError)
  await request('PUT', 'blocked/_settings', { 'index.blocks.write': false })
  await request('POST', 'blocked/_close')
  await assert.rejects(write('blocked', records), RetriableError)
})

checks.set('an upsert keeps other fields, and malformed documents can be skipped', async () => {
  const values: GivenRecord['value'][] = [{ n: 1, name: 'a' }, { n: 'many' }, 'no document', { n: 2 }]
  const settings = {
    'write.method': 'UPSERT',
    'behavior.on.malformed.documents': 'IGNORE',
    'drop.invalid.message': 'true'
  }
  const records = [...values.map((value) => ({ key: 'a', value })), { key: 'b', value: {} }, { key: 'b', value: null }]
  assert.deepEqual(await write('parts', records, settings), [])
  assert.deepEqual(await documents('parts'), { a: { n: 2, name: 'a' } })
})

checks.set('the records of a topic that was created again replace documents with higher versions', async () => {
  await write('again', [
    { offset: 90, key: 'a', value: { n: 1 } },
    { offset: 91, key: 'b', value: { n: 1 } }
  ])
  const withEnd: SinkConnector = { ...sink, open: (context) => sink.open({ ...context, endOffset: async () => 2 }) }
  await writeTo(withEnd, { 'connection.url': url }, [
    { topic: 'again', key: 'a', value: { n: 2 } },
    { topic: 'again', key: 'b', value: null }
  ])
  assert.deepEqual(await documents('again'), { a: { n: 2 } })
})

checks.set('no record is skipped for a limit of its index or cluster', async () => {
  const skipping = { 'behavior.on.malformed.documents': 'ignore', 'key.ignore': 'true' }
  const records = [{ value: { a: 1, b: 2 } }]
  await request('PUT', 'narrow', { settings: { 'index.mapping.total_fields.limit': 1 } })
  await request('PUT', 'frozen', { aliases: { nowhere: { is_write_index: false } } })
  await request('PUT', 'piped', { settings: { 'index.default_pipeline': 'missing' } })
  // One document alone can exceed the field limit, so it is rejected instead of retried.
  assert.deepEqual(await write('narrow', records, skipping), [0])
  for (const index of ['nowhere', 'piped']) await assert.rejects(write(index, records, skipping), RetriableError, index)
  const setCluster = (transient: object) => request('PUT', '_cluster/settings', { transient })
  await setCluster({ 'cluster.max_shards_per_node': 1 })
  await assert.rejects(write('daily', records, skipping), RetriableError)
  await setCluster({ 'cluster.max_shards_per_node': null, 'action.auto_create_index': false })
  await assert.rejects(write('daily', records, skipping), RetriableError)
  await write('daily', records, skipping)
  await setCluster({ 'action.auto_create_index': null })
  assert.deepEqual(await documents('daily'), { 'daily+0+0': { a: 1, b: 2 } })
})

checks.set('a schema gives a new index its mapping', async () => {
  const fields: Schema['fields'] = [
    { name: 'at', schema: TIMESTAMP_SCHEMA },
    { name: 'price', schema: { type: 'FLOAT64', default: 0 } },
    { name: 'names', schema: { type: 'MAP', keys: { type: 'INT16' }, values: { type: 'BOOLEAN' } } }
  ]
  const value = { at: new Date(5), price: 10, names: new Map([[1, true]]) }
  const records = [{ key: 'a', valueSchema: { type: 'STRUCT', fields } as const, value }]
  assert.deepEqual(await write('_mapped', records, { 'schema.ignore': 'false' }), [])
  const names = { properties: { key: { type: 'short' }, value: { type: 'boolean' } } }
  const properties = { at: { type: 'date' }, price: { type: 'double', null_value: 0 }, names }
  assert.deepEqual(await request('GET', 'mapped/_mapping'), { mapped: { mappings: { properties } } })
})

/** The small distribution of Elasticsearch has no data streams. */
async function checkDataStreams(): Promise<void> {
  const stream = { 'data.stream.type': 'LOGS', 'data.stream.dataset': 'shop', 'key.ignore': 'true' }
  await assert.rejects(
    write('Orders', [{ value: {} }], stream),
    /the data stream logs-shop-orders.*no matching index template/
  )
  await request('PUT', '_index_template/logs', { index_patterns: ['logs-*'], data_stream: {} })
  // The same record twice, and then twice that of a topic that was created again.
  for (const timestamp of [5, 5, 6, 6]) await write('Orders', [{ timestamp, value: { n: 1 } }], stream)
  assert.deepEqual(await documents('logs-shop-orders'), {
    'Orders+0+0': { n: 1, '@timestamp': 5 },
    'Orders+0+0+6': { n: 1, '@timestamp': 6 }
  })
  const aiven = connectors.find(({ name }) => name.endsWith('OpenSearchSinkConnector')) as SinkConnector
  const settings = { 'connection.url': url, 'data.stream.enabled': 'true', 'data.stream.prefix': 'own' }
  await writeTo(aiven, settings, [{ key: 'a', value: { '@timestamp': 7 } }])
  assert.deepEqual(await documents('own-topic'), { a: { '@timestamp': 7 } })
}

checks.set('decimals are numbers', async () => {
  const schema: Schema = { type: 'BYTES', name: 'org.apache.kafka.connect.data.Decimal', parameters: { scale: '2' } }
  await write('prices', [
    {
      key: 'a',
      valueSchema: { type: 'STRUCT', fields: [{ name: 'price', schema }] },
      value: { price: new Decimal(1999n, 2) }
    }
  ])
  assert.deepEqual(await documents('prices'), { a: { price: 19.99 } })
})

checks.set('settings may have blanks, and the next address is used when a server is down', async () => {
  await write('typed', [{ value: {} }], { 'connection.url': `http://127.0.0.1:1, ${url}/ `, 'key.ignore': 'True ' })
  assert.deepEqual(await documents('typed'), { 'typed+0+0': {} })
})

checks.set('tasks write two topics to one index, and a mapping conflict goes to the dead letter queue', async () => {
  await request('PUT', 'all', { mappings: { properties: { n: { type: 'long' } } } })
  await using worker = await TestWorker.start()
  await worker.kafka.admin().createTopics(['east', 'west', 'failed'])
  const producer = worker.kafka.producer()
  for (const [topic, n] of [
    ['east', 1],
    ['west', 2],
    ['west', 'many'],
    ['west', 3]
  ] as const)
    await producer.send(topic, { value: JSON.stringify({ n }) })
  await worker.request('PUT', '/connectors/search/config', {
    'connector.class': 'ElasticsearchSink',
    'connection.url': url,
    topics: 'east,west',
    'tasks.max': '2',
    'key.ignore': 'true',
    'value.converter': 'JsonConverter',
    'value.converter.schemas.enable': 'false',
    transforms: 'route',
    'transforms.route.type': 'org.apache.kafka.connect.transforms.RegexRouter',
    'transforms.route.regex': '.+',
    'transforms.route.replacement': 'all',
    'errors.tolerance': 'all',
    'errors.deadletterqueue.topic.name': 'failed',
    'errors.deadletterqueue.context.headers.enable': 'true'
  })
  for await (const { value, headers } of worker.kafka
    .consumer({ groupId: 'reader', autoOffsetReset: 'earliest' })
    .stream('failed')) {
    assert.equal(String(value), '{"n":"many"}')
    assert.match(
      String(headers.find(({ key }) => key.endsWith('exception.message'))?.value),
      /(mapper|document)_parsing_exception/
    )
    break
  }
  const expected = { 'east+0+0': { n: 1 }, 'west+0+0': { n: 2 }, 'west+0+2': { n: 3 } }
  await eventually(async () => assert.deepEqual(await documents('all'), expected), 40_000)
  assert.equal(((await worker.request('GET', '/connectors/search/tasks')).body as unknown[]).length, 2)
})

for (const product of ['elasticsearch', 'opensearch'] as const)
  test(product, { timeout: 900_000 }, async (t) => {
    const { server, skip } = await serverOrSkip(() =>
      startElasticsearch(undefined, ['http.max_content_length=1mb'], product)
    )
    if (server === undefined) return t.skip(skip)
    await using running = server
    url = running.url
    for (const [name, check] of checks) await t.test(name, check)
    if (product === 'opensearch') await t.test('a data stream has each record once', checkDataStreams)
  })
