// Decides what the request for a stream's next record means for the previous one, for consumers and share consumers.
// A record is finished only when the program says so. The request itself says nothing, because a loop that has done
// its work looks the same as a pipeline, a generator or an observable that has only buffered the record.
import { ErrorCode } from '@odradek/protocol'
import type { World } from '@odradek/world'
import { KafkaError } from '../../errors.ts'
import { warnAsConsumer } from '../../logging.ts'
import { partitionKey, type TopicPartition } from '../../types.ts'

export type AckMode =
  /** The request finishes the previous record. */
  | 'auto'
  /** The request leaves the previous record unfinished. */
  | 'manual'
  /** The request fails if the previous record is unfinished. */
  | 'required'

/** Where only the program commits, its commit is the statement that the records before it are finished. */
export function resolveAckMode(
  ack: 'auto' | 'manual' | undefined,
  { commitsAutomatically }: { readonly commitsAutomatically: boolean }
): AckMode {
  return ack ?? (commitsAutomatically ? 'required' : 'auto')
}

/** Returns the error for a missing `ack()`. It is also logged, because a program may catch it and start a new loop. */
export function reportMissingAck(
  world: World,
  { topic, partition, offset }: TopicPartition & { readonly offset: number }
): KafkaError {
  const message =
    `The stream was asked for the next record before ack() of ${partitionKey(topic, partition)} at offset ${offset}. ` +
    'Call record.ack() at the end of the loop body, and before each continue. A restart repeats this record. ' +
    "To read ahead, as pipelines and batches do, pass { ack: 'manual' } to stream(), and call record.ack() when the record's work is done"
  warnAsConsumer({ world }, message)
  return new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, {
    code: 'ILLEGAL_STATE',
    message,
    reason: 'RECORD_NOT_ACKNOWLEDGED',
    details: { topic, partition, offset }
  })
}
