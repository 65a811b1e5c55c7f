// The options of a share consumer and its public types.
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
  /** For untyped topics. Default: bytes. */
  readonly keyDeserializer?: Deserializer<K>
  readonly 'key.deserializer'?: Deserializer<K>
  readonly valueDeserializer?: Deserializer<V>
  readonly 'value.deserializer'?: Deserializer<V>
  /** The same option as for a consumer. */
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
  /** Ends the loop without an error. */
  readonly signal?: AbortSignal
  /**
   * auto: a record is accepted when the next one is requested, unless it was acknowledged otherwise. manual: only
   * `acknowledge` or `record.ack()` accept it.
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

/** A returned 'release' or 'reject' is sent to the broker; any other result accepts the record. */
export type ShareHandler<K, V> = (record: ConsumerRecord<K, V>, context: ShareHandlerContext) => unknown

export type ShareVerdict = Exclude<Acknowledgement, 'renew'>

export interface ShareRunOptions<K = Buffer, V = Buffer> {
  readonly signal?: AbortSignal
  /** The number of parallel handlers. Default 1. */
  readonly concurrency?: number
  /**
   * `backoff(count)` or `retryTopics(…)`; a `PermanentError` skips them. A job waits for its retry under its lock, and
   * takes no handler. Default: none with `deadLetter`, else until the job succeeds, with backoff from 100 ms to 30 s.
   */
  readonly retry?: RunOptions['retry']
  /**
   * The topic for jobs that fail finally or keep crashing their workers, with the same headers as for a consumer.
   * Without it a final failure ends the run.
   */
  readonly deadLetter?: RunOptions['deadLetter']
  /** Called for each failure that leads to a retry or a dead letter, as for a consumer. */
  readonly onFailure?: RunOptions['onFailure']
  /**
   * Called first when a handler has failed. If it returns or resolves to `accept`, `release` or `reject`, that replaces
   * the retry or the dead letter. If it throws, the run ends.
   */
  readonly onError?: (error: unknown, record: ConsumerRecord<K, V>) => unknown
  /**
   * The time limit for the end of the run after the signal has aborted, ms; it rejects when handlers take longer.
   * Default 9 000.
   */
  readonly endTimeoutMs?: number
}
