import assert from 'node:assert/strict'
import { test } from 'node:test'
import { partial } from '@odradek/testkit/partial'
import {
  avro,
  jsonSchema,
  loadSchemas,
  protobuf,
  SchemaRegistry,
  type SchemaRegistryOptions,
  withSchemas
} from '../src/index.ts'
import { Readers } from '../src/readers.ts'
import { type FakeRegistry, startFakeRegistry } from './fake-registry.ts'
import { scripted, stored } from './scripted-registry.ts'

const schema = { type: 'record', name: 'Order', namespace: 'shop', fields: [{ name: 'total', type: 'int' }] }
const registryOf = (fake: FakeRegistry, options: Partial<SchemaRegistryOptions> = {}) =>
  new SchemaRegistry({ url: fake.url, retryBackoffMs: 1, ...options })
const named = (name: string) => JSON.stringify({ ...schema, fields: [{ name, type: 'int' }] })
const record = (value: string) => ({ rawKey: null, rawValue: Buffer.from(value, 'hex') })

test('each strategy has its subject', async () => {
  await using fake = await startFakeRegistry()
  const registry = registryOf(fake)
  const subject = async (options: object) => (await avro({ registry, schema, topic: 'orders', ...options })).subject
  assert.equal(await subject({}), 'orders-value')
  assert.equal(await subject({ isKey: true }), 'orders-key')
  assert.equal(await subject({ subjectNameStrategy: 'RecordName' }), 'shop.Order')
  assert.equal(await subject({ subjectNameStrategy: 'TopicRecordName' }), 'orders-shop.Order')
  assert.equal(
    await subject({
      subjectNameStrategy: ({ topic, recordName }: never) => `${topic}:${(recordName as () => string)()}`
    }),
    'orders:shop.Order'
  )
  const proto = { schema: 'syntax = "proto3"; package shop; message A {} message B {}', message: 'B' }
  assert.equal((await protobuf({ registry, subjectNameStrategy: 'RecordName', ...proto })).subject, 'shop.B')
  assert.equal(
    (await jsonSchema({ registry, subjectNameStrategy: 'RecordName', schema: { title: 'Titled' } })).subject,
    'Titled'
  )
  for (const wrong of [
    { schema: '"int"', subjectNameStrategy: 'RecordName' },
    { schema: undefined, subjectNameStrategy: 'RecordName' },
    { subjectNameStrategy: 'Topic' }
  ])
    await assert.rejects(subject(wrong), { code: 'CONFIG_INVALID' })
})

test('without autoRegisterSchemas a schema must exist', async () => {
  await using fake = await startFakeRegistry()
  const registry = registryOf(fake)
  const options = { registry, schema, topic: 'orders', autoRegisterSchemas: false }
  await assert.rejects(avro(options), { code: 'REGISTRY_REFUSED', errorCode: 40401 })
  const id = await registry.register('orders-value', { schema: JSON.stringify(schema) })
  assert.equal((await avro(options)).id, id)
  assert.ok(fake.requests.every((each) => !each.startsWith('POST /subjects/orders-value/versions?')))
})

test('with useLatestVersion values are written with the latest schema of the subject', async () => {
  await using fake = await startFakeRegistry()
  const registry = registryOf(fake)
  await registry.register('orders-value', { schema: named('a') })
  await registry.register('orders-value', { schema: named('b') })
  const serde = await avro<object>({ registry, topic: 'orders', useLatestVersion: true })
  assert.equal(serde.id, 2)
  assert.equal(Buffer.from(serde.serialize({ b: 1 }, 'orders') as Uint8Array).toString('hex'), '000000000202')
  assert.throws(() => serde.serialize({ a: 1 }, 'orders'), { code: 'SERIALIZATION_FAILED' })
  for (const wrong of [
    { autoRegisterSchemas: true, useLatestVersion: true, schema },
    { autoRegisterSchemas: true },
    { preloadVersions: 101 }
  ])
    await assert.rejects(avro({ registry, topic: 'orders', ...wrong }), { code: 'CONFIG_INVALID' })
})

