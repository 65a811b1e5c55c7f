// Notices a table or a server that was put back to an earlier state, while the connector's offsets go on. It writes
// nothing to the database. The evidence is this:
//
//   a table   It has another id or file than in its note, and all its rows are new, as after a restore.
//             The rows that VACUUM FULL and pg_upgrade have moved are older.
//   a server  Its log ends, or its last recovery has ended, before the sink's last transaction.

import type { SinkNotes } from '@odradek/connect'
import { type Database, SqlError } from '../database.ts'

const CACHED_MAX = 10_000
const SERVER = 'server'
const SYSTEM = '(SELECT system_identifier FROM pg_control_system())'

const TABLE_FACTS = `
  SELECT ${SYSTEM} || ':' || c.oid AS id, relfilenode::text AS file,
    (SELECT xmin::text FROM pg_attribute WHERE attrelid = c.oid AND attname = 'ctid') AS "createdBy", c.xmin::text AS "changedBy",
    has_table_privilege(c.oid, 'SELECT') AS "isReadable"
  FROM pg_class c WHERE oid = to_regclass($1) AND relkind IN ('r', 'p')`

const LOG_POSITION = `
  SELECT ${SYSTEM}::text AS system, (pg_current_wal_flush_lsn() - '0/0')::text AS lsn,
    (pg_last_wal_replay_lsn() - '0/0')::text AS "recoveredLsn", extract(epoch FROM pg_postmaster_start_time())::text AS "startedAt",
    (txid_snapshot_xmax(txid_current_snapshot()) % 4294967296)::text AS "nextXid"`

/** ALTER TYPE writes all rows anew. */
const HAS_ALTERED_COLUMN =
  'SELECT EXISTS (SELECT FROM pg_attribute WHERE attrelid = to_regclass($1) AND attnum > 0 AND age(xmin) <= age($2::xid))'

interface TableFacts {
  readonly id: string
  readonly file: string
  /** The transactions that have created the table, and have last changed its entry in the catalog. */
  readonly createdBy: string
  readonly changedBy: string
  readonly isReadable: boolean
}

type TableNote = Pick<TableFacts, 'id' | 'file'> & {
  /** The rows that the sink has written are from transactions before this one. */
  readonly nextXid?: string
}
type LogPosition = {
  readonly system: string
  readonly startedAt: string
  readonly lsn: string
  readonly nextXid: string
  /** Null if the server has started without a recovery. */
  readonly recoveredLsn: string | null
}

interface Options {
  readonly notes: SinkNotes
  /** Throws, unless the loss is accepted. */
  onLoss(cause: string): void
  onEmptied(table: string): void
  warn(message: string): void
}

export class RestoreWatch {
  readonly #options: Options
  /** By table: the note as this task has last seen it. */
  readonly #tables = new Map<string, TableNote>()
  /** The server's log after the last transaction of this task. */
  #position: LogPosition | undefined
  /** The tables that have been written to since the last flush. */
  readonly #written = new Set<string>()

  constructor(options: Options) {
    this.#options = options
  }

  /** For each new connection. */
  async checkServer(database: Database): Promise<void> {
    const earlier = this.#position ?? ((await this.#options.notes.get(SERVER)) as LogPosition | undefined)
    const [present] = earlier === undefined ? [] : await this.#ask<LogPosition>(database, LOG_POSITION)
    if (earlier === undefined || present?.system !== earlier.system) return

    const hasRestarted = present.startedAt !== earlier.startedAt
    if (hasRestarted && BigInt(present.recoveredLsn ?? present.lsn) < BigInt(earlier.lsn))
      this.#options.onLoss('the server has lost transactions, as by a restore or a failover')
  }

