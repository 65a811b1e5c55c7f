// Decides whether a follower may have missed a tombstone or transaction marker that compaction has removed from the
// leader's log. Such a follower would keep a deleted key, an aborted record or an open transaction forever, so it
// copies the partition again (recopy.ts).
//
// A leader reports its record of removals with the records, and the decision then uses no clock. Apache Kafka and
// releases up to 0.8 report nothing. For them it is an estimate: a removal leaves a gap in the offsets, and happens at
// least `delete.retention.ms` after the record was written. docs/internals/broker.md has the model.
import { ExtensionTag, extensionField, nextBatch, readExtension, type UnknownTaggedField } from '@odradek/protocol'
import { addRemovals, type CopySource, type PartitionLog, type Removals } from '@odradek/storage'
import type { FetchedRecords } from './fetched-records.ts'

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

/** A leader's `Removals`, and the offset up to which its log is cleaned. */
export interface RemovalReport {
  readonly endOffset: number
  readonly id: number
  readonly cleanedOffset: number
}

export interface FollowerLog {
  readonly isEmpty: boolean
  readonly endOffset: number
  readonly hasOpenTransactions: boolean
  readonly removals: Removals
}

/** What must happen before fetched records are appended: nothing, a new copy, or a change of the log's record. */
export type RemovalStep = 'append' | 'recopy' | (() => Promise<void>)

const REPORT_BYTES = 24

/** The tagged fields of a leader's response to a follower; undefined for a log that was never compacted. */
export function reportRemovals({ state, config }: PartitionLog): UnknownTaggedField[] | undefined {
  const { endOffset, id } = state.removals
  if (!config.isCompact && id === 0) return undefined
  const data = Buffer.allocUnsafe(REPORT_BYTES)
  for (const [at, value] of [endOffset, id, state.cleanedOffset].entries()) data.writeBigInt64BE(BigInt(value), 8 * at)
  return [extensionField(ExtensionTag.REMOVALS, data)]
}

function readReport(fetched: FetchedRecords): RemovalReport | undefined {
  const data = readExtension(fetched, ExtensionTag.REMOVALS)
  if (data?.length !== REPORT_BYTES) return undefined
  const [endOffset, id, cleanedOffset] = [0, 8, 16].map((at) => Number(data.readBigInt64BE(at)))
  return { endOffset, id, cleanedOffset }
}

/** True if the follower's log needs none of the tombstones and markers that the leader has removed. */
export function needsNoRemoved(log: FollowerLog, leader: RemovalReport): boolean {
  if (log.isEmpty || leader.endOffset <= log.endOffset) return true
  const { source } = log.removals
  if (source === undefined) return false

  const isSameLeaderLog = source.id === leader.id && source.sinceOffset <= log.endOffset
  // A marker can be removed long after its offset was cleaned, once its transaction's records are all superseded.
  return isSameLeaderLog || (leader.endOffset <= source.cleanedOffset && !log.hasOpenTransactions)
}

/** The log's source once it has more records from this leader. The same object if nothing needs to be stored. */
export function nextSource(log: FollowerLog, leader: RemovalReport | undefined): CopySource | undefined {
  const { endOffset, removals } = log
  const { source } = removals
  const isObsolete = source === undefined || Math.max(source.cleanedOffset, removals.endOffset) <= endOffset
  if (log.isEmpty ? leader === undefined || leader.endOffset <= endOffset : isObsolete) {
    return isObsolete ? source : undefined
  }
  if (leader === undefined) return undefined

  const id = needsNoRemoved(log, leader) ? leader.id : 0
  const cleanedOffset = Math.min(leader.cleanedOffset, log.isEmpty ? Infinity : (source?.cleanedOffset ?? 0))
  const isCurrent = source?.id === id && source.cleanedOffset === cleanedOffset && source.sinceOffset <= endOffset
  return isCurrent ? source : { id, sinceOffset: endOffset, cleanedOffset }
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

  /** Called before fetched records are appended, and again after the step that it returns. */
  check(fetched: FetchedRecords, leaderEpoch: number, times: FetchTimes): RemovalStep {
    const { config, state, node } = this.#log
    const { records, highWatermark } = fetched
    const { removals, logEndOffset: endOffset } = state
    const leader = readReport(fetched)
    // The remote store holds the older records of a tiered log, so all replicas share them.
    if (records === null || config.tier !== undefined) return 'append'

    const isEmpty = state.localLogStartOffset === endOffset
    if (isEmpty) this.#copy = { leaderEpoch, sinceMs: times.requestedMs }

    // Delayed records and restores leave gaps too, so only a gap where something may have been removed counts.
    const removedEndOffset = leader?.endOffset ?? (config.isCompact ? highWatermark : 0)
    if (removedEndOffset <= endOffset && removals.source === undefined) return 'append'
    const gapEndOffset = removedEndOffset > endOffset ? Math.min(findGapEnd(records, endOffset), removedEndOffset) : 0

    const log = { isEmpty, endOffset, removals, hasOpenTransactions: state.producers.ongoingTxns.length > 0 }
    if (gapEndOffset > 0) {
      const isHarmless = leader === undefined ? this.#isRecent(leaderEpoch, times.nowMs) : needsNoRemoved(log, leader)
      if (!isHarmless) return 'recopy'
    }

    // This replica may lead later, and must then report the removals that it has copied.
    const source = nextSource(log, leader)
    if (source === removals.source && gapEndOffset <= removals.endOffset) return 'append'
    return () =>
      this.#log.saveRemovals((current) => ({ ...addRemovals(current, removedEndOffset, node.world), source }))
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

  /** The estimate for a leader that reports nothing. Only half of each period is used, as a margin for clock skew. */
  #isRecent(leaderEpoch: number, nowMs: number): boolean {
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

/** The end of the last batch before or within which an offset from `offset` on has no record; 0 without such a gap. */
function findGapEnd(records: Buffer, offset: number): number {
  let next = offset
  let gapEnd = 0
  try {
    for (
      let batch = nextBatch(records, 0, records.length);
      batch !== undefined;
      batch = nextBatch(records, batch.end, records.length)
    ) {
      // Messages of magic 0 and 1 have no count.
      if (batch.magic >= 2 && batch.nextOffset - next > batch.count) gapEnd = batch.nextOffset
      next = batch.nextOffset
    }
  } catch {
    // the log reports errors in the records
  }
  return gapEnd
}
