// Adapts the handler and options of `work` to a share consumer's `run`, which implements the worker loop.
import { errorText } from '@odradek/base'
import { backoff, type ConsumerRecord, PermanentError, type RetryPolicy, type ShareHandler } from '@odradek/client'
import {
  copyRecord,
  decodeValue,
  GRACE_MS,
  IS_OUTAGE,
  JOB_RETRY,
  linkJob,
  QUEUE_STORE,
  type QueueStore,
  type WorkerRunOptions,
  withDurations
} from '@odradek/client/internal'
import { type Job, jobId, readTimestamp, toKeyText, withCustomId, withTicket } from './jobs.ts'
import { readMessageId } from './lineage.ts'
import { callerHeaders, readRetryState } from './retry-header.ts'
import {
  type BackoffOptions,
  type CheckedWorkOptions,
  checkAttempts,
  checkBackoff,
  type JobHandler
} from './work-options.ts'

const DEFAULT_ATTEMPTS = 5
const DEFAULT_BACKOFF = { initialMs: 1000, maxMs: 60_000 }

export function toRunOptions<V>(
  options: CheckedWorkOptions<V>,
  failedTopic: string,
  store: QueueStore,
  reading: Reading & { readonly warn: (message: string) => void }
): WorkerRunOptions<string, V> {
  const { concurrency, signal, endTimeoutMs, attempts, onFailure } = options
  const dependsOnJob = typeof attempts === 'function' || typeof options.backoff === 'function'

  const chooseRetry = (record: ConsumerRecord<string, V>): RetryPolicy => {
    const choose = <T>(name: string, read: (job: Job<V>) => T): T | undefined => {
      try {
        // The copy has the stored value, even if the handler has changed its own.
        return read(readJob(copyRecord(record), reading))
      } catch (error) {
        if (!(error instanceof PermanentError)) {
          reading.warn(
            `The job ${jobId(record)} gets the default for ${name}, because that function failed: ${errorText(error)}`
          )
        }
        return undefined
      }
    }
    const { backoff: delays } = options
    return toRetryPolicy(
      typeof attempts === 'function'
        ? choose('attempts', (job) => checkAttempts(attempts(job) ?? undefined))
        : attempts,
      typeof delays === 'function' ? choose('backoff', (job) => checkBackoff(requireResult(delays(job)) ?? {})) : delays
    )
  }

  return {
    concurrency,
    signal,
    endTimeoutMs,
    // Until a job has been read, its limit is unknown, but finite.
    retry: toRetryPolicy(
      typeof attempts === 'function' ? Number.MAX_SAFE_INTEGER : attempts,
      typeof options.backoff === 'function' ? {} : options.backoff
    ),
    [JOB_RETRY]: dependsOnJob ? chooseRetry : undefined,
    deadLetter: failedTopic,
    [QUEUE_STORE]: store,
    [GRACE_MS]: options.graceMs,
    [IS_OUTAGE]: options.isOutage,
    onFailure(error, record, { attempt, next }) {
      if (onFailure === undefined) return
      const [job, key] = [tryReadJob(record as ConsumerRecord<string, V>, reading), toKeyText(record.rawKey)]
      return onFailure(error, { job, id: jobId(record), key, attempt, isFinal: next === 'deadLetter' })
    }
  }
}

function toRetryPolicy(attempts = DEFAULT_ATTEMPTS, delays: BackoffOptions = {}): RetryPolicy {
  const { initialMs = DEFAULT_BACKOFF.initialMs, maxMs = Math.max(DEFAULT_BACKOFF.maxMs, initialMs) } = withDurations(
    'backoff',
    delays
  )
  return backoff(attempts - 1, { initialMs, maxMs })
}

/** A promise would pass for an object without options. */
function requireResult<T>(result: T): T {
  if (result instanceof Promise) throw new Error('it must not be async')
  return result
}

interface Reading {
  readonly queue: string
  /** False for a serde that loads schemas, because a failed deserialization may then succeed in the next attempt. */
  readonly isReadingPure: boolean
  /** True for the built-in JSON serde, which neither changes nor returns the bytes that it reads. */
  readonly isJson: boolean
}

interface Hooks extends Reading {
  readonly onFirstJob: () => void
  readonly markResolved: (id: string) => Promise<void>
}

/** Discards the result of `handler`, because `run` would interpret the string 'reject' as an acknowledgement type. */
export function toShareHandler<V>(handler: JobHandler<V>, hooks: Hooks): ShareHandler<string, V> {
  let isFirstJob = true
  return async (record, context) => {
    if (isFirstJob) hooks.onFirstJob()
    isFirstJob = false

    const hasCrashed = (record.deliveryCount ?? 1) > 1 || (readRetryState(record.headers)?.crashes ?? 0) > 0
    const job = readJob(record, hooks)
    linkJob(job, record, readMessageId)
    await handler(job, context)
    if (!hasCrashed) return

    // An earlier worker may have written a dead letter just before it crashed, which must not be retried now.
    await hooks.markResolved(jobId(record))
  }
}

/** The copy has the stored value, even if the handler has changed its own. */
function tryReadJob<V>(record: ConsumerRecord<string, V>, reading: Reading): Job<V> | undefined {
  try {
    return readJob(copyRecord(record), reading)
  } catch {
    return undefined
  }
}

/** Throws a PermanentError for a record that is not a job of this queue. */
function readJob<V>(original: ConsumerRecord<string, V>, { queue, isReadingPure, isJson }: Reading): Job<V> {
  // A handler that writes to a buffer of its job must not change the retry or the dead letter.
  const exposesBytes = !isJson || original.serializedKeySize >= 0 || original.headers.length > 0
  const record = exposesBytes ? copyRecord(original) : original
  try {
    const { rawKey } = record
    const value = decodeValue(record)
    const timestamp = readTimestamp(record)
    const headers = callerHeaders(record.headers)
    if (value === null) throw new Error('its value is null')
    const job = { id: jobId(record), queue, value, key: toKeyText(rawKey), rawKey, headers, timestamp }
    return withTicket(withCustomId(job))
  } catch (cause) {
    if (!isReadingPure && record.rawValue !== null) throw cause
    throw new PermanentError(`The job cannot be read: ${errorText(cause)}`, { cause })
  }
}
