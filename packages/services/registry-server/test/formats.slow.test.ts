import assert from 'node:assert/strict'
import { test } from 'node:test'
import { addWellKnown } from '@odradek/schema-registry/protobuf-files'
import protobufjs from 'protobufjs'
import * as avro from '../src/formats/avro.ts'
import { Pairs, type Parse, type Reason } from '../src/formats/format.ts'
import * as json from '../src/formats/json-schema.ts'
import * as protobuf from '../src/formats/protobuf.ts'
import { int, record } from './support.ts'

const verdict = (parse: Parse, [writer, reader]: string[]) =>
  parse(reader, []).reasonsNotToRead(parse(writer, []))[0]?.errorType
const proto = (body: string) => `syntax = "proto3"; message M { ${body} }`

test('an Avro schema keeps the digits of a long, and needs valid defaults', () => {
  const text = record([{ name: 'a', type: 'long', default: 1 }]).replace(':1', ':9223372036854775807')
  const parsed = avro.parse(text, [])
  parsed.validate()
  assert.equal(parsed.canonical({ normalize: true }), text)
  assert.throws(() => avro.parse(record([int('a', { default: 'x' })]), []).validate(), /default of R.a/)
  assert.throws(() => avro.parse(record([int('a'), int('a')]), []).validate(), /duplicate/)
  assert.throws(() => avro.parse('['.repeat(300) + ']'.repeat(300), []), /nested deeper/)
  assert.equal(verdict(avro.parse, ['"long"', '"int"']), 'TYPE_MISMATCH')
})

test('changes of Protobuf fields', () => {
  for (const [writer, reader, expected] of [
    ['int32 a = 1;', 'uint64 b = 1; string c = 2;', undefined],
    ['int32 a = 1;', 'sint32 a = 1;', 'FIELD_SCALAR_KIND_CHANGED'],
    ['repeated int32 a = 1;', 'int32 a = 1;', 'FIELD_NUMERIC_LABEL_CHANGED'],
    ['int32 a = 1;', 'M a = 1;', 'FIELD_KIND_CHANGED'],
    ['map<string, int32> a = 1;', 'map<string, string> b = 1;', 'FIELD_SCALAR_KIND_CHANGED'],
    ['int32 a = 1; int32 b = 2;', 'oneof o { int32 a = 1; int32 b = 2; }', 'MULTIPLE_FIELDS_MOVED_TO_ONEOF'],
    ['oneof o { int32 a = 1; int32 b = 2; }', 'oneof o { int32 a = 1; }', 'ONEOF_FIELD_REMOVED'],
    ['message N {}', '', 'MESSAGE_REMOVED']
  ] as const)
    assert.equal(verdict(protobuf.parse, [proto(writer), proto(reader)]), expected, reader)
})

test('a .proto file and its descriptor have one normal form, and custom options are kept', () => {
  const normal = (text: string) => protobuf.parse(text, []).canonical({ normalize: true })
  const text = proto(
    'reserved 7 to 9; optional M m = 2; /* c */ map<string, E> e = 1 [deprecated = true]; enum E { Z = 0; }'
  )
  assert.match(normal(text), /map<string, \.M\.E> e = 1 \[deprecated = true\];\n {2}optional \.M m = 2;/)
  assert.equal(normal(protobuf.parse(text, []).formatted('serialized') ?? ''), normal(text))
  const tagged = proto('string a = 1 [(confluent.field_meta).tags = "PII"];')
  assert.ok(normal(tagged).includes('a = 1 [(confluent.field_meta).tags = "PII"];'))
})

