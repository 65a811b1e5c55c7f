// What each serde makes of the values whose handling its schema decides: they arrive as the manual's table says, or are
// refused.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { inspect } from 'node:util'
import { runInNewContext } from 'node:vm'
import { AvroFormat } from '../src/avro/serde.ts'
import { JsonSchemaFormat } from '../src/json-schema/serde.ts'
import { ProtobufFormat } from '../src/protobuf/serde.ts'
import type { SchemaFormat } from '../src/schema-serde.ts'

/** A regular expression is the expected refusal. Without a third item, the value arrives unchanged. */
type Row<Type> = [type: Type, value: unknown, arrives?: unknown]

function assertArrival(format: SchemaFormat<unknown, unknown>, [text, value, expected = value]: Row<string>): void {
  const schema = { schemaType: format.schemaType, schema: text, imports: [] }
  const write = () => Buffer.concat(format.createWriter(schema)({ a: value }))
  const title = `${inspect(value)} as ${text}`
  if (expected instanceof RegExp) assert.throws(write, expected, title)
  else assert.deepEqual(Object(format.createReader(schema, schema)(write())).a, expected, title)
}

class Payment {
  id = 'p'
  readonly #cents = 250
  get cents(): number {
    return this.#cents
  }
  get secret(): string {
    return 'card'
  }
}

const instant = Temporal.Instant.from('1969-12-31T23:59:59.000001Z')
const day = Temporal.PlainDate.from('1970-01-03')
const protoKey = JSON.parse('{"__proto__":1}')
/** None of these has its data in properties that a map, or a record without their fields, would write. */
const OPAQUE = [
  ...[instant, day, Temporal.Duration.from('PT1H5S'), day.toPlainDateTime('12:00'), day.toZonedDateTime('UTC')],
  ...[new URL('http://localhost'), /a/, new Error('lost'), new Headers({ a: 'b' }), new ArrayBuffer(1), Object(5)],
  ...[Object('a'), Float32Array.of(1), new Map([['seconds', 1]]), runInNewContext('new Set([1])'), [1].values()],
  new (class {
    readonly #amount = 1
    toJSON(): number {
      return this.#amount
    }
  })()
]

const record = (name: string, fields: Record<string, unknown>, rest = {}) => ({
  type: 'record',
  name,
  fields: Object.entries(fields).map(([name, type]) => ({ name, type, ...rest }))
})
const long = (logicalType: string) => ({ type: 'long', logicalType })

function assertAvro(longs: 'number' | 'bigint', rows: Row<unknown>[]): void {
  for (const [type, ...rest] of rows)
    assertArrival(new AvroFormat(longs), [JSON.stringify(record('R', { a: type })), ...rest])
}

function assertProtobuf(rows: Row<string>[], isKey = false): void {
  const messages = `message Payment { string id = 1; int32 cents = 2; } message Span { int32 seconds = 1; }
    message Failure { string name = 1; string message = 2; }`
  for (const [type, ...rest] of rows)
    assertArrival(new ProtobufFormat({ isKey }), [
      `syntax = "proto3"; message R { ${type} a = 1; } ${messages}`,
      ...rest
    ])
}

function assertJsonSchema(rows: Row<object>[], isKey = false): void {
  const definitions = { number: { type: ['null', 'number'] } }
  for (const [a, ...rest] of rows)
    assertArrival(new JsonSchemaFormat(true, isKey), [JSON.stringify({ properties: { a }, definitions }), ...rest])
}

test('Avro: an integer arrives in the type of its schema, or is refused', () => {
  const limits = [2n ** 31n, 2n ** 48n, 2n ** 52n, 2n ** 53n, 2n ** 63n, 2n ** 64n]
  for (const integer of limits.flatMap((limit) => [-1n, 0n, 1n].flatMap((step) => [limit + step, -limit + step]))) {
    const fits = (bits: number) => BigInt.asIntN(bits, integer) === integer
    const number = Number(integer)
    const isSafe = Number.isSafeInteger(number)
    const refused = /value\.a: /
    assertAvro('number', [
      ['int', integer, fits(32) ? number : refused],
      ['int', number, fits(32) ? number : refused],
      [['null', 'long'], integer, isSafe ? number : refused],
      ['long', number, isSafe ? number : refused],
      ['double', integer, refused]
    ])
    assertAvro('bigint', [
      ['long', integer, fits(64) ? integer : refused],
      [['null', 'long'], number, isSafe ? integer : refused],
      [long('timestamp-nanos'), integer, isSafe ? number : fits(64) ? integer : refused]
    ])
  }
})

