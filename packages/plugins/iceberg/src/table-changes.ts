// Creates a table for records, or evolves its schema and key so that they fit.

import { ConfigError, DataError, isObject } from '@odradek/connect'
import { type RowChange, type TableRecord, toChange } from './changes.ts'
import { formatFeatures } from './columns/features.ts'
import { hasField } from './columns/members.ts'
import type { Plan } from './columns/plan.ts'
import { type Advise, COLUMN_SETTING } from './columns/rules.ts'
import { toJson } from './columns/text.ts'
import { parsePartitionSpec } from './data/partitions.ts'
import { hasAnyId, mapFields, requireColumn } from './data/schema.ts'
import type { TableSchema } from './data/types.ts'
import { findGivenKey, findNewKey } from './heuristics/key-change.ts'
import { type KeyChange, sameNames } from './heuristics/source-watch.ts'
import { rewriteLiveRows } from './live-rows.ts'
import { givenProperties, type SinkEnvironment } from './sink-environment.ts'
import type { NewTable } from './table/metadata.ts'
import { commitSnapshot, createFence } from './table/snapshots.ts'
import type { Table } from './table/table.ts'
import {
  CREATED_PROPERTY,
  columnIds,
  POSITION_DELETES_PROPERTY,
  recordKeyNames,
  TableColumns
} from './table-columns.ts'

/** A record that needs the change, and the records for the same table that have come after it. */
export interface Cause {
  readonly record: TableRecord
  readonly change: RowChange
  readonly later: Iterable<TableRecord>
}

export async function createTable(environment: SinkEnvironment, name: string, cause: Cause): Promise<void> {
  const columns = new TableColumns(environment, name, undefined)
  const plan = planTable(environment, columns, cause)
  await environment.catalog.create(name, newTable(environment, name, columns, plan))
  report(environment, name, plan.notes)
}

export function newTable({ settings }: SinkEnvironment, name: string, columns: TableColumns, plan: Plan): NewTable {
  const { schema, properties: own } = columns.split(plan.schema)
  const properties = {
    'format-version': '2',
    'write.parquet.compression-codec': 'zstd',
    'write.metadata.delete-after-commit.enabled': 'true',
    [CREATED_PROPERTY]: 'true',
    ...formatFeatures(settings.columnOptions),
    ...(settings.upserts && { [POSITION_DELETES_PROPERTY]: 'true' }),
    ...givenProperties(settings),
    ...own
  }
  return { schema, 'partition-spec': parsePartitionSpec(schema, settings.forTable(name).partitionBy), properties }
}

interface ChangeOptions {
  readonly keyChange?: KeyChange | undefined
  /** Waits until table maintenance has applied all equality deletes, and is idle. */
  settle?(): Promise<void>
}

export async function changeTable(
  environment: SinkEnvironment,
  table: Table,
  cause: Cause,
  { keyChange, settle }: ChangeOptions = {}
): Promise<void> {
  let notes: readonly string[] = []
  let needsBackfill = false
  await table.update(async () => {
    const { plan, updates } = await planChange(environment, table, cause, keyChange)
    // After a lost response, the table already has the change, and the plan has no notes.
    if (plan.notes.length > 0) notes = plan.notes
    needsBackfill = plan.backfill !== undefined
    return needsBackfill ? [] : updates
  })

  if (needsBackfill) {
    await settle?.()
    await table.refresh()
    const { plan, updates, schema } = await planChange(environment, table, cause, keyChange)
    const check = createFence(table)
    const rewrite = { from: table, to: table.preview(updates), schema, convert: plan.backfill }
    const added = await rewriteLiveRows(environment, rewrite)
    const { branch } = environment.settings.forTable(table.name)
    await commitSnapshot(table, { branch, added, truncates: true, updates, check })
  }
  report(environment, table.name, notes)
}

async function planChange(environment: SinkEnvironment, table: Table, cause: Cause, keyChange: KeyChange | undefined) {
  const columns = new TableColumns(environment, table.name, table.metadata)
  const schema = columns.schema as TableSchema
  // The record may lack the columns of the old key, which are required.
  const wantsOtherKey = environment.settings.upserts && columns.wantsOtherKey
  const mayChangeKey = keyChange !== undefined || wantsOtherKey
  const open = mayChangeKey && planTable(environment, columns, cause, withoutKey(schema))

  let keyIds: readonly number[] | undefined
  if (open && keyChange) keyIds = await findNewKey(environment, table, { columns, schema: open.schema }, keyChange)
  if (open && wantsOtherKey)
    keyIds ??= await findGivenKey(environment, table, { columns, schema: open.schema }, cause.record)
  const plan = open && keyIds ? open : planTable(environment, columns, cause)
  return { plan, schema, updates: columns.updates(plan.schema, keyIds) }
}

/** Stores column rules even if no record has used them, since later runs need not repeat them. */
export async function storeRules(environment: SinkEnvironment, table: Table): Promise<void> {
  let notes: readonly string[] = []
  await table.update(() => {
    const columns = new TableColumns(environment, table.name, table.metadata)
    if (!columns.hasUnstoredRules) return []
    notes = columns.ruleNotes
    return columns.updates(columns.schema as TableSchema)
  })
  report(environment, table.name, notes)
}

