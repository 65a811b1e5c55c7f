// The inputs that confluent-recorder.ts gives to Confluent's converters and serializers.

import {
  type ConnectValue,
  DATE_SCHEMA,
  Decimal,
  decimalSchema,
  type Schema,
  type Settings,
  TIME_SCHEMA,
  TIMESTAMP_SCHEMA
} from '@odradek/connect'
import type { SchemaType } from '@odradek/schema-registry'

interface Case {
  readonly name: string
  readonly type: SchemaType
  readonly settings: Settings
}
/** A record that a source connector hands to the converter. */
export interface SourceCase extends Case {
  readonly schema: Schema | null
  readonly value: ConnectValue
}
/** A record that an application writes with a serializer. */
export interface ProducerCase extends Case {
  readonly text: string
  readonly json: string
}

const [INT, LONG, TEXT, BYTES, DOUBLE, BOOLEAN] = (
  ['INT32', 'INT64', 'STRING', 'BYTES', 'FLOAT64', 'BOOLEAN'] as const
).map((type): Schema => ({ type }))
const optional = (schema: Schema): Schema => ({ ...schema, optional: true })
const array = (values: Schema): Schema => ({ type: 'ARRAY', values })
const map = (keys: Schema, values: Schema): Schema => ({ type: 'MAP', keys, values })
const struct = (name: string | undefined, fields: Record<string, Schema>): Schema => ({
  type: 'STRUCT',
  ...(name !== undefined && { name }),
  fields: Object.entries(fields).map(([field, schema]) => ({ name: field, schema }))
})
const MONEY: Schema = { ...decimalSchema(2), parameters: { scale: '2', 'connect.decimal.precision': '10' } }
const PRICE = new Decimal(-1050n, 2)
const POINT = struct('geo.Point', { x: INT })

type Sample = readonly [Schema | null, ConnectValue]
type Columns = Record<string, readonly [Schema, ConnectValue]>
const row = (columns: Columns, name = 'shop.Row'): readonly [Schema, ConnectValue] => [
  struct(name || undefined, Object.fromEntries(Object.entries(columns).map(([key, [schema]]) => [key, schema]))),
  Object.fromEntries(Object.entries(columns).map(([key, [, value]]) => [key, value]))
]
const each = (columns: Columns, change: (schema: Schema, value: ConnectValue) => readonly [Schema, ConnectValue]) =>
  row(Object.fromEntries(Object.entries(columns).map(([key, column]) => [key, change(...column)])))

const PRIMITIVES: Columns = {
  tiny: [{ type: 'INT8' }, -7],
  small: [{ type: 'INT16' }, 300],
  count: [INT, -(2 ** 31)],
  order_id: [LONG, -9007199254740993n],
  ratio: [{ type: 'FLOAT32' }, Math.fround(0.1)],
  weight: [DOUBLE, 10],
  isPaid: [BOOLEAN, true],
  note: [TEXT, 'é😀"\n'],
  raw: [BYTES, Buffer.of(0, 255)]
}
const LOGICAL: Columns = {
  total: [MONEY, PRICE],
  day: [DATE_SCHEMA, new Date(-365 * 86_400_000)],
  time: [TIME_SCHEMA, new Date(37_800_123)],
  at: [TIMESTAMP_SCHEMA, new Date(1_700_000_000_123)]
}
const ZEROS: Columns = {
  id: [INT, 0],
  big: [LONG, 0],
  weight: [DOUBLE, 0],
  note: [TEXT, ''],
  isPaid: [BOOLEAN, false],
  raw: [BYTES, Buffer.of()]
}

