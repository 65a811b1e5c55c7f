// Exports a database snapshot in the background. A temporary slot is the only way to learn a snapshot's exact position,
// and its creation waits for all open transactions in the cluster.

import { type Database, SqlError } from '../database.ts'
import { parseLsn } from '../position.ts'
import { connect, type Session } from '../session.ts'
import { describeOldestTransaction, WAIT_REPORT_MS } from './blockers.ts'

const CHECK_MS = 50

export class SnapshotExport {
  readonly #session: Session
  readonly #exporter: Database
  readonly #processId: string
  readonly #slot: ReturnType<Database['query']>
  #isSettled = false
  #wake: () => void = () => undefined

  static async start(session: Session): Promise<SnapshotExport> {
    const exporter = await connect(session, { replication: 'database' })
    try {
      const [[id]] = await exporter.query('SELECT pg_backend_pid()')
      await exporter.query('SET lock_timeout = 0')
      // Frees the slot if the task stops during the wait. Not every version and platform has this setting.
      await exporter.query('SET client_connection_check_interval = 1000').catch((error) => {
        if (!(error instanceof SqlError)) throw error
      })
      return new SnapshotExport(session, exporter, String(id))
    } catch (error) {
      await exporter.close()
      throw error
    }
  }

  private constructor(session: Session, exporter: Database, processId: string) {
    this.#session = session
    this.#exporter = exporter
    this.#processId = processId
    this.#slot = exporter.query(
      `CREATE_REPLICATION_SLOT odradek_${processId} TEMPORARY LOGICAL pgoutput EXPORT_SNAPSHOT`
    )
    const onSettled = (): void => {
      this.#isSettled = true
      this.#wake()
    }
    this.#slot.then(onSettled, onSettled)
  }

  /** False once the export has ended. If true, its position will be after everything that was logged before this call. */
  async isWaiting(): Promise<boolean> {
    const { database } = this.#session
    for (let checks = 1; !this.#isSettled; checks++) {
      const blockers = await database.query('SELECT unnest(pg_blocking_pids($1))', [this.#processId])
      if (blockers.length > 0) return true
      if (this.#isSettled) break

      await this.#wait(CHECK_MS)
      if (checks % (WAIT_REPORT_MS / CHECK_MS) === 0) await this.#reportPause()
    }
    return false
  }

  async #wait(durationMs: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = this.#session.world.timers.schedule(durationMs, resolve)
    this.#wake = resolve
    await promise
    timer.cancel()
  }

  async #reportPause(): Promise<void> {
    const { database, warn } = this.#session
    if (!this.#isSettled)
      warn(
        `a blocking snapshot is waiting for ${await describeOldestTransaction(database)}. No table is streamed meanwhile`
      )
  }

  /** Opens a transaction with the snapshot on the session's connection, and returns its position. */
  async open(): Promise<bigint> {
    try {
      while (!this.#isSettled) {
        await this.#wait(WAIT_REPORT_MS)
        await this.#reportPause()
      }
      const [[, place, name]] = await this.#slot
      await this.#session.database.query(
        `BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET TRANSACTION SNAPSHOT '${name}'`
      )
      return parseLsn(String(place))
    } finally {
      await this.close()
    }
  }

  close(): Promise<void> {
    return this.#exporter.close()
  }
}
