// A pure function that decides how the producer reacts to an error in a Produce response.
import { ErrorCode } from '@odradek/protocol'
import { KafkaError } from '../errors.ts'
import type { SequenceManager } from './identity.ts'
import type { ProducerBatch } from './producer-batch.ts'

/**
 * - `retry`: send the batch again.
 * - `restart`: retry with a bumped epoch, and restart the partition's sequence numbers at 0.
 * - `split`: split the batch into smaller ones.
 * - `duplicate`: the broker already has the batch, at an unknown offset.
 * - `fail`: fail the batch permanently.
 */
export type Verdict = 'retry' | 'restart' | 'split' | 'duplicate' | 'fail'

const metadataErrors: ReadonlySet<number> = new Set([
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.LEADER_NOT_AVAILABLE,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.REPLICA_NOT_AVAILABLE,
  ErrorCode.NETWORK_EXCEPTION,
  ErrorCode.KAFKA_STORAGE_ERROR,
  ErrorCode.LISTENER_NOT_FOUND,
  ErrorCode.FENCED_LEADER_EPOCH,
  ErrorCode.UNKNOWN_LEADER_EPOCH,
  ErrorCode.UNKNOWN_TOPIC_ID,
  ErrorCode.INCONSISTENT_TOPIC_ID
])

const topicLimits: ReadonlyMap<number, string> = new Map([
  [ErrorCode.MESSAGE_TOO_LARGE, 'limits the size with max.message.bytes: raise that setting, or send smaller records'],
  [
    ErrorCode.INVALID_TIMESTAMP,
    'limits timestamps with message.timestamp.before.max.ms and message.timestamp.after.max.ms'
  ]
])

/** The error of a batch or of one record. A broker reports a rejected size or timestamp without the topic's setting. */
export function toProduceError(errorCode: number, message: string | null, topic: string): KafkaError {
  const error = new KafkaError(errorCode, { message })
  const limit = topicLimits.get(errorCode)
  if (limit === undefined) return error
  return new KafkaError(errorCode, { message: `${error.message} (the topic ${topic} ${limit})` })
}

/** True for errors that mean that the cached leader of the partition is stale. */
export function isMetadataError(errorCode: number): boolean {
  return metadataErrors.has(errorCode)
}

/**
 * The errors that a leader returns only before it appends a batch. Others, such as NOT_LEADER_OR_FOLLOWER, can also
 * arise while an appended batch waits for replication.
 */
const refusals: ReadonlySet<number> = new Set([
  ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
  ErrorCode.CONCURRENT_TRANSACTIONS,
  ErrorCode.CORRUPT_MESSAGE,
  ErrorCode.INVALID_PRODUCER_EPOCH,
  ErrorCode.INVALID_PRODUCER_ID_MAPPING,
  ErrorCode.INVALID_RECORD,
  ErrorCode.INVALID_REQUEST,
  ErrorCode.INVALID_REQUIRED_ACKS,
  ErrorCode.INVALID_TIMESTAMP,
  ErrorCode.INVALID_TOPIC_EXCEPTION,
  ErrorCode.INVALID_TXN_STATE,
  ErrorCode.MESSAGE_TOO_LARGE,
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
  ErrorCode.POLICY_VIOLATION,
  ErrorCode.PRODUCER_FENCED,
  ErrorCode.RECORD_LIST_TOO_LARGE,
  ErrorCode.THROTTLING_QUOTA_EXCEEDED,
  ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  ErrorCode.TRANSACTION_ABORTABLE,
  ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
  ErrorCode.UNKNOWN_PRODUCER_ID,
  ErrorCode.UNSUPPORTED_COMPRESSION_TYPE,
  ErrorCode.UNSUPPORTED_FOR_MESSAGE_FORMAT
])

/** True if a response with this error proves that its request stored nothing in the partition. */
export function isRefusal(errorCode: number): boolean {
  return refusals.has(errorCode)
}

/**
 * True if the batch's delay condition does not hold. A missing topic counts once, so that the confirmation can create it
 * before a metadata request does so with the broker's defaults.
 */
export function isDelayRefusal(
  batch: ProducerBatch,
  errorCode: number,
  { isChecked }: { isChecked: boolean }
): boolean {
  if (errorCode === ErrorCode.UNKNOWN_TOPIC_ID) return batch.delay?.confirm !== undefined && batch.attempts === 0
  return isChecked && errorCode === ErrorCode.THROTTLING_QUOTA_EXCEEDED
}

export interface ProduceFailure {
  readonly error: KafkaError
  readonly batch: ProducerBatch
  readonly identity: SequenceManager | undefined
  /** -1 when the broker does not report it. */
  readonly logStartOffset: number
}

export function classifyProduceError({ error, batch, identity, logStartOffset }: ProduceFailure): Verdict {
  switch (error.errorCode) {
    case ErrorCode.DUPLICATE_SEQUENCE_NUMBER:
      return 'duplicate'
    case ErrorCode.MESSAGE_TOO_LARGE:
    case ErrorCode.RECORD_LIST_TOO_LARGE:
      return batch.count > 1 && batch.indivisibleCount === undefined ? 'split' : 'fail'
    case ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER:
      return identity === undefined ? 'fail' : outOfOrder(batch, identity)
    case ErrorCode.UNKNOWN_PRODUCER_ID:
      return identity === undefined ? 'fail' : unknownProducer(batch, identity, logStartOffset)
    case ErrorCode.INVALID_PRODUCER_EPOCH:
      // The response refers to an attempt from before the last epoch bump.
      return identity !== undefined && !identity.isTransactional && batch.isResequenced ? 'retry' : 'fail'
    default:
      return error.retriable ? 'retry' : 'fail'
  }
}

/** An earlier batch is not finished yet, or the broker has lost the producer's state (KIP-360). */
function outOfOrder(batch: ProducerBatch, identity: SequenceManager): Verdict {
  const { queue } = batch
  if (!queue.isUnresolved && (batch.isResequenced || !identity.isNext(queue, batch))) return 'retry'
  return identity.isTransactional ? 'fail' : 'restart'
}

function unknownProducer(batch: ProducerBatch, identity: SequenceManager, logStartOffset: number): Verdict {
  if (logStartOffset === -1 || batch.isResequenced) return 'retry'
  return identity.isTransactional ? 'fail' : 'restart'
}