const debezium = (type: Schema, name: string): Schema => ({ ...type, name: `io.debezium.${name}`, version: 1 })
const [CUSTOMER, customer] = row(
  {
    id: [{ ...INT, default: 0 }, 1001],
    email: [optional(TEXT), null],
    balance: [optional(MONEY), PRICE],
    created: [optional(debezium(LONG, 'time.MicroTimestamp')), 1_700_000_000_123_456],
    rate: [
      optional({ ...debezium(struct('', { scale: INT, value: BYTES }), 'data.VariableScaleDecimal'), doc: 'A rate' }),
      { scale: 1, value: Buffer.of(5) }
    ]
  },
  'db.public.customers.Value'
)
const ENVELOPE = row(
  {
    before: [optional(CUSTOMER), null],
    after: [optional(CUSTOMER), customer],
    source: row(
      {
        ts_ms: [LONG, 1_700_000_000_123],
        snapshot: [
          { ...optional(debezium(TEXT, 'data.Enum')), parameters: { allowed: 'true,last,false' }, default: 'false' },
          'last'
        ],
        lsn: [optional(LONG), 24023128]
      },
      'io.debezium.connector.postgresql.Source'
    ),
    transaction: [{ ...optional(struct('event.block', { id: TEXT, total_order: LONG })), version: 1 }, null],
    op: [TEXT, 'c']
  },
  'db.public.customers.Envelope'
)

