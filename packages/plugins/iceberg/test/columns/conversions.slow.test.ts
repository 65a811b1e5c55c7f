// Walks the table of conversions: each declared type into each type of column, after a change at the source.
// The meaning of each value is written here without the product's code.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { inspect } from 'node:util'
import { createPrng } from '@odradek/base'
import { type ConnectValue, DATE_SCHEMA, Decimal, decimalSchema, type Schema, TIMESTAMP_SCHEMA } from '@odradek/connect'
import { testSeeds } from '@odradek/testkit'
import { struct } from '@odradek/testkit/connect-records'
import { CONVERSIONS, columnKind } from '../../src/columns/conversions.ts'
import { sourceType } from '../../src/columns/source-types.ts'
import type { Type } from '../../src/data/types.ts'
import { COMMAND, MemoryTable } from './tables.ts'

/** A number in its shortest digits, a time in ISO 8601, UTF-8 for bytes, or JSON. */
type Meaning = string
interface Source {
  readonly schema: Schema
  draw(below: (limit: number) => number): readonly [ConnectValue, Meaning]
}

const DAY_MS = 86_400_000
const debezium = (type: Schema['type'], name: string): Schema => ({ type, name: `io.debezium.${name}` })
const iso = (ms: number) => new Date(ms).toISOString().replace(/\.?0*Z$/, '')
const number = <T extends ConnectValue>(value: T) => [value, String(value)] as const
const UUID = '079c3e09-677c-4bbd-a479-3f349cb785e7'
const TEXT: Schema = { type: 'STRING', optional: true }

function times(schema: Schema, toValue: (ms: number) => ConnectValue, toMeaning = iso): Source {
  return {
    schema,
    draw(below) {
      const ms = (below(40_000) - 10_000) * DAY_MS + below(DAY_MS)
      return [toValue(ms), toMeaning(ms)]
    }
  }
}
const inDay = (ms: number) => ((ms % DAY_MS) + DAY_MS) % DAY_MS
const dayText = (ms: number) => iso(ms).slice(0, 10)
const timeText = (ms: number) => iso(ms).slice(11)
const zoned = (ms: number) => `${iso(ms)}Z`

const SOURCES: Record<string, Source> = {
  boolean: { schema: { type: 'BOOLEAN' }, draw: (below) => number(below(2) === 1) },
  int: { schema: { type: 'INT32' }, draw: (below) => number(below(2 ** (1 + below(30))) - 1) },
  long: { schema: { type: 'INT64' }, draw: (below) => number(2n ** BigInt(below(63)) - 1n) },
  float: { schema: { type: 'FLOAT32' }, draw: (below) => number(below(4000) / 4) },
  double: { schema: { type: 'FLOAT64' }, draw: (below) => number([below(1e9) / 8, Number.NaN, -Infinity][below(3)]) },
  decimal: {
    schema: decimalSchema(2),
    draw: (below) => (([n]) => [new Decimal(BigInt(25 * n), 2), String(n / 4)])([below(1e4)])
  },
  variable: {
    schema: {
      ...struct({ scale: { type: 'INT32' }, value: { type: 'BYTES' } }),
      name: 'io.debezium.data.VariableScaleDecimal'
    },
    draw: (below) => (([n]) => [{ scale: 3, value: Buffer.of(n) }, String(n / 1000)])([below(128)])
  },
  string: {
    schema: TEXT,
    draw: (below) => number(['01067', '12E3', 'paid', '7', 'true', '2024-01-02', UUID][below(7)])
  },
  bytes: {
    schema: { type: 'BYTES' },
    draw: (below) => (([text]) => [Buffer.from(text), text])([['paid', 'é'][below(2)]])
  },
  uuid: { schema: debezium('STRING', 'data.Uuid'), draw: () => number(UUID) },
  date: times(DATE_SCHEMA, (ms) => new Date(ms - inDay(ms)), dayText),
  days: times(debezium('INT32', 'time.Date'), (ms) => Math.floor(ms / DAY_MS), dayText),
  timeMs: times(debezium('INT32', 'time.Time'), inDay, timeText),
  timeUs: times({ type: 'INT64', avroType: 'time-micros' }, (ms) => inDay(ms) * 1000, timeText),
  localMs: times(debezium('INT64', 'time.Timestamp'), (ms) => ms),
  localUs: times(debezium('INT64', 'time.MicroTimestamp'), (ms) => ms * 1000),
  instant: times(TIMESTAMP_SCHEMA, (ms) => new Date(ms), zoned),
  instantNs: times({ type: 'INT64', avroType: 'timestamp-nanos' }, (ms) => BigInt(ms) * 1_000_000n, zoned),
  instantText: times(debezium('STRING', 'time.ZonedTimestamp'), zoned, zoned),
  duration: { schema: debezium('INT64', 'time.MicroDuration'), draw: (below) => number(below(1e9)) },
  struct: { schema: struct({ a: TEXT }), draw: () => [{ a: 'x' }, '{"a":"x"}'] },
  empty: { schema: struct({}), draw: () => [{}, '{}'] },
  map: { schema: { type: 'MAP', keys: TEXT, values: TEXT }, draw: () => [{ a: 'x' }, '{"a":"x"}'] },
  list: { schema: { type: 'ARRAY', values: TEXT }, draw: () => [['x'], '["x"]'] },
  union: {
    schema: {
      ...struct({ string: TEXT, long: { type: 'INT64', optional: true } }),
      name: 'io.confluent.connect.avro.Union'
    },
    draw: (below) =>
      below(2) === 0 ? [{ string: 'paid', long: null }, '{"string":"paid"}'] : [{ string: null, long: 5 }, '{"long":5}']
  }
}

