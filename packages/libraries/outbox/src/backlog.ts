// Reports the oldest unsent row and the refused rows, in `kafka.health()`, the log and the metrics. Every instance that
// runs a relay does so, because the one with the lease may be the one that is stuck.
import type { WorkTracker } from '@odradek/client/internal'
import { MetricsSnapshot } from '@odradek/client/internal'
import { sleep } from '@odradek/world'
import { type Database, runScript, transaction } from './database.ts'
import { LOGGER } from './relay.ts'
import { SCAN_MS, scanPauseMs } from './scans.ts'

const INTERVAL_MS = 2000
const LISTED_AFTER_MS = 1000
const PARKED_MAX = 10_000

const age = (isParked: boolean): string => `coalesce((SELECT 1000 * extract(epoch FROM clock_timestamp() - created_at)
  FROM odradek_outbox WHERE is_parked = ${isParked} ORDER BY position LIMIT 1), 0)::text`
const READ = transaction(
  `SELECT 1 AS result, ${age(false)} AS unsent, ${age(true)} AS parked, count(*)::text AS count
  FROM (SELECT FROM odradek_outbox WHERE is_parked LIMIT ${PARKED_MAX}) p`,
  `SELECT ${SCAN_MS} AS result`
)

const UNKNOWN = { unsentMs: Number.NaN, parkedMs: Number.NaN, parked: Number.NaN, pauseMs: 0 }

export class Backlog {
  readonly #database: Database
  #state = UNKNOWN

  constructor(database: Database) {
    this.#database = database
  }

  metrics(): MetricsSnapshot {
    const { unsentMs, parkedMs, parked } = this.#state
    const values = { 'oldest-unsent-age-ms': unsentMs, 'oldest-parked-age-ms': parkedMs, 'parked-messages': parked }
    const common = { group: 'outbox-metrics', tags: {}, isCounter: false }
    return new MetricsSnapshot(Object.entries(values).map(([name, value]) => ({ name, value, ...common })))
  }

  /** Never rejects. The relay reports the failures of the database. */
  async watch(work: WorkTracker, signal: AbortSignal): Promise<void> {
    const common = { cause: 'dependency', loggerName: LOGGER, warnAfterMs: 30_000 } as const
    const unsent = work.waiter({ ...common, kind: 'outbox', message: 'The outbox has unsent messages' })
    const parked = work.waiter({
      ...common,
      kind: 'refused message',
      message: 'The outbox has messages that Kafka has refused: see store.listRefused()'
    })

    while (!signal.aborted) {
      this.#state = await this.#read().catch(() => UNKNOWN)
      const { unsentMs, parkedMs } = this.#state
      if (unsentMs >= LISTED_AFTER_MS) unsent.report(undefined, undefined, unsentMs)
      else unsent.end()
      if (this.#state.parked > 0) parked.report(undefined, undefined, parkedMs)
      else parked.end()
      await sleep(this.#database.world, Math.max(INTERVAL_MS, this.#state.pauseMs), signal).catch(() => {})
    }
    this.#state = UNKNOWN
    unsent.end()
    parked.end()
  }

  async #read(): Promise<typeof UNKNOWN> {
    type Results = [Record<'unsent' | 'parked' | 'count', string>[], { result: string }[]]
    const [[row], [scan]] = await runScript<Results>(this.#database, READ)
    const pauseMs = scanPauseMs(scan.result)
    return { unsentMs: Number(row.unsent), parkedMs: Number(row.parked), parked: Number(row.count), pauseMs }
  }
}
