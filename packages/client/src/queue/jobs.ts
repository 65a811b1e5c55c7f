// Jobs as programs see them.
import { isUtf8 } from 'node:buffer'
import type { RecordHeader } from '@odradek/protocol'
import type { Deserializer } from '../serdes/serde.ts'
import { type JobOrigin, readRetryState, withoutRetryHeader } from './retry-header.ts'

export interface Job<V> {
  /** The same in every attempt and worker. `retryFailed` adds a job with a new id. */
  readonly id: string
  /** The name of the queue. A worker always sets it. */
  readonly queue?: string
  readonly value: V
  /** null also for a key that is not UTF-8, which only another producer can write. */
  readonly key: string | null
  readonly rawKey: Buffer | null
  readonly headers: readonly RecordHeader[]
  /** The timestamp of the job's first record, ms. */
  readonly timestamp: number
}

export interface ListedJob<V> extends Pick<Job<V>, 'key' | 'rawKey' | 'headers' | 'timestamp'> {
  /** Undefined if the queue's serde cannot read it. */
  readonly value: V | undefined
  readonly rawValue: Buffer | null
}

export interface WaitingJob<V> extends ListedJob<V> {
  readonly id: string
  /** True while a worker holds the job. */
  readonly isActive: boolean
  readonly deliveryCount: number
}

export interface DelayedJob<V> extends ListedJob<V> {
  /** ms since 1970. */
  readonly deliverAt: number
}

export interface FailedJob<V> extends ListedJob<V> {
  readonly id: string
  readonly error: { readonly name: string; readonly message: string; readonly stack?: string; readonly cause?: string }
  readonly attempts: number
  /** ms since 1970. */
  readonly failedAt: number
}

export interface JobCounts {
  readonly waiting: number
  /** Jobs that workers hold. They are running, or their retry could not be stored and waits in memory. */
  readonly active: number
  /** Jobs that are not due yet, including retries in backoff. */
  readonly delayed: number
  readonly failed: number
  /** False on Apache Kafka. There `waiting` also counts active jobs, aborted ones and the markers of transactions. */
  readonly isExact: boolean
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

export function toKeyText(key: Buffer | null): string | null {
  return key !== null && isUtf8(key) ? key.toString() : null
}

export async function toListedJob<V>(raw: RawJob, serde: Deserializer<V>, topic: string): Promise<ListedJob<V>> {
  const { key, value: rawValue } = raw
  const { timestamp } = readRetryState(raw.headers) ?? raw
  const headers = withoutRetryHeader(raw.headers)
  const value = await readValue(raw, serde, topic).catch(() => undefined)
  return { key: toKeyText(key), rawKey: key, value, rawValue, headers, timestamp }
}

async function readValue<V>({ value, headers }: RawJob, serde: Deserializer<V>, topic: string): Promise<V | undefined> {
  if (value === null) return undefined

  const bytes = serde.withHeaders?.(value, headers, 'value') ?? value
  await serde.load?.(bytes, topic, 'value')
  return serde.deserialize(bytes, topic)
}
