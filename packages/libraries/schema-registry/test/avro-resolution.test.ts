import assert from 'node:assert/strict'
import { test } from 'node:test'
import { AvroFormat } from '../src/avro/serde.ts'
import { startFakeRegistry } from './fake-registry.ts'
import { avro, SchemaRegistry } from './prepared.ts'

const record = (type: unknown, name = 'shop.Order', rest: object = {}) => ({
  type: 'record',
  name,
  fields: [{ name: 'a', type, ...rest }]
})
const state = (symbols: string[], rest: object = {}) => ({ type: 'enum', name: 'State', symbols, ...rest })
const [two, three] = [
  ['NEW', 'PAID'],
  ['NEW', 'PAID', 'SENT']
]
const node = (name: string, ...more: string[]) => ({
  type: 'record',
  name,
  fields: [
    { name: 'state', type: state([...two, ...more]) },
    { name: 'next', type: ['null', name] }
  ]
})

/** Writes with one schema, reads with another: the value, or the code and message of the error. */
async function brought(written: object, own: object, value: unknown, longs?: 'bigint'): Promise<unknown> {
  await using fake = await startFakeRegistry()
  const registry = new SchemaRegistry({ url: fake.url })
  const writer = await avro<unknown>({ registry, topic: 'orders', schema: written })
  const bytes = Buffer.from(writer.serialize(value, 'orders') as Uint8Array)
  const reader = await avro<unknown>({ registry, topic: 'orders', schema: own, readOnly: true, longs })
  try {
    await reader.load(bytes)
    return reader.deserialize(bytes, 'orders')
  } catch (error) {
    return `${(error as { code: string }).code}: ${(error as Error).message}`
  }
}

test('a version with more symbols, branches or another namespace is read value by value', async () => {
  const cases: [written: object, own: object, value: unknown, expected?: unknown, longs?: 'bigint'][] = [
    [record(state(three)), record(state(two)), { a: 'PAID' }],
    [record(state(three)), record(state(two, { default: 'NEW' })), { a: 'SENT' }, { a: 'NEW' }],
    [record(['null', 'int', 'string']), record(['null', 'int']), { a: 5 }],
    [record(['null', 'int', 'string']), record(['null', 'int']), { a: null }],
    [record(['null', 'int', 'string']), record('long'), { a: 5 }, { a: 5n }, 'bigint'],
    [record('int', 'shop.v2.Order'), record('int'), { a: 5 }],
    [record({ type: 'array', items: ['int', 'string'] }), record({ type: 'array', items: 'int' }), { a: [1, 2] }],
    [record({ type: 'map', values: ['int', 'string'] }), record({ type: 'map', values: 'double' }), { a: { x: 1 } }],
    [
      record(['null', 'string', state(three)].slice(0, 2)),
      record(['null', 'bytes']),
      { a: 'é' },
      { a: Buffer.from('é') }
    ],
    [record(['int', 'long', 'string']), record(['int', 'long']), { a: { long: 7 } }],
    [
      record({ type: 'fixed', name: 'x.F', size: 2 }),
      record({ type: 'fixed', name: 'y.F', size: 2 }),
      { a: Buffer.of(1, 2) }
    ],
    [
      node('Node', 'SENT'),
      node('Node'),
      { state: 'NEW', next: { state: 'PAID', next: null } },
      { state: 'NEW', next: { state: 'PAID', next: null } }
    ],
    [
      record('int', 'x.Order'),
      {
        ...record('int'),
        fields: [
          { name: 'b', aliases: ['a'], type: 'int' },
          { name: 'c', type: 'string', default: 'd' }
        ]
      },
      { a: 1 },
      { b: 1, c: 'd' }
    ]
  ]
  for (const [written, own, value, expected = value, longs] of cases)
    assert.deepEqual(await brought(written, own, value, longs), expected, JSON.stringify([written, own]))
})

test('only records with content unknown to the reader fail, and the error names it', async () => {
  assert.match(
    String(await brought(record(state(three)), record(state(two)), { a: 'SENT' })),
    /^SERIALIZATION_FAILED.*State.*SENT/
  )
  const unions = [record(['null', 'int', 'string']), record(['null', 'int'])]
  assert.match(
    String(await brought(unions[0], unions[1], { a: 'text' })),
    /^SERIALIZATION_FAILED.*string cannot be read/
  )
  assert.match(
    String(await brought(record('string'), record('int'), { a: 'text' })),
    /^SCHEMA_INVALID.*string cannot be read as int/
  )
})

test('a fixed or an enum of another name or size is not read', async () => {
  const fixed = (name: string, size: number) => ({ type: 'fixed', name, size })
  for (const [written, own, a] of [
    [fixed('Id', 1), fixed('Id', 2), Buffer.of(1)],
    [fixed('Id', 1), fixed('Hash', 1), Buffer.of(1)],
    [state(two), state(two, { name: 'Other' }), 'NEW']
  ])
    assert.match(String(await brought(record(written), record(own), { a })), /^[A-Z_]+: .*(Id|State)/)
})