test('changes of JSON Schemas', () => {
  const closed = (properties: object) => ({ type: 'object', properties, additionalProperties: false })
  const tree = (type: string) => closed({ next: { $ref: '#' }, value: { type } })
  for (const [writer, reader, expected] of [
    [closed({}), closed({ a: { type: 'string' } }), undefined],
    [{}, { properties: { a: { type: 'string' } } }, 'PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL'],
    [closed({ a: {} }), closed({}), 'PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL'],
    [tree('integer'), tree('number'), undefined],
    [tree('number'), tree('integer'), 'TYPE_CHANGED'],
    [{ type: ['string', 'null'] }, { oneOf: [{ type: 'null' }, { type: 'string' }] }, undefined],
    [{ maximum: 5 }, { exclusiveMaximum: 5 }, 'MAXIMUM_DECREASED'],
    [{ pattern: 'a' }, { pattern: 'a|b' }, 'PATTERN_CHANGED'],
    [{ not: { type: 'integer' } }, { not: { type: 'number' } }, 'NOT_TYPE_EXTENDED'],
    [
      { additionalProperties: { type: 'number' } },
      { additionalProperties: { type: 'integer' } },
      'ADDITIONAL_PROPERTIES_NARROWED'
    ],
    [{}, { required: ['a'] }, 'REQUIRED_ATTRIBUTE_ADDED']
  ] as const)
    assert.equal(
      verdict(json.parse, [JSON.stringify(writer), JSON.stringify(reader)]),
      expected,
      JSON.stringify(reader)
    )
  assert.throws(() => json.parse('{"$ref":"other.json"}', []).validate(), /among its references/)
  assert.throws(() => json.parse('{"type":"text"}', []).validate(), /must be/)
  json.parse('{"$ref":"other.json#/$defs/a"}', [{ name: 'other.json', schema: '{"$defs":{"a":{}}}' }]).validate()
})

test('an Avro schema may have comments', () => {
  const text = record([int('a', { doc: 'see "http://a/*" \\' })])
  const parsed = avro.parse(`/* a "licence\n */ ${text.replace('[', '[ // fields\n')} // end`, [])
  assert.equal(parsed.canonical({ normalize: false }), text)
})

test('alternatives of a JSON Schema that extend a shared one can be kept and added, and not narrowed', () => {
  const event = (kind: string) => ({ allOf: [{ $ref: '#/$defs/base' }], properties: { kind: { const: kind } } })
  const events = (type: string, ...kinds: string[]) =>
    JSON.stringify({ $defs: { base: { properties: { id: { type } } } }, oneOf: kinds.map(event) })
  const old = events('number', 'paid', 'sent')
  assert.equal(verdict(json.parse, [old, old]), undefined)
  assert.equal(verdict(json.parse, [old, events('number', 'lost', 'sent', 'paid')]), undefined)
  assert.equal(verdict(json.parse, [old, events('number', 'paid')]), 'SUM_TYPE_NARROWED')
  assert.equal(verdict(json.parse, [old, events('integer', 'paid', 'sent')]), 'SUM_TYPE_NARROWED')
})

test('a JSON Schema of draft-04 may require nothing', () => {
  const parse = (required: unknown) =>
    json.parse(JSON.stringify({ $schema: 'http://json-schema.org/draft-04/schema#', items: { required } }), [])
  parse([]).validate()
  assert.throws(() => parse([1]).validate(), /must be/)
})

test("an Avro enum that lacks a symbol needs a default of its own, and not the writer's", () => {
  const states = (symbols: string, given?: string) =>
    JSON.stringify({ type: 'enum', name: 'E', symbols: [...symbols], default: given })
  assert.equal(verdict(avro.parse, [states('AB'), states('A', 'A')]), undefined)
  assert.equal(verdict(avro.parse, [states('AB', 'A'), states('A')]), 'MISSING_ENUM_SYMBOLS')
})

test('a pattern with a lookahead matters only for a property that the writer does not name', () => {
  const schema = (properties: object) =>
    JSON.stringify({ properties, patternProperties: { '^(?!id$)': { type: 'integer' } }, additionalProperties: false })
  const [old, next] = ['integer', 'number'].map((type) => schema({ id: { type } }))
  assert.equal(verdict(json.parse, [old, next]), undefined)
  assert.equal(verdict(json.parse, [next, old]), 'TYPE_CHANGED')
  assert.throws(() => verdict(json.parse, [schema({}), schema({ name: { type: 'string' } })]))
})