test('Avro: a value that its type would change is refused with its path', () => {
  assertAvro('number', [
    ['float', 0.1, Math.fround(0.1)],
    ['float', 1e39, /range of a float/],
    ['double', Number.NaN],
    ['string', 'half \ud83d', /surrogate/],
    [{ type: 'map', values: 'int' }, { '\udc00': 1 }, /surrogate/],
    [{ type: 'map', values: 'int' }, protoKey],
    [JSON.parse('{"type":"record","name":"P","fields":[{"name":"__proto__","type":"int"}]}'), protoKey],
    [record('C', { constructor: 'int' }, { default: 1 }), {}, { constructor: 1 }],
    [{ type: 'enum', name: 'E', symbols: ['A'] }, ['A'], /symbols A/],
    [{ type: 'array', items: record('L', { n: 'int' }) }, [{ n: 1 }, { n: '2' }], /value\.a\[1\]\.n: expected/],
    [['null', 'bytes'], Uint8Array.of(1), Buffer.of(1)],
    ['bytes', Uint16Array.of(1), /Uint8Array/],
    [record('P', { id: 'string', cents: 'int' }), new Payment(), { id: 'p', cents: 250 }],
    [record('F', { name: 'string', message: 'string' }), new RangeError('no'), { name: 'RangeError', message: 'no' }],
    [record('D', { year: 'int', month: 'int', day: 'int' }), day, { year: 1970, month: 1, day: 3 }],
    ...OPAQUE.flatMap((value): Row<unknown>[] => [
      [{ type: 'map', values: 'double' }, value, /expected an object/],
      [['null', record('S', { seconds: 'int' }, { default: 0 })], value, /value\.a: expected/]
    ])
  ])
})

test('Avro: a value of another type is refused, and not converted', () => {
  const pair = { type: 'fixed', name: 'Pair', size: 2 }
  const symbols = (length: number) => ({ type: 'enum', name: 'E', symbols: [...'ABCDEFGHIJK'].slice(0, length) })
  assertAvro('number', [
    ['string', 5, /value\.a: expected a string, but got 5$/],
    ['null', 0, /expected null, but got 0$/],
    ['boolean', 'false', /expected a boolean, but got a value of the type string$/],
    [pair, Buffer.of(1), /expected a Uint8Array of 2 bytes/],
    [pair, Buffer.of(1, 2)],
    [pair, Buffer.of(1, 2, 3), /expected a Uint8Array of 2 bytes/],
    [pair, 'ab', /expected a Uint8Array of 2 bytes/],
    [{ type: 'array', items: 'string' }, 'ab', /expected an array/],
    [symbols(10), 'Z', /I, J, but got/],
    [symbols(11), 'Z', /I, J…, but got/]
  ])
})

test("Avro: a value selects a union's branch by its type, or by its only key if two branches have one type", () => {
  const plain = [
    'null',
    'boolean',
    'string',
    'int',
    'bytes',
    { type: 'array', items: 'int' },
    record('P', { n: 'int' })
  ]
  const wrapped = ['null', 'int', 'double']
  const forms = /expected null or \{ "int": … \} or \{ "double": … \}, but got/
  assertAvro('number', [
    ...[null, false, true, '', 0, Buffer.of(1), [1, 2], { n: 1 }].map((value): Row<unknown> => [plain, value]),
    [plain, undefined, /value\.a: expected null or boolean or string or int or bytes or array or P, but got undefined/],
    [['null', 'int'], 'text', /expected null or int, but got/],
    ...[null, { int: 0 }, { double: 0.5 }].map((value): Row<unknown> => [wrapped, value]),
    ...[1, {}, { int: 1, double: 2 }].map((value): Row<unknown> => [wrapped, value, forms]),
    [wrapped, { long: 1 }, /"long" is not a branch/],
    [['int', 'double'], null, /but got null/],
    [[record('my-db.1st', { n: 'int' }), record('Q', {})], { 'my_db._1st': { n: 1 } }]
  ])
})

