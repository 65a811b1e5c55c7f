// One record in a topology. It is immutable: processors forward changed copies.
import type { RecordHeader } from '@odradek/protocol'

export const noHeaders: readonly RecordHeader[] = Object.freeze([])

export class StreamRecord<K = unknown, V = unknown> {
  readonly key: K
  readonly value: V
  /** ms since the epoch. */
  readonly timestamp: number
  readonly headers: readonly RecordHeader[]

  constructor(key: K, value: V, timestamp: number, headers: readonly RecordHeader[] = noHeaders) {
    // A missing property gives undefined where Java has null, and operators test for null.
    this.key = key ?? (null as K)
    this.value = value ?? (null as V)
    this.timestamp = timestamp
    this.headers = headers
  }

  withKey<L>(key: L): StreamRecord<L, V> {
    return new StreamRecord(key, this.value, this.timestamp, this.headers)
  }

  withValue<W>(value: W): StreamRecord<K, W> {
    return new StreamRecord(this.key, value, this.timestamp, this.headers)
  }

  withTimestamp(timestamp: number): StreamRecord<K, V> {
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
  withTimestamp(timestamp: number): FixedKeyRecord<K, V>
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
  /** Null too when no later node needs it. */
  readonly oldValue: V | null
  /** False when a versioned table accepted a record that is older than its newest one. */
  readonly isLatest: boolean
  /** The old value could not be computed, so a filter must not treat it as missing. */
  readonly isOldUnknown?: boolean
}

export interface RawRecord {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  readonly timestamp: number
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: readonly RecordHeader[]
}

export type RecordBytes = Pick<RawRecord, 'key' | 'value'>

/** The input that the current work of a task belongs to. Delayed work keeps a copy, and restores it. */
export class Origin {
  record: RecordContext = { topic: null, partition: -1, offset: -1, timestamp: -1, headers: noHeaders }
  /** The record as it was read, or the bytes that a cache or buffer has of it. undefined in a punctuation. */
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

  /** The record for the handler of a failure. */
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
  /** The brokers have refused the record for this topic. With `exactly_once_v2` that always ends the transaction. */
  readonly refusedBy?: string
}

/** A list sends a copy to each partition; undefined leaves the choice to the key. */
export type PartitionChoice = (partitionCount: number) => number | readonly number[] | undefined

export interface OutgoingRecord {
  readonly topic: string
  readonly partition?: ReturnType<PartitionChoice> | PartitionChoice
  readonly key: Buffer | null
  readonly value: Buffer | null
  /** null means the time of sending. */
  readonly timestamp: number | null
  readonly headers: readonly RecordHeader[]
}
