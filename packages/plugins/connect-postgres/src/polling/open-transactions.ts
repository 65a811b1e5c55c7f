// The transactions that may still commit a row below a position that is already visible. The views that show them need
// no privilege. docs/internals/connect.md explains the rule.

import type { Database } from '../database.ts'

/** The `application_name` during polls, by which tasks know that they need not wait for each other. */
export const POLLING_APPLICATION = 'odradek-connect-poll'

export type OpenTransaction =
  | { readonly kind: 'running' | 'prepared'; readonly id: string; readonly name: string }
  /** A standby knows only the range of ids in which the primary has open transactions. `end` is exclusive. */
  | { readonly kind: 'primary'; readonly id: string; readonly name: string; readonly end: string }

/**
 * `nextval` and every write hold a RowExclusiveLock, even before the transaction has an id. Autovacuum has no user.
 * `age` counts up to the next id, whereas a snapshot ends at the last completed one.
 */
const OPEN_TRANSACTIONS = `
  SELECT DISTINCT 'running' AS kind, virtualtransaction AS id, 'the transaction of process ' || pid AS name, NULL AS "end"
  FROM pg_locks JOIN pg_stat_activity USING (pid)
  WHERE datname = current_database() AND usesysid IS NOT NULL AND pid <> pg_backend_pid() AND NOT pg_is_in_recovery()
    AND application_name NOT IN ('${POLLING_APPLICATION}', 'pg_dump') AND ($1 OR mode = 'RowExclusiveLock')
  UNION ALL
  SELECT 'prepared', transaction::text, 'the prepared transaction ' || quote_literal(gid), NULL
  FROM pg_prepared_xacts WHERE database = current_database()
  UNION ALL
  SELECT 'primary', oldest::text, 'the transaction ' || oldest || ' of the primary', next::text
  FROM txid_current_snapshot() seen, txid_snapshot_xmin(seen) oldest, txid_snapshot_xmax(seen) unseen,
    LATERAL (SELECT unseen + age((unseen % 4294967296)::text::xid) AS next) assigned
  WHERE pg_is_in_recovery() AND oldest < next`

/** With times, a transaction counts before its first write, because `now()` is the time at which it began. */
export function listOpenTransactions(
  database: Pick<Database, 'objects'>,
  { hasTimes }: { readonly hasTimes: boolean }
): Promise<OpenTransaction[]> {
  return database.objects(OPEN_TRANSACTIONS, [String(hasTimes)])
}

/** Those of the `awaited` transactions that have not ended, according to a later list of `open` ones. */
export function stillOpen({
  awaited,
  open
}: Record<'awaited' | 'open', readonly OpenTransaction[]>): OpenTransaction[] {
  const ids = new Set(awaited.map(({ kind, id }) => `${kind} ${id}`))
  // PREPARE TRANSACTION changes the id, so any prepared transaction may be one that was running.
  const hadRunning = awaited.some(({ kind }) => kind === 'running')
  const primary = awaited.find((transaction) => transaction.kind === 'primary')
  return open.flatMap((transaction): OpenTransaction[] => {
    const { kind, id } = transaction
    if (kind === 'primary')
      return primary && BigInt(id) < BigInt(primary.end) ? [{ ...transaction, end: primary.end }] : []
    return ids.has(`${kind} ${id}`) || (kind === 'prepared' && hadRunning) ? [transaction] : []
  })
}