test('Avro: a value that outgrows the shared buffer arrives complete, and so does the next', () => {
  const type = record('Large', { before: 'string', text: 'string', numbers: { type: 'array', items: 'double' } })
  const numbers = Array.from({ length: 2000 }, (_, at) => at / 3)
  for (const length of [100_000, 400_000, 1])
    assertAvro('number', [[type, { before: 'kept', text: '€'.repeat(length), numbers }]])
})

test('Avro: a time type accepts the Temporal value that it names', () => {
  assertAvro('number', [
    [['null', long('timestamp-micros')], instant, -999_999],
    [long('timestamp-millis'), instant, /too precise.*round\('millisecond'\)/],
    [long('timestamp-micros'), instant.add({ nanoseconds: 1 }), /too precise.*round\('microsecond'\)/],
    [long('timestamp-millis'), instant.round('millisecond'), -1000],
    [long('timestamp-millis'), day.toZonedDateTime('UTC'), /Temporal\.ZonedDateTime/],
    [long('timestamp-nanos'), new Date('2027-01-01'), /needs longs: 'bigint'/],
    [long('local-timestamp-millis'), day.toPlainDateTime('00:00:01'), 172_801_000],
    [long('time-micros'), Temporal.PlainTime.from('00:01'), 60_000_000],
    [{ type: 'int', logicalType: 'time-millis' }, Temporal.PlainTime.from('00:01'), 60_000],
    [{ type: 'int', logicalType: 'date' }, day, 2],
    [{ type: 'int', logicalType: 'date' }, day.withCalendar('hebrew'), /calendar/]
  ])
})

test("Avro: a reader with its own schema keeps a union's branch, although an earlier one could hold the value", () => {
  assertAvro('bigint', [
    [['double', 'long', 'float'], { long: 2n ** 60n + 1n }],
    [['double', 'long'], 2n ** 60n + 1n],
    [['float', 'int'], { int: 1 }],
    [['string', 'bytes'], Buffer.of(255)]
  ])
})

test('Avro: a getter that serializes another value does not disturb the first', () => {
  const write = new AvroFormat('number').createWriter({ schemaType: 'AVRO', schema: '"string"', imports: [] })
  const value = {
    first: 'kept',
    get second() {
      return write('overwrites')[0].length
    }
  }
  assertAvro('number', [[record('G', { first: 'string', second: 'int' }), value, { first: 'kept', second: 11 }]])
})

test('Protobuf: a value arrives in the type of its field, or is refused', () => {
  const [timestamp, duration] = ['google.protobuf.Timestamp', 'google.protobuf.Duration']
  const sparse = Object.assign([], { 1: 5 })
  assertProtobuf([
    ['uint64', 2n ** 64n - 1n],
    ['uint64', 2n ** 64n, /64 bits/],
    ['sint64', -(2n ** 63n)],
    ['int64', 2n ** 63n, /64 bits/],
    ['int64', 2 ** 53, /safe integer/],
    ['int32', 5n, 5],
    ['int32', 2n ** 31n, /int32/],
    ['float', 1e39, /float/],
    ['double', -0],
    ['double', Number.NaN],
    ['repeated int32', sparse, /a\[0\]/],
    ['map<string, int32>', protoKey],
    ['map<uint64, int32>', { '18446744073709551615': 1 }],
    ['bytes', Uint8Array.of(1), Buffer.of(1)],
    ['Payment', new Payment(), { id: 'p', cents: 250 }],
    ['Failure', new RangeError('no'), { name: 'RangeError', message: 'no' }],
    ['google.type.Date', day, { year: 1970, month: 1, day: 3 }],
    [timestamp, instant, { seconds: -1n, nanos: 1000 }],
    [timestamp, new Date(1500), { seconds: 1n, nanos: 500_000_000 }],
    [duration, Temporal.Duration.from('-P1DT0.5S'), { seconds: -86_400n, nanos: -500_000_000 }],
    [duration, Temporal.Duration.from('P1M'), /no fixed length/],
    ...OPAQUE.flatMap((value): Row<string>[] => [
      ['map<string, double>', value, /must be an object/],
      ['Span', value, /must be an object/]
    ])
  ])
})