test('a .proto file keeps all of its parts in its stored text and in its descriptor', () => {
  const identity = (text: string) => protobuf.parse(text, []).identity({ normalize: true })
  const old = `package a.b; import public "google/protobuf/descriptor.proto"; option optimize_for = SPEED;
    extend google.protobuf.FieldOptions { optional M rule = 5000; repeated sint64 steps = 5001; }
    message M { option (confluent.message_meta) = { doc: 'ž"' "\\n" params { key: "k" value: "v" } };
      required bytes a = 1 [default = "\\377\\0", (rule).e = B, (rule).n = -inf, (steps) = -9007199254740993, (steps) = 1];
      oneof o { E e = 2 [json_name = "E"]; double n = 3; } extensions 100 to max; reserved 9; reserved "x"; }
    enum E { A = 0 [(confluent.enum_value_meta).tags = "x"]; B = -1; reserved 5 to max; }
    service S { rpc Get (stream M) returns (M) { option deprecated = true; } }`
  const edition = 'edition = "2023"; option features.field_presence = IMPLICIT; message M { reserved x; int32 a = 1; }'
  for (const text of [old, edition]) {
    const parsed = protobuf.parse(text, [])
    parsed.validate()
    assert.equal(identity(parsed.canonical({ normalize: false })), identity(text))
    assert.equal(identity(parsed.formatted('serialized') ?? ''), identity(text))
  }
  for (const part of ['public ', 'stream ', '993', 'ž', '\\377', ' to max', 'option deprecated = true;'])
    assert.notEqual(identity(old.replace(part, '')), identity(old), part)
})

test('a client finds the tags of a field in the descriptor', () => {
  const text = proto('string a = 1 [(confluent.field_meta).tags = "PII", (confluent.field_meta).tags = "B"];')
  const { root } = protobufjs.parse(
    'message Meta { repeated string tags = 3; } extend google.protobuf.FieldOptions { optional Meta meta = 1088; }'
  )
  addWellKnown(root, 'google/protobuf/descriptor.proto')
  const bytes = Buffer.from(protobuf.parse(text, []).formatted('serialized') ?? '', 'base64')
  const file = root.resolveAll().lookupType('FileDescriptorProto').decode(bytes).toJSON()
  assert.deepEqual(file.messageType[0].field[0].options, { '.meta': { tags: ['PII', 'B'] } })
})

test('an invalid .proto file is refused with its reason, and a wide one takes little time', () => {
  for (const [body, reason] of [
    ['int32 a = 1; int32 b = 1;', /duplicate number 1/],
    ['int32 a = 1; int32 a = 2;', /duplicate name a/],
    ['int32 a = 2; reserved 1 to 2;', /reserved/],
    ['enum E { A = 0; B = 0; }', /duplicate number 0/],
    ['map<double, int32> a = 1;', /type of a key/],
    ['required int32 a = 1;', /line 1/],
    ['\nint32 a = 1', /line 2 has '}', and needs ';'/],
    ['message N {'.repeat(99), /nested deeper/]
  ] as const)
    assert.throws(() => protobuf.parse(proto(body), []).validate(), reason)
  const before = process.cpuUsage()
  protobuf.parse(proto(Array.from({ length: 15_000 }, (_, at) => `int32 f${at} = ${at + 1};`).join('')), []).validate()
  assert.ok(process.cpuUsage(before).user < 3_000_000)
})

