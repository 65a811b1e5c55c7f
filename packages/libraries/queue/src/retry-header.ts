// A retry is a delayed copy of a job's record. Its header `queue.retry` carries the job's identity and counters as JSON.
//
// A client that does not know the header may copy it to a different job, or to a failed job that it adds again. The
// header therefore repeats the record's delivery time, and is ignored unless `deliverAt` follows with the same value.
import { DELIVER_AT_HEADER, type RecordHeader } from '@odradek/protocol'

export type JobOrigin = Readonly<Record<'partition' | 'offset' | 'timestamp', number>>

/** The origin is the job's first record. Readers ignore fields that they do not know. */
export interface RetryState extends JobOrigin {
  readonly attempts: number
  /** The deliveries of the job's earlier records that ended without a result. */
  readonly crashes: number
  readonly dueMs: number
  /** How often the handler has thrown `RetryLater`. Absent for never. */
  readonly postponements?: number | undefined
}

/** What only the leader reads, for a job with an id. */
interface LeaderFields {
  /** The leader drops the retry if this record has finished elsewhere. */
  readonly failedOffset?: number | undefined
  /** The last run threw `RetryLater`, so `ifPending: 'replace'` replaces this retry. */
  readonly isPostponed?: true | undefined
}

/** What lists report about a job that has run before. Both are absent for any other job. */
export interface LastRun {
  /** The number of attempts that have failed. */
  readonly attempts?: number
  /** The last attempt's error, with up to 200 characters of its message. Absent after `RetryLater`. */
  readonly error?: { readonly name: string; readonly message: string }
}

export const RETRY_HEADER = 'queue.retry'
const OPENING_BRACE = 0x7b

export function toRetryHeaders(state: RetryState & LeaderFields & LastRun): RecordHeader[] {
  return [
    { key: RETRY_HEADER, value: Buffer.from(JSON.stringify(state)) },
    { key: DELIVER_AT_HEADER, value: Buffer.from(String(state.dueMs)) }
  ]
}

/** Undefined for the first record of a job. */
export function readRetryState(headers: readonly RecordHeader[]): RetryState | undefined {
  if (headers.length === 0) return undefined

  const at = headers.findLastIndex(({ key }) => key === RETRY_HEADER)
  if (at < 0 || headers.at(at + 1)?.key !== DELIVER_AT_HEADER) return undefined
  // Every held job has a lineage under the same name, and a failed parse costs more than the rest of a job.
  if (headers[at].value?.[0] !== OPENING_BRACE) return undefined

  try {
    const { partition, offset, timestamp, attempts, crashes, dueMs, postponements } = JSON.parse(
      String(headers[at].value)
    )
    const state = {
      partition,
      offset,
      timestamp,
      attempts,
      crashes,
      dueMs,
      ...(postponements > 0 && { postponements })
    }
    const isValid = Object.values(state).every(Number.isSafeInteger) && attempts >= 0 && countRetries(state) > 0
    return isValid && String(headers[at + 1].value) === String(dueMs) ? state : undefined
  } catch {
    return undefined
  }
}

export function readLastRun(headers: readonly RecordHeader[]): LastRun {
  const state = readRetryState(headers)
  if (state === undefined) return {}

  const { error } = JSON.parse(String(headers.findLast(({ key }) => key === RETRY_HEADER)?.value))
  return {
    attempts: state.attempts,
    ...(error && { error: { name: String(error.name), message: String(error.message) } })
  }
}

/** Grows with each retry of a job, and so orders its records. */
export function countRetries(state: RetryState | undefined): number {
  return (state?.attempts ?? 0) + (state?.postponements ?? 0)
}

/** The headers that the caller of `add` gave the job, and that of its `id`. */
export function callerHeaders(headers: readonly RecordHeader[]): RecordHeader[] {
  if (headers.length === 0) return []
  return headers.filter(({ key }) => key !== RETRY_HEADER && key !== DELIVER_AT_HEADER)
}