test('Protobuf: a map may be a list of entries, and undefined is a missing field', () => {
  const [first, second] = [
    { key: 'k', value: 1 },
    { key: 'l', value: 2 }
  ]
  const inheriting = Object.assign(Object.create({ cents: 5 }), { id: 'p' })
  assertProtobuf([
    ['map<string, int32>', [first, second], { k: 1, l: 2 }],
    ['map<string, int32>', [first, { ...second, other: 3 }], /must be an object with the entries/],
    ['map<string, int32>', [first, { key: 'l', other: 3 }], /must be an object with the entries/],
    ['Payment', { id: undefined, other: undefined, cents: 5 }, { id: '', cents: 5 }],
    ['Payment', { cents: 5, other: null }, /a\.other is not a field of Payment/],
    ['Payment', inheriting, { id: 'p', cents: 0 }],
    ['double', '1', /not a valid double/],
    ['google.protobuf.Timestamp', new Date(2000), { seconds: 2n, nanos: 0 }],
    ['google.protobuf.Timestamp', new Date(2), { seconds: 0n, nanos: 2_000_000 }]
  ])
})

test('an instance without fields of its own is written if the schema names its getter', () => {
  class Price {
    readonly #cents = 250
    get cents(): number {
      return this.#cents
    }
  }
  assertAvro('number', [
    [record('P', { cents: 'int' }), new Price(), { cents: 250 }],
    [record('P', { toString: 'int' }, { default: 0 }), new Price(), /expected an object/]
  ])
  assertProtobuf([
    ['Payment', new Price(), { id: '', cents: 250 }],
    ['Span', new Price(), /must be an object/]
  ])
  assertJsonSchema([[{ properties: { cents: {} } }, new Price(), { cents: 250 }]])
})

test('JSON Schema: conditional branches, errors and bytes keep the types of their parts', () => {
  const [nanos, number] = [1.8e18 + 256, { type: 'number' }]
  const conditional = `{ "if": { "required": ["a"] },
    "then": { "properties": { "a": { "type": "number" } } }, "else": { "properties": { "b": { "type": "number" } } } }`
  const failure = Object.assign(new RangeError('no'), { payment: new Payment() })
  assertJsonSchema([
    [JSON.parse(conditional), { a: nanos }],
    [JSON.parse(conditional), { b: nanos }],
    [{ items: { properties: { at: number, id: {} } } }, [1, 2].map(() => ({ at: nanos, id: 2n ** 60n }))],
    [{ properties: { at: number, raw: {} } }, { at: nanos, raw: Buffer.of(1, 2) }],
    [
      { properties: { payment: { properties: { cents: {} } } } },
      failure,
      { name: 'RangeError', message: 'no', payment: { id: 'p', cents: 250 } }
    ],
    [{ properties: { size: {} } }, new Set([1]), /is a Set/]
  ])
})

test('JSON Schema: the schema decides the type of a large integer, and which getters are written', () => {
  const [nanos, id] = [1.8e18 + 256, 1_234_567_890_123_456_800n]
  const [number, integer] = [{ $ref: '#/definitions/number' }, { type: 'integer' }]
  assertJsonSchema([
    [number, nanos],
    [number, 2n ** 63n + 1n],
    [number, id, /type "integer"/],
    [integer, id],
    [{ anyOf: [number, integer] }, id],
    [{}, id],
    [{ items: [integer], additionalItems: number }, [id, nanos, nanos]],
    [
      { properties: { id: integer }, patternProperties: { Id$: integer }, additionalProperties: number },
      { at: nanos, id, userId: id, until: nanos }
    ],
    [{ items: { allOf: [{ properties: { cents: integer } }] } }, [new Payment()], [{ id: 'p', cents: 250 }]],
    [{ properties: { id: {} } }, new Payment(), { id: 'p' }],
    [{ required: ['id'] }, Object.defineProperty({}, 'id', { value: 1 }), /must have required property/]
  ])
})

test('a key that was written without its getter is refused, instead of moving to another partition', () => {
  assertProtobuf([['Payment', new Payment(), /a\.cents is a getter/]], true)
  assertJsonSchema([[{ properties: { cents: {} } }, new Payment(), /cents is a getter/]], true)
})
