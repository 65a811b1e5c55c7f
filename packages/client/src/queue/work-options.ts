// The handler and the options of `queue.work()`, with their validation.
import { type NamesOf, withTimeouts } from '../call-checks.ts'
import { invalidConfig, quoted } from '../options.ts'
import type { Job } from './jobs.ts'
import { requireCount, requireOptions } from './options.ts'

export interface JobContext {
  /**
   * Aborts when the worker is losing the job: its lock is lost, `timeoutMs` is over, or the shutdown grace period has
   * ended. A handler that gives up must throw.
   */
  readonly signal: AbortSignal
  /** Starts at 1, and continues across workers. A crash, a shutdown or a lost lock does not use an attempt. */
  readonly attempt: number
}

export type JobHandler<V> = (job: Job<V>, context: JobContext) => unknown

export interface JobFailure {
  readonly id: string
  readonly key: string | null
  readonly attempt: number
  /** True if the job is now kept as failed. */
  readonly isFinal: boolean
}

export interface WorkOptions {
  /** The number of jobs that run at once. Default 1. */
  readonly concurrency?: number
  /** How often a job is tried before it is kept as failed. A `PermanentError` fails it at once. Default 5. */
  readonly attempts?: number
  /** `{ initialMs, maxMs }`: the exponential backoff after a failed attempt. Default: from 1 s to 60 s. */
  readonly backoff?: { readonly initialMs?: number; readonly maxMs?: number }
  /** The time limit of one attempt. Then its signal aborts, and it fails with a TimeoutError. Default: none. */
  readonly timeoutMs?: number
  /** Called after each failed attempt with `(error, { id, key, attempt, isFinal })`. */
  readonly onFailure?: (error: unknown, failure: JobFailure) => unknown
  /** Stops the worker without an error. */
  readonly signal?: AbortSignal
  /** The time limit for the stop, ms; `work` rejects when handlers take longer. Default 9 000. */
  readonly endTimeoutMs?: number
}

const workNames: NamesOf<WorkOptions> = {
  concurrency: true,
  attempts: true,
  backoff: true,
  timeoutMs: true,
  onFailure: true,
  signal: true,
  endTimeoutMs: true
}

export function checkWorkOptions(given: WorkOptions): WorkOptions {
  requireOptions('work()', given, workNames, { retry: 'attempts', retries: 'attempts', timeout: 'timeoutMs' })
  const options = withTimeouts('work()', given)
  const { concurrency, attempts, timeoutMs, onFailure } = options

  const givenBackoff = options.backoff ?? {}
  requireOptions('The backoff of work()', givenBackoff, { initialMs: true, maxMs: true }, { delay: 'initialMs' })
  const backoff = withTimeouts('The backoff of work()', givenBackoff, ['initialMs', 'maxMs'])
  for (const [name, ms = 0] of Object.entries(backoff)) {
    if (!(ms >= 0)) throw invalidConfig(`${name} of backoff must be a number of ms from 0 on, not ${quoted(ms)}`)
  }

  requireCount('concurrency', concurrency)
  if (attempts !== Infinity) requireCount('attempts', attempts)
  if (timeoutMs !== undefined && timeoutMs <= 0) throw invalidConfig(`timeoutMs must be above 0, not ${timeoutMs}`)
  if (onFailure !== undefined && typeof onFailure !== 'function') throw invalidConfig('onFailure must be a function')
  return { ...options, backoff }
}
