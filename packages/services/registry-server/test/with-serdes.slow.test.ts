// What the registry accepts, the serdes read, and by the schema that it was written with.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { Kafka, topic as typedTopic } from '@odradek/client'
import { avro, jsonSchema, loadSchemas, protobuf, SchemaRegistry } from '@odradek/schema-registry'
import { compileSchema } from '@odradek/schema-registry/internal'
import { jsonDecoder } from '@odradek/schema-registry/json'
import { createNodeWorld } from '@odradek/world/node'
import { startKafka } from 'odradek'
import { parse } from '../src/formats/protobuf.ts'
import { Registry } from '../src/index.ts'
import { call, int, record } from './support.ts'

const broker = await startKafka()
const kafka = new Kafka({ brokers: broker.bootstrapServers })
const server = new Registry({ kafka, world: createNodeWorld({ logLevel: 'OFF' }) })
after(() => kafka.close().then(() => broker.close()))

const connect = () =>
  new SchemaRegistry({
    url: 'http://localhost',
    async fetch(address, init) {
      const url = String(address).replace('http://localhost', '')
      const response = await server.handle({ method: String(init?.method), url, headers: {}, body: String(init?.body) })
      return new Response(response.body, response)
    }
  })
const registry = connect()
const to = (...names: string[]) => names.map((name) => ({ name, subject: name, version: 1 }))
const proto = (body: string) => ({ schemaType: 'PROTOBUF', schema: `syntax = "proto3"; ${body}` }) as const
const json = (schema: object, ...names: string[]) =>
  ({ schemaType: 'JSON', schema: JSON.stringify(schema), references: to(...names) }) as const
const framed = (id: number, payload: number[] | string) => Buffer.of(0, 0, 0, 0, id, ...Buffer.from(payload))

async function read(format: typeof avro, id: number, payload: number[] | string, topic = 'other'): Promise<unknown> {
  const serde = await format({ registry: connect(), topic, readOnly: true, preloadVersions: 0 })
  await serde.load(framed(id, payload))
  return serde.deserialize(framed(id, payload), topic)
}

test("an id and its references are those of the context that has the topic's subject or its alias", async () => {
  for (const [context, name] of [
    ['', 'paid'],
    [':.staging:', 'refunded']
  ]) {
    await registry.register(`${context}Sum`, { schema: record([int(name)], 'Sum') })
    assert.equal(await registry.register(`${context}${name}-value`, { schema: '["Sum"]', references: to('Sum') }), 2)
  }
  await call(server, 'PUT /config/copy-value', { alias: ':.staging:refunded-value' })
  const decode = jsonDecoder(connect(), () => 0)
  const ofAnyTopic = await avro({ registry: connect() })
  for (const [topic, name] of Object.entries({ paid: 'paid', refunded: 'refunded', copy: 'refunded', other: 'paid' })) {
    assert.deepEqual(await read(avro, 2, [0, 14], topic), { [name]: 7 })
    assert.equal((await decode(framed(2, [0, 14]), `${topic}-value`)).text, `{"${name}":7}`)
    await loadSchemas({ value: ofAnyTopic }, { topic, rawKey: null, rawValue: framed(2, [0, 14]) })
    assert.deepEqual(ofAnyTopic.deserialize(framed(2, [0, 14]), topic), { [name]: 7 })
  }
  // The key and the value of one record have the same id in two contexts.
  await registry.register('refunded-key', { schema: '["Sum"]', references: to('Sum') })
  await kafka.producer().send('refunded', { key: framed(2, [0, 14]), value: framed(2, [0, 14]) })
  await using consumer = kafka.consumer({ groupId: 'contexts', autoOffsetReset: 'earliest' })
  const serdes = { key: await avro({ registry }), value: await avro({ registry }) }
  for await (const { key, value } of consumer.stream(typedTopic('refunded', serdes)))
    return assert.deepEqual([key, value], [{ paid: 7 }, { refunded: 7 }])
})

