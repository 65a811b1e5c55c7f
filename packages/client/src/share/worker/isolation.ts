// Jobs that have come back so often that one of them may be killing its workers. A crash costs every locked job a
// delivery, so suspects are fetched one at a time and run one at a time, before all other jobs.
import type { DeliveryBudget } from './group-rules.ts'
import type { Job } from './job.ts'

/** How long a suspect has the worker to itself. It is limited, because an innocent job may take an hour. */
const ALONE_MS = 1000
const LAST_RUN_ALONE_MS = 60_000
/** A job that has lost two deliveries may be a killer, although it is no suspect yet. */
const FIRST_DOUBTFUL = 3
const EXCUSES_MAX = 10_000

interface Trial {
  readonly job: Job
  readonly untilMs: number
}

export class Suspects {
  #waiting: Job[] = []
  #trial: Trial | undefined
  /** The last job that began in a doubtful delivery. */
  #doubtful: Trial | undefined
  /** The jobs that have begun their last run, and have not been spared. */
  #inLastRun: Job[] = []
  /** Deliveries that follow a release by this worker, and thus no crash. */
  readonly #excused = new Set<string>()

  get hasWaiting(): boolean {
    return this.#waiting.length > 0
  }

  isOneRunningAlone(nowMs: number): boolean {
    return isUnderWay(this.#trial, nowMs)
  }

  /** True while no further job should be locked: it might be one that has no delivery to lose in a crash. */
  holdsUpFetches(nowMs: number): boolean {
    return this.hasWaiting || isUnderWay(this.#trial, nowMs) || isUnderWay(this.#doubtful, nowMs)
  }

  onBegin(job: Job, nowMs: number): void {
    const isDoubtful = job.deliveryCount >= FIRST_DOUBTFUL && job.attempts === 0
    if (isDoubtful && !this.#isExcused(job)) this.#doubtful = { job, untilMs: nowMs + ALONE_MS }
  }

  /** Returns once each job that waits for a retry in its last run. A crash by the next job would end that run. */
  takeEndangered(): readonly Job[] {
    if (this.#inLastRun.length === 0) return this.#inLastRun

    const isRetried = ({ state, error }: Job) => error !== undefined && (state === 'waiting' || state === 'ready')
    const endangered = this.#inLastRun.filter(isRetried)
    this.#inLastRun = this.#inLastRun.filter((job) => job.state !== 'finished' && !isRetried(job))
    return endangered
  }

  excuseNextDelivery(job: Job): void {
    if (this.#excused.size >= EXCUSES_MAX) this.#excused.clear()
    this.#excused.add(deliveryKey(job, job.deliveryCount + 1))
  }

  isSuspect(job: Job, { firstSuspect }: DeliveryBudget): boolean {
    return job.deliveryCount >= firstSuspect && !this.#isExcused(job)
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

    if (job.deliveryCount === lastRun) this.#inLastRun.push(job)
    this.#trial = { job, untilMs: nowMs + (job.deliveryCount >= lastRun ? LAST_RUN_ALONE_MS : ALONE_MS) }
    return job
  }

  #isExcused(job: Job): boolean {
    return this.#excused.has(deliveryKey(job, job.deliveryCount))
  }

  #sort(): void {
    this.#waiting = this.#waiting.filter(({ state }) => state === 'ready').sort(compareSuspects)
  }
}

function isUnderWay(trial: Trial | undefined, nowMs: number): boolean {
  return trial?.job.state === 'running' && nowMs < trial.untilMs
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
