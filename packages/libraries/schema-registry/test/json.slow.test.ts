import assert from 'node:assert/strict'
import { test } from 'node:test'
import { partial } from '@odradek/testkit/partial'
import type { ResolvedSchema } from '../src/index.ts'
import { unframe } from '../src/internal.ts'
import { exampleRecord, jsonEncoder, TypeScriptFile } from '../src/json.ts'
import { jsonDecoder, jsonMapping } from '../src/json-records.ts'

const resolved = (schemaType: ResolvedSchema['schemaType'], schema: unknown): ResolvedSchema => ({
  schemaType,
  schema: typeof schema === 'string' ? schema : JSON.stringify(schema),
  imports: []
})
const avro = resolved('AVRO', {
  type: 'record',
  name: 'shop.Order',
  fields: [
    { name: 'id', type: 'long' },
    { name: 'data', type: ['null', 'bytes'], default: null },
    { name: 'amount', type: ['int', 'double'], default: 0 },
    { name: 'states', type: { type: 'array', items: { type: 'enum', name: 'State', symbols: ['NEW'] } }, default: [] },
    { name: 'next', type: ['null', 'Order'], default: null }
  ]
})
const protobuf = resolved(
  'PROTOBUF',
  'syntax="proto3"; message Order { uint64 order_id=1; map<string,bytes> data=2; Order next=3; oneof pay { string card=4; double cash=5; } }'
)
const json = resolved('JSON', {
  properties: { id: { type: 'integer' }, 'a b': { type: 'array', items: { $ref: '#/$defs/kind' } } },
  required: ['id'],
  $defs: { kind: { enum: ['x', null] } }
})

function roundTrip(schema: ResolvedSchema, text: string): string {
  const read = (input: string) => jsonMapping(schema).print(unframe(jsonEncoder(schema, { id: 1 })(input)).payload)
  assert.equal(read(read(text)), read(text))
  return read(text)
}

test('JSON is written by a schema without a loss, and what was read can be written again', () => {
  assert.equal(
    roundTrip(avro, '{"id":9007199254740993,"data":{"bytes":"AP8="},"amount":1.5,"next":{"id":1}}'),
    '{"id":"9007199254740993","data":"AP8=","amount":{"double":1.5},"states":[],"next":{"id":1,"data":null,"amount":{"int":0},"states":[],"next":null}}'
  )
  assert.deepEqual(
    JSON.parse(roundTrip(protobuf, '{"order_id":18446744073709551615,"data":{"k":"AP8="},"cash":"NaN"}')),
    {
      orderId: '18446744073709551615',
      data: { k: 'AP8=' },
      cash: 'NaN'
    }
  )
  const large = '{"id":9007199254740993}'
  assert.equal(jsonEncoder(json, { id: 1 })(large).toString('utf8', 5), large)
  for (const [schema, text, reason] of [
    [avro, '{"id":1,"next":{"id":1,"nxt":null}}', /next\.nxt is not a field of shop\.Order/],
    [avro, '{"id":1.5}', /id is not a valid long/],
    [avro, '{"id":1,"data":"no base64"}', /data is not a valid bytes/],
    [avro, '{}', /id is missing/],
    [protobuf, '{"card":"a","cash":1}', /only one of card, cash/],
    [protobuf, '{"order_id":-1}', /64 bits/],
    [json, '{}', /required property 'id'/]
  ] as const)
    assert.throws(() => roundTrip(schema, text), reason)
})

test('the TypeScript types are those of the values that the serdes read', () => {
  const file = new TypeScriptFile()
  for (const [subject, schema] of Object.entries({ 'a-value': avro, 'p-value': protobuf, '1st': json }))
    file.add(subject, schema)
  assert.deepEqual(
    String(file)
      .replace(/\s+/g, ' ')
      .split('export type ')
      .slice(1)
      .map((text) => text.trim()),
    [
      'AValue = Order',
      'Order = { id: number data: null | Buffer amount: { int: number } | { double: number } states: State[] next: null | Order }',
      'State = "NEW"',
      'PValue = Order2',
      'Order2 = { orderId: bigint data: { [key: string]: Buffer } next: Order2 | null card?: string cash?: number pay?: "card" | "cash" }',
      'Type1st = { id: number "a b"?: Kind[] }',
      'Kind = "x" | null'
    ]
  )
})