test('a record in a union that lacks a field is refused with that reason, and is not read as another branch', async () => {
  const [written, own] = [{ type: 'record', name: 'Inner', fields: [] }, record('int', 'Inner')]
  const read = (a: unknown) =>
    brought(record(['null', written]), record(['null', own, { ...written, name: 'Other' }]), { a })
  assert.deepEqual(await read(null), { a: null })
  assert.match(String(await read({})), /the field a of record shop.Inner has no default/)
})

test('a number is never narrowed, and takes the first branch that can hold it', async () => {
  const written = record('long', 'old.Order')
  assert.match(String(await brought(written, record('int'), { a: 1 })), /long cannot be read as int/)
  assert.deepEqual(await brought(written, record(['int', 'double']), { a: 1 }), { a: { double: 1 } })
})

test("a renamed enum or fixed is found by the reader's alias, and not by the writer's", async () => {
  for (const [old, a] of [
    [state(two), 'NEW'],
    [{ type: 'fixed', name: 'Id', size: 1 }, Buffer.of(1)]
  ] as const) {
    const [before, after] = [record(old, 'old.Order'), record({ ...old, name: 'Renamed', aliases: [old.name] })]
    assert.deepEqual(await brought(before, after, { a }), { a })
    assert.match(String(await brought(after, before, { a })), /Renamed cannot be read/)
  }
})

const decimal = (scale: number, rest: object = {}) => ({
  type: 'bytes',
  logicalType: 'decimal',
  precision: 6,
  scale,
  ...rest
})
const fixedDecimal = (scale: number) => decimal(scale, { type: 'fixed', name: 'Amount', size: 3 })
const time = (logicalType: string) => ({ type: /^(date|time-millis)$/.test(logicalType) ? 'int' : 'long', logicalType })
const hex = (digits: string) => Buffer.from(digits, 'hex')

test("a decimal or a time is converted to the reader's scale or unit", async () => {
  const cases: [written: unknown, own: unknown, value: unknown, expected: unknown, longs?: 'bigint'][] = [
    // 12.50 is 1250 with scale 2, 12500 with scale 3, and 125 with scale 1.
    [decimal(2), decimal(3), hex('04e2'), hex('30d4')],
    [decimal(2), decimal(1), hex('04e2'), hex('7d')],
    [decimal(2), decimal(2, { precision: 3 }), hex('0004e2'), hex('0004e2')],
    [decimal(2), 'bytes', hex('04e2'), hex('04e2')],
    [fixedDecimal(2), fixedDecimal(3), hex('fffb1e'), hex('ffcf2c')],
    [['null', decimal(2)], ['null', decimal(3)], hex('04e2'), hex('30d4')],
    [decimal(0, { precision: 30 }), decimal(1, { precision: 30 }), hex('1000000000000001'), hex('00a00000000000000a')],
    [time('timestamp-millis'), time('timestamp-micros'), 1_728_036_000_123, 1_728_036_000_123_000],
    [time('timestamp-micros'), time('timestamp-millis'), -5000, -5],
    [time('timestamp-millis'), time('timestamp-nanos'), 1_728_036_000_123, 1_728_036_000_123_000_000n, 'bigint'],
    [time('local-timestamp-millis'), time('local-timestamp-micros'), 5, 5000, 'bigint'],
    [time('time-millis'), time('time-micros'), 5, 5000],
    [time('timestamp-millis'), time('local-timestamp-millis'), 5, 5],
    [time('timestamp-millis'), 'long', 5, 5],
    ['long', time('timestamp-micros'), 5, 5]
  ]
  for (const [written, own, a, expected, longs] of cases) {
    const title = JSON.stringify([written, own])
    assert.deepEqual(await brought(record(written), record(own), { a }, longs), { a: expected }, title)
  }
  assert.deepEqual(await brought(decimal(2), decimal(3), hex('04e2')), hex('30d4'))
})

test("a decimal or a time that the reader's type cannot hold exactly is refused", async () => {
  const cases: [written: object, own: object, value: unknown, reason: RegExp][] = [
    [decimal(2), decimal(1), hex('04e3'), /12\.51 does not fit a decimal\(6,1\)/],
    [decimal(2), decimal(5), hex('04e2'), /12\.50 does not fit/],
    [fixedDecimal(2), { ...fixedDecimal(6), precision: 9 }, hex('0004e2'), /12\.50 does not fit/],
    [time('timestamp-micros'), time('timestamp-millis'), 5001, /5001 does not fit a timestamp-millis/],
    [time('timestamp-millis'), time('timestamp-nanos'), 1e13, /does not fit a timestamp-nanos/],
    [time('timestamp-millis'), time('timestamp-nanos'), 1e12, /needs longs: 'bigint'/],
    [time('date'), time('timestamp-millis'), 5, /date cannot be read as timestamp-millis/],
    [time('time-micros'), time('timestamp-micros'), 5, /time-micros cannot be read as timestamp-micros/]
  ]
  for (const [written, own, a, reason] of cases)
    assert.match(String(await brought(record(written, 'old.Order'), record(own), { a })), reason)
})