test('a schema with a rule for writing is refused, whether it is found or registered', async () => {
  for (const list of ['domainRules', 'encodingRules'])
    for (const isKnown of [true, false]) {
      const { registry } = scripted((request) =>
        request === 'POST /subjects/t-value' && !isKnown
          ? 40403
          : stored(1, { ruleSet: { [list]: [{ name: 'hide' }] } })
      )
      const serde = await avro({ registry, topic: 't', schema: '"int"', preloadVersions: 0 })
      await assert.rejects(async () => serde.prepareWriting(), { code: 'SCHEMA_INVALID', message: /rule "hide"/ })
      assert.throws(() => serde.serialize(1, 't'))
    }
})

test('a read-only serde registers nothing and refuses to write', async () => {
  await using fake = await startFakeRegistry()
  for (const options of [{ schema, topic: 'orders', readOnly: true }, { topic: 'orders' }, { schema }]) {
    const serde = await avro<object>({ registry: registryOf(fake), ...options })
    assert.equal(serde.id, undefined)
    assert.throws(() => serde.serialize({ total: 1 }, 'orders'), {
      code: 'SERIALIZATION_FAILED',
      message: /only reads/
    })
  }
  assert.deepEqual(await registryOf(fake).subjects(), [])
})

test('a serde of one topic does not write to another, which has another subject', async () => {
  await using fake = await startFakeRegistry()
  const serde = await avro<object>({ registry: registryOf(fake), schema, topic: 'orders' })
  assert.throws(() => serde.serialize({ total: 1 }, 'sales'), {
    code: 'SERIALIZATION_FAILED',
    message: /orders.*not to sales/
  })
  const byRecord = await avro<object>({ registry: registryOf(fake), schema, subjectNameStrategy: 'RecordName' })
  await byRecord.prepareWriting()
  assert.deepEqual(byRecord.serialize({ total: 1 }, 'sales'), byRecord.serialize({ total: 1 }, 'orders'))
})

test('the newest versions of the subject are loaded at startup, up to preloadVersions', async () => {
  await using fake = await startFakeRegistry()
  const registry = registryOf(fake)
  for (const name of ['a', 'b', 'c']) await registry.register('orders-value', { schema: named(name) })
  const serde = await avro<object>({ registry: registryOf(fake), topic: 'orders', preloadVersions: 2 })
  // Each was loaded once, with its version.
  const fetched = fake.requests.filter((each) => each.startsWith('GET')).map((each) => each.split('/').at(-1))
  assert.deepEqual(fetched.sort(), ['2', '3', 'versions'])
  assert.deepEqual({ ...serde.deserialize(Buffer.from('000000000302', 'hex'), 'orders') }, { c: 1 })
  assert.deepEqual({ ...serde.deserialize(Buffer.from('000000000202', 'hex'), 'orders') }, { b: 1 })
  assert.throws(() => serde.deserialize(Buffer.from('000000000102', 'hex'), 'orders'), {
    code: 'SCHEMA_NOT_LOADED',
    retriable: true
  })
})

test('a version that is deleted meanwhile is skipped', async () => {
  await using fake = await startFakeRegistry()
  const registry = registryOf(fake)
  for (const name of ['a', 'b']) await registry.register('orders-value', { schema: named(name) })
  fake.intercept = (request) =>
    request.endsWith('versions/1') ? { status: 404, body: { error_code: 40402, message: 'gone' } } : undefined
  const serde = await avro<object>({ registry, topic: 'orders' })
  assert.deepEqual({ ...serde.deserialize(Buffer.from('000000000202', 'hex'), 'orders') }, { b: 1 })
})

test('a schema registered later is fetched before the record is read', async () => {
  await using fake = await startFakeRegistry()
  const registry = registryOf(fake)
  const serde = await avro<object>({ registry, topic: 'orders' })
  await registry.register('orders-value', { schema: named('later') })
  const records = [record('000000000102'), record('000000000104'), { rawKey: null, rawValue: null }]
  const read: unknown[] = []
  for await (const { rawValue } of withSchemas(records, { value: serde }))
    if (rawValue !== null) read.push({ ...serde.deserialize(rawValue, 'orders') })
  assert.deepEqual(read, [{ later: 1 }, { later: 2 }])
  assert.equal(loadSchemas({ value: serde }, records[0]), undefined)
  assert.equal(
    loadSchemas({ key: { serialize() {} } }, { rawKey: Buffer.of(0, 0, 0, 0, 1), rawValue: null }),
    undefined
  )
  assert.equal(fake.requests.filter((each) => each === 'GET /schemas/ids/1?subject=orders-value').length, 1)
})

