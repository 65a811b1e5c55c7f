// Finds the offset where the logs of a leader and a follower diverge (KIP-595, KIP-630): the leader's response to a
// fetch, and the offset where the follower truncates. Logs agree up to the end of the last epoch that both have.
import { assert, deletableEnd } from '@odradek/base'
import { readBatchHeader } from '@odradek/protocol'
import type { FetchPosition } from './raft-events.ts'
import type { EpochEnd, RaftLog } from './raft-log.ts'
import { BOOTSTRAP_SNAPSHOT_ID, type SnapshotId } from './snapshot-file.ts'

type Epochs = Pick<RaftLog, 'logEndOffset' | 'lastEpoch' | 'firstEpoch' | 'endOffsetForEpoch'>

/** `snapshots` are the leader's snapshots, in ascending order. */
export function findLogPosition(
  log: Epochs,
  snapshots: readonly SnapshotId[],
  fetchOffset: number,
  lastFetchedEpoch: number
): FetchPosition {
  const latest = snapshots.at(-1)
  if (latest !== undefined && latest.offset > BOOTSTRAP_SNAPSHOT_ID.offset) {
    // A snapshot fills an empty log faster than the records before it.
    if (fetchOffset === 0 || isBeforeLog(log, snapshots, fetchOffset, lastFetchedEpoch))
      return { type: 'snapshot', id: latest }
  }
  if (fetchOffset === 0) return { type: 'valid' }
  const { epoch, endOffset } = epochEnd(log, lastFetchedEpoch)
  return epoch === lastFetchedEpoch && fetchOffset <= endOffset
    ? { type: 'valid' }
    : { type: 'diverging', epoch, endOffset }
}

/** The record before `fetchOffset`, or the point where the logs diverge, is older than the log. */
function isBeforeLog(
  { firstEpoch }: Epochs,
  snapshots: readonly SnapshotId[],
  fetchOffset: number,
  lastFetchedEpoch: number
): boolean {
  const { epoch, startOffset } = firstEpoch
  if (startOffset === 0 || fetchOffset > startOffset) return startOffset > 0 && lastFetchedEpoch < epoch
  return fetchOffset < startOffset || snapshots.find(({ offset }) => offset === startOffset)?.epoch !== lastFetchedEpoch
}

/**
 * The offset where a follower truncates its log, when `diverging` is the end of the last epoch that it has in common
 * with the leader.
 */
export function truncationOffset(log: Epochs, diverging: EpochEnd): number {
  const own = epochEnd(log, diverging.epoch)
  return own.epoch === diverging.epoch ? Math.min(own.endOffset, diverging.endOffset) : own.endOffset
}

/**
 * True when a node stopped between fetching the snapshot and replacing its log. The log is then shorter than the
 * snapshot, or continues with records of an older epoch that were never committed.
 */
export function isReplacedBy(log: Epochs, snapshot: SnapshotId): boolean {
  const hasRecords = log.firstEpoch.epoch >= 0
  return log.logEndOffset < snapshot.offset || (hasRecords && log.lastEpoch < snapshot.epoch)
}

/**
 * The CRC does not cover a batch's epoch, and an epoch that is too high would win elections against complete logs. A
 * valid last epoch equals the last batch's epoch, and starts with its leader's control batch.
 */
export async function hasDamagedEpoch(log: RaftLog): Promise<boolean> {
  const { logStartOffset, logEndOffset, lastEpoch, firstEpoch } = log
  if (logStartOffset === logEndOffset) return false
  const batchAt = async (offset: number) => readBatchHeader((await log.read(offset, 1))[0])
  if ((await batchAt(logEndOffset - 1)).partitionLeaderEpoch !== lastEpoch) return true
  return firstEpoch.epoch < lastEpoch && !(await batchAt(log.endOffsetForEpoch(lastEpoch - 1).endOffset)).isControl
}

function epochEnd(log: Epochs, epoch: number): EpochEnd {
  const end = log.endOffsetForEpoch(epoch)
  return end.epoch < 0 ? { epoch: log.lastEpoch, endOffset: log.logEndOffset } : end
}

/** A truncation at `offset` may drop only records that were never committed. */
export function assertUncommitted(offset: number, highWatermark: number): void {
  const unwanted = [{ startOffset: highWatermark, endOffset: Infinity }]
  assert(
    deletableEnd({ startOffset: offset, endOffset: Infinity }, { unwanted }) === Infinity,
    `the log is to be truncated at ${offset}, but everything below ${highWatermark} is committed`
  )
}
