// Schema evolution for records with the columns header, on table metadata and rows in memory.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  type ConnectValue,
  columnsHeader,
  Decimal,
  decimalSchema,
  encodeInitialValue,
  generationHeader,
  type Schema,
  type Settings,
  type SinkRecord
} from '@odradek/connect'
import { adviseSettings } from '../../src/columns/rules.ts'
import { typeText } from '../../src/data/schema.ts'
import type { Row, TableSchema, Value } from '../../src/data/types.ts'
import { readSettings } from '../../src/settings.ts'
import { applyUpdates, firstMetadata, type TableMetadata } from '../../src/table/metadata.ts'
import { CREATED_PROPERTY, TableColumns } from '../../src/table-columns.ts'

type Cell = readonly [number: number, value: ConnectValue, initial?: ConnectValue]
interface Header {
  version?: number
  generation?: number
  tableId?: number
}

function inferSchema(value: ConnectValue): Schema {
  if (value instanceof Decimal) return { ...decimalSchema(value.scale), optional: true }
  return { type: typeof value === 'number' ? 'INT32' : 'STRING', optional: true }
}

/** Reloads everything from the table's metadata for each record, as after a restart. */
class Target {
  readonly #environment
  readonly #hasSchemas: boolean
  #metadata: TableMetadata | undefined
  #generation = 1
  #rows: Map<number, Value>[] = []

  constructor(given: Settings = {}, { dropsColumns = true, hasSchemas = true, isDecided = true } = {}) {
    const settings = readSettings({
      name: 'sink',
      'iceberg.tables': 'db.t',
      'iceberg.catalog.type': 'hadoop',
      'iceberg.catalog.warehouse': '/lake',
      'iceberg.tables.upsert-mode-enabled': 'true',
      ...(isDecided && {
        'iceberg.tables.evolve-schema-enabled': 'true',
        'columns.follow.source': String(dropsColumns)
      }),
      ...given
    })
    this.#environment = { settings, advise: adviseSettings }
    this.#hasSchemas = hasSchemas
  }

  get columns(): TableColumns {
    return new TableColumns(this.#environment, 'db.t', this.#metadata)
  }

  get fields(): TableSchema['fields'] {
    return this.columns.schema?.fields ?? []
  }

  get rows(): Record<string, Value>[] {
    return this.#rows.map((row) => Object.fromEntries(this.fields.map(({ id, name }) => [name, row.get(id) ?? null])))
  }

  /** The first cell is the key. */
  write(cells: Record<string, Cell>, header: Header | 'headerless' = {}): SinkRecord {
    const { version = 1, generation = 1, tableId = 7 } = header === 'headerless' ? {} : header
    const entries = Object.entries(cells)
    const shape = entries.map(([name, [number, , value = null]]) => ({
      number,
      name,
      initial: encodeInitialValue({ schema: inferSchema(value), value })
    }))
    const fields = entries.map(([name, [, value]]) => ({ name, schema: inferSchema(value) }))
    const schema: Schema | null = this.#hasSchemas ? { type: 'STRUCT', fields } : null
    const value = Object.fromEntries(entries.map(([name, [, each]]) => [name, each]))
    const headers = [
      generationHeader({ id: generation, isComplete: true }),
      columnsHeader({ version, tableId, columns: shape })
    ]
    const key = Object.fromEntries(Object.entries(value).slice(0, 1))
    const record: SinkRecord = {
      topic: 't',
      partition: 0,
      offset: 0,
      timestamp: 0,
      key,
      keySchema: null,
      value,
      valueSchema: schema,
      headers: header === 'headerless' ? [] : headers
    }
    const change = { schema, value, isChange: true }
    const convert = (columns: TableColumns) => columns.schema && columns.convert(columns.makeRow(record, change))

    const isNewGeneration = generation > this.#generation
    if (isNewGeneration || convert(this.columns) === undefined) {
      const columns = isNewGeneration ? this.columns.nextGeneration() : this.columns
      const { schema: after, backfill } = columns.plan([columns.makeRow(record, change)])
      columns.omitted.checkNewColumns([change], { before: columns.baseline, after, keyPaths: [], expectsOne: false })
      const rewritten = backfill && this.rows.map((row) => backfill(Object.values(row)))
      this.#commit(columns, after)
      this.#rows = isNewGeneration ? [] : (rewritten?.map((row) => this.#byId(row)) ?? this.#rows)
      this.#generation = generation
    }
    this.#rows.push(this.#byId(convert(this.columns) ?? assert.fail('one change must be enough')))
    return record
  }

  #byId(row: Row): Map<number, Value> {
    return new Map(this.fields.map(({ id }, at) => [id, row[at]]))
  }

