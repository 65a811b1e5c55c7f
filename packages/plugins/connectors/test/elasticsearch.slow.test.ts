// The rules of the Elasticsearch sink, with a model of the server's versions. packages/plugins/connectors/test/integration/elasticsearch.e2e.ts has the
// real servers.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type GivenRecord, type Schema, type Settings, TIMESTAMP_SCHEMA } from '@odradek/connect'
import { testSeeds } from '@odradek/testkit'
import { PARTITION } from '@odradek/testkit/connect-records'
import type { HttpRequest } from '@odradek/world'
import { Conflicts } from '../src/elasticsearch/conflicts.ts'
import { classify, parseCurrentVersion } from '../src/elasticsearch/outcomes.ts'
import { openSink, type Response, seeded } from './sinks.ts'

const CONFLUENT = 'io.confluent.connect.elasticsearch.ElasticsearchSinkConnector'
const OPENSEARCH = 'io.aiven.kafka.connect.opensearch.OpensearchSinkConnector'
const open = (settings: Settings, respond: (request: HttpRequest) => Response, name = 'ElasticsearchSink') =>
  openSink(name, { 'connection.url': 'http://127.0.0.1:1/', ...settings }, respond)

interface Target {
  readonly _index: string
  readonly _id: string
  readonly version?: number
  readonly version_type?: string
}

function bulkServer(apply: (target: Target, document: string | undefined) => object) {
  return ({ url, body }: HttpRequest): Response => {
    if (!url.endsWith('/_bulk')) return { status: 200 }
    const lines = String(body).trimEnd().split('\n')
    const items = []
    while (lines.length > 0) {
      const [[action, target]] = Object.entries<Target>(JSON.parse(lines.shift() as string))
      items.push({ [action]: apply(target, action === 'delete' ? undefined : lines.shift()) })
    }
    return { status: 200, body: { items } }
  }
}

function createIndex(isBusy = () => false) {
  const stored = new Map<string, { version: number; document: string | undefined }>()
  const respond = bulkServer(({ _id, version, version_type: type }, document) => {
    if (isBusy()) return { status: 429, error: { type: 'es_rejected_execution_exception' } }
    const current = stored.get(_id)?.version ?? -1
    if (version !== undefined && (type === 'external' ? version <= current : version < current)) {
      const reason = `[${_id}]: version conflict, current version [${current}] is higher or equal to the one provided [${version}]`
      return { status: 409, error: { type: 'version_conflict_engine_exception', reason } }
    }
    stored.set(_id, { version: version ?? current + 1, document })
    return { status: 200 }
  })
  return { respond, documents: () => new Map([...stored].map(([id, { document }]) => [id, document])) }
}

test('documents have the ids and versions of their records, and tombstones delete them', async () => {
  const run = await open({ 'errors.tolerance': 'all' }, createIndex().respond)
  const records: GivenRecord[] = [
    { key: 'a', value: { price: 1.5 } },
    { key: 'a', value: null },
    { key: null, value: {} },
    { key: 'c', value: 'text' }
  ]
  await run.write(records.map((record) => ({ ...record, topic: '_Orders' })))
  assert.deepEqual(run.bodies()[0].split('\n'), [
    '{"index":{"_index":"orders","_id":"a","version":0,"version_type":"external"}}',
    '{"price":1.5}',
    '{"delete":{"_index":"orders","_id":"a","version":1,"version_type":"external"}}',
    ''
  ])
  assert.deepEqual(run.rejected, [2, 3])
})

test('the index has the last record of each key through crashes, rewinds and topics that are created again', async () => {
  for (const seed of testSeeds(60)) {
    const below = seeded(seed)
    const index = createIndex(() => below(15) === 0)
    const expected = new Map<string, string | undefined>()
    for (let generation = 0; generation < 3; generation++) {
      const log = Array.from({ length: 1 + below(25) }, (_, offset) => ({
        offset,
        key: `k${below(6)}`,
        value: below(5) === 0 ? null : { generation, offset }
      }))
      for (const { key, value } of log) expected.set(key, value === null ? undefined : JSON.stringify(value))
      let committed = 0
      for (let runs = 0; committed < log.length; runs++) {
        assert.ok(runs < 200, `seed ${seed}: the offsets are never committed`)
        const run = await open({ 'batch.size': String(1 + below(6)) }, index.respond)
        run.endOffset = log.length
        for (let at = below(6) === 0 ? 0 : committed; at < log.length;) {
          const records = log.slice(at, at + 1 + below(5))
          at += records.length
          await run.write(records)
          if (below(6) === 0) break
          committed = run.sink.heldFrom?.(PARTITION) ?? at
        }
      }
      assert.deepEqual(index.documents(), expected, `seed ${seed}, generation ${generation}`)
    }
  }
})

