import assert from 'node:assert/strict'
import { test } from 'node:test'
import { inspect } from 'node:util'
import { type ConnectValue, Decimal, JsonConverter, type SchemaAndValue } from '@odradek/connect'
import { struct } from '@odradek/testkit/connect-records'
import type { ColumnOptions } from '../../src/columns/options.ts'
import { planSchema } from '../../src/columns/plan.ts'
import { RowConverter } from '../../src/columns/rows.ts'
import { createPartitioner, parsePartitionSpec, partitionTypes } from '../../src/data/partitions.ts'
import { children } from '../../src/data/schema.ts'
import type { PrimitiveType, TableSchema, Type, Value } from '../../src/data/types.ts'
import { table } from '../data/tables.ts'

const json = (text: string) => new JsonConverter({ 'schemas.enable': 'false' }).toConnect(Buffer.from(text))
const row = (type: PrimitiveType, c: ConnectValue) =>
  new RowConverter(table({ c: type }), { isHandMade: true }).convert({ schema: null, value: { c } })
const format = (type: Type): string =>
  typeof type === 'string'
    ? type
    : `<${children(type).map(({ id, name, required, type }) => `${id} ${name}${required ? '!' : ''} ${format(type)}`)}>`

const inferSchema = (record: SchemaAndValue, options: ColumnOptions = {}) =>
  planSchema(undefined, [record], { ...options, evolves: true, lastColumnId: 0 }).schema
const evolved = (schema: TableSchema, record: SchemaAndValue) =>
  format(planSchema(schema, [record], { evolves: true, lastColumnId: 20 }).schema)

test('a column that a person has made takes the other forms of its values', () => {
  const cases: [PrimitiveType, ConnectValue, Value][] = [
    ['boolean', 'TRUE', true],
    ['int', '-2147483648', -(2 ** 31)],
    ['long', '9223372036854775807', 2n ** 63n - 1n],
    ['long', 5n, 5],
    ['long', -0, 0],
    ['float', 0.1, Math.fround(0.1)],
    ['double', '0.10', 0.1],
    ['double', 2n ** 60n, 2 ** 60],
    ['decimal(4,2)', 99.9, 9990n],
    ['decimal(4, 2)', new Decimal(-12300n, 4), -123n],
    ['string', { a: [1] }, '{"a":[1]}'],
    ['string', 1.5, '1.5'],
    ['binary', 'AQI', Buffer.of(1, 2)],
    ['date', '1969-12-31', -1],
    ['time', '00:01', 60e6],
    ['timestamptz', 1500, 1.5e6],
    ['timestamptz', '1970-01-01 00:00:00.000001+01:30', 1 - 5400e6],
    ['timestamptz', '9999-12-31T23:59:59.999999000Z', 253402300799999999n],
    ['timestamp', '1970-01-01T00:00:01+01', 1e6]
  ]
  for (const [type, value, wanted] of cases) assert.deepEqual(row(type, value), [wanted], `${type} ${inspect(value)}`)
  const schema = struct({ c: { type: 'INT64', name: 'io.debezium.time.MicroTimestamp' } })
  assert.deepEqual(new RowConverter(table({ c: 'timestamp' })).convert({ schema, value: { c: 7 } }), [7])
})

test('a value is never rounded, truncated or wrapped', () => {
  const misfits: [PrimitiveType, ConnectValue[]][] = [
    ['boolean', ['yes', 1]],
    ['int', [2 ** 31, 1.5, '', true, Number.NaN]],
    ['long', [2 ** 63, 2n ** 63n, '1e999999999', [1]]],
    ['float', [16777217, 1e39, 1e-50, 0.123456789012]],
    ['double', [2n ** 53n + 1n, '1e999', '1e-999', 'one']],
    ['decimal(4, 2)', [100, -100, 0.001, Number.POSITIVE_INFINITY]],
    ['string', ['\ud800', Buffer.of(255)]],
    ['binary', ['no base64!']],
    ['fixed[2]', [Buffer.of(1)]],
    ['uuid', ['1-1-1-1-1']],
    ['date', ['2023-02-30', new Date(1), 'May 1, 2020']],
    ['time', [86_400_000, -1, '24:00']],
    ['timestamptz', ['2020-01-01T00:00:00.0000001Z', 2 ** 62, 0.5, new Date(Number.NaN), '2020-01-01']]
  ]
  for (const [type, values] of misfits)
    for (const value of values)
      assert.throws(() => row(type, value), /DataException: Field c is .* does not fit/, `${type} ${inspect(value)}`)
})