  #commit(columns: TableColumns, planned: TableSchema): void {
    const { schema, properties } = columns.split(planned)
    const table = {
      schema,
      'partition-spec': { 'spec-id': 0, fields: [] },
      properties: { ...properties, [CREATED_PROPERTY]: 'true' }
    }
    this.#metadata = this.#metadata
      ? applyUpdates(this.#metadata, columns.updates(planned), 0)
      : firstMetadata(table, { uuid: '', location: '', nowMs: 0 })
  }
}

const FIRST: Record<string, Cell> = { id: [1, 1], a: [2, 'A'], b: [3, 'B'] }
const OMIT_A = { 'iceberg.tables.column.a': 'omit' }

const MIGRATIONS: [title: string, next: Record<string, Cell>, olderRow: Record<string, Value>][] = [
  ['an addition', { a: [2, 'x'], b: [3, 'y'], c: [4, 'z'] }, { a: 'A', b: 'B', c: null }],
  ['an addition with a default', { a: [2, 'x'], b: [3, 'y'], c: [4, 9, 0] }, { a: 'A', b: 'B', c: 0 }],
  ['a default that the first row overrides with null', { a: [2, 'x'], c: [4, null, 'd'] }, { a: 'A', c: 'd' }],
  ['a drop', { b: [3, 'y'] }, { b: 'B' }],
  ['a rename', { c: [2, 'x'], b: [3, 'y'] }, { c: 'A', b: 'B' }],
  ['a change of case', { A: [2, 'x'], b: [3, 'y'] }, { A: 'A', b: 'B' }],
  ['an exchange of names', { b: [2, 'x'], a: [3, 'y'] }, { b: 'A', a: 'B' }],
  ['a name that is reused with another type', { b: [3, 'y'], a: [4, 5] }, { b: 'B', a: null }],
  ['a rename onto a dropped name', { a: [3, 'y'] }, { a: 'B' }],
  ['a rename whose old name is reused', { c: [2, 'x'], a: [4, 'z', 'd'] }, { c: 'A', a: 'd' }]
]

for (const [title, next, olderRow] of MIGRATIONS) {
  test(`${title} applies to stored rows and to late records of the older shape`, () => {
    const newerRow = Object.fromEntries(Object.entries(next).map(([name, [, value]]) => [name, value]))
    for (const hasSchemas of [true, false]) {
      const target = new Target({}, { hasSchemas })
      target.write(FIRST)
      target.write({ id: [1, 2], ...next }, { version: 2 })
      target.write({ ...FIRST, id: [1, 3] })
      assert.deepEqual(target.rows, [
        { id: 1, ...olderRow },
        { id: 2, ...newerRow },
        { id: 3, ...olderRow }
      ])
    }
  })
}

test('an archive keeps a dropped column, even in a new generation', () => {
  const target = new Target({}, { dropsColumns: false })
  target.write(FIRST)
  target.write({ id: [1, 2], c: [2, 'x'] }, { version: 2 })
  assert.deepEqual(target.rows[0], { id: 1, c: 'A', b: 'B' })
  target.write({ id: [1, 3], c: [2, 'x'], b: [4, 7] }, { version: 3 })
  assert.deepEqual(target.rows[0], { id: 1, c: 'A', b: null })
  target.write({ id: [1, 1] }, { generation: 2 })
  assert.deepEqual(target.rows, [{ id: 1, c: null, b: null }])
})

test('a drop stops the sink until the user has chosen, in place and in a new generation', () => {
  for (const header of [{ version: 2 }, { generation: 2 }]) {
    const target = new Target({ 'iceberg.tables.evolve-schema-enabled': 'true' }, { isDecided: false })
    target.write(FIRST)
    assert.throws(() => target.write({ id: [1, 2], a: [2, 'x'] }, header), /column b.*follow.source=true.*source=false/)
    assert.deepEqual(target.rows, [{ id: 1, a: 'A', b: 'B' }])
  }
})

test('an older table stores no shape with a new column before the user has chosen, so its default is not lost', () => {
  const target = new Target({}, { isDecided: false })
  target.write(FIRST)
  assert.throws(() => target.write({ ...FIRST, c: [4, null, 'd'] }, { version: 2 }), /field c has no column/)
})

test('a table without evolution keeps its schema, and a renamed field keeps its column', () => {
  const target = new Target({ 'iceberg.tables.evolve-schema-enabled': 'false' })
  target.write(FIRST)
  target.write({ id: [1, 2], c: [2, 'x'], d: [4, 'y', 'd'] }, { version: 2 })
  assert.deepEqual(target.rows[1], { id: 2, a: 'x', b: null })
})

