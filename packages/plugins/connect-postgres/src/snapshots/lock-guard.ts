// Ends a snapshot's transaction when another statement waits for one of its locks. Otherwise the application's queries
// would queue behind that statement. The guard runs on timers and its own connection, so it also works during a long
// sort and while the task is paused. A role needs no privilege to terminate its own connections.
//
// The snapshot of a table without a key starts over after yielding. It still yields at once, and retries with a capped
// exponential backoff, which lets a series of migrations pass first.

import { errorText } from '@odradek/base'
import type { Database, Text } from '../database.ts'
import { connect, type Source } from '../session.ts'

const CHECK_MS = 100
const RETRY_MS = 1000
const RESTARTS_BEFORE_WARNING = 5
const BACKOFF_MS = 500
const BACKOFF_MS_MAX = 60_000
/** On a standby, `pg_blocking_pids` returns nothing for the process that replays the WAL, so the locks are compared too. */
const WAITERS = `
  WITH locks AS (SELECT * FROM pg_locks)
  SELECT 1 FROM locks waiting WHERE CASE WHEN NOT granted THEN $1::int = ANY (pg_blocking_pids(pid))
    OR mode = 'AccessExclusiveLock' AND locktype = 'relation' AND pid <> $1::int AND EXISTS (
      SELECT FROM locks held WHERE held.pid = $1::int AND held.granted
        AND held.database = waiting.database AND held.relation = waiting.relation) END LIMIT 1`

const OWN_TRANSACTION = 'SELECT pid, virtualtransaction FROM pg_locks WHERE pid = pg_backend_pid() LIMIT 1'
/** Once the transaction has ended, a pooler may give its process to another client. */
const TERMINATE =
  'SELECT pg_terminate_backend($1) WHERE EXISTS (SELECT FROM pg_locks WHERE pid = $1 AND virtualtransaction = $2)'

export class LockGuard {
  /** Whether the guard has terminated the session's connection. */
  hasYielded: boolean = false
  /** Whether yielding now would discard the work on the current table. */
  losesProgress: boolean = false
  /** Shared by the sessions of a task. */
  readonly #restarts: { count: number }
  readonly #source: Source
  readonly #guarded: Database
  /** The process and the virtual id of the guarded transaction. */
  #transaction: Text[] = []
  #monitor: Database | undefined
  #timer: { cancel(): void } | undefined
  #checking: Promise<void> | undefined
  #isArmed = false

  constructor(source: Source, guarded: Database, restarts: { count: number } = { count: 0 }) {
    this.#restarts = restarts
    this.#source = source
    this.#guarded = guarded
  }

  /** The delay before the next blocking snapshot. */
  get backoffMs(): number {
    return Math.min(BACKOFF_MS * (2 ** this.#restarts.count - 1), BACKOFF_MS_MAX)
  }

  onFinished(): void {
    this.losesProgress = false
    this.#restarts.count = 0
  }

  /** Call within the transaction to guard. */
  async arm(): Promise<void> {
    this.#transaction = (await this.#guarded.query(OWN_TRANSACTION))[0]
    this.#isArmed = true
    this.#schedule(CHECK_MS)
  }

  async disarm(): Promise<void> {
    this.#isArmed = false
    this.#timer?.cancel()
    await this.#checking
  }

  async close(): Promise<void> {
    await this.disarm()
    await this.#monitor?.close()
  }

  #schedule(delayMs: number): void {
    if (!this.#isArmed || this.#source.signal.aborted) return
    this.#timer = this.#source.world.timers.schedule(delayMs, () => {
      this.#checking = this.#check()
    })
  }

  async #check(): Promise<void> {
    const transaction = this.#transaction
    try {
      this.#monitor ??= await connect(this.#source)
      const waiters = await this.#monitor.query(WAITERS, transaction.slice(0, 1))
      if (waiters.length === 0 || !this.#isArmed) return this.#schedule(CHECK_MS)

      if (this.losesProgress && ++this.#restarts.count === RESTARTS_BEFORE_WARNING)
        this.#source.warn(
          'the snapshot of a table without a key keeps starting over, because other statements need its locks. To let it finish, pause DDL and TRUNCATE on the tables that it copies, or add a primary key'
        )
      this.hasYielded = true
      await this.#monitor.query(TERMINATE, transaction)
    } catch (error) {
      if (!this.#source.signal.aborted)
        this.#source.warn(`cannot check whether the snapshot blocks other statements: ${errorText(error)}`)
      await this.#monitor?.close()
      this.#monitor = undefined
      this.#schedule(RETRY_MS)
    }
  }
}
