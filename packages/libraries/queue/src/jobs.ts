// The public job types, and the conversion from records to jobs.
import { isUtf8 } from 'node:buffer'
import type { ConsumerRecord, Deserializer } from '@odradek/client'
import {
  JOB_ID_HEADER,
  JOB_PRIORITY_HEADER,
  parseJobName,
  parseOccurrenceMs,
  type RecordHeader,
  readJobId,
  readJobPriority,
  TICKET_HEADER
} from '@odradek/protocol'
import { readTicket } from './results/records.ts'
import { callerHeaders, type JobOrigin, type LastRun, RETRY_HEADER, readRetryState } from './retry-header.ts'

export interface Job<V> {
  /** The job's id, which is the same in every attempt and on every worker. `retryFailed` adds a job with a new id. */
  readonly id: string
  /** The `id` that `add` or `schedule` gave the job. */
  readonly customId?: string
  /** Absent for the default of 0. */
  readonly priority?: number
  readonly group?: string
  readonly batch?: string
  /** Set for a job that has waited for the others of its batch. */
  readonly isLast?: true
  /** The ticket that `submit` has returned for the job. */
  readonly ticket?: string
  /** The name of the queue. A worker always sets it. */
  readonly queue?: string
  readonly value: V
  /** The key as a string. null if there is no key, or if another producer wrote a key that is not valid UTF-8. */
  readonly key: string | null
  readonly rawKey: Buffer | null
  readonly headers: readonly RecordHeader[]
  /** The timestamp of the job's first record, in ms since the epoch. For a schedule's job, the time of its occurrence. */
  readonly timestamp: number
}

/** What `run` or `work` passes to a handler. */
export type Message = ConsumerRecord<unknown, unknown> | Job<unknown>

export interface ListedJob<V>
  extends Pick<
    Job<V>,
    'customId' | 'priority' | 'group' | 'batch' | 'isLast' | 'ticket' | 'key' | 'rawKey' | 'headers' | 'timestamp'
  > {
  /** Undefined if the queue's serde cannot deserialize the value. */
  readonly value: V | undefined
  readonly rawValue: Buffer | null
}

/** A page of a list. Pass `next` as `after` to get the next page. It is undefined at the end of the list. */
export type JobList<T> = T[] & { readonly next?: string | undefined }

export interface WaitingJob<V> extends ListedJob<V>, LastRun {
  readonly id: string
  /** True while a worker holds the job. */
  readonly isActive: boolean
  readonly deliveryCount: number
}

export interface DelayedJob<V> extends ListedJob<V>, LastRun {
  /** Only a retry has one. Any other job gets its id when it is due. */
  readonly id?: string
  /** When the job is due, in ms since the epoch. */
  readonly deliverAt: number
}

export interface FailedJob<V> extends ListedJob<V> {
  readonly id: string
  readonly error: { readonly name: string; readonly message: string; readonly stack?: string; readonly cause?: string }
  readonly attempts: number
  /** When the job failed, in ms since the epoch. */
  readonly failedAt: number
}

export interface JobStatus<V> {
  /**
   * The job that waits for its time, for a worker, or for the running job. If the id has no new job, this is a retry, or
   * a job whose worker has died. `dueAt` is in ms since the epoch.
   */
  readonly pending?: { readonly value: V | undefined; readonly dueAt: number; readonly priority?: number } & LastRun
  /** True from the moment at which a job is handed to the workers until it has finished, thrown, or lost its worker. */
  readonly isRunning: boolean
}

export interface Schedule<V> {
  readonly id: string
  /** Undefined if the queue's serde cannot deserialize the value. */
  readonly value: V | undefined
  readonly cron?: string
  readonly timeZone?: string
  readonly everyMs?: number
  /** In ms since the epoch. */
  readonly nextRunAt: number
}