test('Avro references may share a type, are found in one piece, and serve after their soft deletion', async () => {
  const currency = { type: 'enum', name: 'Currency', symbols: ['EUR', 'USD'] }
  const event = (name: string, type: unknown = currency) => record([{ name: 'in', type }], name)
  for (const name of ['A', 'B']) await registry.register(name, { schema: event(name) })
  const id = await registry.register('events', { schema: '["A","B"]', references: to('A', 'B') })
  assert.equal((await registry.lookup('events', { schema: `[${event('A')},${event('B', 'Currency')}]` })).id, id)
  await registry.register('C', { schema: event('C', { ...currency, symbols: ['USD', 'EUR'] }) })
  await assert.rejects(registry.register('mixed', { schema: '["A","C"]', references: to('A', 'C') }), /Currency/)
  for (const subject of ['events', 'A', 'B']) await registry.deleteSubject(subject)
  assert.deepEqual(await read(avro, id, [2, 2]), { B: { in: 'USD' } })
})

test("Java's spelling of a map is a map, whose entry has an index unless the schema is normalized", async () => {
  const nested = 'message A { int32 a = 1; } message B { int32 b = 1; }'
  const java = proto(`message M { repeated .M.TagsEntry tags = 1;
    message TagsEntry { option map_entry = true; string key = 1; string value = 2; } ${nested} }`)
  const plain = await registry.register('maps', java)
  const text = await registry.register('maps', proto(`message M { map<string, string> tags = 1; ${nested} }`))
  assert.equal(await registry.register('maps', java, { normalize: true }), text)
  assert.deepEqual(await read(protobuf, plain, [4, 0, 2, 8, 7]), { a: 7 })
  assert.deepEqual(await read(protobuf, text, [4, 0, 2, 8, 7]), { b: 7 })
  assert.deepEqual(await read(protobuf, plain, [0, 10, 6, 10, 1, 97, 18, 1, 98]), { tags: { a: 'b' } })
  const asList = await protobuf({ registry, schema: java.schema.replace('option map_entry = true;', '') })
  const bytes = framed(plain, [0, 10, 6, 10, 1, 97, 18, 1, 98])
  await asList.load(bytes)
  assert.deepEqual(asList.deserialize(bytes, 'other'), { tags: [{ key: 'a', value: 'b' }] })
})

test('a stored file is found in any spelling and read, even if its import is missing', async () => {
  const file = (option: string) => proto(`import "validate.proto"; message M { string a = 1 [${option}]; }`)
  await registry.register('first', { schema: '"int"' })
  const [readable, broken] = [file('(rules).text.in = "a" /* so */'), proto('message {')]
  for (const [at, content] of [readable, broken].entries()) {
    const version = { subject: 'old', version: at + 1 }
    const key = JSON.stringify({ keytype: 'SCHEMA', ...version, magic: 1 })
    await kafka
      .producer()
      .send({ topic: '_schemas', key, value: JSON.stringify({ ...version, ...content, id: 70 + at }) })
    assert.equal(await registry.register('old', content), 70 + at)
  }
  assert.equal(await registry.register('old', file("(rules) = { text: { in: ['a'] } }")), 70)
  await assert.rejects(registry.lookup('old', file('(rules).text.in = "b"')), { errorCode: 40403 })
  assert.deepEqual(await read(protobuf, 70, [0, 10, 1, 97]), { a: 'a' })
})

