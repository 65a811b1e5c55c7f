// A job gets a new id and timestamp when its delay ends and when it is retried by hand. Its lineage stays the same, so
// that a point-in-time restore can date the job, and distinguish it from jobs with the same contents.
//
// A record carries the lineage in an additional `queue.retry` header, because release 0.6 hides only that name from
// programs. Other clients may copy the header to a different job, so it is bound to its record's time.

import type { ConsumerRecord } from '@odradek/client'
import { MESSAGE_ID_HEADER } from '@odradek/client/internal'
import { DELIVER_AT_HEADER, parseOccurrenceMs, type RecordHeader } from '@odradek/protocol'
import { jobId } from './jobs.ts'
import { type JobOrigin, RETRY_HEADER } from './retry-header.ts'

export interface Lineage {
  /** The job's first id, or a generated one if it was added with a delay. */
  readonly id: string
  readonly addedMs: number
  readonly manualRetries: number
}

/** A dead letter has the lineage in its report. */
export const LINEAGE_REPORT_HEADER = 'dlq.job.lineage'

/** `recordMs` is the delivery time of a delayed record, and otherwise the timestamp in the job's id. */
export function toLineageHeaders(lineage: Lineage | undefined, recordMs: number, key = RETRY_HEADER): RecordHeader[] {
  if (lineage === undefined) return []
  return [{ key, value: Buffer.from(formatLineage(lineage, recordMs)) }]
}

export function formatLineage({ id, addedMs, manualRetries }: Lineage, recordMs: number): string {
  return `${id} ${addedMs} ${manualRetries} ${recordMs}`
}

export function parseLineage(text: string | undefined, recordMs: number): Lineage | undefined {
  const match = /^(\S{1,64}) (\d{1,16}) (\d{1,16}) (\d{1,16})$/.exec(text ?? '')
  if (match === null || Number(match[4]) !== recordMs) return undefined
  return { id: match[1], addedMs: Number(match[2]), manualRetries: Number(match[3]) }
}

/** An immediate job needs no header. Undefined for a delayed job or a retry that another client wrote. */
export function readLineage(record: JobOrigin & { readonly headers: readonly RecordHeader[] }): Lineage | undefined {
  const { headers, timestamp } = record
  const due = headers.findLast(({ key }) => key === DELIVER_AT_HEADER)
  const text = headers.find(({ key }) => key === RETRY_HEADER)?.value?.toString()
  if (due !== undefined) return parseLineage(text, Number(due.value?.toString()))
  return parseLineage(text, timestamp) ?? { id: jobId(record), addedMs: timestamp, manualRetries: 0 }
}

/**
 * A job's id for the inbox. A lineage survives `retryFailed`. It outranks the header for a schedule, whose jobs all have
 * the same headers.
 */
export function readMessageId(record: ConsumerRecord<unknown, unknown>): string {
  const lineage = record.headers.find(({ key }) => key === RETRY_HEADER)?.value?.toString()
  const given = parseOccurrenceMs(lineage) === undefined ? record.header(MESSAGE_ID_HEADER)?.toString() : undefined
  return given || (readLineage(record)?.id ?? jobId(record))
}
