// A producer that sends the records of independent callers, such as the clients of the HTTP service.
import type { KafkaError } from '../errors.ts'
import type { ProducerBatch } from './producer-batch.ts'

export interface Sharing {
  /**
   * Splits a rejected batch, so that only the invalid records fail (separation.ts). A part with `recordErrors` is not
   * sent. If this function is set, each partition has only one batch in flight, because a rejection would force every
   * later batch to be renumbered and to back off. To compensate, batches may exceed batch.size, as with `sendBatch`.
   */
  separate?(batch: ProducerBatch, error: KafkaError): ProducerBatch[] | undefined
  /** Keeps several batches of the usual size in flight despite `separate`, for a producer whose records are rarely rejected. */
  isPipelined?: boolean
  /** Lets batches exceed batch.size as with `sendBatch`, for a caller that sends its input in bulk. */
  growsBatches?: boolean
  /** Whether brokers may auto-create missing topics for this producer. */
  createsTopics: boolean
}

/** True if each partition has only one batch in flight, which may then exceed batch.size. */
export function sendsLargeBatchesInTurn({ separate, isPipelined }: Sharing): boolean {
  return separate !== undefined && !isPipelined
}

/** The key of a producer's `Sharing` property, which must be configured before the first send. */
export const SHARING = Symbol()

/** The key of a producer's property that `forCopies` sets. */
export const SENDS_COPIES = Symbol.for('odradek.sendsCopies')

/**
 * Makes a producer accept a `deliverAt` header for any topic (delay-checks.ts). It is for producers that copy records,
 * that imitate another client, or whose caller checks the topic itself.
 */
export function forCopies<P extends object>(producer: P): P {
  return Object.assign(producer, { [SENDS_COPIES]: true })
}

/** The key of a producer's method. After a call, a batch that its codec would enlarge is sent uncompressed. */
export const COMPRESS_ONLY_IF_SMALLER = Symbol.for('odradek.compressOnlyIfSmaller')

/** The key of a producer's property. If it is true, the producer drops idempotence when it is refused its first id. */
export const IDEMPOTENCE_IS_OPTIONAL = Symbol.for('odradek.idempotenceIsOptional')