test('a record that is read too early fails once, and its schema is being fetched', async () => {
  await using fake = await startFakeRegistry()
  const registry = registryOf(fake)
  const serde = await avro<object>({ registry, topic: 'orders' })
  await registry.register('orders-value', { schema: named('later') })
  const bytes = Buffer.from('000000000102', 'hex')
  assert.throws(() => serde.deserialize(bytes, 'orders'), { code: 'SCHEMA_NOT_LOADED' })
  await serde.load(bytes)
  assert.deepEqual({ ...serde.deserialize(bytes, 'orders') }, { later: 1 })
  assert.equal(fake.requests.filter((each) => each === 'GET /schemas/ids/1?subject=orders-value').length, 1)
})

test('an unknown id is an error of the registry, for callers that wait and for those that retry', async () => {
  await using fake = await startFakeRegistry()
  const serde = await avro<object>({ registry: registryOf(fake), topic: 'orders' })
  const bytes = Buffer.from('00000003e702', 'hex')
  assert.throws(() => serde.deserialize(bytes, 'orders'), { code: 'SCHEMA_NOT_LOADED' })
  await assert.rejects(async () => serde.load(bytes), { code: 'REGISTRY_REFUSED', errorCode: 40403 })
  assert.throws(() => serde.deserialize(bytes, 'orders'), { code: 'REGISTRY_REFUSED', errorCode: 40403 })
  assert.throws(() => serde.deserialize(bytes, 'orders'), { code: 'SCHEMA_NOT_LOADED' })
})

test('random ids in bytes lead to at most 64 requests at a time', async () => {
  const { registry, requests } = scripted((request) =>
    request.startsWith('GET /schemas') ? new Error('reset') : 40401
  )
  const serde = await avro<object>({ registry, topic: 'orders' })
  const bytes = Buffer.alloc(6)
  for (let id = 1; id <= 1_000; id++) {
    bytes.writeInt32BE(id, 1)
    assert.throws(() => serde.deserialize(bytes, 'orders'), { code: 'SCHEMA_NOT_LOADED' })
  }
  bytes.writeInt32BE(1, 1)
  await assert.rejects(async () => serde.load(bytes), { code: 'REGISTRY_UNREACHABLE' })
  assert.equal(requests.filter((each) => each.startsWith('GET /schemas')).length, 64)
})

test('a schema of another type is refused', async () => {
  await using fake = await startFakeRegistry()
  const registry = registryOf(fake)
  await registry.register('orders-value', { schemaType: 'JSON', schema: '{}' })
  await assert.rejects(avro({ registry, topic: 'orders', useLatestVersion: true }), {
    code: 'SERIALIZATION_FAILED',
    message: /AVRO.*JSON/
  })
  const serde = await avro<object>({ registry, readOnly: true })
  await assert.rejects(async () => serde.load(Buffer.from('000000000102', 'hex')), { code: 'SERIALIZATION_FAILED' })
})

test('circular references do not cause an endless loop', async () => {
  await using fake = await startFakeRegistry()
  const registry = registryOf(fake)
  await registry.register('a', { schema: '"int"', references: [{ name: 'b', subject: 'b', version: 1 }] })
  await registry.register('b', { schema: '"int"', references: [{ name: 'a', subject: 'a', version: 1 }] })
  const { imports } = await registry.resolve(await registry.getLatest('a'))
  assert.deepEqual(imports.map(({ name }) => name).sort(), ['a', 'b'])
})

test('a reader with the address of another server fails when it is created', async () => {
  await using fake = await startFakeRegistry()
  fake.intercept = () => ({ status: 404, body: 'no such page' })
  const registry = new SchemaRegistry({ url: fake.url })
  await assert.rejects(avro({ registry, topic: 'orders', readOnly: true }), { code: 'REGISTRY_REFUSED', status: 404 })
})