test('a value that does not fit is reported with its path, and does not change the table', () => {
  const schema = inferSchema(json('{"a":[{"b":1}]}'))
  assert.throws(() => evolved(schema, json('{"new":1,"a":[{"b":1.5}]}')), /Field a\.b is a number/)
  assert.throws(() => evolved(schema, json('{"new":[1,"x"]}')), /Field new is a string/)
  assert.throws(() => evolved(schema, json(`{"b":${'['.repeat(99)}${']'.repeat(99)}}`)), /Field b has more than 50/)
  assert.throws(() => evolved(schema, json('7')), /needs a value with fields/)
})

test('JSON gives its types, and a field waits for its first value', () => {
  const record = json('{"a":{"__proto__":10.0},"b":[null,1,2.5],"c":null,"d":[],"e":{"f":null},"g":1}')
  const schema = inferSchema(record)
  assert.equal(format(schema), '<1 a <4 __proto__ double>,2 b <5 element double>,3 g long>')
  assert.deepEqual(new RowConverter(schema, { evolves: true }).convert(record), [[10], [null, 1, 2.5], 1])
  assert.equal(
    evolved(inferSchema(json('{"a":[{"b":1}]}')), json('{"a":[{"b":1},{"c":true}],"d":"x"}')),
    '<1 a <2 element <3 b long,22 c boolean>>,21 d string>'
  )
  assert.throws(() => inferSchema(json('{"a":null}')), /no field from which to infer a column type/)
})

test('a schema widens columns, makes them optional, and adds nested ones while they are null', () => {
  const first = struct({ id: { type: 'INT32' }, f: { type: 'FLOAT32' }, s: struct({ a: { type: 'STRING' } }) })
  const schema = {
    ...inferSchema({ schema: first, value: { id: 1, f: 0, s: { a: '' } } }),
    'identifier-field-ids': [1]
  }
  const second = struct({
    id: { type: 'INT64', optional: true },
    f: { type: 'FLOAT64' },
    s: struct({ a: { type: 'STRING' }, b: struct({ c: { type: 'INT8' } }) }, true)
  })
  assert.equal(
    evolved(schema, { schema: second, value: { id: 2 ** 40, f: 0.1, s: null } }),
    '<1 id! long,2 f! double,3 s <4 a! string,21 b <22 c! int>>>'
  )
  const forced = inferSchema({ schema: first, value: {} }, { forceOptional: true })
  assert.equal(format(forced), '<1 id int,2 f float,3 s <4 a string>>')
  assert.throws(() => new RowConverter(schema).convert(json('{"id":1,"f":0,"s":{}}')), /Field s\.a is required/)
})

test('a required column becomes optional when the schema of the records drops it', () => {
  const [id, a] = [{ type: 'INT32' }, { type: 'STRING' }] as const
  const schema = inferSchema({ schema: struct({ id, a }), value: { id: 1, a: '' } })
  assert.equal(evolved(schema, { schema: struct({ id }), value: { id: 1 } }), '<1 id! int,2 a string>')
})

test("defaults and Debezium's types apply only on request", () => {
  const schema = struct({ c: { type: 'INT32', name: 'io.debezium.time.Date', optional: true, default: 5 } })
  const record = { schema, value: { c: null } }
  assert.equal(format(inferSchema(record)), '<1 c int>')
  assert.equal(format(inferSchema(record, { hasLogicalTypes: true })), '<1 c date>')
  assert.deepEqual(new RowConverter(table({ c: 'date' })).convert(record), [null])
  assert.deepEqual(new RowConverter(table({ c: 'date' }), { usesDefaults: true }).convert(record), [5])
})