const SAMPLES: Record<string, Sample> = {
  primitives: row(PRIMITIVES),
  'logical types': row(LOGICAL),
  'optional values': each({ ...PRIMITIVES, ...LOGICAL }, (schema, value) => [optional(schema), value]),
  nulls: each({ ...PRIMITIVES, ...LOGICAL }, (schema) => [optional(schema), null]),
  zeros: row(ZEROS),
  'optional zeros': each(ZEROS, (schema, value) => [optional(schema), value]),
  'logical zeros': each(LOGICAL, (schema) => [schema, schema === MONEY ? new Decimal(0n, 2) : new Date(0)]),
  defaults: each(PRIMITIVES, (schema, value) => [{ ...schema, default: value }, value]),
  'logical defaults': each(LOGICAL, (schema, value) => [{ ...schema, default: value }, value]),
  'optional logical defaults': each(LOGICAL, (schema, value) => [{ ...optional(schema), default: value }, null]),
  'nulls with defaults': row({
    a: [{ ...optional(INT), default: 5 }, null],
    b: [{ ...optional(TEXT), default: 'x' }, null]
  }),
  'collection defaults': row({
    tags: [{ ...array(TEXT), default: ['a'] }, ['b']],
    counts: [{ ...map(TEXT, INT), default: { a: 1 } }, { b: 2 }]
  }),
  'struct default': row({ at: [{ ...POINT, default: { x: 1 } }, { x: 2 }] }),
  'extreme floats': row({ a: [DOUBLE, 1e21], b: [DOUBLE, 1.5e-7], c: [DOUBLE, 12345678.9] }),
  'non-finite floats': row({ a: [DOUBLE, Number.NaN], b: [{ type: 'FLOAT32' }, Number.NEGATIVE_INFINITY] }),
  'long decimal': row({
    a: [decimalSchema(10), new Decimal(10n ** 30n + 1n, 10)],
    b: [decimalSchema(0), new Decimal(100n, 0)]
  }),
  'old times': row({ at: [TIMESTAMP_SCHEMA, new Date(-1500)], day: [DATE_SCHEMA, new Date('1000-03-01')] }),
  'last day': row({
    at: [TIMESTAMP_SCHEMA, new Date('9999-12-31T23:59:59.999Z')],
    day: [DATE_SCHEMA, new Date('9999-12-31')]
  }),
  'names and docs': [
    {
      ...struct('shop.Row', {
        a: { ...TEXT, name: 'shop.Sku', doc: 'An "item"', version: 2, parameters: { z: '1', a: '2' } }
      }),
      doc: 'A row',
      version: 3,
      parameters: { table: 'rows' }
    },
    { a: 'x' }
  ],
  'table name': row({ ID: [INT, 1], first_name: [optional(TEXT), 'a'] }, 'customers'),
  'unnamed structs': row({ a: row({ x: [INT, 1] }, ''), b: row({ y: row({ z: [INT, 2] }, '') }, '') }, ''),
  'equal unnamed structs': row({ a: row({ x: [INT, 1] }, ''), b: row({ x: [INT, 2] }, '') }, ''),
  'repeated struct': row({ from: [POINT, { x: 1 }], to: [optional(POINT), { x: 2 }], via: [array(POINT), [{ x: 3 }]] }),
  'struct at two depths': row({ from: [POINT, { x: 1 }], leg: row({ to: [POINT, { x: 2 }] }, 'geo.Leg') }),
  'struct named as its field': row({ address: row({ zip: [INT, 1] }, 'address') }, 'customer'),
  'two structs with one short name': row({ a: row({ x: [INT, 1] }, 'a.Value'), b: row({ y: [TEXT, 'y'] }, 'b.Value') }),
  'two structs with one name': row({ a: row({ x: [INT, 1] }, 'a.Value'), b: row({ y: [TEXT, 'y'] }, 'a.Value') }),
  ...Object.fromEntries(
    [12, 13, 49].map((count) => [
      `${count} columns`,
      row(
        Object.fromEntries(Array.from({ length: count }, (_, at) => [`c${(at * 7919).toString(36)}`, [BOOLEAN, true]]))
      )
    ])
  ),
  'float defaults': row({
    a: [{ ...DOUBLE, default: 0 }, 1],
    b: [{ ...optional({ type: 'FLOAT32' }), default: 1e10 }, 1],
    c: [{ ...DOUBLE, default: 0.00001 }, 1],
    d: [{ ...LONG, default: 2n ** 63n - 1n }, 1]
  }),
  'Debezium column parameters': row({
    a: [
      {
        ...MONEY,
        parameters: {
          ...MONEY.parameters,
          '__debezium.source.column.type': 'NUMERIC',
          '__debezium.source.column.length': '10',
          '__debezium.source.column.scale': '2',
          '__debezium.source.column.name': 'a'
        }
      },
      PRICE
    ],
    b: [{ ...BOOLEAN, name: 'Flag', doc: 'A </flag>', default: false, version: 1 }, true]
  }),
  'map names': row(
    Object.fromEntries(
      ['labels', 'myTags', 'ORDER_LINES'].map((name, at) => [
        `m${at}`,
        [
          { ...map(TEXT, INT), name },
          { zebra: 1, apple: 2, mango: 3 }
        ]
      ])
    )
  ),
  'first day': row({
    day: [DATE_SCHEMA, new Date('0001-01-01')],
    last: [DATE_SCHEMA, new Date('1582-10-14')],
    next: [DATE_SCHEMA, new Date('1582-10-15')],
    leap: [DATE_SCHEMA, new Date('1500-03-10')]
  }),
  'zero keys': row({ a: [map(LONG, LONG), new Map([[0, 0]])], b: [array(LONG), [0]] }),
  'namespace of a known type': row(LOGICAL, 'io.confluent.google.Row'),
  'empty struct': row({ a: row({}, 'shop.Empty') }),
  'optional root': [optional(POINT), { x: 1 }],
  arrays: row({
    tags: [array(TEXT), ['a', '']],
    ids: [array(LONG), [1, 0]],
    none: [array(INT), []],
    tiny: [array({ type: 'INT8' }), [1]]
  }),
  'arrays of logical types': each(LOGICAL, (schema, value) => [array(schema), [value]]),
  'null collections': row({ tags: [optional(array(TEXT)), null], counts: [optional(map(TEXT, INT)), null] }),
  'optional items': row({ tags: [optional(array(optional(TEXT))), ['a']] }),
  'null item': row({ tags: [array(optional(TEXT)), ['a', null]] }),
  'nested arrays': row({ grid: [array(array(INT)), [[1], [2, 3]]] }),
  'array of maps': row({ list: [array(map(TEXT, INT)), [{ a: 1 }]] }),
  'string keys': row({ counts: [map(TEXT, INT), { a: 0, b: 2 }], points: [map(TEXT, POINT), { p: { x: 1 } }] }),
  'null in a map': row({ labels: [map(TEXT, optional(TEXT)), { a: null }] }),
  'optional keys': row({ counts: [map(optional(TEXT), INT), { a: 1 }] }),
  'integer keys': row({ names: [map(INT, TEXT), new Map([[5, 'five']])] }),
  'two maps with other keys': row({
    a: [map(INT, TEXT), new Map([[5, 'five']])],
    b: [map(LONG, DOUBLE), new Map([[1, 0.5]])]
  }),
  'named map': row({ names: [{ ...map(INT, TEXT), name: 'shop.order_names' }, new Map([[5, 'five']])] }),
  'struct keys': row({ names: [map(POINT, TEXT), new Map([[{ x: 1 }, 'one']])] }),
  'map of collections': row({
    a: [map(TEXT, array(INT)), { k: [1] }],
    b: [map(TEXT, map(TEXT, INT)), { k: { l: 1 } }]
  }),
  'special characters': row(
    { 'first-name': [TEXT, 'a'], '1st': [INT, 1], 'é b': [INT, 2], _id: [INT, 3] },
    'my-shop.my-row'
  ),
  'dash in a namespace': row({ id: [INT, 1] }, 'my-shop.public.Key'),
  'Debezium envelope': [{ ...ENVELOPE[0], version: 2 }, ENVELOPE[1]],
  'Debezium key': row({ id: [{ ...INT, default: 0 }, 1001] }, 'db.public.customers.Key'),
  ...Object.fromEntries(Object.entries({ ...PRIMITIVES, ...LOGICAL }).map(([name, one]) => [`only ${name}`, one])),
  'only zero': [LONG, 0],
  'only an empty string': [TEXT, ''],
  'only an optional string': [optional(TEXT), 'key'],
  'only optional bytes': [optional(BYTES), Buffer.of(1)],
  'only named bytes': [debezium(BYTES, 'data.Bits'), Buffer.of(1)],
  'only an array': [array(INT), [1]],
  'only a map': [map(TEXT, INT), { a: 1 }],
  'schemaless object': [null, { a: ['x', true, null] }],
  'schemaless string': [null, 'x']
}