test('changes of Avro unions, names and sizes, and of Protobuf packages and required fields', () => {
  const fixed = (name: string, size: number) => JSON.stringify({ type: 'fixed', name, size })
  const old = (body: string) => `syntax = "proto2"; message M { ${body} }`
  const rows: [Parse, string, string, string | undefined][] = [
    [avro.parse, '["null","int"]', '["long","null"]', undefined],
    [avro.parse, '["null","int"]', '"int"', 'TYPE_MISMATCH'],
    [avro.parse, '"long"', '["null","int"]', 'MISSING_UNION_BRANCH'],
    [avro.parse, fixed('A', 1), fixed('B', 1), 'NAME_MISMATCH'],
    [avro.parse, fixed('A', 1), fixed('A', 2), 'FIXED_SIZE_MISMATCH'],
    [protobuf.parse, `${proto('')} package a;`, `${proto('')} package b;`, 'PACKAGE_CHANGED'],
    [protobuf.parse, old('required int32 a = 1;'), old(''), 'REQUIRED_FIELD_REMOVED'],
    [protobuf.parse, old(''), old('required int32 a = 1;'), 'REQUIRED_FIELD_ADDED']
  ]
  for (const [parse, writer, reader, expected] of rows) assert.equal(verdict(parse, [writer, reader]), expected, reader)
})

test('each keyword of a JSON Schema may be kept and widened, and not narrowed', () => {
  const [integer, number] = [{ type: 'integer' }, { type: 'number' }]
  const closed = { additionalProperties: false }
  const counts = ['Length', 'Items', 'Properties', 'Contains', 'imum'].flatMap((name) => [
    [{ [`min${name}`]: 2 }, { [`min${name}`]: 1 }],
    [{ [`max${name}`]: 1 }, { [`max${name}`]: 2 }]
  ])
  for (const pair of [
    ...counts,
    [{ maximum: 1 }, { exclusiveMaximum: 2 }],
    [{ exclusiveMinimum: 1 }, { minimum: 1 }],
    [{ maximum: 1, exclusiveMaximum: true }, { maximum: 1 }],
    [{ multipleOf: 0.3 }, { multipleOf: 0.1 }],
    [{ const: 'a' }, { enum: ['a', 'b'] }],
    [{ enum: [1] }, integer],
    [{ uniqueItems: true }, { uniqueItems: false }],
    [{ contains: integer }, { contains: integer, minContains: 0 }],
    [{ propertyNames: { maxLength: 1 } }, {}],
    [{ if: integer, else: false }, {}],
    [{ not: integer }, {}],
    [{ items: integer }, { items: number }],
    [{ items: [number, integer] }, { items: [number] }],
    [{ items: [number], additionalItems: false }, { items: [number] }],
    [
      { prefixItems: [number], items: integer },
      { prefixItems: [number], unevaluatedItems: number }
    ],
    [{ unevaluatedProperties: false }, {}],
    [{ patternProperties: { a: integer } }, { patternProperties: { a: number } }],
    [{ patternProperties: { a: integer } }, {}],
    [closed, { ...closed, patternProperties: { a: integer } }],
    [{ ...closed, patternProperties: { a: number, b: integer } }, { patternProperties: { a: number } }],
    [{ dependentRequired: { a: ['b', 'c'] } }, { dependentRequired: { a: ['b'] } }],
    [{ dependentSchemas: { a: { required: ['b'] } } }, {}],
    [{ dependencies: { a: ['b'] } }, {}],
    [{ allOf: [number, { minimum: 0 }] }, number],
    [integer, { anyOf: [integer, { type: 'null' }] }],
    ...['contains', 'if', 'then', 'else'].map((keyword) => [{ [keyword]: integer, minContains: 0 }, {}]),
    ...['pattern', '$dynamicRef', '$recursiveRef'].map((keyword) => [{ [keyword]: '#' }, {}]),
    ...[integer, number].map((type) => [{ ...type, maximum: 1 }, type]),
    [{ properties: { a: {} }, required: ['a'] }, { properties: { a: { default: 1 } } }],
    [
      { ...closed, patternProperties: { a: number, b: integer } },
      { additionalProperties: integer, patternProperties: { a: number } }
    ],
    [{ ...closed, properties: { a: number }, patternProperties: { a: integer } }, { properties: { a: integer } }],
    [false, true]
  ]) {
    const [narrow, wide] = pair.map((schema) => JSON.stringify(schema))
    const changes = [
      [narrow, narrow],
      [wide, wide],
      [narrow, wide],
      [wide, narrow]
    ]
    assert.deepEqual(
      changes.map((change) => verdict(json.parse, change) === undefined),
      [true, true, true, false],
      narrow
    )
  }
  const conditional = (id: object) => JSON.stringify({ if: { $ref: '#/$defs/id' }, $defs: { id } })
  for (const change of [
    [integer, number],
    [number, integer]
  ])
    assert.equal(verdict(json.parse, change.map(conditional)), 'IF_CHANGED')
  const defaulted = { properties: { a: { default: 1 } } }
  assert.equal(
    verdict(
      json.parse,
      [defaulted, { ...defaulted, required: ['a'] }].map((each) => JSON.stringify(each))
    ),
    undefined
  )
})

