// Detects a table or a server that was rolled back, while the connector's offsets continue. It writes
// nothing to the database. The evidence is this:
//
//   a table   It has another id or file than in its note, and lacks the sink's last change.
//   a server  Its log ends, or its last recovery has ended, before the sink's last transaction.

import type { SinkNotes } from '@odradek/connect'
import { type Database, SqlError } from '../database.ts'
import { type Change, type ChangeDigest, digestLastChanges, lacksChange, RECENT_CHANGES } from './sink-last-change.ts'
import type { FittedRow, SinkTables } from './sink-tables.ts'

const CACHED_MAX = 10_000
const RECENT_TABLES_MAX = 1000
const SERVER = 'server'
const SYSTEM = '(SELECT system_identifier FROM pg_control_system())'
const STARTED_AT = 'extract(epoch FROM pg_postmaster_start_time())::text AS "startedAt"'

const TABLE_FACTS = `
  SELECT ${SYSTEM} || ':' || c.oid AS id, relfilenode::text AS file, has_table_privilege(c.oid, 'SELECT') AS "isReadable",
    relhasrules OR relrowsecurity OR EXISTS (SELECT FROM pg_trigger WHERE tgrelid = c.oid AND NOT tgisinternal) AS "altersRows",
    ${STARTED_AT}
  FROM pg_class c WHERE oid = to_regclass($1) AND relkind IN ('r', 'p')`

const HAS_PAGES = 'SELECT sum(pg_relation_size(relid)) > 0 OR pg_relation_size($1) > 0 FROM pg_partition_tree($1)'

const LOG_POSITION = `
  SELECT ${SYSTEM}::text AS system, (pg_current_wal_flush_lsn() - '0/0')::text AS lsn,
    (pg_last_wal_replay_lsn() - '0/0')::text AS "recoveredLsn", ${STARTED_AT}`

type TableIdentity = { readonly id: string; readonly file: string }
type TableNote = TableIdentity & { readonly lastChanges?: ChangeDigest[] }

interface TableFacts extends TableIdentity {
  readonly isReadable: boolean
  /** Whether a trigger, a rule or a policy may change or hide what the sink writes. */
  readonly altersRows: boolean
  readonly startedAt: string
}