/** What a reader of the column would take the stored value for. */
function read(type: Type, value: unknown): Meaning {
  if (typeof type !== 'string') return JSON.stringify(value instanceof Map ? Object.fromEntries(value) : value)
  const scale = /^decimal.*, (\d+)/.exec(type)?.[1]
  if (scale !== undefined) return new Decimal(value as bigint, Number(scale)).toString().replace(/^0E-\d+$/, '0')
  if (type === 'uuid') return (value as Buffer).toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
  if (type === 'date') return dayText(Number(value) * DAY_MS)
  const format = { time: timeText, timestamp: iso, timestamptz: zoned }[type as 'time']
  if (format !== undefined) return format(Number(value) / 1000)
  return Number.isInteger(value) ? String(BigInt(value as number)) : String(value)
}

/** The spellings that a value of the source may have in another type. */
function spellings(source: Source, meaning: Meaning): Meaning[] {
  const type = sourceType(source.schema)
  if (type === 'date') return [meaning, `${meaning}T00:00:00`]
  if (type === 'empty') return [meaning, 'true']
  return type === 'union' ? [meaning, String(Object.values(JSON.parse(meaning))[0])] : [meaning]
}

const withoutZeros = (text: Meaning) => text.replace(/^(-?\d+)(?:\.0+|(\.\d*[1-9])0*)$/, '$1$2')

function change(first: Source, second: Source, below: (limit: number) => number, options = COMMAND) {
  const record = (source: Source, value: ConnectValue) => ({
    schema: struct({ c: source.schema }),
    value: { c: value }
  })
  const table = new MemoryTable(options)
  table.write(record(first, first.draw(below)[0]))
  const before = table.schema?.fields[0].type as Type

  const [value, meaning] = second.draw(below)
  const what = `${inspect(value)} of ${inspect(second.schema)} after ${inspect(first.schema)}`
  try {
    const [{ c }] = table.write(record(second, value))
    const column = table.schema?.fields.find(({ name }) => name === 'c')?.type as Type
    const found = withoutZeros(read(column, c))
    assert.ok(spellings(second, meaning).includes(found), `${what} is stored as ${found}`)
    return { before, column, isRefused: false }
  } catch (error) {
    if (error instanceof assert.AssertionError) throw error
    assert.match(String(error), /Field c .* set iceberg.tables.retype.c=true$/, what)
    return { before, column: before, isRefused: true }
  }
}

const PAIRS = Object.values(SOURCES).flatMap((first) => Object.values(SOURCES).map((second) => [first, second]))

test('the samples have each type of the table', () => {
  const types = new Set(Object.values(SOURCES).map(({ schema }) => sourceType(schema)))
  assert.deepEqual([...types].sort(), Object.keys(CONVERSIONS).sort())
})

for (const seed of testSeeds(4, { isFixed: true })) {
  const random = createPrng(seed)
  const below = (limit: number) => random.below(limit)

  test(`after a change of its type a value keeps its meaning or is refused, as the table says (seed ${seed})`, () => {
    for (const [first, second] of PAIRS) {
      const { before, column, isRefused } = change(first, second, below)
      const [type, kind] = [sourceType(second.schema), columnKind(before)]
      const conversion = CONVERSIONS[type][kind]
      const pair = `${type} into the ${kind} for ${inspect(first.schema)}`
      const hasSpecialColumn = ['empty', 'union', 'duration'].includes(sourceType(first.schema))
      if (first === second) assert.ok(!isRefused, pair)
      if (first === second || hasSpecialColumn || type === 'union') continue

      // Only a number may be too great or too fine for its column.
      const mayNotFit = ['int', 'long', 'float', 'double', 'decimal'].includes(kind)
      if (conversion === 'widened') assert.equal(column, type, pair)
      else if (conversion !== 'kept') assert.ok(isRefused, pair)
      else if (!mayNotFit) assert.ok(!isRefused, pair)
    }
  })

  test(`with retype each value after a change is kept (seed ${seed})`, () => {
    const options = { ...COMMAND, retypes: new Set(['c']) }
    for (const [first, second] of PAIRS) assert.ok(!change(first, second, below, options).isRefused)
  })
}
