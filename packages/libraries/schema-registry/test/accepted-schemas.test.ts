// Schemas that Confluent's registry accepts, and the libraries of the formats by themselves do not.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { avro, jsonSchema, protobuf, SchemaRegistry } from '@odradek/schema-registry'

/** A registry that answers these paths, and the requests that it got. */
function registryWith(paths: Record<string, object>, url = 'http://localhost') {
  const requests: string[] = []
  const respond = async (address: unknown, init?: RequestInit) => {
    const path = decodeURIComponent(String(address)).replace('http://localhost', '')
    requests.push(`${path} ${new Headers(init?.headers).get('authorization') ?? ''}`.trim())
    return path in paths ? Response.json(paths[path]) : Response.json({ error_code: 40403 }, { status: 404 })
  }
  return { registry: new SchemaRegistry({ url, fetch: respond }), requests }
}

async function read(
  format: typeof avro,
  written: string | object,
  payload: Iterable<number>,
  options: object = {}
): Promise<unknown> {
  const schemaType = format === avro ? 'AVRO' : format === protobuf ? 'PROTOBUF' : 'JSON'
  const schema = typeof written === 'string' ? written : JSON.stringify(written)
  const serde = await format({
    registry: registryWith({ '/schemas/ids/1': { schemaType, schema } }).registry,
    readOnly: true,
    ...options
  })
  const bytes = Buffer.from([0, 0, 0, 0, 1, ...payload])
  await serde.load(bytes)
  return serde.deserialize(bytes, 'orders')
}

test('Protobuf: the files that the registry knows need no references', async () => {
  const files = [
    'confluent/meta',
    'confluent/type/decimal',
    'google/type/date',
    'google/type/interval',
    'google/type/phone_number'
  ]
  const own = ['timestamp', 'descriptor', 'type', 'api', 'any'].map((name) => `google/protobuf/${name}`)
  const schema = `syntax = "proto3"; package shop; ${[...files, ...own].map((file) => `import "${file}.proto";`).join(' ')}
    extend google.protobuf.FieldOptions { bool hidden = 50000; }
    message Order {
      google.type.Date day = 1 [(hidden) = true];
      confluent.type.Decimal total = 2 [(confluent.field_meta) = { params: [{ key: "scale", value: "2" }], tags: ["PII"] }];
    }`
  assert.deepEqual(await read(protobuf, schema, [0, 10, 4, 16, 12, 24, 26, 18, 5, 10, 1, 99, 24, 2]), {
    day: { year: 0, month: 12, day: 26 },
    total: { value: Buffer.of(99), precision: 0, scale: 2 }
  })
})

test("Avro: a writer's defaults and the dashes in its namespace do not matter, and a reader's default may be of any branch", async () => {
  const record = (...fields: object[]) => ({ type: 'record', name: 'Value', namespace: 'my-db.1st', fields })
  const note = { name: 'note', type: ['null', 'string'], default: 'none' }
  const id = { name: 'id', type: 'int', default: null }
  assert.deepEqual(await read(avro, record(id, note), [14, 2, 2, 120]), { id: 7, note: 'x' })
  assert.deepEqual(await read(avro, record(id), [14], { schema: record(note) }), { note: 'none' })
  assert.deepEqual(await read(avro, record(note), [0], { schema: record(note) }), { note: null })
})

test("Protobuf: Confluent's variant needs no reference", async () => {
  const schema = 'syntax = "proto3"; import "confluent/type/variant.proto"; message A { confluent.type.Variant v = 1; }'
  assert.deepEqual(await read(protobuf, schema, [0, 10, 6, 10, 1, 7, 18, 1, 8]), {
    v: { metadata: Buffer.of(7), value: Buffer.of(8) }
  })
})

