// Checks whether a table still contains the sink's last change. A table that was moved or fully copied does, and one
// that was restored from an earlier backup does not. Only a digest of the change is stored, to keep row values out of
// the worker's offset store.

import { type Database, quoteName, type Text } from '../database.ts'
import { type FittedRow, inTransaction } from './sink-tables.ts'

/**
 * These settings make values print identically on every server. The search scans the whole table, so it has a timeout.
 */
const SETTINGS = `
  SET LOCAL DateStyle = 'ISO'; SET LOCAL IntervalStyle = 'iso_8601'; SET LOCAL bytea_output = 'hex';
  SET LOCAL extra_float_digits = 3; SET LOCAL statement_timeout = '30s'`

export interface Change {
  readonly row: FittedRow
  /** As SQL spells them, for each value of the row. */
  readonly types: readonly string[]
}

export type ChangeDigest = {
  readonly columns: string[]
  readonly types: string[]
  readonly digest: string
  readonly isDelete: boolean
}

/** The changes of one table that are kept in memory. */
export const RECENT_CHANGES = 20

/** The last of the recent changes. A backup may be older than a deleted row, so a delete comes with the last write. */
export async function digestLastChanges(database: Database, recent: readonly Change[]): Promise<ChangeDigest[]> {
  const digests: ChangeDigest[] = []
  const deletedKeys = new Set<string>()

  for (const change of recent.toReversed()) {
    // A truncate identifies no row, and an update may have matched none.
    const { action, key, values } = change.row
    if (action === 'truncate' || action === 'update' || key.join() !== recent.at(-1)?.row.key.join()) break

    const keyText = JSON.stringify(values.slice(0, key.length))
    const isKeptWrite = action !== 'delete' && !deletedKeys.has(keyText)
    if (isKeptWrite || digests.length === 0) digests.push(await digestChange(database, change))
    if (isKeptWrite) break
    deletedKeys.add(keyText)
  }
  return digests
}

async function digestChange(database: Database, { row, types }: Change): Promise<ChangeDigest> {
  const values = types.map((type, i) => `$${i + 1}::${type}`)
  const digest = await selectValue(database, `SELECT ${digestSql(values)}`, row.values)
  const columns = [...row.key, ...row.others]
  return { columns, types: [...types], digest: String(digest), isDelete: row.action === 'delete' }
}

/** Whether the written row is missing, or the deleted one is back. */
export async function lacksChange(database: Database, table: string, change: ChangeDigest): Promise<boolean> {
  const values = change.columns.map((name, i) => `${quoteName(name)}::${change.types[i]}`)
  const search = `SELECT EXISTS (SELECT FROM ${table} WHERE ${digestSql(values)} = $1)`
  const hasRow = (await selectValue(database, search, [change.digest])) === 't'
  return hasRow === change.isDelete
}

const digestSql = (values: readonly string[]): string =>
  `encode(sha256(convert_to(ROW(${values.join()})::text, 'UTF8')), 'base64')`

function selectValue(database: Database, query: string, values: readonly Text[]): Promise<Text> {
  return inTransaction(database, async () => {
    await database.query(SETTINGS)
    const [[value]] = await database.query(query, values)
    return value
  })
}
