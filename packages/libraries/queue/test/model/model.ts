// What the user of a queue believes about its jobs. It shares no code with the product.
import assert from 'node:assert/strict'

export type JobKind =
  | 'quick'
  | 'slow'
  /** Runs longer than a lock lasts. */
  | 'long'
  /** Throws until the bug is fixed. */
  | 'broken'
  /** The same, with an error that skips the retries. */
  | 'invalid'
  /** Throws `RetryLater` twice. Only in a queue. */
  | 'limited'
  /** Kills its process until the bug is fixed. */
  | 'killer'

export interface ModelJob {
  readonly name: string
  readonly kind: JobKind
  readonly dueMs: number
  readonly faultsBefore: number
  /** In doubt: its `add` has not returned, or has failed. */
  fate: 'inDoubt' | 'added' | 'aborted' | 'removed'
  firstStartMs: number | undefined
  /** The stored retry that the queue owes the job. */
  retry?: { readonly id: string; readonly attempt: number; readonly dueMs: number }
  finishes: number
  postponements: number
  /** Runs that the stop of a worker has ended. */
  interruptions: number
  /** The names of the errors of attempts that were the last ones by their worker's options. */
  readonly finalErrors: Set<string>
}

export interface KeptJob {
  readonly name: string
  readonly errorName: string
}

/** An operator's pause. A worker may still start a job that it had received before. */
interface Pause {
  readonly untilMs: number
  /** The jobs and workers that existed when `pause()` resolved. */
  readonly earlierJobs: ReadonlySet<ModelJob>
  readonly earlierWorkers: ReadonlySet<object>
}

/** How long after a fault a lock or an acknowledgement may still be lost. */
const AFTERMATH_MS = 35_000

export class Model {
  readonly jobs = new Map<string, ModelJob>()
  isBugFixed = false
  pause: Pause | undefined
  /** True unless the queue is known to have no limits. */
  mayBeLimited = false
  databaseBackAtMs = 0
  /** True if workers pass `isOutage`, so that a lost database uses no attempt. */
  waitsForDatabase = false
  disturbedUntilMs = -1
  /** Kills and faults of brokers, each of which may cost any job a delivery. The kills by jobs are not among them. */
  faults = 0

  create(kind: JobKind, dueMs: number): ModelJob {
    const job: ModelJob = {
      name: `${kind}-${this.jobs.size}`,
      kind,
      dueMs,
      faultsBefore: this.faults,
      fate: 'inDoubt',
      firstStartMs: undefined,
      finishes: 0,
      postponements: 0,
      interruptions: 0,
      finalErrors: new Set()
    }
    this.jobs.set(job.name, job)
    return job
  }

  find(name: string): ModelJob {
    return this.jobs.get(name) ?? assert.fail(`nobody has added ${name}`)
  }

  get unfinished(): ModelJob[] {
    return [...this.jobs.values()].filter(({ fate, finishes }) => fate === 'added' && finishes === 0)
  }

  disturb(untilMs: number): void {
    this.disturbedUntilMs = Math.max(this.disturbedUntilMs, untilMs + AFTERMATH_MS)
  }

  /** True if a fault may have lost the job's lock or acknowledgement. Nothing else excuses a repetition. */
  mayRepeat({ firstStartMs = Infinity }: ModelJob): boolean {
    return firstStartMs <= this.disturbedUntilMs
  }

  checkStart(job: ModelJob, nowMs: number): void {
    job.firstStartMs ??= nowMs
    assert.notEqual(job.fate, 'aborted', `${job.name} runs, although its transaction was aborted`)
    assert.ok(nowMs >= job.dueMs, `${job.name} runs ${job.dueMs - nowMs} ms early`)
    if (this.mayRepeat(job)) return

    assert.equal(job.finishes, 0, `${job.name} runs again without a fault`)
    assert.notEqual(job.fate, 'removed', `${job.name} runs, although it was removed`)
  }

  checkPause(job: ModelJob, worker: object, nowMs: number): void {
    const { pause } = this
    if (pause === undefined || nowMs >= pause.untilMs) return
    assert.ok(pause.earlierJobs.has(job) && pause.earlierWorkers.has(worker), `${job.name} starts during a pause`)
  }

  /** Without a fault, a retry keeps its id, count and due time, whichever worker gets it. */
  checkAttempt(job: ModelJob, run: { id: string; attempt: number; attempts: number; nowMs: number }): void {
    if (this.mayRepeat(job)) return

    // A failed job that is added again starts over. Too many interruptions can fail it between two attempts.
    const isNew = job.retry === undefined || (job.retry.id !== run.id && this.faults > job.faultsBefore)
    const { id = run.id, attempt = 1, dueMs = 0 } = isNew ? {} : { ...job.retry }
    assert.deepEqual([run.id, run.attempt], [id, Math.min(attempt, run.attempts)], `the attempt of ${job.name}`)
    assert.ok(run.nowMs >= dueMs, `the retry of ${job.name} runs ${dueMs - run.nowMs} ms early`)
  }

  /** A job is kept as failed only for its own errors, or after `deliveriesMin` lost deliveries. */
  checkKept({ name, errorName }: KeptJob, deliveriesMin: number): void {
    const job = this.find(name)
    if (job.kind === 'killer' || job.finalErrors.has(errorName)) return

    const lost = job.interruptions + this.faults - job.faultsBefore
    assert.ok(lost >= deliveriesMin, `${name} has failed with ${errorName}, after only ${lost} stops and faults`)
  }
}
