// The context of the source. A session lasts until its connections are lost.

import type { ConnectHeader, ConnectObject, SourceContext } from '@odradek/connect'
import { type Access, Database, type ServerSettings, settingsStatement } from './database.ts'
import type { UnreadableTables } from './snapshots/unreadable.ts'
import type { SourceSettings } from './source-settings.ts'
import type { Omission } from './tables/findings.ts'
import type { LoggedWrites } from './tables/logged-writes.ts'

export interface Source extends Access {
  readonly settings: SourceSettings
  readonly context: SourceContext
  readonly version: string
  readonly partition: ConnectObject
  /** The headers of each change. */
  readonly headers: readonly ConnectHeader[]
  /** By topic: the name that it was made from. */
  readonly topicOwners: Map<string, string>
  readonly loggedWrites: LoggedWrites
  readonly unreadable: UnreadableTables
  /** Implemented by tables/omissions.ts. */
  readonly omissions: {
    onPoll<P extends { readonly tolerated?: string | undefined }>(position: P, found: readonly Omission[]): P
  }
  /** The last position that the worker has stored, or 0. */
  storedLsn(): bigint
  /** Logs each message once. */
  warn(message: string): void
}

export interface Session extends Source {
  /** The only connection that reads tables. A second one could queue behind DDL that waits for a snapshot. */
  readonly database: Database
  /** Implemented by snapshots/lock-guard.ts. */
  readonly guard: {
    readonly backoffMs: number
    losesProgress: boolean
    arm(): Promise<void>
    disarm(): Promise<void>
    onFinished(): void
  }
  /** As 150004 for 15.4. */
  readonly serverVersion: number
}

/**
 * The text of values must not depend on the defaults of a database or a role, and a policy must not hide rows from a
 * snapshot unnoticed. Compiling the repeated queries of the catalog would take longer than running them.
 */
export const SOURCE_SETTINGS: ServerSettings = {
  DateStyle: 'ISO',
  TimeZone: 'UTC',
  IntervalStyle: 'iso_8601',
  bytea_output: 'hex',
  extra_float_digits: '3',
  client_encoding: 'UTF8',
  row_security: 'off',
  statement_timeout: '0',
  transaction_timeout: '0',
  jit: 'off',
  idle_in_transaction_session_timeout: '0'
}
/** This timeout runs between transactions, so only a session can disable it. */
const STAY_CONNECTED = { idle_session_timeout: '0' }
const IDLE_TIMEOUT = "SELECT setting FROM pg_settings WHERE name = 'idle_session_timeout'"
const PINGS_PER_TIMEOUT = 3

/**
 * A replication connection always has a session to itself. Another one changes its session only if that is so. Behind a
 * pooler, it avoids being idle for too long instead.
 */
export async function connect(access: Access, options: { readonly replication?: 'database' } = {}): Promise<Database> {
  const database = await Database.open(access, options)
  try {
    if (options.replication !== undefined) {
      await database.query(settingsStatement({ ...SOURCE_SETTINGS, ...STAY_CONNECTED }, 'session'))
      return database
    }

    const isOwnSession = `pg_backend_pid() = ${database.announcedProcessId}`
    const applied = await database.query(`${settingsStatement(STAY_CONNECTED, 'session')} AND ${isOwnSession}`)
    const timeoutMs = applied.length > 0 ? 0 : Number((await database.query(IDLE_TIMEOUT))[0]?.[0])
    if (timeoutMs > 0) database.keepAlive(Math.ceil(timeoutMs / PINGS_PER_TIMEOUT))
    database.settings = SOURCE_SETTINGS
    return database
  } catch (error) {
    await database.close()
    throw error
  }
}

export async function withReplication<T>(access: Access, work: (database: Database) => Promise<T>): Promise<T> {
  const database = await connect(access, { replication: 'database' })
  try {
    return await work(database)
  } finally {
    await database.close()
  }
}
