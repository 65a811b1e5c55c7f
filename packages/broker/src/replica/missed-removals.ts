// Decides whether a follower may have missed a tombstone or transaction marker that compaction has removed from the
// leader's log. Such a follower would keep a deleted key, an aborted record or an open transaction forever, so it
// replicates the partition again from the start.
//
// The check needs only the fetched batches, so it also works with an Apache Kafka leader. A removal leaves a gap in the
// offsets, and happens at least `delete.retention.ms` after the record was written. A gap is therefore harmless while
// the follower's last record is recent. A follower that replicates from the start has an old last record for a long
// time. It relies on its leader, which postpones removals while a replica is out of sync.
import { nextBatch } from '@odradek/protocol'
import type { PartitionLog } from '@odradek/storage'

/** The time beyond delete.retention.ms for which tombstones and markers are kept while a replica is out of sync. */
export const REMOVAL_HOLD_MS = 86_400_000

/** Times are ms since 1970, as the cleaner's are. */
export interface FetchTimes {
  /** The time at which the request was sent. A suspended process may see the response much later. */
  readonly requestedMs: number
  readonly nowMs: number
}

export class MissedRemovals {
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

  /** Called before fetched records are appended. True when they must not continue this log. */
  isPossible(records: Buffer, leaderEpoch: number, { requestedMs, nowMs }: FetchTimes): boolean {
    const { localLogStartOffset, logEndOffset, config } = this.#log
    // Delayed records and restores leave gaps too.
    if (!config.isCompact) return false
    if (localLogStartOffset === logEndOffset) this.#copy = { leaderEpoch, sinceMs: requestedMs }
    // Only half of each period is used, to leave a margin for clock skew.
    if (this.#copy?.leaderEpoch === leaderEpoch && nowMs - this.#copy.sinceMs < REMOVAL_HOLD_MS / 2) return false
    const recentMs = nowMs - config.deleteRetentionMs / 2
    return this.#caughtUpMs <= recentMs && hasGap(records, logEndOffset) && this.#lastRecordMs() <= recentMs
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

  /**
   * The timestamp of the last record, which survives a restart. The file's modification time caps timestamps that a
   * producer has set in the future.
   */
  #lastRecordMs(): number {
    const last = this.#log.state.segments.findLast(({ size }) => size > 0)
    return last === undefined ? Number.NEGATIVE_INFINITY : Math.min(last.maxTimestamp, last.lastModifiedMs)
  }
}

/** True when an offset from `offset` to the end of the batches has no record. */
function hasGap(records: Buffer, offset: number): boolean {
  let next = offset
  try {
    for (
      let batch = nextBatch(records, 0, records.length);
      batch !== undefined;
      batch = nextBatch(records, batch.end, records.length)
    ) {
      // Messages of magic 0 and 1 have no count.
      if (batch.magic >= 2 && batch.nextOffset - next > batch.count) return true
      next = batch.nextOffset
    }
  } catch {
    // the log reports errors in the records
  }
  return false
}
