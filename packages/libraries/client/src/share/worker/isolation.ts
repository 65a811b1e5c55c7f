// Isolates suspected poison jobs. A crash counts against every job that the worker is running, so jobs with many
// crashes are fetched one at a time and run one at a time, before all others.
import type { Delivery } from './delivery.ts'

/** How long a job has the worker to itself. The time is limited, because a healthy job may take an hour. */
const ALONE_MS = 1000
const LAST_RUN_ALONE_MS = 60_000
/** From this many crashes on, starting a job suspends fetching, which might acquire a job that is in its last run. */
const CRASHES_TO_SUSPEND_FETCHING = 2

interface Period {
  readonly delivery: Delivery
  readonly untilMs: number
}

export class PoisonJobIsolation {
  #waiting: Delivery[] = []
  #alone: Period | undefined
  #withoutFetching: Period | undefined

  get hasWaiting(): boolean {
    return this.#waiting.length > 0
  }

  isOneRunningAlone(nowMs: number): boolean {
    return this.#alone !== undefined && nowMs < this.#alone.untilMs
  }

  suspendsFetching(nowMs: number): boolean {
    return this.hasWaiting || this.isOneRunningAlone(nowMs) || nowMs < (this.#withoutFetching?.untilMs ?? -Infinity)
  }

  add(delivery: Delivery): void {
    this.#waiting.push(delivery)
  }

  /** In the order in which they will start. */
  listWaiting(): readonly Delivery[] {
    this.#sort()
    return this.#waiting
  }

  takeNext(): Delivery | undefined {
    this.#sort()
    return this.#waiting.shift()
  }

  onStart(delivery: Delivery, nowMs: number, lastRun: number): void {
    const { state, crashes } = delivery.job
    if (state === 'isolated') {
      this.#alone = { delivery, untilMs: nowMs + (crashes + 1 >= lastRun ? LAST_RUN_ALONE_MS : ALONE_MS) }
    } else if (crashes >= CRASHES_TO_SUSPEND_FETCHING) {
      this.#withoutFetching = { delivery, untilMs: nowMs + ALONE_MS }
    }
  }

  /** True if the job was running alone. */
  onEnd(delivery: Delivery): boolean {
    if (this.#withoutFetching?.delivery === delivery) this.#withoutFetching = undefined
    if (this.#alone?.delivery !== delivery) return false

    this.#alone = undefined
    return true
  }

  #sort(): void {
    this.#waiting = this.#waiting.filter(({ job }) => job.state === 'isolated').sort(compareIsolated)
  }
}

/**
 * Puts the jobs with the most crashes first. Among equals, the order reverses with each crash, so that the jobs that
 * were queued behind a poison job precede it the next time.
 */
function compareIsolated(a: Delivery, b: Delivery): number {
  if (a.job.crashes !== b.job.crashes) return b.job.crashes - a.job.crashes

  const isSamePartition = a.lock.partitionId === b.lock.partitionId
  const isBefore = isSamePartition ? a.record.offset < b.record.offset : a.lock.partitionId < b.lock.partitionId
  return isBefore === (a.job.crashes % 2 === 0) ? -1 : 1
}
