// Plans the in-place change of a table from one shape of its source to the next. Iceberg format 2 has no column
// defaults and cannot convert a column, so a plan may include a backfill of the existing rows.

import { type ConnectObject, DataError, Decimal, decodeInitialValue, objectFromEntries } from '@odradek/connect'
import { decimalText } from '@odradek/connectors/shared'
import { decimalDigits, hasAnyId, highestFieldId, isStruct } from '../../data/schema.ts'
import type { NestedField, Row, TableSchema, Type, Value } from '../../data/types.ts'
import { apply, type Change } from '../apply.ts'
import { fieldNames } from '../bindings.ts'
import { ColumnPaths } from '../column-paths.ts'
import type { EvolutionOptions } from '../evolution.ts'
import { assignNewIds } from '../field-ids.ts'
import { identify } from '../identify.ts'
import type { SourceRow } from '../options.ts'
import { type Plan, planSchema } from '../plan.ts'
import { RowConverter } from '../rows.ts'
import { leafType } from '../rules.ts'
import { leafSchema, sourceType } from '../source-types.ts'
import { bindColumns, diff } from './diff.ts'
import { type BoundColumn, isSameTable, type SourceTable } from './source-table.ts'

export interface Migration {
  /** Undefined for a table that has only had records without column numbers. */
  readonly from: SourceTable | undefined
  readonly to: SourceTable
  /** They have the field names of `to`. */
  readonly rows: readonly SourceRow[]
}

/** Applies the drops and renames. Also returns the source columns that the existing rows lack. */
export function alignColumns(
  table: TableSchema,
  { from, to, rows }: Migration,
  options: EvolutionOptions
): { schema: TableSchema; added: BoundColumn[] } {
  const known = from !== undefined && isSameTable(from, to) ? from.columns : adoptColumns(table, to, options)
  const fields = [...to.columns, ...identify(rows[0], to).filter(({ number }) => number === undefined)]
  const changes = diff(bindColumns(table.fields, known, options), fields, options)
  const added = to.columns.filter(({ number }) => !known.some((each) => each.number === number))
  return { schema: applyToTable(table, changes, options), added }
}

/** Binds existing columns to numbers for the first time: by name, or by a rename setting. */
function adoptColumns(table: TableSchema, to: SourceTable, options: EvolutionOptions): BoundColumn[] {
  const columns = table.fields.filter(({ origin }) => !origin?.isDropped)
  const bound = new Set(bindColumns(columns, to.columns, options).map(({ number }) => number))
  return to.columns.flatMap((column) => {
    if (bound.has(column.number)) return [column]
    const former = options.formerNames?.get(column.name)
    return former === undefined || to.columns.some(({ name }) => name === former) ? [] : [{ ...column, name: former }]
  })
}

function applyToTable(table: TableSchema, changes: readonly Change[], options: EvolutionOptions): TableSchema {
  if (changes.length === 0) return table
  const { fields } = apply(table, changes, {
    path: '',
    columnPath: '',
    paths: new ColumnPaths(table, options.partitionNames)
  })
  return assignNewIds({ ...table, fields }, Math.max(options.lastColumnId, highestFieldId(table)))
}

export function planMigration(table: TableSchema, migration: Migration, options: EvolutionOptions): Plan {
  const { rows } = migration
  const { schema: aligned, added } = alignColumns(table, migration, options)
  const outgrown = aligned.fields.flatMap((column, position) =>
    isOutgrown(column, rows[0], options) ? [{ kind: 'retype' as const, position, type: asText(column.type) }] : []
  )
  const retyped = applyToTable(aligned, outgrown, options)

  const filled = added.filter(({ name }) => options.rules?.get(name)?.kind !== 'omit')
  const olderRow = withInitialValues(rows[0], filled)
  const samples = filled.some(({ initial }) => initial) ? [rows[0], olderRow, ...rows.slice(1)] : rows
  const { schema, notes } = planSchema(retyped, samples, options)

  const sources = new Map(table.fields.map((column) => [column.id, column]))
  const constants = new Map<number, Value>()
  const converter = new RowConverter(schema, options)
  for (const [position, { column, number }] of bindColumns(schema.fields, filled, options).entries()) {
    const hasInitial = filled.some((each) => each.number === number && each.initial)
    if (hasInitial) constants.set(column.id, converter.convert(olderRow)[position])
    else if (number !== undefined && sources.get(column.id)?.origin && !column.required) constants.set(column.id, null)
  }
  if (constants.size === 0 && outgrown.length === 0) return { schema, notes }

  const formerIds = new Map(outgrown.map(({ position }) => [retyped.fields[position].id, aligned.fields[position].id]))
  const readers = schema.fields.map((column): ((row: Row) => Value) => {
    const constant = constants.get(column.id)
    return constant !== undefined
      ? () => constant
      : createReader(table.fields, { ...column, id: formerIds.get(column.id) ?? column.id })
  })
  const warnings = outgrown.map(
    ({ position }) =>
      `The column ${aligned.fields[position].name} is converted to strings, because a value has more digits than its Iceberg decimal can hold`
  )
  return { schema, notes: [...notes, ...warnings], backfill: (row) => readers.map((read) => read(row)) }
}

function withInitialValues(row: SourceRow, columns: readonly BoundColumn[]): SourceRow {
  const hasSchema = row.schema !== null
  const initial = objectFromEntries(
    columns.filter((each) => each.initial).map((each) => [each.name, decodeInitialValue(each, { hasSchema }).value])
  )
  return { ...row, value: { ...(row.value as ConnectObject), ...initial } }
}

/** Whether the row has a decimal that does not fit a decimal column whose type the sink chose. */
function isOutgrown(column: NestedField, row: SourceRow, options: EvolutionOptions): boolean {
  const [name] = fieldNames(column)
  const isChosen = options.isHandMade || options.rules?.has(name) || hasAnyId(column, options.fixedIds ?? [])
  if (!options.evolves || isChosen || decimalDigits(leafType(column.type)) === undefined) return false

  const leaf = leafSchema(row.schema?.fields?.find((field) => field.name === name)?.schema ?? null)
  if (leaf === null || sourceType(leaf) !== 'decimal') return false
  try {
    new RowConverter({ type: 'struct', 'schema-id': 0, fields: [{ ...column, required: false }] }, options).convert(row)
    return false
  } catch (error) {
    if (error instanceof DataError) return true
    throw error
  }
}

function asText(type: Type): Type {
  if (typeof type === 'string' || isStruct(type)) return 'string'
  return type.type === 'list' ? { ...type, element: asText(type.element) } : { ...type, value: asText(type.value) }
}

/** Reads a column's value from a row that has the earlier columns. */
function createReader(earlier: readonly NestedField[], { id, type }: NestedField): (row: Row) => Value {
  const position = earlier.findIndex((column) => column.id === id)
  return position < 0 ? () => null : (row) => migrateValue(row[position], earlier[position].type, type)
}

function migrateValue(value: Value, from: Type, to: Type): Value {
  if (value === null || from === to) return value
  if (typeof from === 'string' || typeof to === 'string') {
    const digits = to === 'string' ? decimalDigits(from) : undefined
    return digits === undefined ? value : decimalText(new Decimal(value as bigint, digits.scale))
  }

  const items = value as Row
  if (from.type === 'list' && to.type === 'list')
    return items.map((item) => migrateValue(item, from.element, to.element))
  if (from.type === 'map' && to.type === 'map')
    return (items as Row[]).map(([key, item]) => [key, migrateValue(item, from.value, to.value)])
  return isStruct(from) && isStruct(to) ? to.fields.map((field) => createReader(from.fields, field)(items)) : value
}
