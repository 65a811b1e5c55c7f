// Decides where a follower's log is truncated, reports the records that it loses, and first saves those that a lost
// quorum may have acknowledged.
import { deletableEnd } from '@odradek/base'
import { epochGeneration } from '@odradek/metadata'
import { copyToStray, type PartitionLog } from '@odradek/storage'
import type { ReplicaEvents } from './replica-events.ts'

export interface EpochEnd {
  readonly epoch: number
  readonly endOffset: number
}

interface Follower {
  readonly log: PartitionLog
  readonly leaderId: number
  readonly leaderEpoch: number
  readonly isLeader: boolean
}

interface Truncation {
  readonly events: Pick<ReplicaEvents, 'write'>
  /** Removes the records from the log. */
  drop(): Promise<void>
}

/**
 * The end of the last epoch that the log shares with the leader's. If the log has an epoch that the leader's response
 * skips, the next fetch finds the logs diverged again (KIP-279).
 */
export function findCommonEnd(log: PartitionLog, leaderEnd: EpochEnd): number {
  if (leaderEnd.endOffset < 0) return log.highWatermark

  const own = log.endOffsetForEpoch(leaderEnd.epoch)
  if (own.epoch < 0) return leaderEnd.endOffset
  return own.epoch === leaderEnd.epoch ? Math.min(own.endOffset, leaderEnd.endOffset) : own.endOffset
}

export function truncateFollower(follower: Follower, offset: number, { events, drop }: Truncation): Promise<void> {
  const { log, leaderEpoch } = follower
  const firstDropped = Math.max(offset, log.localLogStartOffset)
  const epoch = log.leaderEpochs.findLast(({ startOffset }) => startOffset <= firstDropped)?.epoch ?? log.latestEpoch
  const reportAndDrop = (): Promise<void> => {
    reportDropped(follower, offset, events)
    return drop()
  }

  const predatesRecovery = firstDropped < log.logEndOffset && epochGeneration(epoch) < epochGeneration(leaderEpoch)
  if (!predatesRecovery) return reportAndDrop()

  // A lost quorum may have acknowledged these records, even above the stored high watermark.
  return copyToStray(log, { offset: firstDropped, epoch }).then((folder) => {
    events.write(
      'keptAsStray',
      `${log.name} has records from before the recovery of the quorum that its leader lacks. To get them back, run ` +
        `odradek topic salvage NAME ${folder} --from-offset ${firstDropped}`
    )
    // A leader that was elected during the copy may have these records. The next fetch tells.
    return follower.leaderEpoch === leaderEpoch && !follower.isLeader ? reportAndDrop() : undefined
  })
}

function reportDropped({ log, leaderId, leaderEpoch }: Follower, offset: number, events: Truncation['events']): void {
  const { name, highWatermark, logStartOffset, logEndOffset } = log
  const leader = `broker ${leaderId}, the leader in epoch ${leaderEpoch}, does not have them`
  const lostFrom = Math.max(offset, logStartOffset)
  const dropped = { startOffset: Math.min(lostFrom, logEndOffset), endOffset: logEndOffset }

  // Only an unclean election makes a follower give up committed records.
  const uncommitted = { startOffset: highWatermark, endOffset: Infinity }
  const dropsCommitted = deletableEnd(dropped, { unwanted: [uncommitted] }) < logEndOffset
  if (dropsCommitted) {
    events.write(
      'committedLost',
      `Truncating ${name} to offset ${offset}, below its high watermark ${highWatermark}: ` +
        `the committed records at offsets ${lostFrom} to ${highWatermark - 1} are lost, because ${leader}`
    )
  } else if (offset < logEndOffset) {
    events.write(
      'truncated',
      `Truncating ${name} from offset ${logEndOffset} to ${offset}: the records were not committed, and ${leader}`
    )
  }
}
