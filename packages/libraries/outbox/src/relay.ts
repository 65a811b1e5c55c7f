// Moves committed rows to Kafka. Every instance runs a relay, and the one with the lease works. See
// docs/internals/outbox.md for the protocol.
//
// A term is the time of one lease and one producer. Any failure that no row explains ends the term, and the next one
// asks Kafka what was sent. So there is one recovery path for errors, crashes and takeovers.
import { OdradekError } from '@odradek/base'
import { linked, type Waiter } from '@odradek/client/internal'
import { ErrorCode } from '@odradek/protocol'
import { hasErrorCode } from '@odradek/queue/internal'
import { endsWithin, sleep, unlessAborted } from '@odradek/world'
import { Alarm } from './alarm.ts'
import type { Database } from './database.ts'
import type { History } from './history.ts'
import { type Batch, type BlockedTopic, Lease, type Refusal, type Row } from './lease.ts'
import {
  INITIAL_PACE,
  lingerMs,
  type Pace,
  paceAfterFailure,
  paceAfterRejectedTimeout,
  paceAfterSuccess
} from './pace.ts'
import { isRefusal, Publisher, type PublisherHost } from './publisher.ts'
import { retryFullQueues, retryTopic } from './refused.ts'
import { findRefused, type Rejection, sortOut } from './screening.ts'

export interface RelayHost extends PublisherHost {
  readonly database: Database
  readonly notify: boolean
  readonly failures: Waiter
  readonly history: History
}

export const LOGGER = 'odradek.postgres.Outbox'

const STANDBY_MS = 250
const QUIET_CHECKS = 20
const RENEW_MS = 1000
const PROBE_MS = 5000
/** How long a stopping relay may take to finish its batch. */
const STOP_MS = 3000
/** A term ends after this many rejected batches in a row for which no row was parked. */
const REJECTIONS_MAX = 3

/** What failures have taught the relay. It outlasts a term, so that the next one does not repeat the same attempt. */
interface Lessons {
  pace: Pace
  /** The topics whose rows are screened before they are sent, until a screening finds nothing. */
  readonly suspects: Set<string>
}

