// Refills a table that the current transaction has truncated. Inserted rows would be invisible to a REPEATABLE READ
// transaction that began earlier, so it would see an empty table. Rows from COPY FREEZE are visible to every snapshot.
// COPY cannot read from a query, so the rows pass through the worker, one page at a time.

import { type Database, parameters, quoteName, quoteNames, type Text } from '../../database.ts'

const PAGE_ROWS_MAX = 5000
const PAGE_BYTES = 4 << 20

export interface Refill {
  readonly table: string
  readonly staging: string
  readonly key: readonly string[]
  /** By column of the table: the staging column with its values. */
  readonly sources: ReadonlyMap<string, string>
}

const toCsv = (value: Text): string => (value === null ? '' : `"${value.replaceAll('"', '""')}"`)

/** Pages by key, because PostgreSQL refuses FREEZE while a cursor is open. */
export async function copyFrozen(database: Database, { table, staging, key, sources }: Refill): Promise<void> {
  await database.query("SET LOCAL extra_float_digits = 3; SET LOCAL DateStyle = 'ISO'")
  const order = key.map((name) => `staged.${quoteName(name)}`).join()
  const select = `SELECT ${quoteNames([...key, ...sources.values()])} FROM ${staging} staged`
  const copy = `COPY ${table} (${quoteNames([...sources.keys()])}) FROM STDIN (FORMAT csv, FREEZE)`

  let rows = await database.query(`${select} ORDER BY ${order} LIMIT 16`)
  while (rows.length > 0) {
    const page = Buffer.from(rows.map((row) => `${row.slice(key.length).map(toCsv).join()}\n`).join(''))
    await database.copyIn(copy, page)

    const limit = Math.min(PAGE_ROWS_MAX, rows.length * 4, Math.ceil((rows.length * PAGE_BYTES) / page.length))
    rows = await database.query(
      `${select} WHERE (${order}) > (${parameters(key.length)}) ORDER BY ${order} LIMIT ${limit}`,
      rows[rows.length - 1].slice(0, key.length)
    )
  }
}