test('the index has the last record of each key through crashes, although keys move between partitions', async () => {
  for (const seed of testSeeds(60)) {
    const below = seeded(seed)
    const index = createIndex()
    const ends = [0, 0, 0]
    const log = Array.from({ length: 30 }, (_, n) => {
      const partition = below(3)
      return { partition, offset: ends[partition]++, key: `k${below(5)}`, value: { n } }
    })

    const committed = [0, 0, 0]
    for (let runs = 0; String(committed) !== String(ends); runs++) {
      assert.ok(runs < 200, `seed ${seed}: the offsets are never committed`)
      const run = await open({}, index.respond)
      run.endOffsets = ends
      const unread = log.filter(({ partition, offset }) => offset >= committed[partition])
      const delivered = new Map<number, number>()
      while (unread.length > 0) {
        const records = unread.splice(0, 1 + below(4))
        await run.write(records)
        if (below(8) === 0) break
        for (const { partition, offset } of records) delivered.set(partition, offset + 1)
        for (const [partition, next] of delivered)
          committed[partition] = run.sink.heldFrom?.({ topic: 't', partition }) ?? next
      }
    }
    const expected = new Map(log.map(({ key, value }) => [key, JSON.stringify(value)]))
    assert.deepEqual(index.documents(), expected, `seed ${seed}`)
  }
})

test('a repeated record does not make a document older, and changes it when its transforms have changed', async () => {
  const index = createIndex()
  await (await open({}, index.respond)).write([1, 2].map((n) => ({ key: 'a', value: { n } })))
  const again = await open({}, index.respond)
  again.endOffset = 2
  await again.write([{ key: 'a', value: { masked: 1 } }])
  assert.equal(index.documents().get('a'), '{"n":2}')
  assert.equal(again.sink.heldFrom?.(PARTITION), 0)
  await again.write([{ offset: 1, key: 'a', value: { masked: 2 } }])
  assert.equal(index.documents().get('a'), '{"masked":2}')
  assert.equal(again.sink.heldFrom?.(PARTITION), undefined)
})

test('documents without keys have no version, so that they are replaced', async () => {
  const run = await open({ 'key.ignore': 'true' }, createIndex().respond)
  await run.write([{ value: {} }])
  assert.deepEqual(run.bodies(), ['{"index":{"_index":"t","_id":"t+0+0"}}\n{}\n'])
})

test('only a fault of the document skips its record', async () => {
  const errors: [object, RegExp | undefined][] = [
    [
      { type: 'document_parsing_exception', reason: "failed to parse. Preview of field's value: 'shards open'" },
      undefined
    ],
    [{ type: 'validation_exception', reason: 'this action would add [2] shards' }, /still wait/],
    [{ type: 'index_not_found_exception' }, /still wait/],
    [{ type: 'illegal_argument_exception', reason: 'no write index is defined for alias [t]' }, /still wait/],
    [{ type: 'security_exception' }, /refuses documents/],
    [{ type: 'an_exception_of_tomorrow' }, /refuses documents/]
  ]
  for (const [error, failure] of errors) {
    const run = await open(
      { 'behavior.on.malformed.documents': 'WARN' },
      bulkServer(() => ({ status: 400, error }))
    )
    const written = run.write([{ key: 'a', value: {} }])
    await (failure === undefined ? written : assert.rejects(written, failure))
    assert.equal(run.warnings.length, failure === undefined ? 1 : 0)
  }
})

