// The public types of a queue with results, and the checks of their options.

import type { DurationInput, InMs } from '@odradek/base'
import type { Serde } from '@odradek/client'
import { invalidConfig, requireNames, withDurations } from '@odradek/client/internal'
import type { Job } from '../jobs.ts'
import { type QueueOptions, requireCount } from '../options.ts'
import type { JobContext } from '../work-options.ts'

export interface ResultsOptions<R = unknown, Out = R> {
  /** The serde for results. Default: `json()`. */
  readonly value?: Serde<R, Out>
  /**
   * The minimum time in ms for which results are kept, or `Infinity`. Default: the topic's current setting, which is
   * initially one day.
   */
  readonly retentionMs?: DurationInput
}

export interface ResultQueueOptions<V = unknown, R = unknown, In = V, Out = R> extends QueueOptions<V, In> {
  /** Stores the progress and the outcome of each job that `submit` adds. */
  readonly results: ResultsOptions<R, Out>
}

export interface ResultContext extends JobContext {
  /** Reports the job's progress: any JSON value of up to 4 KB. Callers may see only the latest one. */
  readonly progress: (value: unknown) => void
}

export type ResultHandler<V, R> = (job: Job<V>, context: ResultContext) => R | PromiseLike<R>

export type TicketStatus<R> =
  /** The job is delayed, waits for a worker, or waits for a retry. */
  | { readonly state: 'waiting' }
  | { readonly state: 'active'; readonly progress?: unknown }
  /** If the result could not be stored, it is undefined, and `resultError` says why. */
  | { readonly state: 'completed'; readonly result: R; readonly resultError?: string }
  | { readonly state: 'failed'; readonly error: { readonly name: string; readonly message: string } }
  /** The job has left the queue without an outcome, for example because it was cancelled or replaced. */
  | { readonly state: 'removed' }
  | { readonly state: 'expired' }
  | { readonly state: 'unknown' }

export interface WaitOptions {
  /** The longest wait in ms. The job continues after a timeout. Default: none. */
  readonly timeoutMs?: DurationInput | undefined
  /** Aborting this signal rejects the call. The job continues. */
  readonly signal?: AbortSignal | undefined
  /** Called with the job's latest progress whenever it changes. If it throws, the call rejects. */
  readonly onProgress?: ((progress: unknown) => void) | undefined
}

export function checkResultsOptions<R, Out>(options: ResultsOptions<R, Out>): void {
  requireNames('results of queue()', options, { value: true, retentionMs: true }, { type: 'value' })
  const { value, retentionMs } = withDurations('results of queue()', options)
  if (retentionMs !== Infinity) requireCount('retentionMs of results', retentionMs)
  if (value == null || typeof value.serialize === 'function' || typeof value.deserialize === 'function') return
  throw invalidConfig('queue(): value of results must be a serde, such as string() or json(schema)')
}

export function checkWaitOptions(options: WaitOptions): InMs<WaitOptions> {
  requireNames('result()', options, { timeoutMs: true, signal: true, onProgress: true }, { timeout: 'timeoutMs' })
  if (options.onProgress != null && typeof options.onProgress !== 'function') {
    throw invalidConfig('onProgress must be a function')
  }
  return withDurations('result()', options)
}
