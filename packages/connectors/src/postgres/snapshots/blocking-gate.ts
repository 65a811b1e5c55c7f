// Decides when the stream pauses for a blocking snapshot. Its temporary slot waits for all open transactions in the
// cluster, so an attempt has a timeout, and the stream continues until those transactions have ended.

import { ContentionError } from '../database.ts'
import type { Position } from '../position.ts'
import type { Session } from '../session.ts'
import { Snapshot } from './blocking.ts'

const TIMEOUT_MS = 500
/** The timeout doubles, so that overlapping transactions cannot postpone a snapshot forever. */
const TIMEOUT_MS_MAX = 600_000
const CHECK_MS = 500

export class BlockingGate {
  readonly #session: Session
  #timeoutMs = TIMEOUT_MS
  /** After a timeout: the transactions that were open. */
  #awaited: string | null = null
  #checkedMs = Number.NEGATIVE_INFINITY

  constructor(session: Session) {
    this.#session = session
  }

  async isDue({ partial, requests }: Position): Promise<boolean> {
    if (partial === undefined && requests.every(({ isChunked }) => isChunked)) return false
    if (this.#awaited === null) return true

    const { database, world } = this.#session
    if (world.clock.monotonicMs() - this.#checkedMs < CHECK_MS) return false
    this.#checkedMs = world.clock.monotonicMs()
    const open = await database.query('SELECT 1 FROM pg_locks WHERE transactionid::text = ANY ($1)', [this.#awaited])
    if (open.length === 0) this.#awaited = null
    return open.length === 0
  }

  /** Undefined if open transactions prevent the snapshot for now. */
  async begin(position: Position): Promise<Snapshot | undefined> {
    const { database, context, guard } = this.#session
    try {
      const snapshot = await Snapshot.begin(this.#session, position, this.#timeoutMs)
      this.#timeoutMs = TIMEOUT_MS
      return snapshot
    } catch (error) {
      if (!(error instanceof ContentionError)) throw error
      await Promise.all([guard.disarm(), database.query('ROLLBACK')])
      const [[open]] = await database.query(
        "SELECT array_agg(transactionid::text) FROM pg_locks WHERE locktype = 'transactionid'"
      )
      this.#awaited = open
      this.#timeoutMs = Math.min(2 * this.#timeoutMs, TIMEOUT_MS_MAX)
      context.log('a blocking snapshot is waiting for open transactions to end. Streaming continues')
      return undefined
    }
  }
}