test('a table from headerless records is adopted by name, and its values are not overwritten by defaults', () => {
  const target = new Target()
  target.write(FIRST, 'headerless')
  target.write({ id: [1, 2], a: [2, 'x'], b: [3, 'y', 'default'], c: [4, 'z', 'd'] })
  assert.deepEqual(target.rows[0], { id: 1, a: 'A', b: 'B', c: 'd' })
})

test('an excluded column stays excluded through renames and generations, and can be dropped', () => {
  const target = new Target(OMIT_A)
  target.write(FIRST)
  target.write({ id: [1, 2], hash: [2, 'secret'], b: [3, 'B'] }, { version: 2 })
  assert.deepEqual(target.rows[1], { id: 2, b: 'B' })
  target.write({ id: [1, 1], digest: [2, 'secret'], b: [3, 'B'] }, { generation: 2 })
  target.write({ id: [1, 2], b: [3, 'B'], c: [4, 'C'] }, { generation: 2, version: 2 })
  target.write({ id: [1, 3], digest: [2, 'secret'], b: [3, 'B'] }, { generation: 2 })
  assert.deepEqual(target.rows, [
    { id: 1, b: 'B', c: null },
    { id: 2, b: 'B', c: 'C' },
    { id: 3, b: 'B', c: null }
  ])
})

test('a replacement source table is matched by name, and stops the sink if the excluded column may be renamed', () => {
  const target = new Target(OMIT_A)
  target.write(FIRST)
  target.write({ id: [1, 1], b: [2, 'B'], a: [3, 'secret'] }, { generation: 2, tableId: 8 })
  assert.deepEqual(target.rows, [{ id: 1, b: 'B' }])
  assert.throws(
    () => target.write({ id: [1, 1], hash: [2, 'secret'] }, { generation: 3, tableId: 9 }),
    /column.hash=omit/
  )
})

test('a configured key follows its column, and older record keys are translated', () => {
  const target = new Target({ 'iceberg.tables.default-id-columns': 'id' })
  const older = target.write(FIRST)
  const newer = target.write({ uid: [1, 2], id: [4, 9] }, { version: 2 })
  assert.deepEqual(target.columns.keyIds(newer), [1])
  assert.deepEqual(target.columns.recordKeyNames(older), ['uid'])
  assert.deepEqual(target.columns.nextGeneration().wantedKey(newer), ['uid'])
})

test('a new generation has new field ids and the new types, including text to integer', () => {
  const target = new Target()
  target.write(FIRST)
  target.write({ id: [1, 'one'], a: [2, 5] }, { generation: 2 })
  assert.deepEqual(
    target.fields.map(({ id, name, type }) => `${id} ${name} ${typeText(type)}`),
    ['4 id string', '5 a int']
  )
})

test('numeric(65,30) keeps all digits when a value outgrows decimal(38, 30)', () => {
  const [small, large] = [`0.${'0'.repeat(29)}1`, `150000000.${'0'.repeat(29)}7`]
  for (const prices of [
    [small, large],
    [large, small]
  ]) {
    const target = new Target()
    for (const price of prices) target.write({ id: [1, 1], price: [2, Decimal.parse(price) ?? null] })
    assert.deepEqual(
      target.rows.map(({ price }) => price),
      prices
    )
  }
})

test('one error lists every retyped column, even one that is null, and its advice resolves them all', () => {
  const migrate = (settings: Settings) => {
    const target = new Target(settings)
    target.write({ id: [1, 1], a: [2, 1], b: [3, 1], c: [4, 1] }, 'headerless')
    target.write({ id: [1, 2], a: [2, 'x'], b: [3, null], c: [4, 'z'] }, 'headerless')
    target.write({ id: [1, 3], a: [2, 'x'], b: [3, 'y'], c: [4, 'z'] }, 'headerless')
    return target.rows[2]
  }
  const advised = Object.fromEntries(['a', 'b', 'c'].map((name) => [`iceberg.tables.retype.${name}`, 'true']))
  assert.throws(
    () => migrate({}),
    (error: Error) => error.message.endsWith(adviseSettings(...Object.entries(advised)))
  )
  assert.partialDeepStrictEqual(migrate(advised), { a: 'x', b: 'y', c: 'z' })
})

test("a new field with the key's former name is not part of the key, even if it has no column", () => {
  const settings = { 'iceberg.tables.default-id-columns': 'id', 'iceberg.tables.evolve-schema-enabled': 'false' }
  const target = new Target(settings, { hasSchemas: false })
  target.write({ id: [1, 1] })
  const record = target.write({ uid: [1, 2], id: [2, 9] }, { version: 2 })
  const deleted = target.columns.project(record, { schema: null, value: record.value })
  assert.deepEqual(target.columns.converter.convertKey(deleted, [1]), [2])
})
