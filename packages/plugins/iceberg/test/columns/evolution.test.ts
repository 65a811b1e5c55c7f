// How the columns of a table follow JSON, Avro and Protobuf.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type ConnectValue, JsonConverter, type Schema } from '@odradek/connect'
import { ConnectSchemaBuilder } from '@odradek/connectors/shared'
import { AvroModel } from '@odradek/schema-registry/avro-model'
import { struct } from '@odradek/testkit/connect-records'
import { planSchema } from '../../src/columns/plan.ts'
import { parseRules } from '../../src/columns/rules.ts'
import { table as handMade } from '../data/tables.ts'
import { COMMAND, json, MemoryTable } from './tables.ts'

const write = (table: MemoryTable, ...texts: string[]) => table.write(...texts.map(json))
const withRules = (rules: Record<string, string>) => new MemoryTable({ ...COMMAND, rules: parseRules(rules) })
const retyping = () => new MemoryTable({ ...COMMAND, retypes: new Set(['*']) })
const debezium = (type: Schema['type'], name: string): Schema => ({ type, name: `io.debezium.${name}` })
const one = (schema: Schema, c: ConnectValue) => ({ schema: struct({ c: schema }), value: { c } })

function avro(fields: object[], value: ConnectValue) {
  const { root } = new AvroModel({ schema: JSON.stringify({ type: 'record', name: 'Row', fields }), imports: [] })
  const options = { hasMetadata: true, isEnhanced: false, scrubsNames: false, usesDefaults: false, isExact: true }
  return { schema: new ConnectSchemaBuilder(options).schema(root), value }
}

/** Each field is a text with its number, and has its own name as its value. */
function protobuf(numbers: Record<string, number>, name = 'Order') {
  const field = (tag: number): Schema => ({
    type: 'STRING',
    parameters: { 'io.confluent.connect.protobuf.Tag': String(tag) }
  })
  const entries = Object.entries(numbers)
  const schema = { ...struct(Object.fromEntries(entries.map(([each, tag]) => [each, field(tag)]))), name }
  return { schema, value: Object.fromEntries(entries.map(([each]) => [each, each])) }
}

test('a column that nobody has chosen accepts a string only if the string can be recovered', () => {
  const table = new MemoryTable()
  write(table, '{"zip":10115,"share":0.5,"paid":true}')
  assert.deepEqual(write(table, '{"zip":"1067","share":"2.5","paid":"false"}'), [
    { zip: 1067, share: 2.5, paid: false }
  ])

  for (const text of ['{"zip":"01067"}', '{"zip":"+49"}', '{"zip":"12E3"}', '{"share":"02.5"}', '{"paid":"TRUE"}'])
    assert.throws(() => write(table, text), /is a string that does not fit .* set iceberg.tables.retype/, text)
  assert.deepEqual(write(withRules({ zip: 'int' }), '{"zip":"01067"}'), [{ zip: 1067 }])
})

test('numbers keep their digits in text, in decimals and beyond 64 bits', () => {
  const table = withRules({ exact: 'decimal(38,25)' })
  const rows = write(
    table,
    '{"text":"a"}',
    '{"text":12345678.90,"exact":0.1234567890123456789012345,"id":18446744073709551615}'
  )
  assert.deepEqual(rows[1], { text: '12345678.90', exact: 1234567890123456789012345n, id: 2n ** 64n - 1n })
  assert.equal(table.columns.id, 'decimal(38, 0)')
})

test('a fraction with more digits than a double makes a decimal, and only a declared double rounds it', () => {
  const table = new MemoryTable()
  const rows = write(table, '{"amount":0.5,"share":0.10000000000000001}', '{"amount":12345678901234567.89}')
  assert.deepEqual(table.columns, { amount: 'decimal(38, 18)', share: 'double' })
  assert.deepEqual(rows[1], { amount: 1234567890123456789n * 10n ** 16n })

  const long = '{"share":1.000000000000000001}'
  assert.throws(() => write(table, long), /To round such numbers, set iceberg.tables.column.share=double. To keep/)
  table.options = { ...COMMAND, rules: parseRules({ share: 'double' }) }
  assert.deepEqual(write(table, long), [{ share: 1 }])
})

