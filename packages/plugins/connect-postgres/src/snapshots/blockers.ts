// Finds the transactions that a snapshot has to wait for, and describes them for the user.

import type { Database } from '../database.ts'
import type { Position, SnapshotRequest } from '../position.ts'
import type { Session } from '../session.ts'
import { listTables } from '../tables/state.ts'

export const WAIT_REPORT_MS = 30_000
const LOCKS = `WITH RECURSIVE tree (id) AS (SELECT $1::oid UNION SELECT inhrelid FROM pg_inherits JOIN tree ON inhparent = id),
    locks AS (SELECT * FROM pg_locks)
  SELECT virtualtransaction, pid, (SELECT transactionid FROM locks own WHERE own.virtualtransaction = held.virtualtransaction
    AND locktype = 'transactionid' AND mode = 'ExclusiveLock' ORDER BY age(transactionid) DESC LIMIT 1)
  FROM locks held JOIN tree ON relation = id
  WHERE database = (SELECT oid FROM pg_database WHERE datname = current_database())`
/** The oldest running transaction, and the next id. Running transactions can lie beyond xmax, and age() counts them. */
const STANDBY_IDS = `SELECT txid_snapshot_xmin(seen), upper + age((upper % 4294967296)::text::xid)
  FROM txid_current_snapshot() seen, txid_snapshot_xmax(seen) upper WHERE pg_is_in_recovery()`

/** A prepared transaction has no process, and a transaction has no id before its first write. */
const describeHolder = ([, pid, id]: readonly (string | null)[]): string =>
  `${id === null ? 'the transaction' : `transaction ${id}`} ${pid === null ? 'in pg_prepared_xacts' : `of process ${pid}`}`

export async function describeLock(database: Database, tableId: number): Promise<string> {
  const [holder] = await database.query(`${LOCKS} AND mode = 'AccessExclusiveLock' ORDER BY granted DESC, pid`, [
    String(tableId)
  ])
  return `${holder === undefined ? 'a transaction' : describeHolder(holder)}, which is locking the table`
}

/** What the export of a database snapshot waits for. */
export async function describeOldestTransaction(database: Database): Promise<string> {
  const [ids] = await database.query(STANDBY_IDS)
  if (ids !== undefined)
    return ids[0] === ids[1]
      ? 'activity on the primary (run SELECT pg_log_standby_snapshot() there)'
      : `transaction ${BigInt.asUintN(32, BigInt(String(ids[0])))} on the primary`

  const [holder] = await database.query(
    `SELECT virtualtransaction, pid, transactionid FROM pg_locks
     WHERE locktype = 'transactionid' AND mode = 'ExclusiveLock' ORDER BY age(transactionid) DESC LIMIT 1`
  )
  return holder === undefined ? 'open transactions' : describeHolder(holder)
}

/** Logs the blocker, and notes it in the request, where `odradek resnapshot` reads it. */
export function reportWait(
  { warn }: Session,
  position: Position,
  request: SnapshotRequest,
  waitsFor: string
): Position {
  const { tableId } = request
  const [name = `the table with OID ${tableId}`, state] =
    listTables(position.registry).find(([, { shape, isGone }]) => shape.id === tableId && !isGone) ?? []
  const effect =
    state?.generation?.isComplete === false
      ? ', but upsert sinks show the changes of this table only after its snapshot'
      : ''
  warn(`the snapshot of ${name} is waiting for ${waitsFor}. Streaming continues${effect}`)
  if (request.waitsFor === waitsFor) return position
  return { ...position, requests: position.requests.map((one) => (one === request ? { ...one, waitsFor } : one)) }
}

/**
 * The transactions that may have been writing a table at the first check. Their changes may never reach this stream:
 * they can predate the table's publication, or have been delivered before a restart.
 */
export class EarlierWriters {
  readonly #database: Database
  readonly #tableId: number
  #holders: ReadonlySet<string | null> | undefined
  #nextId: bigint | undefined
  #haveEnded = false

  constructor(database: Database, tableId: number) {
    this.#database = database
    this.#tableId = tableId
  }

  /** Describes one that is still running. */
  async find(): Promise<string | undefined> {
    if (this.#haveEnded) return undefined
    const writer = (await this.#findByLock()) ?? (await this.#findOnStandby())
    this.#haveEnded = writer === undefined
    return writer
  }

  /** A writer keeps its table lock until its commit is visible. */
  async #findByLock(): Promise<string | undefined> {
    const all = await this.#database.query(`${LOCKS} AND mode = 'RowExclusiveLock' AND granted ORDER BY pid`, [
      String(this.#tableId)
    ])
    const holders = all.filter(([id]) => this.#holders?.has(id) ?? true)
    this.#holders = new Set(holders.map(([id]) => id))
    return holders.length === 0 ? undefined : `${describeHolder(holders[0])}, which has written to the table`
  }

  /** A standby does not have the locks of writers, so any transaction with an id may be one. */
  async #findOnStandby(): Promise<string | undefined> {
    const [ids] = await this.#database.query(STANDBY_IDS)
    if (ids === undefined) return undefined

    const [oldestId, nextId] = ids.map((id) => BigInt(String(id)))
    this.#nextId ??= nextId
    if (oldestId >= this.#nextId) return undefined
    return `transaction ${BigInt.asUintN(32, oldestId)} on the primary, which may have written to the table`
  }
}