test('fields find their columns in any case, and by a name mapping', () => {
  const options = { caseInsensitive: true, evolves: true, nameMapping: '[{"field-id":2,"names":["old"]}]' }
  const converter = new RowConverter(table({ Id: 'int', name: 'string' }), options)
  assert.deepEqual(converter.convert(json('{"ID":1,"old":"x"}')), [1, 'x'])
  assert.throws(() => converter.convert(json('{"ID":1,"id":2}')), /second value for the column Id/)
})

test('a key fills only its columns, and needs all of them', () => {
  const converter = new RowConverter(table({ a: 'int', b: 'int' }))
  assert.deepEqual(converter.convertKey(json('{"a":"x","b":2}'), [2]), [null, 2])
  assert.deepEqual(converter.convertKey(json('"7"'), [1]), [7, null])
  assert.throws(() => converter.convertKey(json('{"a":1}'), [1, 2]), /Field b is required/)
})

function partition(term: string, type: PrimitiveType, value: ConnectValue): Value {
  const schema = table({ c: type })
  return createPartitioner(schema, parsePartitionSpec(schema, term))(row(type, value))[0]
}

test("buckets have the hashes of the specification's examples", () => {
  const cases: [PrimitiveType, ConnectValue, number][] = [
    ['int', 34, 2017239379],
    ['long', 34, 2017239379],
    ['decimal(9, 2)', '14.20', -500754589],
    ['date', '2017-11-16', -653330422],
    ['time', '22:31:08', -662762989],
    ['timestamp', '2017-11-16T22:31:08', -2047944441],
    ['timestamptz', '2017-11-16T14:31:08.000001-08:00', -1207196810],
    ['string', 'iceberg', 1210000089],
    ['uuid', 'f79c3e09-677c-4bbd-a479-3f349cb785e7', 1488055340],
    ['fixed[4]', Buffer.of(0, 1, 2, 3), -188683207],
    ['binary', Buffer.of(0, 1, 2, 3), -188683207]
  ]
  for (const [type, value, hash] of cases)
    assert.equal(partition('bucket(c, 2147483647)', type, value), hash & 0x7fffffff, type)
})

test('transforms round down, also before 1970 and below zero', () => {
  const units = (time: string) =>
    ['year', 'months', 'day', 'hours'].map((unit) => partition(`${unit}(c)`, 'timestamptz', time))
  assert.deepEqual(units('1969-12-31T23:59:59.999999'), [-1, -1, -1, -1])
  assert.deepEqual(units('2249-12-31T23:59:59.999999'), [279, 3359, 102267, 2454431])
  assert.deepEqual(units('1569-12-31T23:59:59.999999'), [-401, -4801, -146098, -3506329])
  assert.equal(partition('truncate(c, 10)', 'int', -1), -10)
  assert.equal(partition('truncate(c, 50)', 'decimal(9, 2)', 10.65), 1050n)
  assert.equal(partition('truncate(c, 2)', 'string', '🧵🧵🧵'), '🧵🧵')
  assert.equal(partition('bucket(c, 2)', 'string', null), null)
})

test('a partition spec that cannot work is refused', () => {
  const schema = table({ a: 'date', b: 'long', a_year: 'int' })
  assert.deepEqual(partitionTypes(schema, parsePartitionSpec(schema, 'day(a), bucket(b, 8),b')), [
    'date',
    'int',
    'long'
  ])
  for (const text of ['c', 'hour(a)', 'day(b)', 'bucket(b, 0)', 'bucket(8, b)', 'b,b', 'day(a),month(a)', 'year(a)'])
    assert.throws(() => parsePartitionSpec(schema, text), { name: 'ConfigException' }, text)
})

test('no table is made that other engines could not load, and no column is added without evolution', () => {
  const infer = (value: ConnectValue) => () => inferSchema({ schema: null, value })
  assert.equal(format(infer({ '': 1, 'a.b': 2, a: { b: 3 } })()), '<1 _ long,2 a.b long,3 a <4 b_2 long>>')
  assert.throws(infer({ a: new Decimal(10n ** 38n, 0) }), /more than 38 digits/)
  assert.equal(format(infer({ a: new Decimal(10n ** 37n, 1) })()), '<1 a decimal(38, 1)>')
  assert.deepEqual(new RowConverter(table({ a: 'long' })).convert(json('{"a":1,"b":2}')), [1])
})