test("a double column of Apache's way or of an earlier release rounds a long fraction, and any takes 17 digits", () => {
  const long = '{"x":0.33333333333333333333}'
  const rounded = [{ x: 1 / 3 }]
  assert.deepEqual(write(new MemoryTable({ evolves: true }), long), rounded)
  assert.deepEqual(write(new MemoryTable(COMMAND, handMade({ x: 'double' })), long), rounded)

  const table = new MemoryTable()
  assert.deepEqual(write(table, '{"x":3.3333333333333333}'), [{ x: 10 / 3 }])
  assert.throws(() => write(table, '{"x":99999999999999.99}'), /To round such numbers/)
})

test('one change of the table serves all versions of a message that the plan has seen', () => {
  const records = [inVersion(1, protobuf({ a: 1 })), inVersion(2, protobuf({ a: 1, b: 2 }))]
  const { schema } = planSchema(undefined, records, { ...COMMAND, lastColumnId: 0 })
  for (const record of records)
    assert.equal(planSchema(schema, [record], { ...COMMAND, lastColumnId: 2 }).schema, schema)
})

test("in Apache's way too, a new column holds the digits of its first numbers", () => {
  const table = new MemoryTable({ evolves: true })
  write(table, `{"id":18446744073709551617,"huge":1${'0'.repeat(40)},"n":1}`)
  assert.deepEqual(table.columns, { id: 'decimal(38, 0)', huge: 'string', n: 'long' })
})

