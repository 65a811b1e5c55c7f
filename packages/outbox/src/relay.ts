// Moves committed rows to Kafka. Every instance runs a relay, and the one with the lease works. See
// docs/internals/outbox.md for the protocol.
//
// A term is the time of one lease and one producer. Any failure that no row explains ends the term, and the next one
// asks Kafka what was sent. So there is one recovery path for errors, crashes and takeovers.
import { OdradekError } from '@odradek/base'
import type { Admin, Kafka, ProducerOptions } from '@odradek/client'
import { linked, type Waiter } from '@odradek/client/internal'
import { endsWithin, sleep, unlessAborted } from '@odradek/world'
import { Alarm } from './alarm.ts'
import { type Database, randomId } from './database.ts'
import { type Batch, type BlockedTopic, Lease, type Refusal, type Row } from './lease.ts'
import { isRefusal, Publisher } from './publisher.ts'
import { retryTopic } from './refused.ts'

export interface RelayHost {
  readonly kafka: Kafka
  readonly admin: Admin
  readonly database: Database
  readonly producer: ProducerOptions
  readonly notify: boolean
  readonly failures: Waiter
}

export const LOGGER = 'odradek.postgres.Outbox'

const BATCH_ROWS_MAX = 500
const STANDBY_MS = 250
const QUIET_CHECKS = 20
const RENEW_MS = 1000
const PROBE_MS = 5000
/** How long a stopping relay may take to finish its batch. */
const STOP_MS = 3000

/** Rejects only if the tables are wrong when the database is first reached. */
export async function runRelay(host: RelayHost, signal: AbortSignal): Promise<void> {
  const { database, failures } = host
  const { world } = database
  let hasSeenTables = false
  let standbyChecks = 0
  while (!signal.aborted) {
    let pauseMs = STANDBY_MS
    try {
      const attempt = async (): Promise<void> => {
        const lease = await Lease.acquire(database)
        hasSeenTables = true
        if (lease !== undefined) await new Term(host, lease, signal).run()
        // Instances that all fail take turns, so one check without the lease does not show that the failure is over.
        else if (++standbyChecks >= QUIET_CHECKS) failures.end()
      }
      const running = attempt()
      await unlessAborted(running, signal).catch(() => endsWithin(world, running, STOP_MS))
    } catch (error) {
      if (!hasSeenTables && error instanceof OdradekError && error.code === 'OUTBOX_SCHEMA_MISMATCH') throw error
      if (!signal.aborted) failures.report(error)
      standbyChecks = 0
      // This is longer than a standby waits, so that another instance gets its turn.
      pauseMs = 2 * STANDBY_MS
    }
    await sleep(world, pauseMs, signal).catch(() => {})
  }
}

class Term {
  readonly #host: RelayHost
  readonly #lease: Lease
  readonly #publisher: Publisher
  readonly #alarm: Alarm
  readonly #end: ReturnType<typeof linked>
  readonly #blocked = new Map<string, BlockedTopic>()
  /** Kafka has committed it, and its rows are not deleted yet. */
  #sent: Batch | undefined
  #rowsMax = BATCH_ROWS_MAX

  constructor(host: RelayHost, lease: Lease, signal: AbortSignal) {
    const { world, pool } = host.database
    this.#host = host
    this.#lease = lease
    this.#publisher = new Publisher(host.kafka, host.admin, lease.name, host.producer)
    this.#alarm = new Alarm(world, host.notify ? pool : undefined)
    this.#end = linked(signal)
    this.#end.controller.signal.addEventListener('abort', () => this.#alarm.close())
  }

