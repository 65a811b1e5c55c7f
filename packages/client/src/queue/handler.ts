// Translates the handler and the options of `work` into those of a share consumer's `run`, which is the worker's loop.
import { errorText } from '@odradek/base'
import { DELIVER_AT_HEADER } from '@odradek/protocol'
import type { World } from '@odradek/world'
import type { ConsumerRecord } from '../consumer/record.ts'
import { backoff } from '../consumer/run/run.ts'
import { BEFORE_DEAD_LETTER, type DeadLetterHook, PermanentError } from '../failures/failures.ts'
import { linked } from '../network/retry.ts'
import type { ShareHandler, ShareRunOptions } from '../share/options.ts'
import { type Job, jobId, toKeyText } from './jobs.ts'
import type { JobHandler, WorkOptions } from './work-options.ts'

const DEFAULT_ATTEMPTS = 5
const DEFAULT_BACKOFF = { initialMs: 1000, maxMs: 60_000 }

/** `prepareFailing` checks the topic of failed jobs, which a dead letter would otherwise create with a retention. */
export function toRunOptions<V>(
  options: WorkOptions,
  failedTopic: string,
  prepareFailing: () => Promise<unknown>
): ShareRunOptions<string, V> & DeadLetterHook {
  const { concurrency, signal, endTimeoutMs, attempts = DEFAULT_ATTEMPTS, onFailure } = options
  const { initialMs = DEFAULT_BACKOFF.initialMs, maxMs = Math.max(DEFAULT_BACKOFF.maxMs, initialMs) } =
    options.backoff ?? {}

  return {
    concurrency,
    signal,
    endTimeoutMs,
    retry: backoff(attempts - 1, { initialMs, maxMs }),
    deadLetter: failedTopic,
    // The worker's upkeep repeats a check that fails here, and reports it.
    [BEFORE_DEAD_LETTER]: () => prepareFailing().catch(() => {}),
    onFailure(error, record, { attempt, next }) {
      const key = toKeyText(record.rawKey)
      return onFailure?.(error, { id: jobId(record), key, attempt, isFinal: next === 'deadLetter' })
    }
  }
}

interface Hooks {
  /** False for a serde that loads schemas. It may read at the next attempt what it cannot read now. */
  readonly isReadingPure: boolean
  readonly onJob: () => void
  readonly markResolved: (id: string) => Promise<void>
}

/** The result of `handler` is dropped, because `run` would take the text 'reject' for a verdict. */
export function toShareHandler<V>(
  handler: JobHandler<V>,
  { isReadingPure, onJob, markResolved }: Hooks
): ShareHandler<string, V> {
  return async (record, context) => {
    onJob()
    const wasDeliveredBefore = (record.deliveryCount ?? 1) > context.attempt
    await handler(readJob(record, isReadingPure), context)

    // The earlier worker may have written a dead letter just before it died, which must not be retried now.
    if (wasDeliveredBefore) await markResolved(jobId(record))
  }
}

export function withTimeLimit<V>(world: World, handler: JobHandler<V>, timeoutMs = Infinity): JobHandler<V> {
  if (timeoutMs === Infinity) return handler

  return async (job, { signal, attempt }) => {
    const { controller, unlink } = linked(signal)
    const overdue = Promise.withResolvers<never>()
    const timer = world.timers.schedule(timeoutMs, () => {
      const error = new Error(`The job took longer than its limit of ${timeoutMs} ms`)
      error.name = 'TimeoutError'

      // The rejection comes first, so that a handler that returns at the abort has not succeeded.
      overdue.reject(error)
      controller.abort(error)
    })

    try {
      await Promise.race([overdue.promise, handler(job, { signal: controller.signal, attempt })])
    } finally {
      timer.cancel()
      unlink()
    }
  }
}

/** Throws a PermanentError for a record that is no job of this queue. */
function readJob<V>(record: ConsumerRecord<string, V>, isReadingPure: boolean): Job<V> {
  try {
    const { rawKey, value, timestamp } = record
    const headers = record.headers.filter(({ key }) => key !== DELIVER_AT_HEADER)
    if (value === null) throw new Error('its value is null')
    return { id: jobId(record), value, key: toKeyText(rawKey), rawKey, headers, timestamp }
  } catch (cause) {
    if (!isReadingPure && record.rawValue !== null) throw cause
    throw new PermanentError(`The job cannot be read: ${errorText(cause)}`, { cause })
  }
}