test('a retry repeats neither written documents nor dead letters', async () => {
  const items = [{ status: 201 }, { status: 400, error: { type: 'mapper_parsing_exception' } }, { status: 429 }]
  const run = await open(
    { 'errors.tolerance': 'all' },
    bulkServer(() => items.shift() ?? { status: 201 })
  )
  await run.write(['a', 'b', 'c'].map((key) => ({ key, value: {} })))
  assert.deepEqual([run.rejected, run.bodies()[1].match(/"_id":"\w"/g)], [[1], ['"_id":"c"']])
})

test("Confluent's class deletes for a tombstone, waits for its server, and needs no permission to read mappings", async () => {
  const run = await open({}, createIndex().respond, CONFLUENT)
  await run.write([{ key: 'a', value: null }])
  assert.match(run.bodies()[0], /^{"delete"/)
  await assert.rejects(
    (await open({}, () => ({ status: 503 }), CONFLUENT)).write([{ key: 'a', value: {} }]),
    /still wait/
  )
  const bulk = createIndex().respond
  const writer = await open({}, (request) => (request.method === 'GET' ? { status: 403 } : bulk(request)), CONFLUENT)
  await writer.write([{ key: 'a', valueSchema: { type: 'STRUCT', fields: [] }, value: {} }])
  assert.deepEqual(
    writer.requests.map(({ method }) => method),
    ['GET', 'POST']
  )
  assert.equal(writer.warnings.length, 1)
})

test('a stored connector starts with the settings that had no effect when it was created', async () => {
  const ignored = { 'kerberos.user.principal': 'me', 'behavior.on.null.value': 'fail' }
  const settings = { 'connection.url': 'http://127.0.0.1:1/', ...ignored }
  const run = await openSink(CONFLUENT, settings, createIndex().respond, { isStored: true })
  await run.write([{ key: 'a', value: {} }])
  assert.match(run.bodies()[0], /"_index":"t"/)
  for (const name of Object.keys(ignored)) assert.ok(run.warnings[0].includes(name), name)
  assert.equal((await open({ 'behavior.on.version.conflict': 'warn' }, createIndex().respond)).warnings.length, 1)
})

test('topic.index.map names the index, unless the documents of the topic are in its own one', async () => {
  for (const [counts, expected] of [
    [{}, 'other'],
    [{ t: 0 }, 'other'],
    [{ t: 1 }, 't'],
    [{ t: 1, other: 0 }, 'other']
  ] as [Record<string, number>, string][]) {
    const bulk = createIndex().respond
    const respond = (request: HttpRequest): Response => {
      const index = /(\w+)\/_count/.exec(request.url)?.[1]
      return index === undefined
        ? bulk(request)
        : { status: index in counts ? 200 : 404, body: { count: counts[index] } }
    }
    const run = await open({ 'topic.index.map': 't:other' }, respond, CONFLUENT)
    await run.write([{ key: 'a', value: {} }])
    assert.match(String(run.requests.at(-1)?.body), new RegExp(`"_index":"${expected}"`))
    assert.equal(run.warnings.length, expected === 't' ? 1 : 0)
  }
})

test('requests go through the proxy of the settings', async () => {
  const proxy = { 'proxy.host': 'p', 'proxy.username': 'me', 'proxy.password': 'p@ss' }
  const run = await open(proxy, createIndex().respond)
  await run.write([{ key: 'a', value: {} }])
  assert.equal(run.requests[0].proxy, 'http://me:p%40ss@p:8080/')
})

test("Aiven's classes have the defaults of their originals", async () => {
  const tombstone = [{ key: 'a', value: null }]
  const { respond } = createIndex()
  for (const name of [OPENSEARCH, 'io.aiven.connect.elasticsearch.ElasticsearchSinkConnector']) {
    const run = await open({}, respond, name)
    await run.write(tombstone)
    assert.deepEqual(run.requests, [])
  }
  const away = await open({}, () => ({ status: 503 }), OPENSEARCH)
  await assert.rejects(away.write([{ key: 'a', value: {} }]), /max\.retries ends/)
  assert.deepEqual(away.waitsMs, [100, 200, 400, 800, 1600])
})

test('an index without a mapping gets that of the schema, and maps without string keys become entries', async () => {
  const counts: Schema = { type: 'MAP', keys: { type: 'INT32' }, values: { type: 'FLOAT64' } }
  const valueSchema: Schema = {
    type: 'STRUCT',
    fields: [
      { name: 'at', schema: TIMESTAMP_SCHEMA },
      { name: 'counts', schema: counts }
    ]
  }
  const record = { key: 'a', valueSchema, value: { at: new Date(5), counts: new Map([[1, 2.5]]) } }
  const bulk = createIndex().respond
  const run = await open({}, bulk, CONFLUENT)
  await run.write([record, record])
  const entries = { properties: { key: { type: 'integer' }, value: { type: 'double' } } }
  assert.deepEqual(JSON.parse(run.bodies()[1]), { properties: { at: { type: 'date' }, counts: entries } })
  assert.equal(run.bodies().length, 3)
  assert.equal(run.bodies()[2].split('\n')[1], '{"at":5,"counts":[{"key":1,"value":2.5}]}')
  const mapped = { status: 200, body: { t: { mappings: { properties: { at: {} } } } } }
  const kept = await open({}, (request) => (request.method === 'GET' ? mapped : bulk(request)), CONFLUENT)
  await kept.write([record])
  assert.deepEqual(
    kept.requests.map(({ method }) => method),
    ['GET', 'POST']
  )
})

test('settings that contradict each other or are not served are refused by name', async () => {
  const wrong: Settings[] = [
    { 'data.stream.dataset': 'shop' },
    { 'write.method': 'upsert', 'data.stream.dataset': 'shop', 'data.stream.type': 'logs' },
    { 'topic.to.external.resource.mapping': 'a:b' },
    { 'topic.index.map': 'a' },
    { 'proxy.host': 'socks5://p' },
    { 'behavior.on.null.value': 'delete' }
  ]
  for (const settings of wrong)
    await assert.rejects(
      open(settings, createIndex().respond, CONFLUENT),
      new RegExp(`configuration ${Object.keys(settings)[0]}:`)
    )
})

test('a response without a result for each document does not count as delivery', async () => {
  const records = ['a', 'b'].map((key) => ({ key, value: {} }))
  for (const body of [{}, { items: [{ index: { status: 200 } }] }]) {
    const run = await open({}, () => ({ status: 200, body }))
    await assert.rejects(run.write(records), /not one of Elasticsearch/)
  }
  const run = await open(
    {},
    bulkServer(() => ({ status: 400 }))
  )
  await assert.rejects(run.write(records), /refuses documents/)
})

test('a request that is too large is divided, and only a document that is too large alone is rejected', async () => {
  const index = createIndex()
  const run = await open({ 'errors.tolerance': 'all' }, (request) =>
    String(request.body).includes('huge') ? { status: 413 } : index.respond(request)
  )
  await run.write(['a', 'huge', 'c', 'd', 'e'].map((key) => ({ key, value: {} })))
  assert.deepEqual([...index.documents().keys()], ['a', 'c', 'd', 'e'])
  assert.deepEqual(run.rejected, [1])
})

test('an upsert that meets a conflict is repeated', async () => {
  const statuses = [409, 200]
  const run = await open(
    { 'write.method': 'UPSERT' },
    bulkServer(() => ({ status: statuses.shift() }))
  )
  await run.write([{ key: 'a', value: {} }])
  assert.deepEqual(statuses, [])
})

test('a record that can be no document is rejected alone, and deletes nothing', async () => {
  const index = createIndex()
  const run = await open({ 'errors.tolerance': 'all' }, index.respond)
  await run.write(['', 'é'.repeat(257), 'a'].map((key) => ({ key, value: {} })))
  const strict = await open({ 'behavior.on.null.values': 'fail' }, index.respond)
  await assert.rejects(strict.write([{ key: 'a', value: null }]), /has no value/)
  assert.deepEqual([run.rejected, [...index.documents()]], [[0, 1], [['a', '{}']]])
})

test('a conflict waits while the end of its log is unknown, and is forgotten with its partition', async () => {
  const run = await open({ 'max.retries': '2' }, createIndex().respond)
  await run.write([{ key: 'a', value: {}, offset: 5 }])
  await run.write([{ key: 'a', value: {}, offset: 1 }])
  assert.equal(run.sink.heldFrom?.(PARTITION), 1)
  run.sink.release?.([PARTITION])
  assert.equal(run.sink.heldFrom?.(PARTITION), undefined)
  Object.defineProperty(run, 'endOffset', { get: () => assert.fail('away') })
  await assert.rejects(run.write([{ key: 'a', value: {} }]), /is unknown: away; max.retries/)
})

test('a missing index is created for a document, and only a passing refusal of that is repeated', async () => {
  const missing = bulkServer(() => ({ status: 404, error: { type: 'index_not_found_exception' } }))
  for (const [type, message] of [
    ['resource_already_exists_exception', /index_not_found.*max.retries/],
    ['validation_exception', /refuses the index t.*max.retries/],
    ['invalid_index_name_exception', /refuses the index t(?!.*max.retries)/]
  ] as const) {
    const run = await open({ 'max.retries': '1' }, (request) =>
      request.method === 'PUT' ? { status: 400, body: { error: { type } } } : missing(request)
    )
    await run.write([{ key: 'a', value: null }])
    await assert.rejects(run.write([{ key: 'a', value: {} }]), message)
  }
  const existing = { 'external.resource.usage': 'index', 'topic.to.external.resource.mapping': 't:kept' }
  await assert.rejects((await open(existing, missing)).write([{ key: 'a', value: {} }]), /kept does not exist/)
})

test('a conflict without versions is repeated, and a refused mapping stops the task', async () => {
  const conflict = bulkServer(() => ({ status: 409, error: { type: 'version_conflict_engine_exception' } }))
  await assert.rejects(
    (await open({ 'key.ignore': 'true', 'max.retries': '1' }, conflict)).write([{ value: {} }]),
    /has changed.*max.retries/
  )
  const run = await open({}, () => ({ status: 400 }), CONFLUENT)
  await assert.rejects(
    run.write([{ key: 'a', value: {}, valueSchema: { type: 'STRUCT', fields: [] } }]),
    /refuses the mapping/
  )
})

test('a data stream gets a duplicate under another id only when its time differs', async () => {
  const ids: string[] = []
  const bulk = bulkServer(({ _id }) => (ids.push(_id) > 3 ? { status: 201 } : { status: 409 }))
  const docs = [{ _source: { '@timestamp': 7 } }, { _source: { '@timestamp': 6 } }, {}]
  const settings = { 'data.stream.type': 'logs', 'data.stream.dataset': 'd', 'key.ignore': 'true' }
  const run = await open(settings, (request) =>
    request.url.includes('_mget') ? { status: 200, body: { docs } } : bulk(request)
  )
  await run.write(docs.map(() => ({ value: { '@timestamp': 7 }, timestamp: 7 })))
  assert.deepEqual(ids.slice(3), ['t+0+1+7'])
  assert.equal(run.warnings.length, 1)
})

const STREAM = { 'data.stream.type': 'logs', 'data.stream.dataset': 'd', 'key.ignore': 'true' }
const TYPED = { key: 'a', value: {}, valueSchema: { type: 'STRUCT', fields: [] } } as const
const MALFORMED = { status: 400, error: { type: 'mapper_parsing_exception' } }
const keyed = (...keys: string[]) => keys.map((key) => ({ key, value: {} }))
const conflictWith = (version: number) => ({
  status: 409,
  error: { reason: `current version [${version}] is higher or equal to the one provided [0]` }
})
const steps = ({ requests }: { requests: HttpRequest[] }) =>
  requests.splice(0).map(({ method, url }) => `${method} ${/\/(_\w+)/.exec(url)?.[1] ?? 'index'}`)

/** The results of the first operations; later ones are stored. */
const results = (...items: object[]) => bulkServer(() => items.shift() ?? { status: 201 })

test('a target is prepared once, and again after its deletion, and no document follows a refusal', async () => {
  const withTemplate = { 'data.stream.enabled': 'true', 'data.streams.existing.index.template.name': 'own' }
  for (const [name, settings, first, again] of [
    [
      CONFLUENT,
      {},
      ['GET _mapping', 'PUT index', 'GET _mapping', 'PUT _mapping'],
      ['PUT index', 'GET _mapping', 'PUT _mapping']
    ],
    [CONFLUENT, { ...STREAM, 'schema.ignore': 'true' }, ['GET _data_stream', 'PUT _data_stream']],
    [
      OPENSEARCH,
      { ...withTemplate, 'schema.ignore': 'true' },
      ['GET _data_stream', 'GET _index_template', 'PUT _index_template', 'PUT _data_stream'],
      ['GET _data_stream', 'GET _index_template', 'PUT _data_stream']
    ]
  ] as const) {
    const expected = [...first, 'POST _bulk', 'POST _bulk', ...(again ?? first), 'POST _bulk']
    for (const refused of [...expected.keys(), Infinity].filter((at) => !expected[at]?.startsWith('GET'))) {
      const bulk = results({ status: 201 }, { status: 404, error: { type: 'index_not_found_exception' } })
      let [count, isCreated] = [0, false]
      const respond = (request: HttpRequest): Response => {
        if (count++ === refused) return { status: 400, body: { error: { type: 'no', reason: 'never' } } }
        isCreated ||= request.method === 'PUT'
        return request.method === 'GET' && (!isCreated || request.url.includes('_data_stream'))
          ? { status: 404 }
          : bulk(request)
      }
      const run = await open(settings, respond, name)
      const written = run.write([TYPED]).then(() => run.write([TYPED]))
      await (refused === Infinity ? written : assert.rejects(written, /no: never$/))
      assert.deepEqual(steps(run), expected.slice(0, refused + 1))
    }
  }
})

test('nothing is created for a deletion, or where it exists', async () => {
  const stream = await open({ ...STREAM, 'schema.ignore': 'true' }, results(), CONFLUENT)
  await stream.write([TYPED])
  const run = await open({}, results(), CONFLUENT)
  await run.write([{ ...TYPED, value: null }])
  assert.deepEqual([steps(stream), steps(run)], [['GET _data_stream', 'POST _bulk'], ['POST _bulk']])
  await run.write([TYPED, { ...TYPED, topic: 'u' }, TYPED])
  assert.equal(steps(run).length, 5)
})

test('the sink stays with a server until it fails, and waits only when all have failed', async () => {
  const failures = [true, false, false, true, true]
  const run = await open({ 'connection.url': 'http://127.0.0.1:1,http://127.0.0.1:2' }, (request) =>
    failures.shift() ? { status: 503 } : results()(request)
  )
  for (const key of 'abc') await run.write(keyed(key))
  assert.equal(run.requests.map(({ url }) => new URL(url).port).join(''), '122212')
  assert.equal(run.waitsMs.length, 1)
})

test('requests have a limited size, and each that succeeds begins the count of retries again', async () => {
  const busy = { status: 429 }
  const run = await open(
    { 'bulk.size.bytes': '4', 'max.retries': '1' },
    results(busy, busy, { status: 201 }, { status: 201 }, busy)
  )
  await run.write(keyed('a', 'b', 'c'))
  assert.deepEqual(
    run.bodies().map((body) => body.split('_id').length - 1),
    [2, 2, 1, 1]
  )
})

test('a deletion is repeated after an earlier document that has to wait', async () => {
  const run = await open({}, results({ status: 429 }, { status: 404 }))
  await run.write([...keyed('a'), { key: 'a', value: null }])
  assert.equal(run.bodies()[1], run.bodies()[0])
})

test('a malformed document stops the task by default, and a skipped one still reaches the dead letter queue', async () => {
  await assert.rejects((await open({}, results(MALFORMED))).write(keyed('a')), /mapper_parsing/)
  const skips = { 'behavior.on.malformed.documents': 'ignore' }
  const run = await open({ ...skips, 'errors.tolerance': 'all' }, results(MALFORMED))
  await run.write(keyed('a'))
  assert.deepEqual(run.rejected, [0])
  await assert.rejects((await open(skips, () => ({ status: 413 }))).write(keyed('a')), /max_content_length/)
  await assert.rejects((await open(skips, results())).write([{ value: {} }]), /no key/)
})

test('a held record is written when its successor is malformed or the offsets go back, and then frees its offset', async () => {
  for (const [offset, later, rejected] of [
    [5, [MALFORMED], [5]],
    [5, [MALFORMED, MALFORMED], [5, 3]],
    [0, [MALFORMED], [0]]
  ] as const) {
    const run = await open({ 'errors.tolerance': 'all' }, results(conflictWith(5), ...later))
    const routed = { topic: 'routed', originalTopic: 't', key: 'a' }
    await run.write([{ ...routed, offset: 3, value: { held: true } }])
    assert.equal(run.sink.heldFrom?.(PARTITION), 3)
    await run.write([{ ...routed, offset, value: {} }])
    assert.match(run.bodies()[2], /"version":5,"version_type":"external_gte".*held/s)
    assert.equal(run.sink.heldFrom?.(PARTITION), undefined)
    assert.deepEqual(run.rejected, rejected)
    assert.deepEqual(run.warnings, [])
  }
})

test('beyond their memory the oldest held records are written at once, and a replaced one frees its part', () => {
  const conflicts = new Conflicts()
  for (const [offset, id] of [...'aabc'].entries()) {
    conflicts.hold({ id, record: { offset }, document: { length: 3_000_000 } } as never, { version: 9, endOffset: 10 })
    conflicts.lastOffset = offset
  }
  assert.deepEqual(
    [1, 2].map((partitions) => conflicts.due({ partitions }).map(({ id }) => id)),
    [['a'], ['a', 'b']]
  )
})

test("a record that loses against the user's own version is never forced", async () => {
  const versioned = (...values: string[]) => ({
    key: 'a',
    value: {},
    headers: values.map((value) => ({ name: 'v', schema: null, value }))
  })
  const run = await open({ 'external.version.header': 'v', 'errors.tolerance': 'all' }, results(conflictWith(9)))
  run.endOffset = 4
  await run.write([versioned('1', '7'), versioned(), versioned('-1'), versioned(String(2n ** 63n))])
  assert.deepEqual(
    run
      .bodies()
      .join()
      .match(/"version":\d+/g),
    ['"version":7']
  )
  assert.deepEqual(run.rejected, [1, 2, 3])
})

test('a record that conflicts with an unknown version is rejected, even when it is forced', async () => {
  const unknown = { status: 409 }
  for (const items of [[unknown], [conflictWith(2 ** 60)], [conflictWith(9), { status: 201 }, unknown]]) {
    const run = await open({ 'errors.tolerance': 'all' }, results(...items))
    run.endOffset = 2
    await run.write(keyed('a', 'b'))
    assert.deepEqual(run.rejected, [0])
    assert.equal(run.sink.heldFrom?.(PARTITION), undefined)
  }

  const strict = await open({ 'behavior.on.malformed.documents': 'ignore' }, results(unknown))
  await assert.rejects(strict.write(keyed('a')), /cannot be compared/)
})

test('a duplicate in a data stream is renamed once and not lost to a busy server, unless its id is its key', async () => {
  for (const [ignoresKeys, ids] of [
    ['true', ['t+0+0', 't+0+0+7', 't+0+0', 't+0+0+7']],
    ['false', ['a']]
  ] as const) {
    const sent: string[] = []
    const bulk = bulkServer(({ _id }) => ({ status: sent.push(_id) === 2 ? 429 : 409 }))
    const run = await open({ ...STREAM, 'key.ignore': ignoresKeys }, (request) =>
      request.url.includes('_mget')
        ? { status: 200, body: { docs: [{ _source: { '@timestamp': 6 } }] } }
        : bulk(request)
    )
    await run.write([{ key: 'a', value: {}, timestamp: 7 }])
    assert.deepEqual(sent, ids)
  }
})

test('a tombstone deletes nothing without a key as the id, and cannot delete in a data stream', async () => {
  for (const [settings, key] of [
    [{ 'key.ignore': 'true' }, 'a'],
    [{}, null]
  ] as const) {
    const run = await open(settings, results())
    await run.write([{ key, value: null }])
    assert.deepEqual(run.requests, [])
  }
  const stream = await open({ ...STREAM, 'key.ignore': 'false' }, results())
  await assert.rejects(stream.write([{ key: 'a', value: null }]), /cannot be deleted/)
})

test('each known error of a document, an index or a server has its outcome', () => {
  const outcome = (type: string, reason = '', status = 400) =>
    classify({ action: 'index' }, { status, error: { type: `${type}_exception`, reason } })
  for (const type of [
    'mapper_parsing',
    'document_parsing',
    'strict_dynamic_mapping',
    'action_request_validation',
    'illegal_argument'
  ])
    assert.deepEqual(
      [outcome(type, 'For input string: "fielddata"'), outcome(type, '', 500)],
      ['malformed', 'wait'],
      type
    )
  for (const type of ['cluster_block', 'index_closed', 'validation']) assert.equal(outcome(type), 'wait', type)
  for (const reason of [
    'Number of documents in the index cannot exceed [2147483519]',
    'this cluster currently has [1000]/[1000] maximum shards open',
    'pipeline with id [p] does not exist',
    'only write ops with an op_type of create are allowed in data streams',
    'alias [t] has more than one index associated with it',
    'index [t] is read-only'
  ])
    assert.equal(outcome('illegal_argument', reason), 'wait', reason)
  const forged = `[${conflictWith(99).error.reason}]: ${conflictWith(5).error.reason}`
  assert.equal(parseCurrentVersion({ status: 409, error: { reason: forged } }), 5, 'a key cannot name the version')
})

test('the end of a log is read again for each request with conflicts', async () => {
  const run = await open({}, results(conflictWith(1), { status: 200 }, conflictWith(1)))
  for (const [endOffset, held] of [
    [1, undefined],
    [2, 0]
  ] as const) {
    await Object.assign(run, { endOffset }).write(keyed('a'))
    assert.deepEqual(run.sink.heldFrom?.(PARTITION), held)
    assert.equal(run.warnings.length, 1)
  }
})

test('conflicts are kept apart by partition and by index, and requests have the login', async () => {
  const run = await open(
    { 'connection.username': 'u', 'connection.password': 'p' },
    results(conflictWith(5), conflictWith(5))
  )
  const [first, second] = [PARTITION, { ...PARTITION, partition: 1 }]
  const held = () => [first, second].map((partition) => run.sink.heldFrom?.(partition))
  await run.write(
    [first, { ...second, key: 'b' }, { topic: 'other', originalTopic: 't' }].map((place) => ({
      key: 'a',
      ...place,
      value: {}
    }))
  )
  assert.deepEqual(held(), [0, 1])
  run.sink.release?.([second])
  assert.deepEqual(held(), [0, undefined])
  assert.equal(run.requests[0].headers.authorization, 'Basic dTpw')
})

test('a mapping is left alone when any index behind the name has a field alongside its time', async () => {
  const body = { a: {}, b: { mappings: { properties: { '@timestamp': {}, own: {} } } } }
  const run = await open(
    {},
    (request) => (request.method === 'GET' ? { status: 200, body } : results()(request)),
    CONFLUENT
  )
  await run.write([TYPED])
  assert.deepEqual(steps(run), ['GET _mapping', 'POST _bulk'])
})

test('each partition of a request is judged by the end of its own log', async () => {
  const run = await open({}, results(conflictWith(5), conflictWith(5)))
  run.endOffsets = [9, 2]
  await run.write([0, 1].map((partition) => ({ partition, key: `k${partition}`, value: {} })))
  assert.deepEqual(
    run
      .bodies()
      .slice(1)
      .join()
      .match(/"_id":"\w+"/g),
    ['"_id":"k1"']
  )
  assert.equal(run.sink.heldFrom?.(PARTITION), 0)
})

test('a duplicate is looked up in the backing index of its data stream', async () => {
  const run = await open(STREAM, results({ status: 409, _index: '.ds-000002' }))
  await run.write([{ value: {} }])
  assert.equal(run.bodies().at(-1), '{"docs":[{"_index":".ds-000002","_id":"t+0+0"}]}')
})

test('keys that have lost their bytes in the StringConverter do not share a document', async () => {
  const run = await open(
    { 'errors.tolerance': 'all' },
    bulkServer(() => ({ status: 201 }))
  )
  await run.write([128, 129, 65].map((byte) => ({ key: String(Buffer.of(1, byte)), value: { byte } })))
  assert.deepEqual(run.rejected, [0, 1])
})

test('a document has null in a field with a default', async () => {
  const run = await open(
    { 'schema.ignore': 'true' },
    bulkServer(() => ({ status: 201 }))
  )
  const fields = [{ name: 'currency', schema: { type: 'STRING', optional: true, default: 'EUR' } }] as const
  await run.write([{ key: 'a', valueSchema: { type: 'STRUCT', fields }, value: { currency: null } }])
  assert.match(run.bodies().join(), /"currency":null/)
})
