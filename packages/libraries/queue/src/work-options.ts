// The handler and the options of `queue.work()`, with their validation.
import type { DurationInput, InMs } from '@odradek/base'
import { invalidConfig, type NamesOf, quoted, requireNames, withDurations } from '@odradek/client/internal'
import type { Job } from './jobs.ts'
import { requireCount } from './options.ts'

export interface JobContext {
  /**
   * Aborts when the worker loses the job's lock, when `timeoutMs` expires, or when the shutdown grace period ends. A
   * handler that stops early must throw.
   */
  readonly signal: AbortSignal
  /** Starts at 1, and continues across workers. A crash, a shutdown, a lost lock, an outage or `RetryLater` uses no attempt. */
  readonly attempt: number
}

export type JobHandler<V> = (job: Job<V>, context: JobContext) => unknown

export interface JobFailure<V = unknown> {
  /** The job as its handler received it. Undefined if the queue's serde cannot read it. */
  readonly job: Job<V> | undefined
  readonly id: string
  readonly key: string | null
  readonly attempt: number
  /** True if the job will not be retried, and is now stored as a failed job. */
  readonly isFinal: boolean
}

export interface BackoffOptions {
  readonly initialMs?: DurationInput
  readonly maxMs?: DurationInput
}

export interface WorkOptions<V = unknown> {
  /** The maximum number of jobs that run concurrently. Default 1. */
  readonly concurrency?: number
  /**
   * The maximum number of attempts before a job is stored as failed. A `PermanentError` fails the job immediately.
   * Default 5. It can be a function of the job, which returns undefined for the default.
   */
  readonly attempts?: number | ((job: Job<V>) => number | undefined)
  /**
   * `{ initialMs, maxMs }`: the exponential backoff after a failed attempt. Default: from 1 s to 60 s. It can be a
   * function of the job, which returns undefined for the default.
   */
  readonly backoff?: BackoffOptions | ((job: Job<V>) => BackoffOptions | undefined)
  /**
   * Returns true if a handler's error means that a dependency is down. The job then stays active and is tried again,
   * with a backoff of up to 5 s, for as long as the outage lasts. That uses no attempt, and `onFailure` is not called.
   * It also receives the TimeoutError of `timeoutMs`, but no `PermanentError` or `RetryLater`. If it throws, that is
   * logged, and the error uses an attempt.
   */
  readonly isOutage?: (error: unknown) => boolean
  /**
   * The timeout of one attempt, in ms. When it expires, the attempt's signal aborts, and the attempt fails with a
   * TimeoutError. Default: none.
   */
  readonly timeoutMs?: DurationInput
  /** Has no effect: a job with an id is always retried, and a newer job of the id waits for it. */
  readonly keepRetries?: true
  /** Called after each failed attempt with `(error, { job, id, key, attempt, isFinal })`. */
  readonly onFailure?: (error: unknown, failure: JobFailure<V>) => unknown
  /** Aborting this signal stops the worker without an error. */
  readonly signal?: AbortSignal
  /** The graceful shutdown timeout in ms. If handlers take longer, `work` rejects. Default 9,000. */
  readonly endTimeoutMs?: DurationInput
  /**
   * The time in ms from the start of a shutdown until the signals of running jobs abort. With 0, they abort
   * immediately. Default and maximum: until shortly before the shutdown times out.
   */
  readonly graceMs?: DurationInput
}

const workNames: NamesOf<WorkOptions> = {
  concurrency: true,
  attempts: true,
  backoff: true,
  isOutage: true,
  timeoutMs: true,
  keepRetries: true,
  onFailure: true,
  signal: true,
  endTimeoutMs: true,
  graceMs: true
}

export type CheckedWorkOptions<V> = InMs<WorkOptions<V>>

export function checkWorkOptions<V>(given: WorkOptions<V>): CheckedWorkOptions<V> {
  requireNames('work()', given, workNames, { retry: 'attempts', retries: 'attempts', timeout: 'timeoutMs' })
  const options = withDurations('work()', given)
  const { concurrency, attempts, timeoutMs, onFailure, isOutage, graceMs = 0, keepRetries = true } = options

  const backoff = typeof options.backoff === 'function' ? options.backoff : checkBackoff(options.backoff ?? {})
  requireCount('concurrency', concurrency)
  if (typeof attempts !== 'function') checkAttempts(attempts)
  if (timeoutMs !== undefined && timeoutMs <= 0) throw invalidConfig(`timeoutMs must be above 0, not ${timeoutMs}`)
  if (graceMs < 0) throw invalidConfig(`graceMs must be at least 0, not ${graceMs}`)
  if (keepRetries !== true) {
    throw invalidConfig(
      `keepRetries cannot be ${quoted(keepRetries)}, because failed jobs were lost that way. Remove the option`
    )
  }
  if (onFailure !== undefined && typeof onFailure !== 'function') throw invalidConfig('onFailure must be a function')
  if (isOutage !== undefined && typeof isOutage !== 'function') throw invalidConfig('isOutage must be a function')
  return { ...options, backoff }
}

export function checkAttempts(attempts: number | undefined): number | undefined {
  if (attempts !== Infinity) requireCount('attempts', attempts)
  return attempts
}

export function checkBackoff(given: BackoffOptions): InMs<BackoffOptions> {
  requireNames('The backoff of work()', given, { initialMs: true, maxMs: true }, { delay: 'initialMs' })
  const backoff = withDurations('The backoff of work()', given)
  for (const [name, ms = 0] of Object.entries(backoff)) {
    if (!(ms >= 0)) throw invalidConfig(`${name} of backoff must be a number of ms of at least 0, not ${quoted(ms)}`)
  }
  return backoff
}
