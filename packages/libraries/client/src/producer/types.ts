// The public types of the producer.
import type { DurationInput, TimeInput } from '@odradek/base'
import type { Serializer } from '../serdes/serde.ts'
import type { Topic } from '../topic.ts'
import type { CallOptions } from '../types.ts'

/**
 * A typed topic, or a topic name. With a name, the producer's serializers apply, or else strings and bytes are sent
 * unchanged.
 */
export type TopicLike<K, V> = string | Pick<Topic<unknown, unknown, K, V>, 'name' | 'key' | 'value'>

/** A header's value. Strings are written as UTF-8. */
export type HeaderValue = Uint8Array | string | null

export interface Header {
  readonly key: string
  readonly value: HeaderValue
}

/** Headers by name, with a list for repeated names; or a list or iterable of pairs that keeps order and duplicates. */
export type Headers =
  | Readonly<Record<string, HeaderValue | readonly HeaderValue[]>>
  | readonly Header[]
  | Iterable<readonly [string, HeaderValue | readonly HeaderValue[]]>

export interface ProducerRecord<K, V> {
  /** The partition to write to. Default: chosen by the key's hash, or by the sticky partitioner if there is no key. */
  readonly partition?: number
  /** The key. Omit it, or pass null, for a record without a key. An empty key is a valid key. */
  readonly key?: K | null
  /** The value, or null for a tombstone. An empty value is not a tombstone. */
  readonly value: V | null
  /**
   * The headers: an object, in which an array value repeats a header, or an array of `{ key, value }` if the order
   * matters. A `Map`, the `Headers` of `fetch` and other iterables of `[name, value]` work too.
   */
  readonly headers?: Headers
  /** A time, such as ms since the epoch or a `Date`. Default: now. */
  readonly timestamp?: TimeInput
}

export interface RecordMetadata {
  readonly topic: string
  readonly partition: number
  /** -1 when the broker does not report it (acks=0, or a retry whose first attempt had succeeded). */
  readonly offset: number
  /** In ms since the epoch: the record's timestamp, or the broker's append time if the topic uses LogAppendTime. */
  readonly timestamp: number
}

export type SendCallback = (error: Error | null, metadata: RecordMetadata | null) => void

export interface SendOptions extends Pick<CallOptions, 'signal'> {
  /**
   * The longest wait for the acknowledgement, in ms. The call then rejects with REQUEST_TIMED_OUT, but the record may
   * still be stored. Default: `max.block.ms` and `delivery.timeout.ms` apply.
   */
  readonly timeoutMs?: DurationInput
  /** Ignored, so that a handler can pass its context as the options. */
  readonly attempt?: number
}

// `send` has one signature instead of several, so that the compiler reports a wrong field instead of "no overload
// matches".

/** The part of a `topic()` that matters for sending. */
type TypedTopic = Pick<Topic<unknown, unknown, never, never>, 'name' | 'key' | 'value'>

/** The records that a topic accepts. For a topic given by name: the types of the producer's serializers. */
export type RecordFor<T> = T extends { readonly key: Serializer<infer K>; readonly value: Serializer<infer V> }
  ? ProducerRecord<K, V>
  : ProducerRecord<unknown, unknown>

/** A topic, or a record that contains its topic. */
export type SendTarget =
  string | TypedTopic | (ProducerRecord<unknown, unknown> & { readonly topic: string | TypedTopic })

/** Checks that a record with a `topic` field has that topic's key and value types. */
export type Fitting<T> = T extends { readonly topic: infer Own } ? RecordFor<Own> : unknown

/** The arguments after the first one. */
export type SendArguments<T> = T extends string | TypedTopic
  ? [record: RecordFor<T>, options?: SendOptions | SendCallback]
  : [options?: SendOptions | SendCallback]

/** A serialized record for partitioners and interceptors. */
export interface PartitionerContext {
  readonly topic: string
  /** The key as passed to send. */
  readonly key: unknown
  readonly value: unknown
  readonly keyBytes: Buffer | null
  readonly valueBytes: Buffer | null
  /** Partitions are numbered from 0 to `partitionCount - 1`. */
  readonly partitionCount: number
  /** The partitions that have a leader now. */
  readonly availablePartitions: readonly number[]
}

export type Partitioner = (context: PartitionerContext) => number

export type OutgoingRecord = ProducerRecord<unknown, unknown> & { readonly topic: string }

/** Hooks that observe or change the records of a producer. If `onSend` throws, the send fails. Other errors are logged. */
export interface ProducerInterceptor {
  /** Called before the record is serialized. Returns the record to send instead. */
  onSend?(record: OutgoingRecord): OutgoingRecord
  /**
   * Called when a record is acknowledged or has failed. After an error, `offset` and `timestamp` are -1, as is
   * `partition` if none was chosen. `record` is the record that this interceptor's `onSend` returned.
   */
  onAcknowledgement?(metadata: RecordMetadata, error: Error | null, record: OutgoingRecord): void
  close?(): void
}

/** The group member that consumed the records. The coordinator uses it to fence outdated members. */
export interface GroupMetadata {
  readonly groupId: string
  readonly generationId?: number
  readonly memberId?: string
  readonly groupInstanceId?: string | null
}
