// Converts new jobs to records. All jobs of a call are converted before any is sent, so one invalid job means that none
// are added.

import type { Header, Serialized, Serializer } from '@odradek/client'
import {
  builtInKind,
  copyBytes,
  invalidConfig,
  jsonDetails,
  quoted,
  readDuration,
  readTime,
  serializeValue,
  toHeaders
} from '@odradek/client/internal'
import {
  DELIVER_AT_HEADER,
  JOB_COMMAND_HEADER,
  JOB_ID_HEADER,
  JOB_PRIORITY_HEADER,
  parseDeliverAt
} from '@odradek/protocol'
import { formatLineage, type Lineage } from './lineage.ts'
import type { JobOptions, NewJob } from './options.ts'
import { RETRY_HEADER } from './retry-header.ts'

export interface JobRecord {
  readonly key: string | undefined
  readonly value: Serialized | null
  readonly headers: readonly Header[] | undefined
}

/** When a delayed job is due. A relative time uses this machine's clock, and must be adjusted to the broker's clock. */
export interface DueTime {
  readonly ms: number
  readonly isRelative: boolean
}

/** A larger job gets no lineage, which could take it over the default size limit. */
const LINEAGE_JOB_BYTES_MAX = 1_000_000

export function toRecord<In>(job: NewJob<In>, serde: Serializer<In>, topic: string): JobRecord {
  const { value } = job
  const key = job.key ?? undefined
  if (value === undefined || value === null) throw invalidConfig(`A job needs a value, not ${value}`)
  if (builtInKind(value) === 'Promise') throw invalidConfig('A job needs a value, not a promise: await it')
  if (key !== undefined && typeof key !== 'string')
    throw invalidConfig(`The key of a job must be a string, not ${quoted(key)}`)

  // The bytes are copied, because the caller or the serde may reuse its buffer before the job is sent.
  const headers = toHeaders(job.headers)?.map((header) => ({ key: header.key, value: copyBytes(header.value) }))
  const record = {
    key,
    value: serde.serializeDraft?.(value, topic) ?? copyBytes(serializeValue(serde, value, topic)),
    headers
  }
  if (record.value === 'null' && jsonDetails(serde)) throw invalidConfig(`The JSON of the job ${value} is null`)
  if (isDelayed(record)) throw invalidConfig(`Delay a job with delayMs or at, not with the header ${DELIVER_AT_HEADER}`)
  if (headers?.some((header) => header.key === JOB_ID_HEADER || header.key === JOB_COMMAND_HEADER)) {
    throw invalidConfig(`Name a job with the option id, not with the header ${JOB_ID_HEADER}`)
  }
  if (headers?.some((header) => header.key === JOB_PRIORITY_HEADER)) {
    throw invalidConfig(`Use the option priority, not the header ${JOB_PRIORITY_HEADER}`)
  }
  return record
}

/** Undefined for a job that is due at once. */
export function toDueTime(job: JobOptions, nowMs: number): DueTime | undefined {
  const ms = readDueMs(job, nowMs)
  return ms > nowMs ? { ms, isRelative: job.delayMs !== undefined } : undefined
}

export function withDueTime(record: JobRecord, due: DueTime, clockLeadMs: number, lineage: Lineage): JobRecord {
  const dueMs = Math.ceil(due.ms + (due.isRelative ? clockLeadMs : 0))
  const headers = record.headers?.slice() ?? []
  if (measure(record) < LINEAGE_JOB_BYTES_MAX) headers.push({ key: RETRY_HEADER, value: formatLineage(lineage, dueMs) })
  headers.push({ key: DELIVER_AT_HEADER, value: String(dueMs) })
  return { key: record.key, value: record.value, headers }
}

export function measure({ key, value, headers = [] }: JobRecord): number {
  let bytes = Buffer.byteLength(key ?? '') + Buffer.byteLength(value ?? '')
  for (const header of headers) bytes += Buffer.byteLength(header.key) + Buffer.byteLength(header.value ?? '')
  return bytes
}

export function isDelayed({ headers }: JobRecord): boolean {
  return headers?.some(({ key }) => key === DELIVER_AT_HEADER) ?? false
}

function readDueMs({ delayMs, at }: JobOptions, nowMs: number): number {
  if (delayMs !== undefined && at !== undefined) throw invalidConfig('A job has delayMs or at, not both')

  if (delayMs !== undefined) {
    const dueMs = nowMs + readDuration('delayMs', delayMs)
    if (isTime(dueMs)) return Math.ceil(dueMs)
    throw invalidConfig(`delayMs must be a number of ms, not ${quoted(delayMs)}`)
  }
  if (at === undefined) return nowMs

  const atMs = readTime('at', at)
  if (isTime(atMs)) return Math.ceil(atMs)
  throw invalidConfig(`at must be a valid Date or milliseconds since 1970, not ${quoted(atMs)}`)
}

/** True if brokers accept the time. They reject a value that looks like seconds instead of ms. */
function isTime(ms: number): boolean {
  return 'ms' in parseDeliverAt(Buffer.from(String(Math.ceil(ms))))
}