test('a date in digits is not taken for a count of days', () => {
  const table = withRules({ day: 'date' })
  assert.deepEqual(write(table, '{"day":19948}'), [{ day: 19948 }])
  assert.throws(() => write(table, '{"day":20240813}'), /does not fit the column's type date/)
})

test('milliseconds are not taken for the seconds that a rule declares', () => {
  const table = withRules({ at: 'timestamptz:s' })
  assert.deepEqual(write(table, '{"at":1700000000}'), [{ at: 17e14 }])
  assert.throws(
    () => write(table, '{"at":1700000000123}'),
    /If it counts milliseconds, set iceberg.tables.column.at=timestamptz:s,ms$/
  )
})

test('with several units the size of a number determines its unit, unless two of them are likely', () => {
  const table = withRules({ at: 'timestamptz:ms,s' })
  const times = write(table, '{"at":1700000000}', '{"at":1700000000123}', '{"at":-315619200}')
  assert.deepEqual(times, [{ at: 17e14 }, { at: 17e14 + 123_000 }, { at: -315_619_200e6 }])

  assert.throws(() => write(table, `{"at":${Date.UTC(1975, 0)}}`), /does not fit/)
  assert.throws(() => write(table, '{"at":1700000000123456}'), /If it counts microseconds, .*timestamptz:s,ms,us$/)
  assert.throws(() => parseRules({ at: 'time:s,ms' }), /is not a valid type for the field at/)
})

test('the advice for a number in another unit keeps the milliseconds that the column has read', () => {
  const table = withRules({ at: 'timestamptz' })
  write(table, '{"at":1700000000123}')
  assert.throws(() => write(table, '{"at":1700000000123456}'), /If it counts microseconds, .*timestamptz:ms,us$/)
})

test('the advice for a value that is not a map is a JSON column, since a declared type would apply to the items', () => {
  const table = withRules({ labels: 'map' })
  write(table, '{"labels":{"a":"b"}}')
  assert.throws(() => write(table, '{"labels":[]}'), /retype.labels=true and \S+column.labels=json$/)
})

test('the first records together decide the types, and several types become text', () => {
  const table = new MemoryTable()
  const rows = write(table, '{"v":null}', '{"v":10,"at":1557933565,"x":{"a":1}}', '{"v":2.5,"at":"2019-05-15","x":[1]}')
  assert.deepEqual(table.columns, { v: 'double', at: 'string', x: 'string' })
  assert.deepEqual(rows, [{}, { v: 10, at: '1557933565', x: '{"a":1}' }, { v: 2.5, at: '2019-05-15', x: '[1]' }])
})

test('a bad record among the later ones adds no column', () => {
  const table = new MemoryTable()
  write(table, '{"n":1}')
  assert.throws(() => write(table, '{"n":2,"a":1}', '{"n":"x","bad":1}', '{"n":3,"b":1}'), /Field n/)
  assert.deepEqual(Object.keys(table.columns), ['n', 'a', 'b'])
})

test('an empty array or object is not null, and its column gives way to the first real value', () => {
  const table = new MemoryTable()
  const empty = { tags: [], labels: [], state: { paid: new Map() } }
  assert.deepEqual(write(table, '{"tags":[],"labels":[],"state":{"paid":{}}}'), [empty])

  const rows = write(table, '{"tags":["a"],"labels":[{"id":1}]}', '{"labels":[],"state":{"paid":{"at":5}}}')
  assert.deepEqual(rows, [
    { tags: ['a'], labels: [{ id: 1 }] },
    { labels: [], state: { paid: { at: 5 } } }
  ])
  assert.deepEqual(Object.keys(table.columns), ['tags', 'labels_v1', 'state', 'labels'])
})

test('ids as names become JSON text, and no value is lost at the limit of columns', () => {
  const scores = Array.from({ length: 120 }, (_, id) => `{"scores":{"u${id}":${id}}}`)
  const atOnce = new MemoryTable()
  assert.deepEqual(write(atOnce, ...scores).at(-1), { scores: '{"u119":119}' })

  const oneByOne = new MemoryTable()
  const rows = scores.flatMap((text) => write(oneByOne, text))
  assert.deepEqual(rows.slice(99, 101), [{ scores: { u99: 99 } }, { scores: { _other: '{"u100":100}' } }])
  assert.deepEqual(write(withRules({ scores: 'struct' }), ...scores).at(-1), { scores: { u119: 119 } })

  const wide = new MemoryTable()
  const [row] = write(wide, JSON.stringify(Object.fromEntries(Array.from({ length: 1002 }, (_, id) => [`u${id}`, id]))))
  assert.deepEqual([Object.keys(wide.columns).length, row._other], [1001, '{"u1000":1000,"u1001":1001}'])
})

test('names that differ only in case get columns that DuckDB can distinguish', () => {
  const rows = write(new MemoryTable(), '{"Type":"a"}', '{"type":"b"}', '{"type_2":"c","type":"d"}')
  assert.deepEqual(rows, [{ Type: 'a' }, { type_2: 'b' }, { type_2: 'd', type_2_2: 'c' }])
})

test('after a retype, records of the old and the new type may alternate', () => {
  const table = retyping()
  const [long, time] = [one({ type: 'INT64' }, 5), one({ type: 'INT64', avroType: 'timestamp-micros' }, 7)]
  assert.deepEqual(
    [long, time, long, time].flatMap((record) => table.write(record)),
    [{ c: 5 }, { c: 7 }, { c_v1: 5 }, { c: 7 }]
  )
  assert.deepEqual(table.columns, { c_v1: 'long', c: 'timestamptz' })
})

test('a column of the key or of a partition is not retyped, and the message suggests an alternative', () => {
  const table = retyping()
  write(table, '{"id":1}')
  table.options = { ...table.options, fixedIds: [1] }
  assert.throws(
    () => write(table, '{"id":"a"}'),
    /new table, set iceberg.tables=NEW_TABLE and iceberg.tables.column.id=string/
  )
})

test('a column of counts, as the last release has made for times, takes no second unit', () => {
  const table = new MemoryTable(COMMAND, handMade({ c: 'long' }))
  assert.deepEqual(table.write(one(debezium('INT64', 'time.MicroTime'), 36e9)), [{ c: 36e9 }])
  for (const other of [debezium('INT32', 'time.Time'), { type: 'INT64' } as const])
    assert.throws(() => table.write(one(other, 36e6)), /which holds time in microseconds/)
})

test('a table that a person has made parses only the type that it was first used with', () => {
  const options = { isHandMade: true }
  const base64 = new MemoryTable(options, handMade({ c: 'binary' }))
  assert.deepEqual(base64.write(one({ type: 'STRING' }, 'AQI=')), [{ c: Buffer.of(1, 2) }])

  const evolved = new MemoryTable(options, handMade({ c: 'binary' }))
  evolved.write(one({ type: 'BYTES' }, Buffer.of(1)))
  assert.deepEqual(evolved.write(one({ type: 'STRING' }, 'paid')), [{ c: Buffer.from('paid') }])
})

test("PostgreSQL's infinities, far years and decimals without a scale keep their meaning", () => {
  const variable = {
    ...struct({ scale: { type: 'INT32' }, value: { type: 'BYTES' } }),
    name: 'io.debezium.data.VariableScaleDecimal'
  }
  const cases: [Schema, ConnectValue, string, unknown][] = [
    [debezium('STRING', 'time.ZonedTimestamp'), 'infinity', 'timestamptz', 2n ** 63n - 1n],
    [
      debezium('STRING', 'time.ZonedTimestamp'),
      '-0001-01-01T00:00:00Z',
      'timestamptz',
      BigInt(Date.parse('-000001-01-01')) * 1000n
    ],
    [debezium('INT64', 'time.Timestamp'), -9223372036832400000n, 'timestamp', 1n - 2n ** 63n],
    [debezium('INT32', 'time.Date'), 2146033979, 'date', 2 ** 31 - 1],
    [debezium('INT64', 'time.MicroTime'), 86_400e6, 'string', '24:00:00'],
    [{ type: 'INT64', avroType: 'timestamp-nanos' }, 1001, 'long', 1001],
    [variable, { scale: 1, value: Buffer.of(25) }, 'decimal(38, 18)', 25n * 10n ** 17n],
    [variable, { scale: 20, value: Buffer.of(3) }, 'decimal(38, 20)', 3n]
  ]
  for (const [schema, value, type, stored] of cases) {
    const table = new MemoryTable()
    assert.deepEqual([table.write(one(schema, value)), table.columns], [[{ c: stored }], { c: type }])
  }
})

test("an alias of Avro renames its column, and the old producer's records still find it", () => {
  const table = new MemoryTable()
  const [old, renamed] = [
    avro([{ name: 'body', type: 'string' }], { body: 'a' }),
    avro(
      [
        { name: 'content', type: 'string', aliases: ['body'] },
        { name: 'none', type: 'null' }
      ],
      { content: 'b', none: null }
    )
  ]
  assert.deepEqual(
    [old, renamed, old].flatMap((record) => table.write(record)),
    [{ body: 'a' }, { content: 'b' }, { content: 'a' }]
  )
  assert.deepEqual(
    table.schema?.fields.map(({ id, name }) => [id, name]),
    [
      [1, 'content'],
      [2, 'none']
    ]
  )
})

test('a number of Protobuf follows a rename within its message, even when another field takes the old name', () => {
  const table = new MemoryTable()
  table.write(protobuf({ a: 1 }))
  assert.deepEqual(table.write(protobuf({ b: 1, a: 2 })), [{ b: 'b', a: 'a' }])
  assert.equal(table.schema?.fields[0].name, 'b')
  assert.deepEqual(table.write(protobuf({ a: 1 })), [{ b: 'a' }])
  assert.deepEqual(table.write(protobuf({ c: 1 }, 'User')), [{ c: 'c' }])
  assert.deepEqual(Object.keys(table.columns), ['b', 'a', 'c'])
})

const inVersion = (version: number, record: { schema: Schema; value: ConnectValue }) => ({
  ...record,
  schema: { ...record.schema, version }
})

/** Each field is a text with its aliases, and has its own name as its value. */
function aliased(fields: Record<string, string[]>) {
  const declared = Object.entries(fields).map(([name, aliases]) => ({ name, type: 'string', aliases }))
  return avro(declared, Object.fromEntries(Object.keys(fields).map((name) => [name, name])))
}

test('a name that an alias has freed gets a new column, and the version of a record determines which field it means', () => {
  const [first, renamed, reused, dropped] = [
    inVersion(1, aliased({ name: [] })),
    inVersion(2, aliased({ login: ['name'] })),
    inVersion(3, aliased({ name: [], login: [] })),
    inVersion(4, aliased({ name: [] }))
  ]
  const expected = new Map([
    [first, { login: 'name' }],
    [renamed, { login: 'login' }],
    [reused, { login: 'login', name: 'name' }],
    [dropped, { name: 'name' }]
  ])

  for (const order of [
    [first, renamed, reused, first, dropped],
    [renamed, first, dropped, reused]
  ]) {
    const table = new MemoryTable()
    assert.deepEqual(
      table.write(...order),
      order.map((record) => expected.get(record))
    )
  }
})

test('an alias takes its column from a field of the same version, even when two fields swap their names', () => {
  const before = inVersion(1, aliased({ a: [], b: [] }))
  const cases: [Record<string, string[]>, names: string[]][] = [
    [{ a: [], c: ['a'], b: [] }, ['c', 'b', 'a']],
    [{ a: ['b'], c: ['a'] }, ['c', 'a']],
    [{ a: ['b'], b: ['a'] }, ['b', 'a']]
  ]
  for (const [fields, names] of cases) {
    const table = new MemoryTable()
    table.write(before)
    table.write(inVersion(2, aliased(fields)))
    assert.deepEqual(Object.keys(table.columns), names)
    assert.deepEqual(table.write(before), [{ [names[0]]: 'a', [names[1]]: 'b' }])
  }
})

test('a later version renames a field back', () => {
  const avroVersions = [aliased({ a: [] }), aliased({ b: ['a'] }), aliased({ a: ['b'] })]
  for (const versions of [avroVersions, [protobuf({ a: 1 }), protobuf({ b: 1 }), protobuf({ a: 1 })]]) {
    const table = new MemoryTable()
    for (const at of [0, 1, 2, 1]) table.write(inVersion(at + 1, versions[at]))
    assert.deepEqual(Object.keys(table.columns), ['a'])
  }
})

test('without versions, a name of two fields is refused until a setting says which it means', () => {
  const table = new MemoryTable()
  table.write(aliased({ login: ['name'], name: [] }))
  assert.throws(
    () => table.write(aliased({ name: [] })),
    /first, set iceberg.tables.rename.name=login; for the second, set iceberg.tables.rename.name=name/
  )

  for (const column of ['login', 'name']) {
    table.options = { ...COMMAND, formerNames: new Map([[column, 'name']]) }
    assert.deepEqual(table.write(aliased({ name: [] })), [{ [column]: 'name' }])
  }
})

test('a number that a version in between has lacked means a new field, in whatever order the records come', () => {
  const bare = [protobuf({ id: 1, email: 2 }), protobuf({ id: 1 }), protobuf({ id: 1, phone: 2 })]
  const versioned = bare.map((record, at) => inVersion(at + 1, record))
  for (const records of [versioned, versioned.toReversed(), bare]) {
    const table = new MemoryTable()
    const rows = [...records, ...records].flatMap((record) => table.write(record))
    assert.deepEqual(
      rows,
      [...records, ...records].map(({ value }) => value)
    )
    assert.deepEqual(table.notes, [])
  }

  const unseen = new MemoryTable({ ...COMMAND, formerNames: new Map([['phone', 'phone']]) })
  assert.deepEqual(unseen.write(versioned[0], versioned[2]), [bare[0].value, bare[2].value])
})

test('an older version of a message finds the column by its number, and does not rename it', () => {
  const table = new MemoryTable()
  table.write(inVersion(2, protobuf({ content: 1 })))
  assert.deepEqual(table.write(inVersion(1, protobuf({ body: 1 }))), [{ content: 'body' }])
})

test('a record that does not fit yet keeps its rename ahead of a later one', () => {
  const count = (n: number | string) => ({ name: 'n', type: typeof n === 'number' ? 'int' : 'string' })
  const version = (n: number | string, name: string, aliases: string[], more: object[] = []) =>
    avro([count(n), { name, type: 'int', aliases }, ...more], { n, [name]: 1 })
  const table = new MemoryTable()
  table.write(version(1, 'a', []))

  const records = [
    version(1, 'a', [], [{ name: 'more', type: 'null' }]),
    version('x', 'b', ['a']),
    version(1, 'c', ['a', 'b'])
  ]
  assert.throws(() => table.write(...records), /Field n/)
  table.options = { ...COMMAND, retypes: new Set(['n']) }
  table.write(...records.slice(1))
  assert.equal(table.schema?.fields[1].name, 'c')
})

test("the numbers that a converter gives to a database's columns rename nothing", () => {
  const table = new MemoryTable()
  for (const numbers of [{ dropped: 1 }, { added: 1 }] as Record<string, number>[])
    table.write({ ...protobuf(numbers), isChange: true })
  assert.deepEqual(Object.keys(table.columns), ['dropped', 'added'])
})

test('a oneof keeps its column when a new one is put above it, and an empty message counts', () => {
  const table = new MemoryTable()
  const pay = { ...struct({ cash: struct({}, true) }, true), name: 'io.confluent.connect.protobuf.Union.pay' }
  for (const name of ['pay_0', 'pay_1'])
    assert.deepEqual(table.write({ schema: struct({ [name]: pay }), value: { [name]: { cash: {} } } }), [
      { pay_0: { cash: true } }
    ])
})

test('a map whose keys are not strings keeps them in JSON text', () => {
  const schema: Schema = { type: 'MAP', keys: struct({ x: { type: 'INT32' } }), values: { type: 'STRING' } }
  assert.deepEqual(withRules({ c: 'json' }).write(one(schema, new Map([[{ x: 1 }, 'a']]))), [{ c: '[[{"x":1},"a"]]' }])
})

test('a recursive type is JSON text from where it repeats', () => {
  const record = avro(
    [
      { name: 'n', type: 'int' },
      { name: 'next', type: ['null', 'Row'] }
    ],
    { n: 1, next: { n: 2, next: null } }
  )
  assert.deepEqual(new MemoryTable().write(record), [{ n: 1, next: '{"n":2,"next":null}' }])
})

test('rules declare types with units, and keep subtrees as JSON or maps', () => {
  const table = withRules({
    at: 'timestamptz:s',
    fine: 'timestamptz',
    'items.price': 'decimal(9,2)',
    raw: 'json',
    labels: 'map'
  })
  const text =
    '{"at":1.5,"fine":"1970-01-01T00:00:00.000001999Z","items":[{"price":"2.50"}],"raw":"a","labels":{"a":"b","n":1.0}}'
  const labels = new Map([
    ['a', 'b'],
    ['n', '1.0']
  ])
  assert.deepEqual(write(table, text), [{ at: 1.5e6, fine: 1, items: [{ price: 250n }], raw: '"a"', labels }])
  assert.throws(
    () => write(table, '{"fine":1723543200}'),
    /If it counts seconds, set iceberg.tables.column.fine=timestamptz:s,ms$/
  )
  assert.throws(() => parseRules({ at: 'datetime' }), /datetime is not a valid type for the field at/)
})

test('a declared type does not change a column that exists, unless it may be retyped', () => {
  const table = new MemoryTable()
  write(table, '{"at":"2024-01-02"}')
  table.options = { ...COMMAND, rules: parseRules({ at: 'date' }) }
  assert.throws(
    () => write(table, '{"at":"2024-01-02"}'),
    /already exists with a type .* iceberg.tables.retype.at=true/
  )

  table.options = { ...table.options, retypes: new Set(['at']) }
  assert.deepEqual(
    [write(table, '{"at":"2024-01-02"}'), table.columns],
    [[{ at: 19724 }], { at_v1: 'string', at: 'date' }]
  )
})

test('a field by whose day the table is partitioned is a time, but seconds are not taken for milliseconds', () => {
  const byDay = () => new MemoryTable({ ...COMMAND, timePaths: ['at'] })
  const at = Date.UTC(2024, 7, 13, 10)
  assert.deepEqual(write(byDay(), '{"at":"2024-08-13T12:00:00+02:00"}', `{"at":${at}}`), [
    { at: at * 1000 },
    { at: at * 1000 }
  ])
  assert.deepEqual(write(byDay(), '{"at":"1970-01-02"}'), [{ at: 1 }])
  assert.throws(() => write(byDay(), `{"at":${at / 1000}}`), /If it counts seconds/)
})

test('a number that is declared as a double keeps the digits of its JSON, or is refused', () => {
  const converter = new JsonConverter({}, { isExact: true })
  const schema = JSON.stringify({ type: 'struct', fields: [{ field: 'n', type: 'double' }] })
  const record = (text: string) => converter.toConnect(Buffer.from(`{"schema":${schema},"payload":{"n":${text}}}`))

  const doubles = new MemoryTable()
  assert.deepEqual(doubles.write(record('2.50'), record('0.10000000000000001')), [{ n: 2.5 }, { n: 0.1 }])
  assert.throws(
    () => doubles.write(record('9007199254740993')),
    /Field n .* does not fit.* set iceberg.tables.retype.n/
  )
  doubles.options = { ...COMMAND, retypes: new Set(['n']) }
  assert.deepEqual(doubles.write(record('9007199254740993')), [{ n: '9007199254740993' }])
  assert.deepEqual(doubles.write(record('1.7976931348623157E308')), [{ n: '1.7976931348623157e+308' }])

  const decimals = new MemoryTable({ ...COMMAND, rules: parseRules({ n: 'decimal(38,18)' }) })
  assert.deepEqual(decimals.write(record('1.123456789012345678'), record('9007199254740993')), [
    { n: 1_123456789012345678n },
    { n: 9007199254740993n * 10n ** 18n }
  ])
})

test('after two retypes, a value of the first type goes into the first column', () => {
  const table = retyping()
  table.write(one({ type: 'INT64' }, 1))
  table.write(one({ type: 'BOOLEAN' }, true))
  table.write(one({ type: 'BYTES' }, Buffer.of(255)))

  assert.deepEqual(table.write(one({ type: 'INT64' }, 2)), [{ c_v1: 2 }])
})