test("Avro has the promotions of its specification, including for items, and follows only the reader's aliases", () => {
  const numbers = ['int', 'long', 'float', 'double']
  for (const [from, written] of numbers.entries())
    for (const [to, read] of numbers.entries()) {
      const texts = [written, read].map((items) => JSON.stringify({ type: 'map', values: { type: 'array', items } }))
      assert.equal(verdict(avro.parse, texts) === undefined, from <= to)
    }
  const renamed = record([int('b', { aliases: ['a'] })])
  const [old, next] = [
    { name: 'x.A', symbols: ['A'] },
    { name: 'x.B', aliases: ['A'], symbols: ['B', 'A'] }
  ].map((more) => JSON.stringify({ type: 'enum', ...more }))
  for (const [writer, reader, expected] of [
    ['"string"', '"bytes"'],
    ['"bytes"', '"string"'],
    [old, next],
    [next, old, 'NAME_MISMATCH'],
    [record([], 'a.R'), record([], 'b.R')],
    [record([int('a')]), renamed],
    [record([{ name: 'a', type: 'long' }]), renamed, 'TYPE_MISMATCH'],
    [renamed, record([int('a')]), 'READER_FIELD_MISSING_DEFAULT_VALUE'],
    [record([int('a'), int('b')]), renamed, 'AMBIGUOUS_ALIAS'],
    [record([]), record([{ name: 'a', type: 'null', default: null }])]
  ])
    assert.equal(verdict(avro.parse, [writer, reader]), expected, reader)
})

test('an Avro default must be a value of its type at every depth, and types need names and fields', () => {
  const inner = { type: 'error', name: 'I', fields: [int('a'), int('b', { default: 0 })] }
  for (const [type, valid, ...invalid] of [
    ['int', 2 ** 31 - 1, 2 ** 31, 0.5],
    ['double', 'NaN', 'x'],
    [['null', 'boolean'], true, 0],
    [{ type: 'array', items: 'string' }, ['a'], ['a', 1], {}],
    [{ type: 'map', values: 'int' }, { a: 1 }, { a: 1, b: '' }, []],
    [inner, { a: 1 }, { b: 1 }, { a: '' }]
  ]) {
    const validate = (value: unknown) => avro.parse(record([{ name: 'f', type, default: value }]), []).validate()
    validate(valid)
    for (const value of invalid) assert.throws(() => validate(value), /default of R.f/)
  }
  assert.throws(() => avro.parse('{"type":"record","fields":[]}', []), /has no name/)
  assert.throws(() => avro.parse('{"type":"record","name":"R"}', []), /has no fields/)
})

