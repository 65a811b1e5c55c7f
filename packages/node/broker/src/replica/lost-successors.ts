// Handles a leader that may lack records in whose favour this follower lacks older values, as after an unclean election.
// Such a log is not truncated: it stays consistent in itself until a second copy replaces it (recopy.ts). It needs only
// requests that every leader answers, including Apache Kafka.
import type { CopyCause } from './compaction-guard.ts'
import type { FetchedRecords } from './fetched-records.ts'
import type { Partition } from './partition.ts'
import { type EpochEnd, findCommonEnd } from './truncation.ts'

export interface LeaderQueries {
  logStartOffset(): Promise<number>
  endOffsetForEpoch(epoch: number): Promise<EpochEnd>
  /** Called if the disk has no room for a second copy yet. */
  retryLater(): void
}

/** Truncates a diverged log to the end that it shares with the leader's, or begins a second copy instead. */
export function alignWithLeader(
  partition: Partition,
  leaderEnd: EpochEnd,
  leader: LeaderQueries,
  fetched?: FetchedRecords
): Promise<void> {
  const verdict = partition.fetchTarget.guard.judgeTruncation(findCommonEnd(partition.log, leaderEnd), fetched)
  if (verdict === 'continue') return partition.truncateToMatch(leaderEnd)
  return copyAgain(partition, leaderEnd, leader, verdict)
}

/** Asks whether the leader has the successors that the fetching log has not reached yet. */
export async function confirmSuccessors(partition: Partition, leader: LeaderQueries): Promise<void> {
  const { leaderEpoch, fetchTarget } = partition
  const { log, guard } = fetchTarget
  const epochEnd = await leader.endOffsetForEpoch(log.state.successors.epoch)
  if (partition.leaderEpoch !== leaderEpoch || guard.confirm(leaderEpoch, epochEnd)) return
  if (log !== partition.log) return partition.recopy?.cancel()

  const leaderEnd = await leader.endOffsetForEpoch(log.latestEpoch)
  if (partition.leaderEpoch !== leaderEpoch) return
  await copyAgain(partition, leaderEnd, leader, 'lostSuccessors')
}

async function copyAgain(
  partition: Partition,
  leaderEnd: EpochEnd,
  leader: LeaderQueries,
  cause: CopyCause
): Promise<void> {
  const { leaderEpoch, log } = partition
  // The logs may diverge even earlier, but the copy must be able to reach this offset.
  const divergingOffset = Math.min(
    findCommonEnd(log, leaderEnd),
    leaderEnd.endOffset < 0 ? Infinity : leaderEnd.endOffset
  )
  const logStartOffset = await leader.logStartOffset()
  const previous = await leader.endOffsetForEpoch(leaderEpoch - 1)
  if (partition.leaderEpoch !== leaderEpoch || partition.isLeader) return

  // If the two logs share no record, nothing is worth keeping.
  if (divergingOffset <= Math.max(logStartOffset, log.logStartOffset)) {
    const offset = Math.min(divergingOffset, log.logStartOffset)
    const unwanted = [
      { startOffset: 0, endOffset: Math.max(logStartOffset, log.logStartOffset) },
      { startOffset: divergingOffset, endOffset: Infinity }
    ]
    return partition.truncateTo(offset, { unwanted })
  }

  // No replica joins the ISR below the start of the leader's epoch, so that offset stands in for the high watermark.
  const highWatermark = Math.max(previous.endOffset, divergingOffset)
  const need = { cause, leaderEpoch, divergingOffset }
  const next = partition.beginRecopy(need, { logStartOffset, highWatermark })
  if (next.action === 'run') await next.step()
  else leader.retryLater()
}
