// The transactions that may still commit a row below a position that is already visible. The views that show them need
// no privilege. docs/internals/connect.md explains the rule.

import type { Database } from '../database.ts'

/** The `application_name` during polls, by which tasks know that they need not wait for each other. */
export const POLLING_APPLICATION = 'odradek-connect-poll'

export type OpenTransaction =
  | { readonly kind: 'running' | 'prepared'; readonly id: string; readonly name: string }
  /** A standby knows only the range of ids in which the primary has open transactions. `end` is exclusive. */
  | { readonly kind: 'primary'; readonly id: string; readonly name: string; readonly end: string }

/** Whether a role, or one that it can become, may write any table, directly or through a function. */
const MAY_WRITE = `EXISTS (SELECT FROM pg_roles r WHERE pg_has_role(login.oid, r.oid, 'MEMBER') AND (
    EXISTS (SELECT FROM pg_class c WHERE relnamespace NOT IN ('pg_catalog'::regnamespace, 'information_schema'::regnamespace)
              AND relpersistence <> 't' AND relkind IN ('r', 'p', 'v', 'm', 'f')
              AND (relowner = r.oid OR has_any_column_privilege(r.oid, c.oid, 'INSERT, UPDATE') OR has_table_privilege(r.oid, c.oid, 'DELETE')))
    OR EXISTS (SELECT FROM pg_proc p WHERE prosecdef AND prorettype <> 'trigger'::regtype AND has_function_privilege(r.oid, p.oid, 'EXECUTE'))))`

/**
 * `nextval` and every write hold a RowExclusiveLock, even before the transaction has an id. Autovacuum has no user.
 * `age` counts up to the next id, whereas a snapshot ends at the last completed one.
 */
const OPEN_TRANSACTIONS = `
  WITH locks AS (SELECT * FROM pg_locks),
    writers AS (SELECT virtualtransaction FROM locks WHERE mode = 'RowExclusiveLock' AND ($2::oid[] IS NULL OR relation = ANY ($2::oid[]))),
    sessions AS (SELECT DISTINCT virtualtransaction, pid, usesysid FROM locks JOIN pg_stat_activity USING (pid)
      WHERE datname = current_database() AND usesysid IS NOT NULL AND pid <> pg_backend_pid() AND NOT pg_is_in_recovery()
        AND application_name NOT IN ('${POLLING_APPLICATION}', 'pg_dump'))
  SELECT 'running' AS kind, virtualtransaction AS id, 'the transaction of process ' || pid AS name, NULL AS "end" FROM sessions
  WHERE virtualtransaction IN (TABLE writers)
    OR $1 AND usesysid IN (SELECT oid FROM (SELECT DISTINCT usesysid AS oid FROM sessions OFFSET 0) login WHERE ${MAY_WRITE})
  UNION ALL
  SELECT 'prepared', transaction::text, 'the prepared transaction ' || quote_literal(gid), NULL
  FROM pg_prepared_xacts WHERE database = current_database() AND ($2::oid[] IS NULL OR NOT EXISTS (
    SELECT FROM locks WHERE transactionid = transaction AND pid IS NULL AND virtualtransaction NOT IN (TABLE writers)))
  UNION ALL
  SELECT 'primary', oldest::text, 'the transaction ' || oldest || ' of the primary', next::text
  FROM txid_current_snapshot() seen, txid_snapshot_xmin(seen) oldest, txid_snapshot_xmax(seen) unseen,
    LATERAL (SELECT unseen + age((unseen % 4294967296)::text::xid) AS next) assigned
  WHERE pg_is_in_recovery() AND oldest < next`

/**
 * With times, a transaction counts before its first write, because `now()` is the time at which it began. With ids, it
 * counts once it has written one of the `relations`, which default to all.
 */
export function listOpenTransactions(
  database: Pick<Database, 'objects'>,
  { hasTimes, relations }: { readonly hasTimes: boolean; readonly relations?: readonly number[] | undefined }
): Promise<OpenTransaction[]> {
  return database.objects(OPEN_TRANSACTIONS, [String(hasTimes), relations === undefined ? null : `{${relations}}`])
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
