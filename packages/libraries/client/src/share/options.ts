// The options of a share consumer and its public types.
import type { DurationInput } from '@odradek/base'
import type { ShareConsumerSettings } from '@odradek/config'
import type { ConsumerRecord } from '../consumer/record.ts'
import type { RunOptions } from '../consumer/run/run-options.ts'
import type { KafkaError } from '../errors.ts'
import type { ClientOptions } from '../options.ts'
import type { Deserializer } from '../serdes/serde.ts'
import type { TopicPartition } from '../types.ts'
import type { Acknowledgement } from './acknowledgements.ts'

type Replaced = 'key.deserializer' | 'keyDeserializer' | 'value.deserializer' | 'valueDeserializer'

export interface ShareConsumerOptions<K = Buffer, V = Buffer>
  extends Omit<ClientOptions<ShareConsumerSettings>, Replaced> {
  /** The key deserializer for topics that are given by name instead of by `topic()`. Default: raw bytes. */
  readonly keyDeserializer?: Deserializer<K>
  readonly 'key.deserializer'?: Deserializer<K>
  readonly valueDeserializer?: Deserializer<V>
  readonly 'value.deserializer'?: Deserializer<V>
  /** The size limit of one batch after decompression, as for a consumer. */
  readonly decompressedBytesMax?: number
}

export const ownShareConsumerOptions = ['decompressedBytesMax']

export interface AcknowledgedOffsets extends TopicPartition {
  readonly offsets: readonly number[]
}

/**
 * Called when the broker has responded to an acknowledgement. After an error the records are redelivered, possibly to
 * another consumer.
 */
export type AcknowledgementCommitCallback = (acknowledged: AcknowledgedOffsets, error: KafkaError | undefined) => void

export interface ShareStreamOptions {
  /** Aborting this signal stops the loop without an error. */
  readonly signal?: AbortSignal
  /**
   * By default, the stream throws if you request the next record before `record.ack()` or `acknowledge`. With `manual`,
   * you can read ahead and acknowledge later. With `auto`, the request itself accepts the previous record, unless you
   * have acknowledged it, so code that reads ahead can lose records.
   */
  readonly ack?: 'auto' | 'manual'
}

/** A test that calls a handler directly can pass `{ signal, attempt: 1 }`. */
export interface ShareHandlerContext {
  /** Aborts if the run stops, or the worker loses the job's lock, while the handler is running. */
  readonly signal: AbortSignal
  /** Starts at 1. It continues across retry topics, but an in-memory count restarts when its worker stops. */
  readonly attempt: number
}

/** Handles one record. Return 'release' or 'reject' to acknowledge it that way. Any other result accepts the record. */
export type ShareHandler<K, V> = (record: ConsumerRecord<K, V>, context: ShareHandlerContext) => unknown

export type ShareVerdict = Exclude<Acknowledgement, 'renew'>

export interface ShareRunOptions<K = Buffer, V = Buffer> {
  readonly signal?: AbortSignal
  /** The maximum number of handlers that run concurrently. Default 1. */
  readonly concurrency?: number
  /**
   * The retry policy: `backoff(count)` or `retryTopics(…)`. A `PermanentError` skips all retries. While a job waits for
   * its retry, it stays locked but does not occupy a handler. Default: no retries if `deadLetter` is set, and otherwise
   * unlimited retries with a backoff from 100 ms to 30 s.
   */
  readonly retry?: RunOptions['retry']
  /**
   * The dead letter topic, for jobs that exhaust their retries or keep crashing their workers. Dead letters have the
   * same headers as for a consumer. Without this topic, a job that exhausts its retries stops the run.
   */
  readonly deadLetter?: RunOptions['deadLetter']
  /** Called for each failure that leads to a retry or a dead letter, as for a consumer. */
  readonly onFailure?: RunOptions['onFailure']
  /**
   * Called when a handler has failed, before any retry. If it returns or resolves to `accept`, `release` or `reject`,
   * that acknowledgement replaces the retry or dead letter. If it throws, the run stops.
   */
  readonly onError?: (error: unknown, record: ConsumerRecord<K, V>) => unknown
  /**
   * The graceful shutdown timeout in ms, which starts when the signal aborts. If handlers take longer, `run` rejects.
   * Default 9,000.
   */
  readonly endTimeoutMs?: DurationInput
}