  /** Before rows are written to the table. */
  async checkTable(database: Database, table: string): Promise<void> {
    const { notes, onLoss, onEmptied, warn } = this.#options
    const [facts] = await this.#ask<TableFacts>(database, TABLE_FACTS, [table])
    const isAsIn = (note: TableNote | undefined): boolean => note?.id === facts.id && note.file === facts.file
    if (facts === undefined || isAsIn(this.#tables.get(table))) return

    // Another task may have found the table empty, and have written to it since. It stores its note first.
    const { id, file } = facts
    const note = (await notes.get(table)) as TableNote | undefined
    const earlier = isAsIn(note) ? note : (this.#tables.get(table) ?? note)
    const rows = earlier === undefined || isAsIn(earlier) ? 'kept' : await traceRows(database, table, facts, earlier)
    const isRefilled = rows === 'new' && !isAsIn((await notes.get(table)) as TableNote | undefined)

    // New rows in the same table prove no loss: staging, SET LOGGED and pg_repack leave them too.
    if (isRefilled && id === earlier?.id)
      warn(`the table ${table} has only rows that others have written. If they are from a backup, it lacks records`)
    else if (isRefilled) onLoss(`the table ${table} was replaced or filled again, as by the restore of a dump`)
    if (rows === 'none') onEmptied(table)

    if (!isAsIn(note)) await notes.put(table, { id, file })
    if (this.#tables.size === CACHED_MAX) this.#tables.clear()
    this.#tables.set(table, { ...(isAsIn(note) && note), id, file })
  }

  /** Never throws, since a delivery that has failed is written again. */
  async afterCommit(database: Database, tables: Iterable<string>): Promise<void> {
    const [position] = await this.#ask<LogPosition>(database, LOG_POSITION).catch(() => [])
    if (position === undefined) return
    this.#position = position

    for (const table of tables) {
      const note = this.#tables.get(table)
      if (note !== undefined) this.#tables.set(table, { ...note, nextXid: position.nextXid })
      this.#written.add(table)
    }
  }

  /** Before the commit of offsets. */
  async flush(): Promise<void> {
    if (this.#position === undefined || this.#written.size === 0) return
    const { notes } = this.#options
    await notes.put(SERVER, this.#position)

    // A note that another task has written for a later table stays.
    for (const table of this.#written) {
      const [own, stored] = [this.#tables.get(table), await notes.get(table)]
      if (own !== undefined && own.id === stored?.id && own.file === stored.file) await notes.put(table, own)
    }
    this.#written.clear()
  }

  /** A managed server may refuse these functions. */
  async #ask<T>(database: Database, query: string, values: readonly string[] = []): Promise<T[]> {
    try {
      return await database.objects<T>(query, values)
    } catch (error) {
      if (!(error instanceof SqlError)) throw error
      this.#options.warn(`a restore of the database may go unnoticed: ${error.message}`)
      return []
    }
  }
}

/** Whether a table with another id or file than `earlier` has kept rows, has only new ones, or has none. */
async function traceRows(
  database: Database,
  table: string,
  { id, createdBy, changedBy, isReadable }: TableFacts,
  earlier: TableNote
): Promise<'kept' | 'new' | 'none'> {
  const isSameTable = id === earlier.id
  const hasPages = 'SELECT sum(pg_relation_size(relid)) > 0 OR pg_relation_size($1) > 0 FROM pg_partition_tree($1)'
  const [[hasRows]] = isReadable
    ? await database.query(`SELECT EXISTS (SELECT FROM ${table})`)
    : await database.query(hasPages, [table])
  if (hasRows !== 't') return 'none'
  if (!isReadable) return isSameTable ? 'kept' : 'new'

  const since = isSameTable ? (earlier.nextXid ?? changedBy) : createdBy
  const [[hasAlteredColumn]] = await database.query(HAS_ALTERED_COLUMN, [table, since])
  if (isSameTable && hasAlteredColumn === 't') return 'kept'

  const [[hasOlderRow]] = await database.query(`SELECT EXISTS (SELECT FROM ${table} WHERE age(xmin) > age($1::xid))`, [
    since
  ])
  return hasOlderRow === 't' ? 'kept' : 'new'
}
