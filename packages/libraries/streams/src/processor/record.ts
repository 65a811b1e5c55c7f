// One record in a topology. It is immutable: processors forward changed copies.
import { readTime, type TimeInput } from '@odradek/base'
import type { Headers } from '@odradek/client'
import { toHeaders } from '@odradek/client/internal'
import type { RecordHeader } from '@odradek/protocol'

export const noHeaders: readonly RecordHeader[] = Object.freeze([])

/** Accepts the same forms as the producer. A list of headers is returned as it is. */
export function toRecordHeaders(given: Headers): readonly RecordHeader[] {
  if (Array.isArray(given) && !Array.isArray(given[0])) return given
  const headers = toHeaders(given) ?? []
  return headers.map(({ key, value }) => ({
    key,
    value: typeof value === 'string' ? Buffer.from(value) : (value ?? null)
  }))
}

export class StreamRecord<K = unknown, V = unknown> {
  readonly key: K
  readonly value: V
  /** ms since the epoch. */
  readonly timestamp: number
  readonly headers: readonly RecordHeader[]

  constructor(key: K, value: V, timestamp: TimeInput, headers: readonly RecordHeader[] = noHeaders) {
    // JavaScript yields undefined for a missing property, but operators check for null, as in Java.
    this.key = key ?? (null as K)
    this.value = value ?? (null as V)
    this.timestamp = typeof timestamp === 'object' ? readTime('timestamp', timestamp) : timestamp
    this.headers = toRecordHeaders(headers)
  }

  withKey<L>(key: L): StreamRecord<L, V> {
    return new StreamRecord(key, this.value, this.timestamp, this.headers)
  }

  withValue<W>(value: W): StreamRecord<K, W> {
    return new StreamRecord(this.key, value, this.timestamp, this.headers)
  }

  withTimestamp(timestamp: TimeInput): StreamRecord<K, V> {
    return new StreamRecord(this.key, this.value, timestamp, this.headers)
  }

  withHeaders(headers: readonly RecordHeader[]): StreamRecord<K, V> {
    return new StreamRecord(this.key, this.value, this.timestamp, headers)
  }
}

/** A record of `processValues`, whose key cannot be changed. */
export interface FixedKeyRecord<K, V> {
  readonly key: K
  readonly value: V
  readonly timestamp: number
  readonly headers: readonly RecordHeader[]
  withValue<W>(value: W): FixedKeyRecord<K, W>
  withTimestamp(timestamp: TimeInput): FixedKeyRecord<K, V>
  withHeaders(headers: readonly RecordHeader[]): FixedKeyRecord<K, V>
}

/** The origin of the current record. Records created by a punctuation have no topic. */
export interface RecordContext {
  readonly topic: string | null
  readonly partition: number
  readonly offset: number
  readonly timestamp: number
  readonly headers: readonly RecordHeader[]
}

/** A change of a table: the old and the new value of a key. */
export interface Change<V> {
  readonly newValue: V | null
  /** Also null if no downstream node needs old values. */
  readonly oldValue: V | null
  /** False when a versioned table accepted a record that is older than its newest one. */
  readonly isLatest: boolean
  /** The old value could not be computed, so a filter must not treat it as missing. */
  readonly isOldUnknown?: boolean
}

export interface RawRecord {
  readonly topic: string
  readonly topicId?: string | undefined
  readonly partition: number
  readonly offset: number
  readonly timestamp: number
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: readonly RecordHeader[]
  /** Set for the delete of a table's repair, which is in no topic. Its offset is that of the next record. */
  readonly deletedKey?: unknown
  /** The record's place in a sorted link (watermarks/sort-times.ts). */
  readonly sortTime?: number | undefined
}

export type RecordBytes = Pick<RawRecord, 'key' | 'value'>

/** The input record that a task's current work belongs to. Deferred work saves a copy, and restores it when it runs. */
export class Origin {
  record: RecordContext = { topic: null, partition: -1, offset: -1, timestamp: -1, headers: noHeaders }
  /** The raw input record, or the bytes that a cache or buffer has kept for it. undefined in a punctuation. */
  raw: RawRecord | RecordBytes | undefined = undefined
  streamTime = -1

  set({ record, raw, streamTime }: Origin): void {
    this.record = record
    this.raw = raw
    this.streamTime = streamTime
  }

  copy(): Origin {
    const copy = new Origin()
    copy.set(this)
    return copy
  }

  /** The input record to pass to the failure handler. */
  input(): RawRecord | undefined {
    const { topic } = this.record
    if (topic === null) return undefined
    if (this.raw !== undefined && 'offset' in this.raw) return this.raw
    return { ...this.record, topic, key: null, value: null, ...this.raw }
  }
}

export interface FailedRecord {
  /** The raw record; undefined when a punctuation failed. */
  readonly record: RawRecord | undefined
  /** The name of the processor or sink; undefined when the record could not be read. */
  readonly node: string | undefined
  /**
   * The topic for which the brokers rejected the record. With `exactly_once_v2`, a rejection always aborts the
   * transaction.
   */
  readonly refusedBy?: string
}

/** Returning a list sends a copy to each listed partition. Returning undefined partitions the record by its key. */
export type PartitionChoice = (partitionCount: number) => number | readonly number[] | undefined

export interface OutgoingRecord {
  readonly topic: string
  readonly partition?: ReturnType<PartitionChoice> | PartitionChoice
  readonly key: Buffer | null
  readonly value: Buffer | null
  /** null means that the producer uses the current time. */
  readonly timestamp: number | null
  readonly headers: readonly RecordHeader[]
}