test('Avro: names of fields and symbols need not be identifiers, and keys of maps and strings stay as they are', async () => {
  const record = (name: string, ...fields: object[]) => ({ type: 'record', name, fields })
  const state = { type: 'enum', name: 'State', symbols: ['in-stock', '2nd'] }
  const inner = record('Inner', { name: 'größe', type: ['null', state] })
  const written = record(
    'A',
    { name: 'unit price', type: { type: 'map', values: inner } },
    { name: '_0x6100', type: { type: 'array', items: ['Inner', record('B', { name: 'a;b', type: 'string' })] } }
  )
  const payload = [2, 2, 45, 2, 2, 0, 4, 0, 0, 2, 2, 45, 0]
  const value = {
    'unit price': { '-': { größe: '2nd' } },
    _0x6100: [{ Inner: { größe: null } }, { B: { 'a;b': '-' } }]
  }
  assert.deepEqual(await read(avro, written, payload), value)
  const schema = record(
    'A',
    { name: 'prices', aliases: ['unit price'], type: { type: 'map', values: inner } },
    { name: 'new-state', type: 'State', default: 'in-stock' },
    { name: 'new', type: record('C', { name: 'a-b', type: 'string' }), default: { 'a-b': 'in-stock' } }
  )
  assert.deepEqual(await read(avro, written, payload, { schema }), {
    prices: value['unit price'],
    'new-state': 'in-stock',
    new: { 'a-b': 'in-stock' }
  })
  const { registry } = registryWith({
    '/subjects/orders-value/versions': { id: 1 },
    '/schemas/ids/1': { schema: JSON.stringify(written) }
  })
  const serde = await avro({ registry, topic: 'orders', schema: written, preloadVersions: 0 })
  await serde.prepareWriting()
  assert.deepEqual([...(serde.serialize(value, 'orders') ?? [])].slice(5), payload)
})

test('JSON Schema: drafts from 04 on in any spelling, and patterns of Java', async () => {
  const drafts = [
    'http://json-schema.org/draft-04/schema#',
    'http://json-schema.org/draft-06/schema',
    'https://json-schema.org/draft-07/schema#'
  ]
  for (const $schema of drafts) {
    const schema = { $schema, id: 'urn:jsonschema:shop:Order', type: 'string', pattern: '^a\\-\\_$' }
    assert.equal(await read(jsonSchema, schema, Buffer.from('"a-_"')), 'a-_')
    await assert.rejects(read(jsonSchema, schema, Buffer.from('"b"')), /must match/)
  }
  assert.equal(await read(jsonSchema, { type: 'string' }, Buffer.from('7'), { validateOnRead: false }), 7)
})

test('ids and references belong to the context of the subject', async () => {
  const references = [{ name: 'E', subject: 'e', version: 1 }]
  const { registry } = registryWith({
    '/schemas/ids/1': { schema: '"int"' },
    '/schemas/ids/1?subject=:.test:orders-value': { schema: '"E"', references },
    '/subjects/:.test:e/versions/1': {
      id: 2,
      subject: ':.test:e',
      version: 1,
      schema: '{"type":"enum","name":"E","symbols":["A","B"]}'
    },
    '/schemas/ids/2?subject=orders-value': { schema: '"long"' }
  })
  const value = async (id: number, context?: string) => {
    const serde = await avro({ registry, topic: 'orders', readOnly: true, context })
    const bytes = Buffer.of(0, 0, 0, 0, id, 2)
    await serde.load(bytes)
    return serde.deserialize(bytes, 'orders')
  }
  assert.deepEqual([await value(1), await value(1, 'test'), await value(2)], [1, 'B', 1])
})

test('credentials in a url are sent as basic authentication, and no message shows them', async () => {
  const { registry, requests } = registryWith({}, 'http://key:se%2Fcret@localhost')
  await assert.rejects(registry.getById(1), (error: Error) => !error.message.includes('cret'))
  assert.deepEqual(requests, [`/schemas/ids/1 Basic ${btoa('key:se/cret')}`])
})