test('logical types of Avro are shown and taken by their meaning, and never rounded', () => {
  const money = { type: 'bytes', logicalType: 'decimal', precision: 10, scale: 2 }
  const logical = (type: string, logicalType: string) => ({ type, logicalType })
  const mapping = (type: unknown) =>
    jsonMapping(resolved('AVRO', { type: 'record', name: 'R', fields: [{ name: 'a', type }] }))
  for (const [type, hex, shown, ...others] of [
    [money, '0404e2', '12.50', '"12.5"', '1.25e1', '"BOI="'],
    [money, '0601e848', '1250.00', '"1250"'],
    [{ ...money, type: 'fixed', name: 'F', size: 5 }, 'fffffffffb', '-0.05'],
    [logical('int', 'date'), '01', '"1969-12-31"', '-1'],
    [logical('int', 'time-millis'), 'd00f', '"00:00:01"'],
    [logical('long', 'timestamp-micros'), '01', '"1969-12-31T23:59:59.999999Z"', '"1970-01-01T01:59:59.999999+02:00"'],
    [logical('long', 'local-timestamp-millis'), '02', '"1970-01-01T00:00:00.001"']
  ] as const) {
    const { print, encode } = mapping(type)
    assert.equal(print(Buffer.from(hex, 'hex')), `{"a":${shown}}`)
    for (const text of [shown, ...others]) assert.equal(Buffer.concat(encode(`{"a":${text}}`)).toString('hex'), hex)
  }
  for (const [type, ...texts] of [
    [money, '12.505', '"free"', '1e8'],
    [logical('int', 'date'), '"2024-02-30"', '"20240813"'],
    [logical('long', 'timestamp-millis'), '"2024-08-13T09:42:00"', '"2024-08-13T09:42:00.0001Z"'],
    ['float', '1e39']
  ] as const)
    for (const text of texts) assert.throws(() => mapping(type).encode(`{"a":${text}}`), /a is not a valid/, text)
  const events = ['Paid', 'Refunded'].map((name) => ({ type: 'record', name, fields: [{ name: 'n', type: 'int' }] }))
  assert.throws(() => mapping(events).encode('{"a":{"n":7}}'), /a fits several types.*Paid.*Refunded/)
})

test('Protobuf has its standard JSON, and also takes well-known types by their fields', () => {
  const imports = ['timestamp', 'wrappers', 'struct', 'any'].map((name) => `import "google/protobuf/${name}.proto";`)
  const fields = ['Timestamp at', 'StringValue note', 'Struct more', 'Any any', 'Value v'].map(
    (field, at) => `google.protobuf.${field} = ${at + 2};`
  )
  const schema = resolved(
    'PROTOBUF',
    `syntax = "proto3"; ${imports.join('')} message M { string line_1 = 1; ${fields.join('')} }`
  )
  const text =
    '{"line1":"a","at":"2024-08-13T09:42:00Z","note":"","more":{"a":[1.5,null]},"any":{"@type":"t/M","line1":"b"},"v":null}'
  assert.equal(roundTrip(schema, text), text)
  assert.equal(
    roundTrip(schema, '{"line_1":"a","at":{"seconds":1},"note":{"value":"b"}}'),
    '{"line1":"a","at":"1970-01-01T00:00:01Z","note":"b"}'
  )
  assert.throws(() => roundTrip(schema, '{"at":"today"}'), /at is not a valid Timestamp/)
  assert.throws(() => roundTrip(schema, '{"line1":"a","line_1":"b"}'), /given twice/)
})

test('the cells of a row get their types from the schema', () => {
  const types = { id: 'long', zip: 'string', paid: 'boolean', tip: ['null', 'double'] }
  const properties = {
    id: { type: 'integer' },
    zip: { type: 'string' },
    paid: { type: 'boolean' },
    tip: { type: 'number' }
  }
  for (const schema of [
    resolved('AVRO', {
      type: 'record',
      name: 'R',
      fields: Object.entries(types).map(([name, type]) => ({ name, type }))
    }),
    resolved(
      'PROTOBUF',
      'syntax="proto3"; message R { int64 id=1; string zip=2; bool paid=3; optional double tip=4; }'
    ),
    resolved('JSON', { properties })
  ]) {
    const bytes = jsonEncoder(schema, { id: 1, isRow: true })('{"id":"7","zip":"1.0","paid":"TRUE","tip":""}')
    const read = JSON.parse(jsonMapping(schema).print(unframe(bytes).payload))
    assert.deepEqual({ tip: null, ...read }, { id: 7, zip: '1.0', paid: true, tip: null })
  }
})

