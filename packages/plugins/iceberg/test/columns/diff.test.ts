// The three pure steps of schema evolution: identify, diff and apply.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Field } from '@odradek/connect'
import { TAG } from '@odradek/connectors/shared'
import { apply } from '../../src/columns/apply.ts'
import { identify } from '../../src/columns/identify.ts'
import { bindColumns, diff } from '../../src/columns/numbered/diff.ts'
import { planGeneration } from '../../src/columns/numbered/generation.ts'
import type { ColumnOptions, SourceRow } from '../../src/columns/options.ts'
import { rootPart } from '../../src/columns/parts.ts'
import { createResolver } from '../../src/columns/resolver.ts'
import type { NestedField, StructType } from '../../src/data/types.ts'

const column = (id: number, name: string): NestedField => ({ id, name, required: false, type: 'string' })
const TABLE: StructType = {
  type: 'struct',
  fields: [{ ...column(1, 'a'), origin: { numbers: { 'M#1': { newest: 1 } } } }, column(2, 'b'), column(3, 'own')]
}
const format = (fields: readonly NestedField[]) =>
  fields.map(({ id, name }) => `${name}:${id < 0 ? 'new' : id}`).join(' ')
const parseFields = (text: string) =>
  text
    .split(' ')
    .map((each) => each.split('#'))
    .map(([name, number]) => ({ name, ...(number && { number: Number(number) }) }))
const declare = (field: Field): SourceRow => ({
  schema: { type: 'STRUCT', name: 'M', version: 2, fields: [field] },
  value: {}
})

test('the columns header numbers only the fields that transforms have left intact', () => {
  const shape = {
    version: 1,
    columns: [
      { number: 1, name: 'a' },
      { number: 2, name: 'removed' }
    ]
  }
  assert.deepEqual(identify({ schema: null, value: { a: null, inserted: 1 } }, shape), parseFields('a#1 inserted'))
})

const NUMBERED: [title: string, fields: string, options: ColumnOptions, columns: string][] = [
  ["a drop spares a user's column", 'a#1', {}, 'a:1 own:3'],
  ['a drop needs the opt-in', 'a#1', { dropsColumns: false }, 'a:1 b:2 own:3'],
  ['a partition column is not dropped', 'a#1', { fixedIds: [2] }, 'a:1 b:2 own:3'],
  ['a column that a transform still fills is not dropped', 'a#1 b', {}, 'a:1 b:2 own:3'],
  ['renames are simultaneous', 'b#1 a#2', { dropsColumns: false }, 'b:1 a:2 own:3'],
  ['a rename leaves no column with the old name', 'c#1 b#2', { dropsColumns: undefined }, 'c:1 b:2 own:3'],
  ["a rename retires a user's column of that name", 'own#1 b#2', {}, 'own:1 b:2 own_v1:3'],
  ['an addition uses the column that a user has prepared', 'a#1 b#2 own#3', {}, 'a:1 b:2 own:3'],
  ['nothing changes without evolution', 'c#1', { evolves: false }, 'a:1 b:2 own:3']
]

for (const [title, fields, given, columns] of NUMBERED) {
  test(`with column numbers, ${title}`, () => {
    const options = { evolves: true, dropsColumns: true, ...given }
    const changes = diff(bindColumns(TABLE.fields, parseFields('a#1 b#2'), options), parseFields(fields), options)
    assert.equal(format(apply(TABLE, changes).fields), columns)
  })
}

const HEADERLESS: [evidence: string, row: SourceRow, options?: ColumnOptions][] = [
  ['an Avro alias', declare({ name: 'c', aliases: ['a'], schema: { type: 'STRING' } })],
  ['a Protobuf number', declare({ name: 'c', schema: { type: 'STRING', parameters: { [TAG]: '1' } } })],
  ['a rename setting', { schema: null, value: { c: 'x' } }, { formerNames: new Map([['c', 'a']]) }]
]

for (const [evidence, row, options] of HEADERLESS) {
  test(`${evidence} renames a column only for records without column numbers`, () => {
    const evolve = (isNumbered: boolean) => {
      const resolver = createResolver({ evolves: true, isNumbered, ...options })
      const { changes } = resolver.diff(TABLE.fields, identify(row), rootPart(row.schema, [row], false))
      return format(apply(TABLE, changes).fields)
    }
    assert.equal(evolve(false), 'c:1 b:2 own:3')
    assert.equal(evolve(true), 'a:1 b:2 own:3')
  })
}

test("a new generation keeps a user's column, partition columns and the representation of an unchanged type", () => {
  const fields: NestedField[] = [
    { ...column(1, 'micros'), type: 'long', origin: { source: 'timestamp in microseconds' } },
    { ...column(2, 'at'), type: 'timestamptz' },
    column(3, 'region'),
    column(4, 'own'),
    { ...column(5, 'stale'), origin: { source: 'string' } }
  ]
  const micros: Field = { name: 'micros', schema: { type: 'INT64', name: 'io.debezium.time.MicroTimestamp' } }
  const row: SourceRow = {
    schema: { type: 'STRUCT', fields: [micros], isOpen: true },
    value: { micros: 1, at: '2024-01-02T03:04:05Z', region: 'eu' }
  }
  const { schema } = planGeneration({ type: 'struct', 'schema-id': 0, fields }, [row], {
    evolves: true,
    isNumbered: true,
    dropsColumns: true,
    hasLogicalTypes: true,
    lastColumnId: 5,
    fixedIds: [2, 3],
    timeIds: [2],
    partitionNames: new Map([
      ['at_day', 2],
      ['region', 3]
    ])
  })
  assert.equal(format(schema.fields), 'micros:6 at:7 region:8 own:9')
  assert.deepEqual(
    schema.fields.map(({ type }) => type),
    ['long', 'timestamptz', 'string', 'string']
  )
})