  async run(): Promise<void> {
    void this.#repeat(RENEW_MS, async () => {
      void this.#alarm.listen()
      if (!(await this.#lease.renew())) this.#end.controller.abort()
    })
    void this.#repeat(PROBE_MS, () => this.#probeBlocked())
    try {
      if (this.#isOver) return
      void this.#alarm.listen()
      await this.#recover()
      await this.#drain()
    } finally {
      this.#end.controller.abort()
      this.#end.unlink()
      await Promise.allSettled([this.#publisher.close(), this.#lease.release(this.#sent)])
    }
  }

  get #isOver(): boolean {
    return this.#end.controller.signal.aborted
  }

  /** Failures are ignored, because the main loop uses the same servers, and reports them. */
  async #repeat(intervalMs: number, step: () => Promise<void>): Promise<void> {
    while (!this.#isOver) {
      await sleep(this.#host.database.world, intervalMs, this.#end.controller.signal)
        .then(step)
        .catch(() => {})
    }
  }

  /** The lease is checked after the fencing, so any later relay fences this producer before it reads the batch id. */
  async #recover(): Promise<void> {
    const blocked = await this.#lease.recover(await this.#publisher.takeOver())
    if (blocked === undefined) this.#end.controller.abort()
    for (const each of blocked ?? []) this.#blocked.set(each.topic, each)
  }

  async #drain(): Promise<void> {
    while (!this.#isOver) {
      const batch = await this.#lease.claim(this.#sent, this.#rowsMax)
      if (batch === undefined) return

      this.#sent = undefined
      if (batch.rows.length > 0) await this.#send(batch)
      if (this.#sent !== undefined || !batch.isBusy) this.#host.failures.end()
      if (!batch.isBusy) await this.#awaitRows()
    }
  }

  async #awaitRows(): Promise<void> {
    const { clock } = this.#host.database.world
    const startMs = clock.monotonicMs()
    while (!this.#isOver) {
      const isNotified = await this.#alarm.wait(clock.monotonicMs() - startMs)
      if (isNotified || (await this.#lease.hasRows())) return
    }
  }

  async #send(claimed: Batch): Promise<void> {
    const byBlock = Map.groupBy(claimed.rows, (row) => this.#blocked.get(row.topic))
    for (const [blocked, rows] of byBlock) {
      if (blocked !== undefined) await this.#lease.park(rows, blocked)
    }
    const batch = { ...claimed, rows: byBlock.get(undefined) ?? [] }
    if (batch.rows.length === 0) return

    try {
      await this.#publisher.publish(batch)
      this.#sent = batch
      this.#rowsMax = Math.min(2 * this.#rowsMax, BATCH_ROWS_MAX)
    } catch (error) {
      await this.#findCause(batch.rows, error)
    }
  }

  /** Blocks a topic, parks a row, or halves the batch to find that row. Throws if the rows are not the cause. */
  async #findCause(rows: readonly Row[], error: unknown): Promise<void> {
    const blocked = await this.#publisher.findBlocked(rows).catch(() => undefined)
    const misplaced = blocked?.length === 0 ? await this.#publisher.findMisplaced(rows) : []
    const isExplained = blocked !== undefined && blocked.length + misplaced.length > 0
    if (blocked === undefined || !(isExplained || isRefusal(error))) throw error

    await this.#recover()
    if (this.#isOver) return

    for (const each of blocked) {
      this.#blocked.set(each.topic, each)
      this.#warn(`The outbox keeps the messages for ${each.topic} until it can send them`, each)
    }
    for (const row of misplaced) {
      await this.#refuse(row, { code: 'UNKNOWN_TOPIC_OR_PARTITION', message: `There is no partition ${row.partition}` })
    }
    if (isExplained || !isRefusal(error)) return

    this.#rowsMax = Math.ceil(rows.length / 2)
    if (rows.length > 1) return

    // The row is only the cause if a transaction without it succeeds.
    await this.#publisher.publish({ id: randomId(this.#host.database.world), rows: [] })
    await this.#refuse(rows[0], { code: error.code, message: error.message })
  }

  async #refuse(row: Row, refusal: Refusal): Promise<void> {
    await this.#lease.park([row], refusal)
    this.#warn(`Kafka has refused the message ${row.id} for ${row.topic}, which stays in the outbox`, refusal)
  }

  async #probeBlocked(): Promise<void> {
    const targets = [...this.#blocked.values()]
    if (targets.length === 0) return

    await Promise.all(targets.map((target) => this.#publisher.tryToCreate(target)))
    const stillBlocked = new Set((await this.#publisher.findBlocked(targets)).map(({ topic }) => topic))
    for (const { topic } of targets.filter((target) => !stillBlocked.has(target.topic))) {
      await retryTopic(this.#host.database, topic)
      this.#end.controller.abort()
    }
  }

  #warn(fact: string, { message }: Refusal): void {
    this.#host.database.world.logger.log('WARN', LOGGER, `${fact}: ${message}`)
  }
}