export interface JobCounts {
  readonly waiting: number
  /** Jobs that are running, or are in backoff because their retry could not be stored. */
  readonly active: number
  /** Jobs that are not due yet, including retries in backoff. */
  readonly delayed: number
  readonly failed: number
  /** False on Apache Kafka, where `waiting` also counts active jobs, aborted jobs and transaction markers. */
  readonly isExact: boolean
}

export interface JobBreakdown {
  /** The priorities above 0 that have waiting jobs, highest first. */
  readonly priorities: readonly { readonly priority: number; readonly waiting: number }[]
  /** The 100 groups with the most jobs, largest first. */
  readonly groups: readonly ({ readonly group: string } & Pick<JobCounts, 'waiting' | 'active' | 'delayed'>)[]
  /** The number of groups that have waiting, active or delayed jobs. */
  readonly groupCount: number
}

export interface RawJob extends Pick<Job<unknown>, 'headers' | 'timestamp'> {
  readonly key: Buffer | null
  readonly value: Buffer | null
}

/** The timestamp is a part of the id, because offsets repeat in a topic that is deleted and created again. */
export function jobId(record: JobOrigin & Partial<Pick<RawJob, 'headers'>>): string {
  const { partition, offset, timestamp } = readRetryState(record.headers ?? []) ?? record
  return `${partition}-${offset}-${timestamp}`
}

/** A schedule's job keeps the time of its occurrence through `retryFailed`, which starts it with a new record. */
export function readTimestamp(record: Pick<RawJob, 'headers' | 'timestamp'>): number {
  const lineage = record.headers.find(({ key }) => key === RETRY_HEADER)?.value?.toString()
  const occurrenceMs = lineage && readJobId(record.headers) !== undefined ? parseOccurrenceMs(lineage) : undefined
  return occurrenceMs ?? (readRetryState(record.headers) ?? record).timestamp
}

/** `next` is not enumerable, so that a page compares and prints like any array. */
export function toJobList<T>(jobs: T[], next: string | undefined): JobList<T> {
  return Object.defineProperty(jobs, 'next', { value: next })
}

export function toKeyText(key: Buffer | null): string | null {
  return key !== null && isUtf8(key) ? key.toString() : null
}

export async function toListedJob<V>(raw: RawJob, serde: Deserializer<V>, topic: string): Promise<ListedJob<V>> {
  const { key, value: rawValue } = raw
  const timestamp = readTimestamp(raw)
  const headers = callerHeaders(raw.headers)
  const value = await readValue(raw, serde, topic).catch(() => undefined)
  return withTicket(withCustomId({ key: toKeyText(key), rawKey: key, value, rawValue, headers, timestamp }))
}

/** Moves the id, group, batch and priority out of the headers, so that a handler can pass them on to a different job. */
export function withCustomId<T extends Pick<Job<unknown>, 'headers'>>(
  job: T
): T & Pick<Job<unknown>, 'customId' | 'priority' | 'group' | 'batch' | 'isLast'> {
  const name = readJobId(job.headers)
  if (name === undefined) return job

  const { id: customId, ...scope } = parseJobName(name)
  const priority = readJobPriority(job.headers)
  return {
    ...job,
    ...(customId !== undefined && { customId }),
    ...(priority && { priority }),
    ...scope,
    headers: job.headers.filter(({ key }) => key !== JOB_ID_HEADER && key !== JOB_PRIORITY_HEADER)
  }
}

/** Moves the ticket out of the headers, for the same reason. */
export function withTicket<T extends Pick<Job<unknown>, 'headers'>>(job: T): T & Pick<Job<unknown>, 'ticket'> {
  const ticket = readTicket(job.headers)?.text
  if (ticket === undefined) return job
  return { ...job, ticket, headers: job.headers.filter(({ key }) => key !== TICKET_HEADER) }
}

async function readValue<V>({ value, headers }: RawJob, serde: Deserializer<V>, topic: string): Promise<V | undefined> {
  if (value === null) return undefined

  const bytes = serde.withHeaders?.(value, headers, 'value') ?? value
  await serde.load?.(bytes, topic, 'value')
  return serde.deserialize(bytes, topic)
}