/** Rejects only if the tables are wrong when the database is first reached. */
export async function runRelay(host: RelayHost, signal: AbortSignal): Promise<void> {
  const { database, failures } = host
  const { world } = database
  let hasSeenTables = false
  let standbyChecks = 0
  const lessons: Lessons = { pace: INITIAL_PACE, suspects: new Set() }
  while (!signal.aborted) {
    let pauseMs = STANDBY_MS
    try {
      const attempt = async (): Promise<void> => {
        const lease = await Lease.acquire(database, host.history)
        hasSeenTables = true
        if (lease !== undefined) await new Term(host, lease, lessons, signal).run()
        // Instances that all fail take turns, so one check without the lease does not show that the failure is over.
        else if (++standbyChecks >= QUIET_CHECKS) failures.end()
      }
      const running = attempt()
      await unlessAborted(running, signal).catch(() => endsWithin(world, running, STOP_MS))
    } catch (error) {
      if (!hasSeenTables && error instanceof OdradekError && error.code === 'OUTBOX_SCHEMA_MISMATCH') throw error
      if (hasErrorCode(error, ErrorCode.INVALID_TRANSACTION_TIMEOUT))
        lessons.pace = paceAfterRejectedTimeout(lessons.pace)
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
  readonly #lessons: Lessons
  /** The topics that have had a row for a missing partition. A write would wait for that partition. */
  readonly #misplacing = new Set<string>()
  #rejections = 0

  constructor(host: RelayHost, lease: Lease, lessons: Lessons, signal: AbortSignal) {
    const { world, pool } = host.database
    this.#host = host
    this.#lease = lease
    this.#lessons = lessons
    const isPatient = world.clock.monotonicMs() < lessons.pace.patientUntilMs
    this.#publisher = new Publisher(host, lease.name, isPatient ? lessons.pace.patienceMs : undefined)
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
    void this.#repeat(PROBE_MS, async () => {
      if (this.#lease.mayHaveParked && (await retryFullQueues(this.#host.database)) > 0) this.#end.controller.abort()
    })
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
    const batchId = await this.#publisher.takeOver()
    await this.#host.history.check(batchId)
    const blocked = await this.#lease.recover(batchId)
    if (blocked === undefined) this.#end.controller.abort()
    for (const each of blocked ?? []) this.#blocked.set(each.topic, each)
  }

  async #drain(): Promise<void> {
    const { clock } = this.#host.database.world
    const lessons = this.#lessons
    while (!this.#isOver) {
      const startMs = clock.monotonicMs()
      const measure = (rows: readonly Row[]) => ({
        rowBytes: rows.map((row) => row.bytes),
        startMs,
        endMs: clock.monotonicMs()
      })
      let batch: Batch | undefined
      try {
        batch = await this.#lease.claim(this.#sent, lessons.pace.bytesMax, [...this.#blocked.values()])
        if (batch === undefined) return

        this.#sent = undefined
        await this.#send(batch)
        lessons.pace = paceAfterSuccess(lessons.pace, measure(batch.rows))
      } catch (error) {
        lessons.pace = paceAfterFailure(lessons.pace, measure(batch?.rows ?? []))
        throw error
      }

      if (this.#sent !== undefined || !batch.isBusy) this.#host.failures.end()
      await (batch.isBusy ? this.#linger() : this.#awaitRows())
    }
  }

  async #linger(): Promise<void> {
    if (this.#sent === undefined) return

    const pauseMs = lingerMs({ rowCount: this.#sent.rows.length, isFull: this.#sent.isFull })
    if (pauseMs > 0) await sleep(this.#host.database.world, pauseMs, this.#end.controller.signal).catch(() => {})
  }

  async #awaitRows(): Promise<void> {
    const { clock } = this.#host.database.world
    const startMs = clock.monotonicMs()
    while (!this.#isOver) {
      const isNotified = await this.#alarm.wait(clock.monotonicMs() - startMs)
      if (isNotified || (await this.#lease.hasRows())) return
    }
  }

  /** Unless it sets `#sent`, nothing is committed, and the next claim takes the rows that are not parked again. */
  async #send({ id, rows: claimed, isFull }: Batch): Promise<void> {
    let refused: Map<Row, Refusal>
    try {
      refused = await this.#screen(claimed)
    } catch (error) {
      if (await this.#findUnusable(claimed)) return
      throw error
    }

    const { free: rows, parked } = sortOut(claimed, refused)
    if (parked.size > 0 && !(await this.#park(parked))) return this.#end.controller.abort()
    if (rows.length === 0) return

    const rejection = await this.#publisher.publish({ id, rows })
    if (rejection !== undefined) return this.#findSuspects(rows, rejection)
    this.#sent = { id, rows, isBusy: true, isFull }
    this.#rejections = 0
  }

  async #screen(rows: readonly Row[]): Promise<Map<Row, Refusal>> {
    const refused = new Map<Row, Refusal>()
    for (const row of await this.#publisher.findMisplaced(rows.filter((each) => this.#misplacing.has(each.topic)))) {
      refused.set(row, { code: 'UNKNOWN_TOPIC_OR_PARTITION', message: `There is no partition ${row.partition}` })
    }

    const suspects = rows.filter((row) => this.#lessons.suspects.has(row.topic) && !refused.has(row))
    const found = await findRefused(suspects, async (part) => {
      const rejection = await this.#publisher.trial(part)
      if (rejection === undefined) return undefined

      const { error } = rejection
      if (!isRefusal(error)) throw error
      // The rows of an unusable topic are retried automatically, so they must not count as refused.
      const isAboutToBisect = rejection.refused.size === 0 && part === suspects
      if (isAboutToBisect && (await this.#publisher.findBlocked(part)).length > 0) throw error
      return { ...rejection, error }
    })

    for (const row of suspects) this.#lessons.suspects.delete(row.topic)
    for (const [row, refusal] of found) {
      this.#lessons.suspects.add(row.topic)
      refused.set(row, refusal)
    }
    return refused
  }

  /** Throws if the rows are not the cause. */
  async #findSuspects(rows: readonly Row[], { error, refused }: Rejection): Promise<void> {
    if (refused.size === 0 && (await this.#findUnusable(rows))) return
    if (!isRefusal(error) || ++this.#rejections >= REJECTIONS_MAX) throw error
    for (const row of refused.size > 0 ? refused.keys() : rows) this.#lessons.suspects.add(row.topic)
  }

  /** Resolves to true if the metadata shows another unusable topic, or another topic that lacks a row's partition. */
  async #findUnusable(rows: readonly Row[]): Promise<boolean> {
    const blocked = await this.#publisher.findBlocked(rows).catch(() => undefined)
    if (blocked === undefined) return false

    for (const each of await Promise.all(blocked.map((found) => this.#publisher.explain(found)))) {
      this.#blocked.set(each.topic, each)
      this.#warn(`The outbox keeps the messages for ${each.topic} until it can send them`, each)
    }
    const misplaced = await this.#publisher.findMisplaced(rows.filter((row) => !this.#misplacing.has(row.topic)))
    for (const row of misplaced) this.#misplacing.add(row.topic)
    return blocked.length + misplaced.length > 0
  }

  async #park(rows: ReadonlyMap<Row, Refusal | undefined>): Promise<boolean> {
    if (!(await this.#lease.park(rows))) return false

    this.#rejections = 0
    const refused = [...rows].flatMap(([row, refusal]) => (refusal === undefined ? [] : [{ row, refusal }]))
    for (const [topic, [{ row, refusal }, ...others]] of Map.groupBy(refused, (each) => each.row.topic)) {
      const which =
        others.length === 0
          ? `${row.id} for ${topic}, which stays`
          : `${row.id} and ${others.length} more for ${topic}, which stay`
      this.#warn(`Kafka has refused the message ${which} in the outbox`, refusal)
    }
    return true
  }

  async #probeBlocked(): Promise<void> {
    const targets = [...this.#blocked.values()]
    if (targets.length === 0) return

    // A later deployment may have added or corrected the declaration.
    const declared = await this.#lease.findDeclarations()
    const latest = targets.map((target) => ({ ...target, headers: declared.get(target.topic) ?? target.headers }))
    await Promise.all(latest.map((target) => this.#publisher.tryToCreate(target)))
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