/** Returns a function that writes with one schema and reads with another, without a registry. */
function converter(written: object, own: object) {
  const format = new AvroFormat('number')
  const [from, to] = [written, own].map((type) => ({
    schemaType: 'AVRO' as const,
    schema: JSON.stringify(type),
    imports: []
  }))
  const [write, read] = [format.createWriter(from), format.createReader(from, to)]
  return (value: unknown) => Object(read(Buffer.concat(write(value))))
}

const withFields = (name: string, ...fields: object[]) => ({ type: 'record', name, fields })
const last = { name: 'last', type: 'string' }
const point = withFields('Point', { name: 'x', type: 'int' }, { name: 'y', type: 'int', default: 7 })
const pair = { type: 'fixed', name: 'Pair', size: 2 }
/** A value of each type, and its JSON form as a default where that differs. */
const SAMPLES: [type: unknown, value: unknown, json?: unknown][] = [
  ['boolean', true],
  ['float', 1.5],
  ['double', 0.1],
  ['double', -Infinity, '-Infinity'],
  ['long', -(2 ** 40)],
  ['bytes', Buffer.of(255, 0), '\u00ff\u0000'],
  [pair, Buffer.of(255, 1), '\u00ff\u0001'],
  [state(three), 'PAID'],
  [['null', 'string'], 'é'],
  [point, { x: 1, y: 7 }, { x: 1 }],
  [point, { x: 1, y: 2 }],
  [{ type: 'array', items: 'string' }, ['a', 'bc']],
  [{ type: 'array', items: 'string' }, []],
  [
    { type: 'map', values: 'double' },
    { k: 0.5, other: 2 }
  ],
  [
    { type: 'map', values: { type: 'array', items: 'int' } },
    { k: [1, 2], other: [] }
  ]
]

test('a default of any type is written for a missing value, and read for a missing field', () => {
  for (const [type, a, json = a] of SAMPLES) {
    const own = withFields('R', { name: 'a', type, default: json }, last)
    for (const written of [own, withFields('R', last)])
      assert.deepEqual(converter(written, own)({ last: 'z' }), { a, last: 'z' }, JSON.stringify(type))
  }
})

test('a default that is not a value of its type is ignored', () => {
  const rows: [type: unknown, json: unknown][] = [
    [pair, 'a'],
    [pair, 'abc'],
    [state(two), 'SENT'],
    [{ type: 'array', items: state(two) }, ['NEW', 'SENT']],
    [{ type: 'map', values: 'int' }, { '\ud800': 1 }],
    [point, { y: 1 }]
  ]
  for (const [type, json] of rows) {
    const own = withFields('R', { name: 'a', type, default: json })
    assert.throws(() => converter(withFields('R'), own), /field a of record R has no default/, JSON.stringify(json))
  }
})

test('records do not share the object of a default', () => {
  const tags = { name: 'tags', type: { type: 'array', items: 'string' }, default: ['new'] }
  const convert = converter(withFields('R'), withFields('R', tags))
  convert({}).tags.push('changed')
  assert.deepEqual(convert({}), { tags: ['new'] })
})

test('a removed field of any type is skipped', () => {
  for (const [type, a] of SAMPLES) {
    const convert = converter(withFields('R', { name: 'a', type }, last), withFields('R', last))
    assert.deepEqual(convert({ a, last: 'z' }), { last: 'z' }, JSON.stringify(type))
  }
})

test('several fields read the same written field through their aliases', () => {
  const [first, a] = ['first', 'a'].map((name) => ({ name, type: 'string' }))
  const own = withFields('R', first, a, { name: 'b', aliases: ['a'], type: 'bytes' }, last)
  const read = converter(withFields('R', first, a, last), own)({ first: 'f', a: 'text', last: 'z' })
  assert.deepEqual(read, { first: 'f', a: 'text', b: Buffer.from('text'), last: 'z' })
})

test("a union's branch is chosen by the full name, then the short name or an alias, and then as the only record", () => {
  const branch = (name: string, rest = {}) => ({ ...record('int', name), ...rest })
  const rows: [branches: unknown[], expected: unknown][] = [
    [[branch('other.A'), branch('old.A')], { 'old.A': { a: 1 } }],
    [[branch('old.B'), branch('next.A')], { 'next.A': { a: 1 } }],
    [[branch('old.B'), branch('old.C', { aliases: ['A'] })], { 'old.C': { a: 1 } }],
    [['null', branch('old.B')], { a: 1 }]
  ]
  const convert = (branches: unknown[]) => converter(record(branch('old.A')), record(branches))({ a: { a: 1 } }).a
  for (const [branches, expected] of rows) assert.deepEqual(convert(branches), expected)
  assert.throws(() => convert([branch('old.B'), branch('old.C')]), /old\.A cannot be read/)
})

test('bytes are read as a string', () => {
  assert.deepEqual(converter(record('bytes'), record('string'))({ a: Buffer.from('é') }), { a: 'é' })
})