type LogPosition = {
  readonly system: string
  readonly startedAt: string
  readonly lsn: string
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

const isSame = (a: TableIdentity | undefined, b: TableIdentity): boolean => a?.id === b.id && a.file === b.file

export class RestoreWatch {
  readonly #options: Options
  /** The tables as this task last saw them. */
  readonly #tables = new Map<string, TableIdentity>()
  /** By table: the last changes of this task. */
  readonly #recent = new Map<string, readonly Change[]>()
  /** The tables whose stored notes do not include their latest change. */
  readonly #unnoted = new Set<string>()
  /** The server's WAL position after this task's last transaction. */
  #position: LogPosition | undefined
  /** The start time of the server that passed the last check. A connection to a pooler outlives a server. */
  #checkedStart: string | undefined

  constructor(options: Options) {
    this.#options = options
  }

  /** For each new connection, and when another server responds. */
  async checkServer(database: Database): Promise<void> {
    const earlier = this.#position ?? ((await this.#options.notes.get(SERVER)) as LogPosition | undefined)
    const [present] = earlier === undefined ? [] : await this.#queryIfPermitted<LogPosition>(database, LOG_POSITION)
    if (earlier === undefined || present === undefined) return

    const hasRestarted = present.system === earlier.system && present.startedAt !== earlier.startedAt
    if (hasRestarted && BigInt(present.recoveredLsn ?? present.lsn) < BigInt(earlier.lsn))
      this.#options.onLoss('the server has lost transactions, for example through a restore or a failover')
    this.#checkedStart = present.startedAt
  }

  /** Before rows are written to the table. */
  async checkTable(database: Database, table: string): Promise<void> {
    const [facts] = await this.#queryIfPermitted<TableFacts>(database, TABLE_FACTS, [table])
    if (facts === undefined) return
    if (this.#isUnchecked(facts)) await this.checkServer(database)
    if (isSame(this.#tables.get(table), facts)) return

    const identity = { id: facts.id, file: facts.file }
    const note = await this.#readNote(table)
    const earlier = note ?? this.#tables.get(table)
    if (earlier !== undefined && !isSame(earlier, facts)) await this.#checkRows(database, table, facts, earlier)

    if (!isSame(note, facts)) await this.#options.notes.put(table, identity)
    if (this.#tables.size === CACHED_MAX) this.#tables.clear()
    if (this.#recent.size >= RECENT_TABLES_MAX) this.forgetChanges()
    this.#tables.set(table, identity)
    this.#recent.delete(table)
    this.#unnoted.delete(table)
  }

  /** Never throws, because the worker would then write the committed delivery again. */
  async afterCommit(database: Database, rows: readonly FittedRow[], tables: SinkTables): Promise<void> {
    for (const [table, written] of Map.groupBy(rows, (row) => row.table)) {
      const changes = written.slice(-RECENT_CHANGES).map((row) => ({ row, types: tables.declaredTypes(row) }))
      this.#recent.set(table, [...(this.#recent.get(table) ?? []), ...changes].slice(-RECENT_CHANGES))
      this.#unnoted.add(table)
    }

    const [position] = await this.#queryIfPermitted<LogPosition>(database, LOG_POSITION).catch(() => [])
    if (position !== undefined && !this.#isUnchecked(position)) this.#position = position
  }

  /**
   * Call before offsets are committed. If the server is down, a note is stored without its change, which this task
   * keeps in memory.
   */
  async flush(database: Database | undefined): Promise<void> {
    const { notes } = this.#options
    if (this.#position !== undefined && this.#unnoted.size > 0) await notes.put(SERVER, this.#position)

    for (const table of this.#unnoted) {
      const recent = this.#recent.get(table) ?? []
      const lastChanges = database && (await digestLastChanges(database, recent).catch(() => undefined))
      if (lastChanges !== undefined) this.#unnoted.delete(table)

      // A note that another task has written for a later table stays.
      const identity = this.#tables.get(table)
      if (identity !== undefined && isSame(await this.#readNote(table), identity))
        await notes.put(table, { ...identity, lastChanges: lastChanges ?? [] })
    }
  }

  /** Accepts the table as it is, before and after the sink itself replaces its rows. */
  async accept(database: Database, table: string): Promise<void> {
    const [facts] = await this.#queryIfPermitted<TableFacts>(database, TABLE_FACTS, [table])
    if (facts !== undefined) await this.#options.notes.put(table, { id: facts.id, file: facts.file })
    for (const known of [this.#tables, this.#recent, this.#unnoted]) known.delete(table)
  }

  /** Another task may change these rows from now on. */
  forgetChanges(): void {
    this.#recent.clear()
  }

  #isUnchecked({ startedAt }: { startedAt: string }): boolean {
    const checked = this.#checkedStart ?? this.#position?.startedAt
    return checked !== undefined && startedAt !== checked
  }

  /** For a table with another id or file than `earlier`. */
  async #checkRows(database: Database, table: string, facts: TableFacts, earlier: TableNote): Promise<void> {
    const { onLoss, onEmptied, warn } = this.#options
    const [[hasRows]] = facts.isReadable
      ? await database.query(`SELECT EXISTS (SELECT FROM ${table})`)
      : await database.query(HAS_PAGES, [table])
    if (hasRows !== 't') return onEmptied(table)

    const isComparable = facts.isReadable && !facts.altersRows
    const isBehind = isComparable && (await this.#lacksLastChange(database, table, earlier))

    // Another task may have found the table empty, and have written to it since. It stores its note first.
    if (isSame(await this.#readNote(table), facts)) return

    // A user's staging table keeps its OID, and is emptied routinely.
    const isReplaced = facts.id !== earlier.id
    if (isReplaced && isBehind) onLoss(`the table ${table} was replaced by one that lacks the sink's last change`)
    else if (isReplaced) warn(`the table ${table} was replaced. If it is from an older backup, it lacks records`)
    else if (isBehind)
      warn(`the table ${table} was rewritten, and lacks the sink's last change. It may lack others too`)
  }

  /** False if the table has other columns, or is too large to search. */
  async #lacksLastChange(database: Database, table: string, note: TableNote): Promise<boolean> {
    const own = this.#unnoted.has(table) ? (this.#recent.get(table) ?? []) : undefined
    try {
      const changes = own === undefined ? (note.lastChanges ?? []) : await digestLastChanges(database, own)
      for (const change of changes) {
        if (await lacksChange(database, table, change)) return true
      }
      return false
    } catch {
      // A lost connection fails here, so that the next delivery searches again.
      await database.query('SELECT')
      return false
    }
  }

  async #readNote(table: string): Promise<TableNote | undefined> {
    return (await this.#options.notes.get(table)) as TableNote | undefined
  }

  /** A managed server may deny access to these functions. */
  async #queryIfPermitted<T>(database: Database, query: string, values: readonly string[] = []): Promise<T[]> {
    try {
      return await database.objects<T>(query, values)
    } catch (error) {
      if (!(error instanceof SqlError)) throw error
      this.#options.warn(`a restore of the database may go unnoticed: ${error.message}`)
      return []
    }
  }
}