test('Protobuf takes the numbers and changes next to those that it refuses', () => {
  const validate = (body: string) => () => protobuf.parse(proto(body), []).validate()
  validate('int32 a = 18999; int32 b = 20000; int32 c = 536870911; reserved 1 to 2; int32 d = 3;')()
  validate('enum E { option allow_alias = true; A = 0; B = 0; }')()
  for (const number of [0, 19000, 19999, 536870912]) assert.throws(validate(`int32 a = ${number};`), /invalid number/)
  for (const body of ['int32 a = 1; reserved "a";', 'enum E { A = 0; B = 2; reserved 1 to 2, 5; }'])
    assert.throws(validate(body), /is reserved/)
  for (const body of ['} message M {', 'int32 N = 1; message N {}']) assert.throws(validate(body), /duplicate name/)
  for (const [writer, reader, expected] of [
    ['string a = 1;', 'repeated bytes a = 1;'],
    ['optional int32 a = 1; oneof o { int32 b = 2; }', ''],
    ['int32 a = 1;', 'oneof o { int32 a = 1; int32 b = 2; }'],
    ['oneof o { int32 a = 1; int32 b = 2; }', 'oneof p { int32 a = 1; int32 b = 2; }'],
    ['oneof o { int32 a = 1; int32 b = 2; }', 'oneof p { int32 a = 1; }', 'ONEOF_FIELD_REMOVED'],
    ['oneof o { int32 a = 1; }', 'oneof o { int32 b = 2; }', 'ONEOF_FIELD_REMOVED'],
    ['message N {} N a = 1;', 'message N {} M a = 1;', 'FIELD_NAMED_TYPE_CHANGED']
  ])
    assert.equal(verdict(protobuf.parse, [proto(writer), proto(reader)]), expected, reader)
})

test('a pair that was compatible only by a wrong assumption is compared again, and work and depth have limits', () => {
  const pairs = new Pairs<number>()
  const compare = (node: number, find: () => Reason[]) => pairs.compare({ reader: node, writer: node }, find)
  const reason = { errorType: 'WRONG', description: '' }
  const outer = (): Reason[] => compare(-1, () => [...inner(), reason])
  const inner = () => compare(-2, outer)
  assert.deepEqual(outer(), [reason])
  assert.deepEqual(inner(), [reason])
  const chain = (node: number, end: number): Reason[] => compare(node, () => (node < end ? chain(node + 1, end) : []))
  assert.deepEqual([chain(0, 300), chain(1000, 1300)], [[], []])
  assert.throws(() => chain(2000, 2500), /too complex/)
  assert.throws(() => new Pairs().step(1_000_001), /too complex/)
})

test('a Protobuf scalar may change only within its encoding', () => {
  const groups = [
    'int32 int64 uint32 uint64 bool E',
    'sint32 sint64',
    'string bytes',
    'fixed32 sfixed32',
    'fixed64 sfixed64',
    'float',
    'double'
  ]
  const types = groups.flatMap((group) =>
    group
      .split(' ')
      .map((type) => ({ group, type, schema: protobuf.parse(proto(`enum E { Z = 0; } ${type} a = 1;`), []) }))
  )
  for (const reader of types)
    assert.equal(
      types
        .filter(({ schema }) => reader.schema.reasonsNotToRead(schema).length === 0)
        .map(({ type }) => type)
        .join(' '),
      reader.group
    )
})

test('an imported message is compared in the direction of the message that uses it', () => {
  const [one, two] = ['', 'int32 b = 2;'].map((more) =>
    protobuf.parse(`${proto('N n = 1;')} import "n.proto";`, [
      { name: 'n.proto', schema: `syntax = "proto3"; message N { oneof o { int32 a = 1; ${more} } }` }
    ])
  )
  assert.deepEqual(two.reasonsNotToRead(one), [])
  assert.equal(one.reasonsNotToRead(two)[0].errorType, 'ONEOF_FIELD_REMOVED')
})

test("a new pattern must accept the values of each of the writer's patterns", () => {
  const schemas = [
    { patternProperties: { a: { type: 'number' } }, additionalProperties: false },
    { patternProperties: { b: { type: 'integer' } } }
  ]
  assert.equal(
    verdict(
      json.parse,
      schemas.map((each) => JSON.stringify(each))
    ),
    'TYPE_CHANGED'
  )
})
