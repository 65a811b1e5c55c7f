import { ErrorCode } from '@odradek/protocol'
import type { AppendResult } from '@odradek/storage'

/** Failures that clients can expect; Apache Kafka does not count these. */
const EXPECTED_FAILURES: ReadonlySet<number> = new Set([
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.MESSAGE_TOO_LARGE,
  ErrorCode.RECORD_LIST_TOO_LARGE,
  ErrorCode.CORRUPT_MESSAGE,
  ErrorCode.KAFKA_STORAGE_ERROR
])

/** Counters of one topic, or of all topics together, which only grow. Plain fields, because each batch updates them. */
export class Traffic {
  messagesIn = 0
  bytesIn = 0
  /** Bytes for consumers; those for followers count as replication. */
  bytesOut = 0
  replicationBytesIn = 0
  replicationBytesOut = 0
  /** The part of the replication that goes to replicas which a reassignment adds. */
  reassignmentBytesIn = 0
  reassignmentBytesOut = 0
  bytesRejected = 0
  /** Requests count once for each partition. */
  produceRequests = 0
  failedProduceRequests = 0
  fetchRequests = 0
  failedFetchRequests = 0
  /** Requests of share groups count once for each topic. */
  shareFetchRequests = 0
  failedShareFetchRequests = 0
  shareAcknowledgements = 0
  failedShareAcknowledgements = 0

  onAppend({ errorCode, baseOffset, lastOffset }: AppendResult, bytes: number): void {
    this.produceRequests++
    if (errorCode === ErrorCode.NONE) {
      this.bytesIn += bytes
      this.messagesIn += lastOffset - baseOffset + 1
    } else if (errorCode === ErrorCode.MESSAGE_TOO_LARGE || errorCode === ErrorCode.RECORD_LIST_TOO_LARGE)
      this.bytesRejected += bytes
    else if (!EXPECTED_FAILURES.has(errorCode)) this.failedProduceRequests++
  }
}

interface Topics {
  readonly traffic: Traffic
  topic(name: string): { readonly traffic: Traffic } | undefined
}

/** Counts an append of a coordinator, which is traffic like that of a producer. */
export function countAppend(replicas: Topics, topic: string, result: AppendResult, bytes: number): void {
  replicas.traffic.onAppend(result, bytes)
  replicas.topic(topic)?.traffic.onAppend(result, bytes)
}
