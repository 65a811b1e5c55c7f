// Decides what happens when the key of an upsert table changes without a new generation. The table adopts the key only
// on request, and only if it identifies every row. Otherwise rows would overwrite each other, or never be deleted.

import { ConfigError, isChangeEvent, type SinkRecord } from '@odradek/connect'
import { findChangeTime } from '../changes.ts'
import { findColumnAt } from '../columns/headerless/earlier-changes.ts'
import { newTableReason, REKEY_SETTING, RENAME_SETTING } from '../columns/rules.ts'
import { tupleText } from '../data/primitives.ts'
import { columnValue, hasAnyId, requireColumn } from '../data/schema.ts'
import type { Primitive, TableSchema } from '../data/types.ts'
import { readLiveRows } from '../live-rows.ts'
import { TableOffsets } from '../offsets.ts'
import type { SinkEnvironment } from '../sink-environment.ts'
import { branchHead } from '../table/metadata.ts'
import type { Table } from '../table/table.ts'
import { columnIds, recordKeyNames, type TableColumns } from '../table-columns.ts'
import { type KeyChange, sameNames } from './source-watch.ts'

const ID_COLUMNS = 'iceberg.tables.default-id-columns'
/** The maximum number of keys that a uniqueness check holds in memory. */
export const COMPARED_ROWS_MAX = 2_000_000
const listed = (names: readonly string[]): string => (names.length === 0 ? 'none' : `(${names.join(', ')})`)

/** The ids of the table's new key, or undefined if it keeps its key. `schema` is the one that takes the record. */
export async function findNewKey(
  environment: SinkEnvironment,
  table: Table,
  { columns, schema }: { columns: TableColumns; schema: TableSchema },
  { record, before, followsLoss }: KeyChange
): Promise<readonly number[] | undefined> {
  const { settings, advise } = environment
  const { idColumns } = settings.forTable(table.name)
  const [oldIds, newIds] = [columnIds(columns.schema as TableSchema), columnIds(schema)]
  const ownNames = [...oldIds].filter(([, id]) => columns.ownKeyIds.includes(id)).map(([path]) => path)
  const tableKey = ownNames.length > 0 ? ownNames : idColumns.length > 0 ? idColumns : (before ?? [])
  const after = recordKeyNames(record)

  // A key that was chosen independently of the record key stays. Without a history, only a wider key is detectable.
  const hasGrown = idColumns.length === 0 && tableKey.length > 0 && tableKey.every((name) => after.includes(name))
  const followsRecords = before === undefined ? hasGrown : sameNames(before, tableKey)
  // A record may be from before a rename.
  const evidence = { changedAtMs: findChangeTime(record), hasRow: record.value !== null }
  const findId = (name: string) => findColumnAt(schema, name, evidence)?.id ?? newIds.get(name)
  const isRenamed =
    after.length === tableKey.length &&
    tableKey.every((name) => after.some((other) => findId(other) === oldIds.get(name)))
  if (!followsRecords || isRenamed) return undefined

  const change = `The key of the records has changed from ${listed(tableKey)} to ${listed(after)}`
  const startAgain = `write a new table from a new snapshot in a new topic`
  const wanted = idColumns.length > 0 ? idColumns : after
  const rekey = [REKEY_SETTING, 'true'] as const
  const isAllowed = settings[REKEY_SETTING] || (idColumns.length > 0 && sameNames(idColumns, after))

  if (wanted.length === 0)
    throw new ConfigError(
      `${change}. If ${listed(tableKey)} is still unique, ${advise(rekey, [ID_COLUMNS, tableKey.join()])}`
    )
  if (sameNames(wanted, tableKey)) {
    // This run's option approved the loss of the key, not its replacement.
    if (isAllowed && !followsLoss) return undefined
    const keep = isAllowed ? 'start again with the same settings' : advise(rekey)
    const follow =
      after.length === 0 ? '' : `To follow it, ${advise([ID_COLUMNS, after.join()])} in place of the current one. `
    throw new ConfigError(`${change}. ${follow}Only if ${listed(tableKey)} is still unique, ${keep}`)
  }

  const lacking = await findLackingColumn(environment, table, schema, wanted)
  if (lacking !== undefined) {
    const gone = tableKey.filter((name) => !after.includes(name))
    const hasOtherName = [...(settings.columnOptions.formerNames?.values() ?? [])].includes(gone[0])
    const mayBeRenamed = gone.length === 1 && !oldIds.has(lacking) && !hasOtherName
    const rename = mayBeRenamed
      ? `If ${gone[0]} was renamed, ${advise([RENAME_SETTING + gone[0], lacking])}. Otherwise`
      : 'So'
    throw new ConfigError(
      `${change}, and rows of ${table.name} have no value in ${lacking}. ${rename} ${startAgain}`,
      newTableReason()
    )
  }

  // A record of another key is in another partition of the topic, so it may be older than its row in the table.
  const latestMs = new TableOffsets(table, settings).latestMsBeside({
    ...record,
    topic: record.originalTopic ?? record.topic
  })
  const isLate = (record.timestamp ?? latestMs) < latestMs
  if (isLate)
    throw new ConfigError(
      `${change}, but ${table.name} has later records of other partitions. So ${startAgain}`,
      newTableReason()
    )

  // A database's key is unique, and so is one that extends the table's.
  const wantedIds = wanted.map((path) => newIds.get(path) as number)
  const isUnique = isChangeEvent(record.value) || tableKey.every((name) => wanted.includes(name))
  const obstacle = isUnique ? undefined : await findEqualKeys(readKeys(environment, table, schema, wantedIds))
  if (obstacle !== undefined) {
    const keep = advise(rekey, [ID_COLUMNS, tableKey.join()])
    throw new ConfigError(
      `${change}, but in ${table.name} ${obstacle} in ${listed(wanted)}. To keep ${listed(tableKey)}, ${keep}`
    )
  }

  if (!isAllowed) throw new ConfigError(`${change}. To continue with that key in ${table.name}, ${advise(rekey)}`)
  return wantedIds
}

