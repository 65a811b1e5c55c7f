// The reasons why a follower cannot replicate a partition, each with its remedy. Most failures are transient, while
// brokers learn of a new leader, so a failure is logged only if it persists.
import { errorText } from '@odradek/base'
import { ErrorCode, errorByCode } from '@odradek/protocol'

export interface FetchFailure {
  readonly reason: string
  readonly remedy: string
  /** The time after which the failure is no longer considered transient. */
  readonly graceMs: number
}

const SHORT_GRACE_MS = 1_000
const LONG_GRACE_MS = 30_000

/** Without the clean shutdown file, the controller does not consider the empty replica eligible for leadership. */
export const COPY_AGAIN =
  "stop this broker, delete the partition's folder and the file .kafka_cleanshutdown beside it, and start the broker, which copies the partition again"

const MOVE_LEADER =
  "Check the leader's disk and log. If another replica is in sync, stop the leader, so that the other one takes over"

export function leaderFailure(errorCode: number): FetchFailure {
  const reason = `the leader responds with ${errorByCode(errorCode).name}`
  switch (errorCode) {
    case ErrorCode.TOPIC_AUTHORIZATION_FAILED:
    case ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
      return {
        reason,
        remedy:
          "Allow this broker's principal ClusterAction on the cluster, and give all brokers the same inter.broker.listener.name",
        graceMs: SHORT_GRACE_MS
      }
    case ErrorCode.CORRUPT_MESSAGE:
      return { reason, remedy: MOVE_LEADER, graceMs: SHORT_GRACE_MS }
    case ErrorCode.KAFKA_STORAGE_ERROR:
    case ErrorCode.UNKNOWN_SERVER_ERROR:
      return { reason, remedy: MOVE_LEADER, graceMs: LONG_GRACE_MS }
    default:
      return {
        reason,
        remedy: 'One of the two brokers has outdated metadata: check that both reach the controllers',
        graceMs: LONG_GRACE_MS
      }
  }
}

export function appendFailure(message: string, { isWritable }: { readonly isWritable: boolean }): FetchFailure {
  return {
    reason: `its records are refused here: ${message}`,
    remedy: isWritable
      ? `If kafka-dump-log finds no damage in the leader's log, ${COPY_AGAIN}. Otherwise: ${MOVE_LEADER}`
      : 'Free space in the log directory, or replace its disk',
    graceMs: SHORT_GRACE_MS
  }
}

export function truncationFailure(error: unknown): FetchFailure {
  return {
    reason: `the log could not be aligned with the leader's: ${errorText(error)}`,
    remedy: 'Check the disk of this broker and its connection to the leader',
    graceMs: LONG_GRACE_MS
  }
}

export function restoreFailure(error: unknown): FetchFailure {
  return {
    reason: `its next records are in tiered storage, and it cannot continue after them: ${errorText(error)}`,
    remedy: 'Check that this broker reaches the same remote store as the leader',
    graceMs: LONG_GRACE_MS
  }
}