test('Protobuf: records are read by the loose files that registries have stored', async () => {
  const file = (rest: string) => `syntax = "proto3"; message M { int32 a = 1; } ${rest}`
  for (const rest of [
    '// pasted\u2028text',
    'syntax = "proto3";',
    'option (doc) = "two\nlines";',
    'enum E { none = 0; option = 1; all = 0xFFFFFFFF; }',
    'message N { reserved 2 to MAX; }',
    'message group { group parent = 1; }'
  ])
    assert.deepEqual(await read(protobuf, file(rest), [0, 8, 7]), { a: 7 }, rest)
  const log = 'syntax = "proto3"; message M { map<string, LogEntry> log = 1; } message LogEntry { int32 a = 1; }'
  assert.deepEqual(await read(protobuf, log, [0, 10, 7, 10, 1, 107, 18, 2, 8, 7]), { log: { k: { a: 7 } } })
})

test('JSON Schema: a pointer below an `id` also finds the definitions of its document', async () => {
  const schema = { items: { id: 'line', items: { $ref: '#/definitions/n' } }, definitions: { n: { type: 'number' } } }
  assert.deepEqual(await read(jsonSchema, schema, Buffer.from('[[1]]')), [[1]])
  await assert.rejects(read(jsonSchema, schema, Buffer.from('[["a"]]')), /must be number/)
})

test('Protobuf: what only protobufjs takes is read', async () => {
  const file = (rest: string) => `syntax = "proto3"; message M { ${rest} }`
  assert.deepEqual(await read(protobuf, file('int32 a = max;'), [0, 248, 255, 255, 255, 15, 7]), { a: 7 })
  for (const rest of [
    'reserved 2 [deprecated = true];',
    'reserved "b" { option x = 1; }',
    'service S { rpc f(M) returns (M); }',
    '} service S { message Q {} rpc f(Q) returns (Q);'
  ])
    assert.deepEqual(await read(protobuf, file(`int32 a = 1; ${rest}`), [0, 8, 7]), { a: 7 }, rest)
  const hidden = file('E a = 1; } message N { enum E { x = 0; y = 1; }')
  assert.deepEqual(await read(protobuf, hidden, [0, 8, 1]), { a: 'y' })
  await assert.rejects(read(protobuf, `${hidden} message O { message E {} }`, [0, 8, 1]), /E is not defined/)
})

test('Avro: types need no names, and 1.0 is an integer', async () => {
  const schema = `{"type":"record","fields":[
    {"name":"a","type":{"type":"enum","symbols":["x"]}},
    {"name":"b","type":{"type":"fixed","size":1.0}},
    {"name":"c","type":["int","double"],"default":1.0}]}`
  const { registry } = registryWith({ '/subjects/orders-value/versions': { id: 1 }, '/schemas/ids/1': { schema } })
  const serde = await avro({ registry, topic: 'orders', schema, preloadVersions: 0 })
  await serde.prepareWriting()
  const value = { a: 'x', b: Buffer.of(9) }
  assert.deepEqual([...(serde.serialize(value, 'orders') ?? [])].slice(5), [0, 9, 0, 2])
  assert.deepEqual(await read(avro, schema, [0, 9, 0, 2]), { ...value, c: { int: 1 } })
})

test('JSON Schema: a $ref may be `#/`, or lead into a meta-schema', async () => {
  for (const [$ref, valid] of [
    ['#/', []],
    ['http://json-schema.org/draft-04/schema#/definitions/positiveInteger', 0],
    ['http://json-schema.org/draft-07/schema#/properties/minLength', 0],
    ['https://json-schema.org/draft/2020-12/meta/validation#/$defs/stringArray', ['a']]
  ]) {
    const schema = { type: 'array', items: { $ref } }
    assert.deepEqual(await read(jsonSchema, schema, Buffer.from(JSON.stringify([valid]))), [valid])
    await assert.rejects(read(jsonSchema, schema, Buffer.from('[-1]')), /must be/)
  }
})

