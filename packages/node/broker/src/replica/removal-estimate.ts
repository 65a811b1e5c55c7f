// Estimates whether a follower can have missed a removal, for a leader that reports none: Apache Kafka, or a release up
// to 0.8. Such a leader removes a tombstone or marker at least `delete.retention.ms` after it was written.
import type { PartitionLog } from '@odradek/storage'

/**
 * The time beyond delete.retention.ms for which tombstones and markers are kept while a replica is out of sync, and the
 * time for which a leader removes none after a follower's copy has advanced.
 */
export const REMOVAL_HOLD_MS = 86_400_000

/** Times are ms since 1970, as the cleaner's are. */
export interface FetchTimes {
  /** The time at which the request was sent. A suspended process may see the response much later. */
  readonly requestedMs: number
  readonly nowMs: number
}

export class RemovalEstimate {
  readonly #log: PartitionLog
  /** The last time at which the log had all committed records. */
  #caughtUpMs = Number.NEGATIVE_INFINITY
  /**
   * Set while the follower replicates into an empty log. Valid for one epoch only, because another leader may have
   * cleaned different ranges.
   */
  #copy: { readonly leaderEpoch: number; readonly sinceMs: number } | undefined

  constructor(log: PartitionLog) {
    this.#log = log
  }

  /** Called before an empty log takes records. */
  onEmpty(leaderEpoch: number, requestedMs: number): void {
    this.#copy = { leaderEpoch, sinceMs: requestedMs }
  }

  /** Called after an append that has reached the leader's high watermark. */
  onCaughtUp(requestedMs: number): void {
    this.#caughtUpMs = requestedMs
    this.#copy = undefined
  }

  /** The removed records may have come from a deposed leader, whose high watermark proved nothing. */
  onTruncated(): void {
    this.#caughtUpMs = Number.NEGATIVE_INFINITY
  }

  /** True if nothing that the log lacks can have been removed. Only half of each period is used, as a margin for clock skew. */
  isRecent(leaderEpoch: number, nowMs: number): boolean {
    const { deleteRetentionMs } = this.#log.config
    const copyMsMax = Math.max(REMOVAL_HOLD_MS, deleteRetentionMs) / 2
    if (this.#copy?.leaderEpoch === leaderEpoch && nowMs - this.#copy.sinceMs < copyMsMax) return true
    return Math.max(this.#caughtUpMs, this.#lastRecordMs()) > nowMs - deleteRetentionMs / 2
  }

  /**
   * The timestamp of the last record, which survives a restart. The file's modification time caps timestamps that a
   * producer has set in the future.
   */
  #lastRecordMs(): number {
    const last = this.#log.state.segments.findLast(({ size }) => size > 0)
    return last === undefined ? Number.NEGATIVE_INFINITY : Math.min(last.maxTimestamp, last.lastModifiedMs)
  }
}