test('a JSON Schema that is registered accepts what fits it, and nothing else', async () => {
  const $schema = 'http://json-schema.org/draft-04/schema#'
  await registry.register('./price.json', json({ $schema, minimum: 0, exclusiveMinimum: true, required: [] }))
  await registry.register('common/line.json', json({ items: [{ $ref: './price.json' }] }, './price.json'))
  const newest = 'https://json-schema.org/draft/2020-12/schema'
  const rows = [
    [{ $ref: 'common/line.json' }, [1, 0], [0]],
    [{ $async: true, required: ['id'] }, { id: 1 }, {}],
    [{ nullable: true, allOf: [{ type: 'string', nullable: true }] }, 'a', null],
    [{ properties: { nullable: { const: { id: 1 } } } }, { nullable: { id: 1 } }, { nullable: {} }],
    [{ $schema: newest, allOf: [{ properties: { a: {} } }], unevaluatedProperties: false }, { a: 1 }, { b: 1 }],
    [{ $schema: newest, $dynamicAnchor: 'n', type: 'array', items: { $dynamicRef: '#n' } }, [[]], [[1]]],
    [{ multipleOf: 0.01 }, 19.99, 19.991],
    [{ pattern: '(?i)^eur$' }, 'EUR', 'USD'],
    [{ pattern: '^[\\p{Alnum}\\_]+$' }, 'E_1', '{']
  ] as const
  for (const [at, [given, good, bad]] of rows.entries()) {
    const schema = json(given, 'common/line.json')
    assert.deepEqual(await read(jsonSchema, await registry.register(`j${at}`, schema), JSON.stringify(good)), good)
    const { decode } = compileSchema(await registry.resolve(schema))
    assert.throws(() => decode(Buffer.from(JSON.stringify(bad))), /must/)
  }
})

test('the JSON Schema serde keeps the digits of an integer', async () => {
  const serde = await jsonSchema({ registry, topic: 'ids', schema: { items: { type: 'integer' } } })
  await serde.prepareWriting()
  const value = [1234567890123456789n, 10n ** 20n, 7]
  assert.deepEqual(serde.deserialize(Buffer.from(serde.serialize(value, 'ids') ?? []), 'ids'), value)
})

test('the normal form keeps the indexes of a serializer that counts the entries of maps', async () => {
  const java = proto(`message M { repeated .M.TagsEntry tags = 1;
    message TagsEntry { option map_entry = true; string key = 1; string value = 2; }
    message A { int32 a = 1; } message B { int32 b = 1; } }`)
  const descriptor = { ...java, schema: parse(java.schema, []).formatted('serialized') }
  await call(server, 'PUT /config/configured', { normalize: true })
  for (const [subject, agent, normalize, content, expected] of [
    ['python', 'python-httpx/0.28', true, descriptor, { a: 7 }],
    ['javascript', 'axios/1.7', true, descriptor, { b: 7 }],
    ['configured', 'Java/21', false, java, { a: 7 }]
  ] as const) {
    const url = `/subjects/${subject}/versions?normalize=${normalize}`
    const request = { method: 'POST', url, headers: { 'user-agent': agent }, body: JSON.stringify(content) }
    const { id } = JSON.parse((await server.handle(request)).body)
    assert.deepEqual(await read(protobuf, id, [4, 0, 2, 8, 7]), expected, subject)
    assert.equal((await registry.lookup(subject, java, { normalize: true })).id, id)
  }
})

test('the serdes write the null of `nullable`, and a map that is a list of entries', async () => {
  const optional = await jsonSchema({ registry, topic: 'nulls', schema: { items: { type: 'string', nullable: true } } })
  await optional.prepareWriting()
  assert.deepEqual(optional.deserialize(Buffer.from(optional.serialize([null], 'nulls') ?? []), 'nulls'), [null])
  const { schema } = proto(`message M { repeated TagsEntry tags = 1;
    message TagsEntry { option map_entry = true; string key = 1; string value = 2; } }`)
  const serde = await protobuf({ registry, topic: 'entries', schema })
  await serde.prepareWriting()
  const write = (tags: object) => serde.serialize({ tags }, 'entries')
  assert.deepEqual(write([{ key: 'a', value: 'b' }]), write({ a: 'b' }))
  assert.throws(() => write([{ name: 'a', value: 'b' }]), /entries of a map/)
})

test('a file with misplaced parts is stored as it is, and a name out of scope is refused', () => {
  const text = 'syntax = "proto3"; message M { reserved 2 [deprecated = true]; service S {} message I {} }'
  assert.equal(parse(text, []).canonical({ normalize: false }), text)
  assert.throws(() => parse(`${text} message N { I i = 1; }`, []), /I is not defined/)
})