/** Why the keys are not known to be unique, as a clause for a message. Undefined if they are unique. */
export async function findEqualKeys(
  rows: AsyncIterable<(Primitive | null)[]>,
  rowsMax = COMPARED_ROWS_MAX
): Promise<string | undefined> {
  const keys = new Set<string>()
  for await (const values of rows) {
    const text = tupleText(values)
    if (keys.has(text)) return 'several rows have the same values'
    if (keys.add(text).size > rowsMax) return 'there are too many rows to check for duplicates'
  }
  return undefined
}

/**
 * The field ids of the configured key, or of the key that an append-only table gets with its first upsert. Undefined if
 * that is the table's current key under a new name.
 */
export async function findGivenKey(
  environment: SinkEnvironment,
  table: Table,
  { columns, schema }: { columns: TableColumns; schema: TableSchema },
  record: SinkRecord
): Promise<readonly number[] | undefined> {
  const { settings, advise } = environment
  const { ownKeyIds } = columns
  const [wanted, ids] = [columns.wantedKey(record), columnIds(schema)]
  const wantedIds = wanted.map((path) => {
    const id = ids.get(path)
    if (id === undefined) throw new ConfigError(`The table ${table.name} has no plain column ${path} for its key`)
    return id
  })
  const extendsOwn = ownKeyIds.length > 0 && ownKeyIds.every((id) => wantedIds.includes(id))
  if (extendsOwn && wantedIds.length === ownKeyIds.length) return undefined

  const ownNames = [...ids].filter(([, id]) => ownKeyIds.includes(id)).map(([path]) => path)
  const own = `${table.name} has ${ownNames.length > 0 ? `the key ${listed(ownNames)}` : 'been written without a key'}`
  const refuse = (reason: string): never => {
    const newTable = `To read the topic into a new table, ${advise(['iceberg.tables', 'NEW_TABLE'])}`
    throw new ConfigError(`${own}, and cannot get the key ${listed(wanted)}: ${reason}. ${newTable}`, newTableReason())
  }

  const lacking = await findLackingColumn(environment, table, schema, wanted)
  if (lacking !== undefined) refuse(`rows have no value in ${lacking}`)
  if (extendsOwn) return wantedIds

  const obstacle = await findEqualKeys(readKeys(environment, table, schema, wantedIds))
  if (obstacle !== undefined) refuse(`${obstacle} there`)

  // A command line from before a change of the key would undo it.
  if (columns.isRekeyed && !settings[REKEY_SETTING])
    throw new ConfigError(`${own}. To continue with ${listed(wanted)} instead, ${advise([REKEY_SETTING, 'true'])}`)
  return wantedIds
}

/** The first of the new key's columns in which a row of the table has no value. */
async function findLackingColumn(
  environment: SinkEnvironment,
  table: Table,
  schema: TableSchema,
  paths: readonly string[]
): Promise<string | undefined> {
  const ids = columnIds(schema)
  const unknown = paths.find((path) => !ids.has(path))
  if (unknown !== undefined) return unknown

  const wantedIds = paths.map((path) => ids.get(path) as number)
  for await (const values of readKeys(environment, table, schema, wantedIds)) {
    if (values.includes(null)) return paths[values.indexOf(null)]
  }
  return undefined
}

/** The values that each row of the table has in these columns. */
export async function* readKeys(
  environment: SinkEnvironment,
  table: Table,
  schema: TableSchema,
  wantedIds: readonly number[]
): AsyncGenerator<(Primitive | null)[]> {
  const narrow = { ...schema, fields: schema.fields.filter((field) => hasAnyId(field, wantedIds)) }
  const wanted = wantedIds.map((id) => requireColumn(narrow, id))
  const head = branchHead(table.metadata, environment.settings.forTable(table.name).branch)

  for await (const row of readLiveRows(environment, table, head, narrow))
    yield wanted.map((column) => columnValue(row, column))
}
