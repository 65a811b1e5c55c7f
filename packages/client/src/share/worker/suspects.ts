// Jobs that have come back so often that one of them may be killing its workers. A crash costs every locked job a
// delivery, so suspects are fetched one at a time and run one at a time, before all other jobs.
import type { DeliveryBudget } from './group-rules.ts'
import type { Job } from './job.ts'

/** How long a suspect has the worker to itself. It is limited, because an innocent job may take an hour. */
const ALONE_MS = 1000
const LAST_RUN_ALONE_MS = 60_000
/** Suspects wait for the retries of others for one minute in this time, so that many failing jobs stop no worker. */
const PATIENCE_PERIOD_MS = 600_000
const EXCUSES_MAX = 10_000

export class Suspects {
  #waiting: Job[] = []
  #trial: { readonly job: Job; readonly untilMs: number } | undefined
  /** The last suspect that began its last run, and the time from which others have waited for such retries. */
  #inLastRun: Job | undefined
  #patientSinceMs = Number.NEGATIVE_INFINITY
  /** Deliveries that follow a release by this worker, and thus no crash. */
  readonly #excused = new Set<string>()

  get hasWaiting(): boolean {
    return this.#waiting.length > 0
  }

  isOneRunningAlone(nowMs: number): boolean {
    return this.#trial?.job.state === 'running' && nowMs < this.#trial.untilMs
  }

  /** True while the next suspect has to wait, because its crash would take the last run of a job that is retried. */
  awaitsRetry(nowMs: number): boolean {
    const job = this.#inLastRun
    const isRetried = job !== undefined && job.state !== 'finished' && job.error !== undefined
    if (!isRetried) return false

    if (nowMs - this.#patientSinceMs > PATIENCE_PERIOD_MS) this.#patientSinceMs = nowMs
    return nowMs - this.#patientSinceMs < LAST_RUN_ALONE_MS
  }

  excuseNextDelivery(job: Job): void {
    if (this.#excused.size >= EXCUSES_MAX) this.#excused.clear()
    this.#excused.add(deliveryKey(job, job.deliveryCount + 1))
  }

  isSuspect(job: Job, { firstSuspect }: DeliveryBudget): boolean {
    return job.deliveryCount >= firstSuspect && !this.#excused.has(deliveryKey(job, job.deliveryCount))
  }

  add(job: Job): void {
    this.#waiting.push(job)
  }

  /** The suspects that would lose a delivery if the next one killed the worker. */
  behindNext(): Job[] {
    this.#sort()
    return this.#waiting.slice(1)
  }

  takeNext(nowMs: number, { lastRun }: DeliveryBudget): Job | undefined {
    this.#sort()
    const job = this.#waiting.shift()
    if (job === undefined) return undefined

    if (job.deliveryCount === lastRun) this.#inLastRun = job
    this.#trial = { job, untilMs: nowMs + (job.deliveryCount >= lastRun ? LAST_RUN_ALONE_MS : ALONE_MS) }
    return job
  }

  #sort(): void {
    this.#waiting = this.#waiting.filter(({ state }) => state === 'ready').sort(compareSuspects)
  }
}

/**
 * Puts the jobs with the fewest deliveries left first. Among equals the direction changes with each delivery: the jobs
 * that died waiting behind a killer are ahead of it the next time.
 */
function compareSuspects(a: Job, b: Job): number {
  if (a.deliveryCount !== b.deliveryCount) return b.deliveryCount - a.deliveryCount

  const isBefore =
    a.partition.id === b.partition.id ? a.record.offset < b.record.offset : a.partition.id < b.partition.id
  const isForwards = a.deliveryCount % 2 === 1
  return isBefore === isForwards ? -1 : 1
}

function deliveryKey({ partition, record }: Job, deliveryCount: number): string {
  return `${partition.id}/${record.offset}/${deliveryCount}`
}