test('Avro: a type may be used before its definition, and a definition may be repeated', async () => {
  const inner = (doc: string) => ({ type: 'record', name: 'I', doc, fields: [{ name: 'n', type: 'int' }] })
  for (const types of [
    ['I', inner('a')],
    [inner('a'), inner('b')]
  ]) {
    const fields = types.map((type, at) => ({ name: `f${at}`, type }))
    const schema = { type: 'record', name: 'R', namespace: 'shop', fields }
    assert.deepEqual(await read(avro, schema, [2, 4]), { f0: { n: 1 }, f1: { n: 2 } })
  }
})

test('Protobuf: a file of options may be missing, and a built-in type needs no import', async () => {
  const schema = `syntax = "proto3"; import "validate/validate.proto";
    message M { int32 a = 1 [(validate.rules).int32.gt = 0]; google.type.Interval b = 2; google.protobuf.BoolValue c = 3; }`
  assert.deepEqual(await read(protobuf, schema, [0, 8, 7, 18, 4, 10, 2, 8, 5, 26, 2, 8, 1]), {
    a: 7,
    b: { startTime: { seconds: 5n, nanos: 0 }, endTime: null },
    c: { value: true }
  })
})

test('Protobuf: references may have other names than their imports', async () => {
  const money = { schemaType: 'PROTOBUF', schema: 'syntax = "proto3"; message Money { int32 cents = 1; }' }
  const { registry } = registryWith({
    '/schemas/ids/1': {
      schemaType: 'PROTOBUF',
      schema: 'syntax = "proto3"; import "shop/money.proto"; message Bill { Money sum = 1; }',
      references: ['Money', 'money.proto'].map((name) => ({ name, subject: 'money', version: 1 }))
    },
    '/subjects/money/versions/1?deleted=true': { ...money, subject: 'money', version: 1, id: 2 }
  })
  const serde = await protobuf({ registry, readOnly: true })
  const bytes = Buffer.of(0, 0, 0, 0, 1, 0, 10, 2, 8, 3)
  await serde.load(bytes)
  assert.deepEqual(serde.deserialize(bytes, 'orders'), { sum: { cents: 3 } })
})

test('JSON Schema: an unknown draft, odd annotations and repeated values do not prevent validation', async () => {
  for (const more of [
    { $schema: 'http://json-schema.org/draft-03/schema#' },
    { $schema: 'https://example.com/meta' },
    { examples: { id: 'a' }, $comment: 1 },
    { type: ['string', 'string'] }
  ]) {
    const schema = { enum: ['a', 'a'], ...more }
    assert.equal(await read(jsonSchema, schema, Buffer.from('"a"')), 'a')
    await assert.rejects(read(jsonSchema, schema, Buffer.from('"b"')), /must be/)
  }
})

test('Protobuf: a package may have a dash', async () => {
  const schema = 'syntax = "proto3"; package my-shop.public; message M { int32 a = 1; .my-shop.public.M next = 2; }'
  assert.deepEqual(await read(protobuf, schema, [0, 18, 2, 8, 7]), { a: 0, next: { a: 7, next: null } })

  const defaults = `syntax = "proto2"; package a-b; message First {}
    message M { optional string s = 1 [default = "x-y"]; optional double d = 2 [default = 1e-3]; }`
  const options = { schema: defaults, message: 'a-b.M' }
  assert.deepEqual(await read(protobuf, defaults, [2, 2], options), { s: 'x-y', d: 0.001 })
  await assert.rejects(read(protobuf, defaults, [0], options), /is a a-b\.First, not a a-b\.M/)
})

test("Avro: a record that Java wrote with the schema of a union's branch is tagged if the reader has the union", async () => {
  const record = (name: string) => ({ type: 'record', name, fields: [{ name: 'n', type: 'int' }] })
  assert.deepEqual(await read(avro, record('B'), [2]), { n: 1 })
  assert.deepEqual(await read(avro, record('B'), [2], { schema: [record('A'), record('B')] }), { B: { n: 1 } })
})