test('a registry that is down when a serde is created is a typed error', async () => {
  const fake = await startFakeRegistry()
  await fake[Symbol.asyncDispose]()
  await assert.rejects(avro({ registry: registryOf(fake), schema, topic: 'orders' }), { code: 'REGISTRY_UNREACHABLE' })
})

const framedInt = (id: number) => Buffer.of(0, 0, 0, 0, id, 2)

test('a further topic gets its own subject, even after a failure and after the signal of the creation', async () => {
  let failing = /^$/
  const { registry, requests } = scripted((request) =>
    failing.test(request) ? 503 : stored(request.includes('u-key') ? 2 : 1)
  )
  const abort = new AbortController()
  const serde = await avro({
    registry,
    topic: 't',
    schema: '"int"',
    context: 'c',
    preloadVersions: 0,
    signal: abort.signal
  })
  abort.abort()
  const prepare = async () => serde.prepareWriting({ topic: 'u', isKey: true })
  for (failing of [/POST/, /GET/]) {
    await assert.rejects(prepare(), { status: 503 })
    assert.throws(() => serde.serialize(1, 'u'), /not to u/)
  }
  failing = /^$/
  requests.length = 0
  await prepare().then(prepare)
  assert.deepEqual(requests, ['POST /subjects/:.c:u-key/versions', 'GET /schemas/ids/2?subject=:.c:t-value'])
  assert.deepEqual(
    ['t', 'u', 'a-changelog'].map((topic) => serde.serialize(1, topic)),
    [1, 2, 1].map(framedInt)
  )
  assert.equal(serde.deserialize(framedInt(2), 'u'), 1)
})

test('a reader writes only to internal topics, and registers there only if its schema is known to be absent', async () => {
  const store = { topic: 'store', isKey: false, internalTopic: 'a-changelog' }
  for (const [lookUp, id] of [
    [stored(1), 1],
    [40403, 2],
    [503, undefined]
  ] as const) {
    const { registry, requests } = scripted((request) => (request === 'POST /subjects/t-value' ? lookUp : stored(2)))
    const serde = await avro({ registry, topic: 't', schema: '"int"', readOnly: true, preloadVersions: 0 })
    await assert.rejects(async () => serde.prepareWriting({ topic: 'u', isKey: false }), /readOnly cannot write/)
    const written = serde.prepareWriting(store)?.then(() => serde.serialize(1, 'b-repartition'))
    assert.deepEqual(await written?.catch(() => undefined), id && framedInt(id))
    assert.deepEqual(
      requests.filter((request) => request.endsWith('versions')),
      id === 2 ? ['POST /subjects/a-changelog-value/versions'] : []
    )
  }
  const { registry } = scripted(() => stored(1, { schemaType: 'JSON' }))
  for (const [useLatestVersion, message] of [
    [false, /without a schema cannot write/],
    [true, /of type JSON/]
  ] as const)
    await assert.rejects(async () => (await avro({ registry, useLatestVersion })).prepareWriting(store), message)
})

test('an old version that cannot be read does not stop a new serde, but its own schema and a failing registry do', async () => {
  const create = (failing: string) => {
    const responses: Record<string, unknown> = {
      'GET /subjects/t-value/versions': [1],
      'GET /subjects/t-value/versions/1': stored(1, { schema: '"string"' }),
      [failing]: 503
    }
    return avro({
      registry: scripted((request) => responses[request] ?? stored(2)).registry,
      topic: 't',
      schema: '"int"'
    })
  }
  await create('')
  for (const path of ['subjects/t-value/versions', 'subjects/t-value/versions/1', 'schemas/ids/2?subject=t-value'])
    await assert.rejects(create(`GET /${path}`), { status: 503 })
})

test("a topic never reads by another context's schema of an id, even while its own load runs or has failed", async () => {
  let foreign: unknown = 503
  const { registry } = scripted((request) => (request.endsWith('=far-key') ? foreign : stored(1)))
  const serde = await avro({ registry })
  const read = (topic: string, id = 1) => serde.deserialize(Buffer.of(0, 0, 0, 0, id, 0), topic)
  await serde.load(framedInt(1), 'near')
  const failing = serde.load(framedInt(1), 'far', 'key')
  assert.throws(() => read('far'), { code: 'SCHEMA_NOT_LOADED' })
  await assert.rejects(async () => failing)
  assert.throws(() => read('far'), { status: 503 })
  foreign = stored(1, { subject: ':.c:far-key', schema: '"string"' })
  assert.throws(() => read('far'), { code: 'SCHEMA_NOT_LOADED' })
  await serde.load(framedInt(1), 'far')
  assert.deepEqual([read('far'), read('near'), read('unloaded')], ['', 0, 0])
  await serde.load(framedInt(2), 'far', 'key')
  assert.throws(() => read('near', 2), { code: 'SCHEMA_NOT_LOADED' })
})

