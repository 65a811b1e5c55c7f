// The query for TOAST values that the log omits. It reads many rows at once, so that the distance to the database does
// not limit the rate of changes.

import { sqlName, type TableName } from '../catalog.ts'
import { parameters, quoteName, quoteNames } from '../database.ts'

export const RESELECTED_BYTES_MAX: number = 4 << 20
/** A key has at most 32 columns, and a statement at most 65,535 parameters. */
export const RESELECTED_KEYS_MAX = 2000

interface Selection {
  readonly columns: readonly string[]
  readonly key: readonly string[]
  readonly keyCount: number
}

/**
 * The parameters are the keys. The result has one row per key, in their order, and ends early at RESELECTED_BYTES_MAX.
 * A row has the columns and then their size, which is null if the table lacks the key.
 */
export function selectLargeValues(table: TableName, { columns, key, keyCount }: Selection): string {
  // Row 0 gives the parameters their types.
  const types = key.map((name) => `(SELECT ${quoteName(name)} FROM ${sqlName(table)} LIMIT 0)`)
  const keys = Array.from({ length: keyCount }, (_, i) => `(${i + 1}, ${parameters(key.length, i * key.length)})`)
  const sizes = columns.map((name) => `coalesce(octet_length(${quoteName(name)}::text), 0)::bigint`)
  return `SELECT ${quoteNames(columns)}, "odradek.bytes" FROM (
      SELECT found.*, wanted.column1 AS "odradek.index",
        sum("odradek.bytes") OVER (ORDER BY wanted.column1 ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) AS "odradek.before"
      FROM (VALUES (0, ${types}), ${keys}) wanted LEFT JOIN LATERAL (
        SELECT ${quoteNames(columns)}, ${sizes.join(' + ')} AS "odradek.bytes" FROM ${sqlName(table)} candidate
        WHERE (${quoteNames(key)}) = (${key.map((_, i) => `wanted.column${i + 2}`)}) LIMIT 1) found ON true
      WHERE wanted.column1 > 0) sized
    WHERE coalesce("odradek.before", 0) < ${RESELECTED_BYTES_MAX} ORDER BY "odradek.index"`
}
