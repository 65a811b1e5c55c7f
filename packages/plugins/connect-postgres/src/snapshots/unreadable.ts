// The tables that the role may not read, because it lacks a privilege or row security applies to it.
//
// A chunked snapshot request stays in the offset, and is retried while the stream continues. By default, the task fails
// if that takes too long. With `unreadable.tables=pause` it never does, and whatever else a snapshot can replace becomes
// such a request. Only the times of retries and warnings are kept in memory.

import type { Metric, SourceContext } from '@odradek/connect'
import type { World } from '@odradek/world'
import { type Database, quoteName, SqlError } from '../database.ts'
import type { SourceSettings } from '../source-settings.ts'

const RETRY_MAX_MS = 10_000
/** Long enough for a migration that creates a table and then grants access to it. */
const FAILURE_DELAY_MS = 60_000
const WARNING_INTERVAL_MS = 900_000

interface Table {
  readonly id: number
  readonly schema: string
  readonly name: string
}

interface Pause {
  readonly name: string
  readonly sinceMs: number
  readonly retryDueMs: number
  readonly warningDueMs: number
}

/** With `row_security=off`, a policy causes the same error as a missing privilege, instead of hiding rows. */
export const isDenied = (error: unknown): error is SqlError => error instanceof SqlError && error.state === '42501'

/** Returns the error if the role may not read a table. An open transaction stays usable. */
export async function catchDenial<T>(database: Database, read: () => Promise<T>): Promise<T | SqlError> {
  const { isInTransaction } = database
  if (isInTransaction) await database.query('SAVEPOINT reading')
  const result = await read().catch(async (error) => {
    if (!isDenied(error)) throw error
    if (isInTransaction) await database.query('ROLLBACK TO reading')
    return error
  })
  if (isInTransaction) await database.query('RELEASE reading')
  return result
}

function describeDenial({ address }: SourceSettings, table: Table, error: SqlError): string {
  const [role, schema] = [quoteName(address.user), quoteName(table.schema)]
  return `${error.message}. For a missing privilege, run GRANT USAGE ON SCHEMA ${schema} TO ${role}; GRANT SELECT ON ${schema}.${quoteName(table.name)} TO ${role}. For row security, run ALTER ROLE ${role} BYPASSRLS`
}

/** The error that fails the task. */
export const toFailure = (settings: SourceSettings, table: Table, error: SqlError): SqlError =>
  new SqlError(describeDenial(settings, table, error), error.state)

/** Shared by the sessions of a task. */
export class UnreadableTables {
  readonly #clock: World['clock']
  readonly #context: SourceContext
  readonly #settings: SourceSettings
  readonly #pauses = new Map<number, Pause>()

  constructor(world: World, context: SourceContext, settings: SourceSettings) {
    this.#clock = world.clock
    this.#context = context
    this.#settings = settings
  }

  /** Whether the table was denied so recently that it should not be queried. */
  isWaiting(tableId: number): boolean {
    const pause = this.#pauses.get(tableId)
    return pause !== undefined && this.#clock.monotonicMs() < pause.retryDueMs
  }

  /** Throws if the table may not wait any longer. */
  onDenied(table: Table, error: SqlError): void {
    const nowMs = this.#clock.monotonicMs()
    const name = `${table.schema}.${table.name}`
    const { sinceMs = nowMs, warningDueMs = nowMs } = this.#pauses.get(table.id) ?? {}
    if (!this.#settings.pausesUnreadableTables && nowMs - sinceMs >= FAILURE_DELAY_MS)
      throw toFailure(this.#settings, table, error)

    const isWarningDue = nowMs >= warningDueMs
    if (isWarningDue)
      this.#context.log(
        `the table ${name} is paused, and its topic is incomplete until the source can read it. Other tables keep streaming. ${describeDenial(this.#settings, table, error)}`,
        'WARN'
      )
    this.#pauses.set(table.id, {
      name,
      sinceMs,
      retryDueMs: nowMs + Math.min(this.#settings.tablePollMs, RETRY_MAX_MS),
      warningDueMs: isWarningDue ? nowMs + WARNING_INTERVAL_MS : warningDueMs
    })
  }

  onRead(tableId: number): void {
    const pause = this.#pauses.get(tableId)
    if (pause !== undefined) this.#context.log(`the table ${pause.name} can be read, and resumes`)
    this.#pauses.delete(tableId)
  }

  /** Forgets the tables that need no snapshot any more, such as dropped ones. */
  onRequests(requests: readonly { readonly tableId: number }[]): void {
    for (const id of this.#pauses.keys()) {
      if (!requests.some(({ tableId }) => tableId === id)) this.#pauses.delete(id)
    }
  }

  metrics(): Metric[] {
    const nowMs = this.#clock.monotonicMs()
    return Array.from(this.#pauses.values(), ({ name, sinceMs }) => ({
      name: 'odradek_postgres_stalled_seconds',
      labels: { table: name },
      value: (nowMs - sinceMs) / 1000
    }))
  }
}