test('a record waits for the schemas of its key and its value, and fails with either', async () => {
  for (const failing of ['t-key', 't-value']) {
    const { registry } = scripted((request) => (request.endsWith(failing) ? 503 : stored(1)))
    const serdes = { key: await avro({ registry }), value: await avro({ registry }) }
    const record = { topic: 't', rawKey: framedInt(1), rawValue: framedInt(2) }
    await assert.rejects(withSchemas([record], serdes).next(), { status: 503 })
  }
})

test('options that a serde could not follow are refused before any request', async () => {
  const { registry, requests } = scripted(() => stored(1, { schema: '"bytes"' }))
  const given = { registry, topic: 't', schema: '"bytes"', autoRegisterSchemas: true, preloadVersions: 0 }
  for (const wrong of [
    { useLatestVersion: true },
    { schema: undefined },
    { preloadVersions: -1 },
    { preloadVersions: 0.5 }
  ])
    await assert.rejects(avro({ ...given, ...wrong }), { code: 'CONFIG_INVALID' })
  assert.deepEqual(requests, [])
  const serde = await avro(given)
  assert.throws(() => serde.serialize('text', 't'), /must be a Uint8Array/)
})

test('failed ids of a topic make room before its loaded ones do', async () => {
  const absent = new Error('absent')
  const registry = { getById: (id: number) => (id < 0 ? Promise.reject(absent) : {}), resolve: () => ({}) }
  const readers = new Readers({
    registry: partial(registry),
    subject: undefined,
    subjectOfTopic: String,
    compile: () => String
  })
  for (let id = 0; id > -1010; id--) await readers.load(id, 't')?.catch(() => undefined)
  assert.equal(readers.load(0, 't'), undefined)
  for (let id = 1; id <= 1000; id++) await readers.load(id, 't')
  assert.ok(readers.load(0, 't'))
})

test('a signal ends the creation of a serde at each request for its subject', async () => {
  const references = [{ name: 'r', subject: 'r', version: 1 }]
  for (const options of [{}, { autoRegisterSchemas: false }, { useLatestVersion: true }, { references }])
    for (const last of [1, 2, 3]) {
      const abort = new AbortController()
      let count = 0
      const { registry } = scripted((request) => {
        if (++count < last) return /^GET.*versions$/.test(request) ? [1] : stored(1)
        abort.abort()
        return 503
      })
      await assert.rejects(avro({ registry, topic: 't', schema: '"int"', signal: abort.signal, ...options }), {
        name: 'AbortError'
      })
    }
})

test('two topics that load one id at once get their own schemas, which may differ only in their imports', async () => {
  const registry = {
    getById: (_: number, scope: object) => scope,
    resolve: ({ subject = '' }) => ({ schema: '"R"', imports: [{ name: 'R', schema: subject }] })
  }
  const readers = new Readers({
    registry: partial(registry),
    subject: undefined,
    subjectOfTopic: String,
    compile:
      ({ imports }) =>
      () =>
        imports[0].schema
  })
  const topics = ['a', 'b']
  await Promise.all(topics.map((topic) => readers.load(1, topic)))
  assert.deepEqual(
    topics.map((topic) => readers.require(1, topic)(Buffer.of())),
    topics
  )
})

test('a further topic whose latest schema has another type is not written', async () => {
  const { registry } = scripted(() => stored(1, { schema: '{"type":"string"}' }))
  const serde = await jsonSchema({ registry, schema: { type: 'string' }, useLatestVersion: true })
  await assert.rejects(async () => serde.prepareWriting({ topic: 'u', isKey: false }), /of type AVRO/)
  assert.throws(() => serde.serialize('a', 'u'), /only reads/)
})
