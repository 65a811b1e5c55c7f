// Values at the edges of their types, on the way from PostgreSQL and to it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type ConnectValue, DataError, Decimal, type Schema, type Settings } from '@odradek/connect'
import { partial } from '@odradek/testkit/partial'
import { parseDefault } from '../src/columns/column-defaults.ts'
import { columnField } from '../src/columns/column-fields.ts'
import { arrayMapping, builtInMapping, type Modes, TEXT } from '../src/columns/source-types.ts'
import { toSqlText } from '../src/sink/sink-types.ts'
import { readSourceSettings } from '../src/source-settings.ts'

const NUMERIC_5_2 = (5 << 16) + 2 + 4
const mapping = (name: string, time: Modes['time'] = 'adaptive', modifier = -1) =>
  builtInMapping(name, modifier, { binary: 'bytes', decimal: 'precise', time })

test('the source refuses a value that its field cannot hold, and keeps the last that it can', () => {
  for (const [{ parse }, text, value, misfit] of [
    [mapping('numeric', 'adaptive', NUMERIC_5_2), '-0.10', new Decimal(-10n, 2), 'NaN'],
    [mapping('timestamp'), '294247-01-10 04:00:54.775807', 2n ** 63n - 1n, '294247-01-10 04:00:54.775808'],
    [mapping('timestamp', 'connect'), '1969-12-31 23:59:59.9999', new Date(-1), '290000-01-01 00:00:00'],
    [mapping('time', 'connect'), '23:59:59.9999', new Date(86_399_999), '24:00:00'],
    [mapping('date', 'isostring'), '0002-01-01 BC', '-0001-01-01Z', '-infinity'],
    [arrayMapping(TEXT, ','), '[0:2]={NULL,"NULL","{\\",}"}', [null, 'NULL', '{",}'], '{{a}}']
  ] as const) {
    assert.deepEqual(parse(text), value)
    assert.throws(() => parse(misfit), DataError)
  }
  assert.equal(mapping('int8').parse('9007199254740993'), 9007199254740993n)
})

test('a default that needs evaluation or does not fit its field is omitted', () => {
  for (const [name, expression, expected] of [
    ['text', "'it''s'::text", "it's"],
    ['text', 'NULL::text', undefined],
    ['inet', "'::1'::inet", undefined],
    ['float8', '(1 + 2)', undefined],
    ['int4', '1.5', undefined],
    ['numeric', '1.5', new Decimal(150n, 2)],
    ['numeric', '1.555', undefined],
    ['timestamp', "'1970-01-02'::date", new Date(86_400_000)],
    ['timestamptz', "'now'::text", undefined],
    ['time', "'24:00:00'::time", undefined]
  ] as const) {
    const type = { name, modifier: NUMERIC_5_2, isEnum: false }
    assert.deepEqual(parseDefault(expression, type, mapping(name, 'connect', NUMERIC_5_2)), expected, expression)
  }
})

test("a value that has no text for its column is the fault of the sink's record", () => {
  const text = (type: string, value: ConnectValue, schema: Schema | null = null) =>
    toSqlText(schema, value, { type, category: 'U', modifier: -1, isArray: Array.isArray(value), delimiter: ',' })
  assert.equal(text('text', [null, 'NULL', '",\\']), '{NULL,"NULL","\\",\\\\"}')
  const misfits: Parameters<typeof text>[] = [
    ['hstore', '{'],
    ['bytea', 'no base64'],
    ['box', { wkb: Buffer.alloc(14, 1) }],
    ['box', { wkb: Buffer.alloc(13) }],
    ['date', 1.5, { type: 'INT32', name: 'io.debezium.time.Date' }],
    ['numeric', { scale: 1 }, { type: 'STRUCT', name: 'io.debezium.data.VariableScaleDecimal' }]
  ]
  for (const misfit of misfits) assert.throws(() => text(...misfit), DataError)
})

test('the precision of a numeric with a negative scale includes the zeros at its end', () => {
  const parameters = (modifier: number) => mapping('numeric', 'adaptive', modifier).schema.parameters
  assert.deepEqual(parameters((3 << 16) + (-2 & 0x7ff) + 4), { scale: '0', 'connect.decimal.precision': '5' })
  assert.deepEqual(parameters(NUMERIC_5_2), { scale: '2', 'connect.decimal.precision': '5' })
})

/** The field of a column `public.t.pin` that has a default, and that was once named `old`. */
function createField(type: 'int4' | 'text', given: Settings) {
  const warnings: string[] = []
  const database = { 'database.hostname': '127.0.0.1', 'database.dbname': 'shop', 'database.user': 'u' }
  const settings = readSourceSettings({ 'topic.prefix': 'shop', ...database, ...given }, 'debezium')
  const column = { name: 'pin', typeId: 1, modifier: -1 }
  const field = columnField(
    { settings, warn: (message) => void warnings.push(message) },
    partial({ schema: 'public', name: 't' }),
    column,
    partial({
      table: { columns: [{ ...column, isRequired: true, default: type === 'text' ? "'1234'::text" : '1234' }] },
      types: [{ id: 1, name: type, isBuiltIn: true, kind: 'b', modifier: -1, labels: null }]
    }),
    ['public.t.old']
  )
  return { schema: field?.schema ?? assert.fail(), warnings }
}

test('the schema of a masked column does not reveal its default', () => {
  const rows: [Parameters<typeof createField>, byDefault: unknown, isOptional: boolean][] = [
    [['text', { 'column.mask.with.3.chars': 'public.t.other' }], '1234', false],
    [['text', { 'column.mask.with.3.chars': 'public.t.pin' }], '***', false],
    [['text', { 'column.truncate.to.2.chars': 'public.t.old' }], '12', false],
    [['int4', {}], 1234, false],
    [['int4', { 'column.mask.with.3.chars': 'public.t.pin' }], undefined, true]
  ]
  for (const [given, ...expected] of rows) {
    const { schema, warnings } = createField(...given)
    assert.deepEqual([schema.default, schema.optional, ...warnings], expected, JSON.stringify(given))
  }
})

test('a truncation that names a number stops the source, and one that matches it by a wildcard only warns', () => {
  const truncate = (pattern: string, more: Settings = {}) =>
    createField('int4', { 'column.truncate.to.2.chars': pattern, ...more }).warnings.length
  for (const pattern of ['public.t.pin', 'public.t.old', 'public.u.*,public.t.pin', 'public.t.(x.*|pin)'])
    assert.throws(() => truncate(pattern), /has no effect on the column public\.t\.pin/, pattern)
  for (const pattern of ['public.t.*', 'public.t.(x|p\\w+)']) assert.equal(truncate(pattern), 1, pattern)
  assert.equal(truncate('public.t.pin', { 'column.exclude.list': 'public.t.old' }), 0)
})