test('a Struct has its fields in the raw form, and is any JSON in the logical one', () => {
  const schema = resolved(
    'PROTOBUF',
    `syntax = "proto3"; import "google/protobuf/struct.proto";
    message M { google.protobuf.Struct s = 1; google.protobuf.Value v = 2; google.protobuf.ListValue l = 3; }`
  )
  const of = (kind: string, value: unknown) => ({ [kind]: value, kind })
  const raw = jsonMapping(schema, { form: 'raw' })
  const fromRaw = (value: unknown) => jsonMapping(schema).print(Buffer.concat(raw.encode(JSON.stringify(value))))
  const fields = { a: of('numberValue', 1), b: of('nullValue', 'NULL_VALUE'), c: of('structValue', { fields: {} }) }
  assert.equal(
    fromRaw({ s: { fields }, v: of('stringValue', 'x'), l: { values: [{ boolValue: true }] } }),
    '{"s":{"a":1,"b":null,"c":{}},"v":"x","l":[true]}'
  )
  assert.equal(fromRaw({ s: { fields: {} }, v: null }), '{"s":{}}')
  for (const s of [{ fields: {} }, { fields }])
    assert.equal(roundTrip(schema, JSON.stringify({ s })), JSON.stringify({ s }))
})

test('an example record fits its schema, also a recursive one', () => {
  for (const [schema, example] of [
    [avro, '{"id":0,"data":"","amount":{"int":0},"states":["NEW"],"next":null}'],
    [protobuf, '{"orderId":0,"data":{"key":""},"card":"text"}'],
    [json, '{"id":0,"a b":["x"]}']
  ] as const)
    assert.equal(roundTrip(schema, exampleRecord(schema)).replace(/\n */g, ''), example)
})

test("the example of Google's Date is a day of the calendar", () => {
  const schema = 'syntax = "proto3"; import "google/type/date.proto"; message Bill { google.type.Date due = 1; }'
  assert.deepEqual(JSON.parse(exampleRecord({ schemaType: 'PROTOBUF', schema, imports: [] })), {
    due: { year: 2024, month: 8, day: 13 }
  })
})

test('schemas, bytes and values that have no single meaning are refused', () => {
  const record = (name: string, ...fields: object[]) => ({ type: 'record', name, fields })
  const ofAvro = (schema: unknown) => jsonMapping(resolved('AVRO', JSON.stringify(schema)))
  const ofProtobuf = (text: string) => jsonMapping(resolved('PROTOBUF', text))
  const refusals: [RegExp, () => unknown][] = [
    [/has no type/, () => ofAvro({})],
    [/A is defined twice/, () => ofAvro([record('A'), record('A')])],
    [/a field of A has no name/, () => ofAvro(record('A', { type: 'int' }))],
    [/index 2 in 2 choices/, () => ofAvro(['null', 'int']).print(Buffer.of(4))],
    [/trailing data/, () => ofAvro('int').print(Buffer.of(2, 2))],
    [/fits several types/, () => ofAvro([record('A'), record('B')]).encode('{}')],
    [/only one package/, () => ofProtobuf('package a; package b;')],
    [/only one syntax/, () => ofProtobuf('syntax="proto2"; syntax="proto3";')],
    [/a label of proto2/, () => ofProtobuf('message A { int32 a=1; }')],
    [/a number of 32 bits/, () => ofProtobuf('message A { optional int32 a=4294967296; }')],
    [/a valid name/, () => ofProtobuf('package a..b;')],
    [/a of A is required/, () => ofProtobuf('message A { required int32 a=1; }').encode('{}')],
    [/typo is not a field of Order/, () => jsonMapping(protobuf).encode('{"typo":1}')],
    [/neither an object nor a boolean/, () => jsonMapping(resolved('JSON', 1)).encode('1')],
    [/multipleOf/, () => jsonMapping(resolved('JSON', { multipleOf: 0 })).encode('1')]
  ]
  for (const [expected, attempt] of refusals) assert.throws(attempt, expected)
})

test('only a key may lack its quotes, and only if it does not begin like JSON', () => {
  const [key, value] = [true, false].map((isKey) => jsonEncoder(resolved('AVRO', '"string"'), { id: 1, isKey }))
  assert.deepEqual(key('ann'), value('"ann"'))
  assert.throws(() => value('ann'))
  assert.throws(() => key('{"name":'))
})