function report({ context }: SinkEnvironment, name: string, notes: readonly string[]): void {
  for (const note of new Set(notes)) context.log(`${name}: ${note}`, 'WARN')
}

/** The schema that the table needs for the record, and for as many later ones as fit. */
export function planTable(
  environment: SinkEnvironment,
  columns: TableColumns,
  cause: Cause,
  base = columns.schema
): Plan {
  const { record, change } = cause
  if (change.action !== 'write' && columns.isNumbered(record)) return { schema: base as TableSchema, notes: [] }
  if (change.action !== 'write') return planDelete(columns, change, base as TableSchema)

  const sources = [{ change, row: columns.makeRow(record, change) }, ...laterRows(environment, columns, cause)]
  const rows = sources.map(({ row }) => row)
  const isNew = columns.schema === undefined
  const keyPaths = isNew && environment.settings.upserts ? columns.wantedKey(record) : []
  const { schema, notes, backfill } = columns.plan(rows, { base, keyPaths })

  // In Connect a setting may be meant for another table.
  const changes = sources.map(({ change }) => change)
  columns.omitted.checkNewColumns(changes, {
    before: columns.baseline,
    after: schema,
    keyPaths,
    expectsOne: columns.isNewTable && environment.context.hasOneTable === true
  })

  // Otherwise a misspelled name would go unnoticed, and a field that should be excluded would be written.
  const isUsed = (path: string) => sources.some((each) => hasField(each.change, path) || hasField(each.row, path))
  const { rules = new Map() } = columns.options
  const isInMap = (path: string) =>
    [...rules].some(([parent, { kind }]) => kind === 'map' && path.startsWith(`${parent}.`))
  const isUsedInMap = (path: string) => {
    const name = JSON.stringify(path.slice(path.lastIndexOf('.') + 1))
    return isInMap(path) && changes.some((each) => toJson(each).includes(`${name}:`))
  }
  const unused = columns.newRules.filter((path) => rules.has(path) && !isUsed(path) && !isUsedInMap(path))
  const warnings = unused.map((path) => `None of the next records has the field ${path}, which a setting refers to`)
  const allNotes = [...notes, ...columns.ruleNotes, ...warnings]
  return {
    schema: keyPaths.length > 0 ? withKey(schema, keyPaths, environment.advise) : schema,
    notes: allNotes,
    backfill
  }
}

/** A delete changes the table only if it is the first record with a renamed column of the key. */
function planDelete(columns: TableColumns, change: RowChange, base: TableSchema): Plan {
  const unchanged = { schema: base, notes: [] }
  if (!columns.options.formerNames?.size) return unchanged
  try {
    return columns.plan([{ ...change, schema: change.schema && { ...change.schema, isOpen: true } }], { base })
  } catch (error) {
    if (error instanceof DataError) return unchanged
    throw error
  }
}

/** Each schema or key change is handled at its own record, so the lookahead ends there. */
function* laterRows(environment: SinkEnvironment, columns: TableColumns, { record: first, change, later }: Cause) {
  const { settings } = environment
  const firstKey = recordKeyNames(first)
  const firstNames = isObject(change.value) ? Object.keys(change.value) : []

  for (const record of later) {
    try {
      const next = toChange(record, settings)
      if (next?.action !== 'write') continue

      const hasOtherColumns = next.schema !== change.schema || !sameNames(firstNames, Object.keys(Object(next.value)))
      if (columns.readShape(record) !== columns.readShape(first)) return
      if (change.isChange && hasOtherColumns) return
      if (settings.upserts && !sameNames(firstKey, recordKeyNames(record))) return
      yield { change: next, row: columns.makeRow(record, next) }
    } catch (error) {
      if (!(error instanceof DataError)) throw error
    }
  }
}

function withoutKey(schema: TableSchema): TableSchema {
  const ids = schema['identifier-field-ids'] ?? []
  const optional = mapFields(schema, (field) => (hasAnyId(field, ids) ? { ...field, required: false } : field))
  return { ...optional, 'identifier-field-ids': [] }
}

function withKey(schema: TableSchema, paths: readonly string[], advise: Advise): TableSchema {
  const known = columnIds(schema)
  const ids = paths.map((path) => {
    const id = known.get(path)
    const type = id === undefined ? undefined : requireColumn(schema, id).field.type
    const isNested = schema.fields.some((field) => field.name === path && typeof field.type !== 'string')
    if (type === 'float' || type === 'double' || isNested)
      throw new ConfigError(
        `The id column ${path} must have a primitive type other than float and double. To store it as a string, ${advise([COLUMN_SETTING + path, 'string'])}`
      )
    if (id === undefined) throw new DataError(`Field ${path} is an id column, and has no value`)
    return id
  })

  const required = mapFields(schema, (field) => (hasAnyId(field, ids) ? { ...field, required: true } : field))
  return { ...required, 'identifier-field-ids': ids }
}
