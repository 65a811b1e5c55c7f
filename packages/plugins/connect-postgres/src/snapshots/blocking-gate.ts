// Decides when the stream pauses for a blocking snapshot: only once its export no longer waits for any transaction.

import { ContentionError } from '../database.ts'
import type { Position } from '../position.ts'
import type { Session } from '../session.ts'
import { describeOldestTransaction, reportWait, WAIT_REPORT_MS } from './blockers.ts'
import { Snapshot } from './blocking.ts'
import { SnapshotExport } from './export.ts'

const LOCK_TIMEOUT_MS = 500
const RETRY_MS = 2000

export class BlockingGate {
  readonly #session: Session
  #export: SnapshotExport | undefined
  /** Set while the export waits. */
  #reportDueMs: number | undefined
  #dueMs: number

  constructor(session: Session) {
    this.#session = session
    this.#dueMs = session.world.clock.monotonicMs() + session.guard.backoffMs
  }

  /** If false, the messages that the stream has received so far precede the snapshot. */
  async isDue({ partial, requests }: Position): Promise<boolean> {
    const { world, context } = this.#session
    if (partial === undefined && requests.every(({ isChunked }) => isChunked)) {
      await this.close()
      return false
    }
    if (world.clock.monotonicMs() < this.#dueMs) return false

    this.#export ??= await SnapshotExport.start(this.#session)
    if (!(await this.#export.isWaiting())) return true
    if (this.#reportDueMs === undefined)
      context.log('a blocking snapshot is waiting for open transactions to end. Streaming continues')
    this.#reportDueMs ??= world.clock.monotonicMs() + WAIT_REPORT_MS
    return false
  }

  async reportWaits(start: Position): Promise<Position> {
    const session = this.#session
    const nowMs = session.world.clock.monotonicMs()
    if (this.#reportDueMs === undefined || nowMs < this.#reportDueMs) return start

    this.#reportDueMs = nowMs + WAIT_REPORT_MS
    const blocker = await describeOldestTransaction(session.database)
    return start.requests
      .filter(({ isChunked }) => !isChunked)
      .reduce((position, request) => reportWait(session, position, request, blocker), start)
  }

  /** Undefined if no snapshot is due, or if it must be retried. */
  async begin(position: Position): Promise<Snapshot | undefined> {
    if (!(await this.isDue(position)) || this.#export === undefined) return undefined

    const { database, guard, world } = this.#session
    const exported = this.#export
    this.#export = undefined
    this.#reportDueMs = undefined
    try {
      const lsn = await exported.open()
      if (lsn < position.lsn || (lsn === position.lsn && position.changes > 0))
        throw new ContentionError('the stream has passed the snapshot')

      await database.query(`SET LOCAL lock_timeout = ${LOCK_TIMEOUT_MS}`)
      const snapshot = await Snapshot.begin(this.#session, position, lsn)
      await database.query('SET LOCAL lock_timeout TO DEFAULT')
      return snapshot
    } catch (error) {
      if (!(error instanceof ContentionError)) throw error
      await Promise.all([guard.disarm(), database.query('ROLLBACK')])
      this.#dueMs = world.clock.monotonicMs() + RETRY_MS
      return undefined
    }
  }

  async close(): Promise<void> {
    await this.#export?.close()
    this.#reportDueMs = undefined
    this.#export = undefined
  }
}