for (const [code, expected] of [
  ['REGISTRY_UNREACHABLE', [1]],
  ['SCHEMA_INVALID', [1, 2]]
] as const)
  test(`a decoder remembers ${code} for a while`, async () => {
    const asked: number[] = []
    let nowMs = 0
    const getById = async (id: number) => asked.push(id) && nowMs === 0 && Promise.reject({ code, message: code })
    const decode = jsonDecoder(partial({ getById, resolve: () => resolved('AVRO', '"int"') }), () => nowMs)
    for (const id of [1, 1, 2]) await assert.rejects(decode(Buffer.of(0, 0, 0, 0, id, 2)), /does not provide it/)
    assert.deepEqual(asked, expected)
    nowMs = 3_600_000
    assert.equal((await decode(Buffer.of(0, 0, 0, 0, 1, 2))).text, '1')
    await assert.rejects(decode(Buffer.of(0, 0, 0, 0, 1, 2, 2)), /do not fit it: trailing data/)
  })

test('the last value of each type is kept, and the next one is refused', () => {
  const ofAvro = (type: unknown) => resolved('AVRO', { type: 'record', name: 'R', fields: [{ name: 'a', type }] })
  const ofProtobuf = (type: string) =>
    resolved('PROTOBUF', `syntax="proto3"; enum E { Z=0; } message M { ${type} a=1; }`)
  for (const [schema, kept, ...refused] of [
    [ofAvro('int'), '2147483647', '2147483648', '"1"'],
    [ofAvro('long'), '"9223372036854775807"', '9223372036854775808'],
    [ofAvro('string'), '"a"', '"\\ud800"', '1'],
    [ofAvro(['null', 'boolean']), 'false', '0', '[]'],
    [ofAvro({ type: 'enum', name: 'E', symbols: ['A'] }), '"A"', '"B"'],
    [ofAvro({ type: 'fixed', name: 'F', size: 1 }), '"AA=="', '"AAA="', '"AA"'],
    [ofAvro([{ type: 'record', name: 'I', fields: [] }, 'int']), '{}', '{"int":"x"}'],
    [ofProtobuf('sint32'), '-2147483648', '-2147483649', '2147483648', '0.5'],
    [ofProtobuf('uint32'), '4294967295', '4294967296', '-1'],
    [ofProtobuf('int64'), '"9223372036854775807"', '9223372036854775808'],
    [ofProtobuf('float'), '"Infinity"', '1e39'],
    [ofProtobuf('bytes'), '"AA=="', '"?"'],
    [ofProtobuf('E'), '7', '"Y"', '0.5'],
    [ofProtobuf('repeated bool'), '[false]', 'false', '[0]'],
    [ofProtobuf('map<bool,bool>'), '{"false":true}', '{"no":true}', '1'],
    [ofProtobuf('map<uint32,bool>'), '{"4294967295":true}', '{"4294967296":true}', '{"-1":true}', '{"":true}']
  ] as const) {
    assert.equal(roundTrip(schema, `{"a":${kept}}`), `{"a":${kept}}`)
    for (const text of refused) assert.throws(() => jsonMapping(schema).encode(`{"a":${text}}`), Error, text)
  }
})

test('a branch that does not fit leaves the value to the next, and counts and lengths must fit their bytes', () => {
  const branches = ['a', 'b'].map((name) => ({
    type: 'record',
    name: name.toUpperCase(),
    fields: [{ name, type: 'int' }]
  }))
  assert.equal(roundTrip(resolved('AVRO', branches), '{"b":1}'), '{"B":{"b":1}}')
  const print = (items: string, hex: string) => () =>
    jsonMapping(resolved('AVRO', { type: 'array', items })).print(Buffer.from(hex, 'hex'))
  assert.throws(print('null', 'feff0f00'), /more items than bytes/)
  for (const hex of ['020861', '0201']) assert.throws(print('string', hex), /ends too early/)
})

test('a decoder keeps the schemas and the failures of one id apart by subject', async () => {
  const getById = async (_: number, { subject = '' }) => resolved('AVRO', `"${subject}"`)
  const decode = jsonDecoder(partial({ getById, resolve: (schema: unknown) => schema }), () => 0)
  const show = (subject: string) =>
    decode(Buffer.of(0, 0, 0, 0, 1, 0), subject).then(
      ({ text }) => text,
      () => 'refused'
    )
  assert.deepEqual(await Array.fromAsync(['unknown', 'int', 'string'], show), ['refused', '0', '""'])
})