const variants = (type: SchemaType, name: string, value: string, samples: string[]): SourceCase[] =>
  samples.map((sample) => {
    const [schema, given] = SAMPLES[sample]
    return { name: `${sample}, ${name}`, type, settings: { [name]: value }, schema, value: given }
  })
const TYPES = ['AVRO', 'PROTOBUF', 'JSON'] as const
const NULLABLE = ['optional values', 'nulls', 'optional zeros', 'optional items', 'null in a map', 'Debezium envelope']

export const SOURCE_CASES: readonly SourceCase[] = [
  ...TYPES.flatMap((type) => [
    ...Object.entries(SAMPLES).map(([name, [schema, value]]) => ({ name, type, settings: {}, schema, value })),
    ...variants(type, 'ignore.default.for.nullables', 'true', ['nulls with defaults'])
  ]),
  ...variants('AVRO', 'connect.meta.data', 'false', ['primitives', 'logical defaults', 'Debezium envelope']),
  ...variants('AVRO', 'enhanced.avro.schema.support', 'true', ['names and docs', 'Debezium envelope']),
  ...variants('AVRO', 'scrub.invalid.names', 'true', ['special characters']),
  ...variants('PROTOBUF', 'scrub.invalid.names', 'true', ['special characters']),
  ...variants('PROTOBUF', 'enhanced.protobuf.schema.support', 'true', [
    'repeated struct',
    'string keys',
    'Debezium envelope'
  ]),
  ...variants('PROTOBUF', 'optional.for.nullables', 'true', NULLABLE),
  ...variants('PROTOBUF', 'wrapper.for.nullables', 'true', NULLABLE),
  ...variants('JSON', 'decimal.format', 'NUMERIC', ['logical defaults', 'long decimal']),
  ...variants('JSON', 'object.additional.properties', 'false', ['repeated struct', 'integer keys']),
  ...variants('JSON', 'use.optional.for.nonrequired', 'true', ['zeros', 'optional zeros', 'Debezium envelope'])
]

// ---- producers

