// Decides what happens when the records of a table of upserts get another key. The table follows only on request, and only
// if each of its rows can be found by the new key. Otherwise rows would overwrite each other, or stay for ever.

import { ConfigError, type SinkRecord } from '@odradek/connect'
import { REKEY_SETTING, RENAME_SETTING } from './columns/rules.ts'
import { columnValue, hasAnyId, requireColumn } from './data/schema.ts'
import type { TableSchema } from './data/types.ts'
import type { Lake } from './lake.ts'
import { readLiveRows } from './live-rows.ts'
import { TableOffsets } from './offsets.ts'
import { sameNames } from './source-watch.ts'
import { branchHead } from './table/metadata.ts'
import type { Table } from './table/table.ts'
import { columnIds, recordKeyNames, type TableColumns } from './table-columns.ts'

export interface KeyChange {
  readonly record: SinkRecord
  /** The fields of the keys of the earlier records; undefined before the first one with fields. */
  readonly before: readonly string[] | undefined
}

const ID_COLUMNS = 'iceberg.tables.default-id-columns'
const listed = (names: readonly string[]): string => (names.length === 0 ? 'none' : `(${names.join(', ')})`)

/** The ids of the table's new key, or undefined if it keeps its key. `schema` is the one that takes the record. */
export async function findNewKey(
  lake: Lake,
  table: Table,
  { columns, schema }: { columns: TableColumns; schema: TableSchema },
  { record, before }: KeyChange
): Promise<readonly number[] | undefined> {
  const { settings, advise } = lake
  const { idColumns } = settings.forTable(table.name)
  const [oldIds, newIds] = [columnIds(columns.schema as TableSchema), columnIds(schema)]
  const ownNames = [...oldIds].filter(([, id]) => columns.ownKeyIds.includes(id)).map(([path]) => path)
  const tableKey = ownNames.length > 0 ? ownNames : idColumns.length > 0 ? idColumns : (before ?? [])
  const after = recordKeyNames(record)

  // A table whose key was chosen apart from that of the records keeps it. Without a history, only a key that has grown shows.
  const hasGrown = idColumns.length === 0 && tableKey.length > 0 && tableKey.every((name) => after.includes(name))
  const followsRecords = before === undefined ? hasGrown : sameNames(before, tableKey)
  const isRenamed =
    after.length === tableKey.length &&
    tableKey.every((name) => after.some((other) => newIds.get(other) === oldIds.get(name)))
  if (!followsRecords || isRenamed) return undefined

  const change = `The key of the records has changed from ${listed(tableKey)} to ${listed(after)}`
  const startAgain = `write a new table from a new snapshot in a new topic`
  const wanted = idColumns.length > 0 ? idColumns : after
  const rekey = [REKEY_SETTING, 'true'] as const
  const isAllowed = settings[REKEY_SETTING] || (idColumns.length > 0 && sameNames(idColumns, after))

  if (wanted.length === 0)
    throw new ConfigError(
      `${change}. If ${listed(tableKey)} still tells the rows apart, ${advise(rekey, [ID_COLUMNS, tableKey.join()])}`
    )
  if (sameNames(wanted, tableKey)) {
    if (isAllowed) return undefined
    const follow =
      after.length === 0 ? '' : `To follow it, ${advise([ID_COLUMNS, after.join()])} in place of the present one. `
    throw new ConfigError(
      `${change}. ${follow}Only if ${listed(tableKey)} still tells the rows apart, ${advise(rekey)}`
    )
  }

  const lacking = await findLackingColumn(lake, table, schema, wanted)
  if (lacking !== undefined) {
    const gone = tableKey.filter((name) => !after.includes(name))
    const mayBeRenamed = gone.length === 1 && !oldIds.has(lacking)
    const rename = mayBeRenamed
      ? `If ${gone[0]} was renamed, ${advise([RENAME_SETTING + gone[0], lacking])}. Otherwise`
      : 'So'
    throw new ConfigError(`${change}, and rows of ${table.name} have no value in ${lacking}. ${rename} ${startAgain}`)
  }

  // A record of another key is in another partition of the topic, so it may be older than its row in the table.
  const latestMs = new TableOffsets(table, settings).latestMsBeside({
    ...record,
    topic: record.originalTopic ?? record.topic
  })
  const isLate = (record.timestamp ?? latestMs) < latestMs
  if (isLate)
    throw new ConfigError(`${change}, but ${table.name} has later records of other partitions. So ${startAgain}`)

  if (!isAllowed) throw new ConfigError(`${change}. To go on with that key in ${table.name}, ${advise(rekey)}`)
  return wanted.map((path) => newIds.get(path) as number)
}

/** The first of the new key's columns in which a row of the table has no value. */
async function findLackingColumn(
  lake: Lake,
  table: Table,
  schema: TableSchema,
  paths: readonly string[]
): Promise<string | undefined> {
  const ids = columnIds(schema)
  const unknown = paths.find((path) => !ids.has(path))
  if (unknown !== undefined) return unknown

  const wantedIds = paths.map((path) => ids.get(path) as number)
  const narrow = { ...schema, fields: schema.fields.filter((field) => hasAnyId(field, wantedIds)) }
  const wanted = wantedIds.map((id) => requireColumn(narrow, id))
  const head = branchHead(table.metadata, lake.settings.forTable(table.name).branch)

  for await (const row of readLiveRows(lake, table, head, narrow)) {
    const at = wanted.findIndex((column) => columnValue(row, column) === null)
    if (at >= 0) return paths[at]
  }
  return undefined
}
