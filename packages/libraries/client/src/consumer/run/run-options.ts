// The options of `run`, which control concurrency and the handling of failed records.
import { type DurationInput, isDuration } from '@odradek/base'
import { invalidConfig, readDuration, withDurations } from '../../options.ts'
import type { ConsumerRecord } from '../record.ts'
import type { RebalanceListener } from '../types.ts'

export interface RetryPolicy {
  /** The number of attempts after the first. */
  readonly retries: number
  /** Returns the delay in ms before attempt number `attempt`. The first retry is attempt 2. */
  delayMs(attempt: number): DurationInput
}

export interface RetryTopicsOptions {
  /**
   * The delay of each retry topic, in ms. A retry partition waits until its next record is due, while other partitions
   * continue. A group with no committed offset reads it from the beginning.
   */
  readonly delaysMs: readonly DurationInput[]
  /** Returns the name of a retry topic for `topic`. `attempt` starts at 1. Default `${topic}.retry.${attempt}`. */
  readonly topic?: (topic: string, attempt: number) => string
  /** Creates missing topics with the partition count and replication factor of `topic`. Default false. */
  readonly create?: boolean
}

export interface RetryTopics extends Required<RetryTopicsOptions> {
  readonly delaysMs: readonly number[]
}

/** The next step for a record whose handler has failed. */
export interface HandlerFailure {
  /** The number of the failed attempt, starting at 1. */
  readonly attempt: number
  readonly next: 'retry' | 'retryTopic' | 'deadLetter'
  /** The retry or dead letter topic that now contains the record. */
  readonly topic?: string
}

export interface RunOptions {
  /** Aborting this signal stops the run without an error. */
  readonly signal?: AbortSignal
  /**
   * `{ by: 'key' | 'partition', max }`: runs up to `max` handlers concurrently, and preserves order within each key or
   * partition. Default: by partition, 1 at a time. Before a run by key stops, it handles the records that precede
   * finished ones, so that no finished record is redelivered unless those records cannot finish in time.
   */
  readonly concurrency?: { readonly by: 'key' | 'partition'; readonly max: number }
  /**
   * `backoff()` retries in place, which preserves order. `retryTopics()` retries without blocking other records. A
   * `PermanentError` skips all retries. A copy in a retry topic keeps key, value and headers, and gets the headers
   * `retry.original.topic`, `.partition`, `.offset`, `.timestamp`, `retry.topic`, `retry.group.id`, `retry.attempt`,
   * `retry.due.ms`, `retry.error.name` and `retry.error.message` (up to 1,000 characters).
   */
  readonly retry?: RetryPolicy | RetryTopics
  /**
   * Returns true if a handler's error means that a dependency is down. The record or batch then keeps its position and
   * is tried again, with a backoff of up to 5 s, for as long as the outage lasts. That uses no attempt, and `onFailure`
   * is not called. It also receives the TimeoutError of `timeoutMs`, but no `PermanentError`. If it throws, that is
   * logged, and the error uses an attempt.
   */
  readonly isOutage?: (error: unknown) => boolean
  /**
   * The dead letter topic, for records that have no retries left. A dead letter has the time of the failure as its
   * timestamp, and the headers `dlq.original.topic`, `.partition`, `.offset`, `.timestamp`, `dlq.group.id`,
   * `dlq.attempts`, `dlq.error.name` and `dlq.error.message`. The headers identify the original record even if it has
   * passed through retry topics.
   */
  readonly deadLetter?: string | { readonly name: string }
  /**
   * Adds the error's stack and causes to each dead letter, as the headers `dlq.error.stack` and `dlq.error.cause`.
   * Default false.
   */
  readonly deadLetterStack?: boolean
  /**
   * Whether the run also reads `${topic}.replay` for each subscribed topic, through which `replayDeadLetters` returns
   * dead letters to this group. By default, a run with `deadLetter` reads those that exist and that it may read. With
   * `true`, it creates missing ones at startup.
   */
  readonly replayTopics?: boolean
  /**
   * Called for each failure that does not stop the run, with `(error, record, { attempt, next, topic })`. `next` is
   * `retry`, `retryTopic` or `deadLetter`. Each such failure is also logged as a warning.
   */
  readonly onFailure?: (error: unknown, record: ConsumerRecord<unknown, unknown>, failure: HandlerFailure) => void
  /**
   * Rebalance callbacks. `onAssigned`, `onRevoked` and `onLost` are awaited. If one throws, the current poll fails and
   * the rebalance continues. During `close`, the error is only logged.
   */
  readonly listener?: RebalanceListener
  /**
   * The time limit of one attempt, in ms. When it expires, the handler's signal aborts, and the attempt fails with a
   * TimeoutError. A handler that ignores its signal then overlaps with later attempts and records. Default: none.
   */
  readonly timeoutMs?: DurationInput
  /**
   * The graceful shutdown timeout in ms, which covers running handlers, the final commit and leaving the group. If
   * handlers take longer, `run` rejects and their records stay uncommitted. Default 9,000.
   */
  readonly endTimeoutMs?: DurationInput
}

/** The options of `runBatch`, in addition to those of `run`. */
export interface BatchOptions extends RunOptions {
  /** The maximum number of records in a batch. Default: `max.poll.records`, which is 500 by default. */
  readonly maxRecords?: number
  /** The maximum size of a batch's keys and values. A larger record is a batch of its own. Default 1 MiB. */
  readonly maxBytes?: number
  /** How long an idle handler waits for a batch to fill, in ms. Default 100. */
  readonly maxWaitMs?: DurationInput
}

/** Throws INVALID_CONFIG, before anything is subscribed. */
export function validateRunOptions(options: RunOptions): RunOptions {
  const { concurrency, retry } = options as { concurrency?: unknown; retry?: unknown }
  const { retries, delayMs, delaysMs } = Object(retry) as Partial<RetryPolicy & RetryTopics>
  if (
    retry !== undefined &&
    delaysMs === undefined &&
    !(Number(retries) >= 0 && (retries === 0 || typeof delayMs === 'function'))
  )
    throw invalidConfig('retry must be backoff(count) or retryTopics({ delaysMs }), for example retry: backoff(3)')

  const { timeoutMs = Infinity, isOutage } = withDurations('run()', options)
  if (isOutage !== undefined && typeof isOutage !== 'function') throw invalidConfig('isOutage must be a function')
  if (timeoutMs <= 0) throw invalidConfig(`timeoutMs must be above 0, not ${timeoutMs}`)

  if (concurrency === undefined) return options
  const { by, max } = Object(concurrency) as { by?: unknown; max?: unknown }
  const isWhole = typeof max === 'number' && Number.isInteger(max) && max >= 1
  if (isWhole && (by === 'key' || by === 'partition')) return options

  const given = typeof concurrency === 'object' ? `{ by: ${String(by)}, max: ${String(max)} }` : String(concurrency)
  const wanted = typeof concurrency === 'number' ? concurrency : 16
  throw invalidConfig(
    `concurrency is ${given}: give { by: 'key', max: ${wanted} } or { by: 'partition', max: ${wanted} }`
  )
}

/** Any result other than a Temporal.Duration is left to the timer, because throwing here would end the run. */
export function readRetryDelay(retry: RetryPolicy, attempt: number): number {
  const delay = retry.delayMs(attempt)
  return isDuration(delay) ? readDuration('delayMs of retry', delay) : delay
}