const producer = (type: SchemaType, name: string, text: string, json: unknown, ...more: Settings[]): ProducerCase[] =>
  [{}, ...more].map((settings) => ({
    name: [`produced ${name}`, ...Object.keys(settings)].join(', '),
    type,
    settings,
    text,
    json: typeof json === 'string' ? json : JSON.stringify(json)
  }))
const record = (name: string, fields: Record<string, unknown>) => ({
  type: 'record',
  name,
  fields: Object.entries(fields).map(([field, type]) => ({
    name: field,
    ...(Object.hasOwn(type as object, 'of')
      ? { ...(type as object), of: undefined, type: (type as { of: unknown }).of }
      : { type })
  }))
})
const avro = (name: string, fields: Record<string, unknown>, json: unknown, ...more: Settings[]) =>
  producer('AVRO', name, JSON.stringify(record('shop.Event', fields)), json, ...more)
const proto = (name: string, body: string, json: unknown, ...more: Settings[]) => {
  const [, imports = '', rest] = /^((?:import "[^"]+"; ?)*)(.*)$/s.exec(body) ?? []
  return producer(
    'PROTOBUF',
    name,
    `syntax = "proto3"; package shop; ${imports} message Event { ${rest} }`,
    json,
    ...more
  )
}
const jsonSchema = (name: string, properties: object, json: unknown, rest = {}, ...more: Settings[]) =>
  producer('JSON', name, JSON.stringify({ type: 'object', properties, ...rest }), json, ...more)
const logical = (type: string, logicalType: string, more = {}) => ({ type, logicalType, ...more })
const ENHANCED_AVRO = { 'enhanced.avro.schema.support': 'true' }
const ENHANCED_PROTOBUF = { 'enhanced.protobuf.schema.support': 'true' }
const [OPTIONALS, WRAPPERS] = ['optional', 'wrapper'].map((kind) => ({ [`${kind}.for.nullables`]: 'true' }))
const SUIT = { type: 'enum', name: 'Suit', doc: 'A suit', symbols: ['X', 'Y'], default: 'X' }
const [string, integer] = [{ type: 'string' }, { type: 'integer' }]

export const PRODUCER_CASES: readonly ProducerCase[] = [
  avro(
    'primitives',
    { a: 'int', b: 'long', c: 'float', d: 'bytes', e: { type: 'string', 'avro.java.string': 'String' } },
    '{"a":1,"b":9007199254740993,"c":0.1,"d":"ÿ","e":"é"}'
  ),
  avro(
    'defaults and docs',
    {
      a: { of: 'int', default: 3, doc: 'A count' },
      b: { of: ['null', 'string'], default: null, doc: 'A note' },
      c: { of: ['string', 'null'], default: 'x' },
      d: { of: { type: 'array', items: 'int' }, default: [] }
    },
    { a: 1, b: null, c: null, d: [1] },
    ENHANCED_AVRO,
    { 'connect.meta.data': 'false' }
  ),
  avro(
    'logical types',
    {
      a: logical('int', 'date'),
      b: logical('int', 'time-millis'),
      c: logical('long', 'timestamp-millis'),
      d: logical('bytes', 'decimal', { precision: 9, scale: 2 })
    },
    { a: 1, b: 2, c: 3, d: 'ÿ' }
  ),
  avro(
    'other logical types',
    {
      a: logical('long', 'timestamp-micros'),
      b: logical('long', 'time-micros'),
      c: logical('string', 'uuid'),
      d: logical('long', 'local-timestamp-millis')
    },
    { a: 1, b: 2, c: '00000000-0000-0000-0000-000000000001', d: 4 }
  ),
  avro(
    'fixed',
    {
      a: { type: 'fixed', name: 'Hash', size: 2 },
      b: logical('fixed', 'decimal', { name: 'Money', size: 2, precision: 4, scale: 1 })
    },
    { a: 'ab', b: '\0a' },
    ENHANCED_AVRO
  ),
  avro(
    'enum',
    { a: SUIT, b: ['null', 'Suit'], c: { of: 'Suit', default: 'Y' } },
    { a: 'Y', b: { 'shop.Suit': 'X' }, c: 'X' },
    ENHANCED_AVRO
  ),
  avro(
    'union',
    {
      a: ['int', 'string'],
      b: { of: ['null', 'long', 'string'], default: null },
      c: ['null', 'long', { type: 'array', items: 'int' }]
    },
    { a: { string: 'x' }, b: null, c: { array: [1] } }
  ),
  avro('union with a default', { a: { of: ['int', 'string'], default: 1 } }, { a: { int: 2 } }),
  avro('optional union with a default', { a: { of: ['string', 'int', 'null'], default: 'x' } }, { a: { int: 2 } }),
  avro(
    'union of named types',
    { a: [record('Card', { n: 'int' }), record('Cash', { n: 'int' }), SUIT] },
    { a: { 'shop.Cash': { n: 1 } } },
    ENHANCED_AVRO
  ),
  avro('union of logical types', { a: ['string', logical('long', 'timestamp-millis')] }, { a: { long: 5 } }),
  avro('union of one type', { a: ['string'] }, { a: { string: 'x' } }),
  avro(
    'collections',
    { a: { type: 'map', values: ['null', 'long'] }, b: { type: 'array', items: record('Line', { n: 'int' }) } },
    { a: { k: null }, b: [{ n: 1 }] }
  ),
  avro('record default', { a: { of: record('Line', { n: 'int' }), default: { n: 1 } } }, { a: { n: 2 } }),
  avro('recursion', { next: ['null', 'Event'] }, { next: { 'shop.Event': { next: null } } }),
  avro('null field', { a: 'null', b: 'int' }, { a: null, b: 1 }),
  producer('AVRO', 'string', '"string"', '"x"'),
  producer('AVRO', 'bytes', '"bytes"', '"x"'),
  producer('AVRO', 'array', '{"type":"array","items":"long"}', [1]),

  proto(
    'scalars',
    'int32 a = 1; sint32 b = 2; uint32 c = 3; fixed32 d = 4; sfixed32 e = 5; sint64 f = 6; uint64 g = 7; fixed64 h = 8; sfixed64 i = 9; float j = 10; bytes k = 11;',
    {
      a: -1,
      b: -2,
      c: 4294967295,
      d: 4294967295,
      e: -5,
      f: -6,
      g: '18446744073709551615',
      h: 8,
      i: -9,
      j: 0.1,
      k: 'AP8='
    },
    WRAPPERS
  ),
  proto(
    'absent fields',
    'int32 a = 1; string b = 2; optional int32 c = 3; optional int32 d = 4; Line e = 5; repeated int32 f = 6; map<string, int32> g = 7; message Line { int32 n = 1; }',
    { d: 0 },
    OPTIONALS,
    WRAPPERS
  ),
  proto('field order', 'string userName = 7; int32 user_id = 2;', { userName: 'a', user_id: 1 }),
  proto(
    'enum',
    'enum Kind { NONE = 0; BIG = 2; } Kind a = 1; Kind b = 2; repeated Kind c = 3; optional Kind d = 4;',
    { a: 'BIG', c: ['NONE', 'BIG'] },
    ENHANCED_PROTOBUF,
    OPTIONALS
  ),
  proto('unknown enum value', 'enum Kind { NONE = 0; } Kind a = 1;', { a: 7 }),
  proto(
    'oneof',
    'int32 id = 1; oneof pay_by { string card = 2; int64 account = 3; } oneof other { bool a = 4; Line b = 5; } message Line { int32 n = 1; }',
    { id: 1, account: 0 },
    ENHANCED_PROTOBUF,
    OPTIONALS
  ),
  proto(
    'maps',
    'map<string, int32> item_counts = 1; map<int64, Line> linesById = 2; map<bool, string> flags = 3; message Line { int32 n = 1; }',
    { item_counts: { a: 0 }, linesById: { 9: { n: 1 } }, flags: { true: 'y' } },
    ENHANCED_PROTOBUF
  ),
  proto(
    'nested messages',
    'Line a = 1; repeated Line b = 2; } message Line { int32 n = 1;',
    { a: {}, b: [{ n: 1 }] },
    ENHANCED_PROTOBUF
  ),
  proto(
    'times',
    'import "google/protobuf/timestamp.proto"; import "google/protobuf/duration.proto"; google.protobuf.Timestamp a = 1; google.protobuf.Duration b = 2; google.protobuf.Timestamp c = 3;',
    { a: '2023-11-14T22:13:20.123456Z', b: '1.5s' }
  ),
  proto(
    'wrappers',
    'import "google/protobuf/wrappers.proto"; google.protobuf.StringValue a = 1; google.protobuf.Int32Value b = 2; google.protobuf.UInt32Value c = 3; google.protobuf.BoolValue d = 4;',
    { a: 'x', b: 0, c: 4294967295 },
    WRAPPERS,
    { 'wrapper.for.raw.primitives': 'false' }
  ),
  proto('Struct', 'import "google/protobuf/struct.proto"; google.protobuf.Struct a = 1;', { a: { k: [1, null] } }),
  proto(
    'Any',
    'import "google/protobuf/any.proto"; import "google/protobuf/empty.proto"; import "google/protobuf/field_mask.proto"; google.protobuf.Any a = 1; google.protobuf.Empty b = 2; google.protobuf.FieldMask c = 3;',
    { a: {}, b: {}, c: 'x' }
  ),
  proto('decimal', 'import "confluent/type/decimal.proto"; confluent.type.Decimal a = 1;', {
    a: { value: 'BBo=', scale: 2 }
  }),
  proto('rounded decimal', 'import "confluent/type/decimal.proto"; confluent.type.Decimal a = 1;', {
    a: { value: 'BB8=', scale: 2, precision: 2 }
  }),
  proto(
    'docs',
    'import "confluent/meta.proto"; option (confluent.message_meta).doc = "An event"; int32 a = 1 [(confluent.field_meta).doc = "A count"];',
    { a: 1 }
  ),
  proto('recursion', 'Event next = 1;', { next: {} }),
  producer(
    'PROTOBUF',
    'proto2',
    'syntax = "proto2"; message Event { required int32 a = 1; optional int32 b = 2 [default = 5]; optional string c = 3; repeated int32 d = 4; }',
    { a: 1, d: [1, 2] }
  ),

  jsonSchema(
    'primitives',
    { b: string, a: integer, d: { type: 'number' }, c: { type: 'boolean' } },
    '{"b":"é","a":9007199254740993,"d":10,"c":true}',
    { title: 'Event', description: 'An event', required: ['a', 'b'] },
    { 'use.optional.for.nonrequired': 'true' }
  ),
  jsonSchema(
    'property order',
    { zebra: string, Mango: string, apple: string, _id: string },
    { zebra: 'z', Mango: 'm', apple: 'a', _id: 'i' }
  ),
  jsonSchema(
    'absent properties',
    { a: string, b: { ...integer, default: 3 }, c: { type: 'array', items: string } },
    {},
    {},
    { 'use.optional.for.nonrequired': 'true' }
  ),
  jsonSchema('undeclared properties', { a: string }, { a: 'x', b: 1 }),
  jsonSchema(
    'nullable types',
    {
      a: { type: ['string', 'null'] },
      b: { oneOf: [{ type: 'null' }, integer] },
      c: { anyOf: [integer, { type: 'null' }], default: null, title: 'C' },
      d: { type: ['integer', 'null'], default: 4, description: 'A count' }
    },
    { a: null, b: 1, c: null, d: null }
  ),
  jsonSchema(
    'formats',
    { a: { ...string, format: 'date-time' }, b: { ...string, maxLength: 3 }, c: { ...integer, minimum: 0 } },
    { a: '2023-11-14T22:13:20Z', b: 'x', c: 1 }
  ),
  jsonSchema(
    'enum',
    { a: { enum: ['X', 'Y'], title: 'Suit', description: 'A suit', default: 'X' }, b: { ...string, enum: ['X', 'Y'] } },
    { a: 'Y', b: 'X' }
  ),
  jsonSchema(
    'nullable enum',
    { a: { enum: ['X', null] }, b: { type: ['string', 'null'], enum: ['X', null] } },
    { a: null, b: 'X' }
  ),
  jsonSchema('integer enum', { a: { ...integer, enum: [1, 2] } }, { a: 2 }),
  jsonSchema('untyped integer enum', { a: { enum: [1, 2] } }, { a: 2 }),
  jsonSchema('const', { a: { const: 'X' }, b: { ...string, const: 'Y' } }, { a: 'X', b: 'Y' }),
  jsonSchema(
    'oneOf',
    { a: { oneOf: [string, integer] }, b: { anyOf: [{ type: 'null' }, string, { type: 'number' }] } },
    { a: 1, b: 1.5 }
  ),
  jsonSchema(
    'list of types',
    { a: { type: ['string', 'integer'] }, b: { type: ['integer', 'string', 'null'] } },
    { a: 1, b: 'x' }
  ),
  jsonSchema(
    'oneOf objects',
    {
      a: {
        oneOf: [
          { type: 'object', properties: { x: integer }, required: ['x'] },
          { type: 'object', properties: { y: string }, required: ['y'] }
        ]
      }
    },
    { a: { y: 'y' } }
  ),
  jsonSchema(
    'oneOf an empty object',
    { a: { oneOf: [string, { type: 'object', properties: { y: { type: ['string', 'null'] } } }] } },
    { a: {} }
  ),
  jsonSchema(
    'references',
    { a: { $ref: '#/definitions/line' }, b: { type: 'array', items: { $ref: '#/definitions/line' } } },
    { a: { n: 1 }, b: [{ n: 2 }] },
    { definitions: { line: { type: 'object', title: 'Line', properties: { n: integer } } } }
  ),
  jsonSchema(
    'allOf',
    {
      a: {
        allOf: [
          { type: 'object', properties: { x: integer } },
          { type: 'object', properties: { y: string } }
        ]
      }
    },
    { a: { x: 1, y: 'y' } }
  ),
  jsonSchema('dictionary', { a: { type: 'object', additionalProperties: integer } }, { a: { k: 1 } }),
  jsonSchema('untyped property', { a: {}, b: integer }, { a: { k: 1 }, b: 1 }),
  jsonSchema('boolean schema', { a: true, b: integer }, { a: 'x', b: 1 }),
  jsonSchema('untyped items', { a: { type: 'array' } }, { a: [1] }),
  jsonSchema('null type', { a: { type: 'null' }, b: integer }, { a: null, b: 1 }),
  jsonSchema('conditions', { a: string }, { a: 'x' }, { anyOf: [{ required: ['a'] }, { required: ['b'] }] }),
  jsonSchema(
    'properties beside oneOf',
    { id: integer },
    { id: 1, y: 'y' },
    {
      oneOf: [
        { properties: { x: integer }, required: ['x'] },
        { properties: { y: string }, required: ['y'] }
      ]
    }
  ),
  jsonSchema('conditions of a string', { a: { ...string, anyOf: [{ format: 'date' }, { maxLength: 0 }] } }, { a: '' }),
  jsonSchema(
    'if and then',
    { a: string, b: integer },
    { a: 'x', b: 1 },
    { if: { required: ['a'] }, else: { required: ['b'] } }
  ),
  jsonSchema('tuple', { a: { type: 'array', items: [string, integer] } }, { a: ['x', 1] }),
  jsonSchema(
    'draft 2020-12',
    { a: { $ref: '#/$defs/id' }, b: { type: ['string', 'null'] } },
    { a: 1, b: null },
    { $schema: 'https://json-schema.org/draft/2020-12/schema', $defs: { id: integer } }
  ),
  jsonSchema('recursion', { next: { oneOf: [{ type: 'null' }, { $ref: '#' }] } }, { next: { next: null } }),
  producer('JSON', 'string', '{"type":"string"}', '"x"')
].flat()
