// A follower whose next records are only in the remote store does not copy them. It continues after a remote segment, with the leader
// epochs and the producer state that were stored with it, so that the time does not depend on the remote size.
import { isRemoteLoss, type RemoteSegment, remoteCorrupt } from '@odradek/remote'
import { type LogHistory, parseEpochCheckpoint, parseProducerSnapshot } from '@odradek/storage'
import type { Partition } from '../replica/partition.ts'
import type { TieredLeader } from '../replica/replica-fetcher.ts'
import { firstKnownOffset, lastLeaderEpoch } from './lineage.ts'
import type { RemoteServices } from './remote-services.ts'
import type { SegmentChunks } from './segment-chunks.ts'

const EARLIEST_LOCAL = -4
const EARLIEST_PENDING_UPLOAD = -6

export async function restoreReplica(
  { metadata, config, world }: RemoteServices,
  chunks: Pick<SegmentChunks, 'fetchIndex'>,
  { partition, leader }: { partition: Partition; leader: TieredLeader },
  secureLocal: () => Promise<void>
): Promise<void> {
  const { log, leaderEpoch, topic, topicId } = partition
  const { logStartOffset } = leader
  if (log.config.tier === undefined) throw new Error('this broker does not know yet that the topic is tiered')
  // The store may have lost records that only this replica still has.
  if (log.logEndOffset > Math.max(logStartOffset, log.localLogStartOffset)) await secureLocal()
  let offset = await leader.listOffset(EARLIEST_LOCAL)
  if (config.get('follower.fetch.last.tiered.offset.enable') && log.localLogStartOffset === log.logEndOffset)
    offset = Math.max(offset, await leader.listOffset(EARLIEST_PENDING_UPLOAD).catch(() => -1))
  // The leader has no remote records, or has deleted them meanwhile; its next response says so.
  if (offset <= Math.max(logStartOffset, log.logEndOffset)) return
  const segments = await metadata.catchUp({ topic, topicId, partition: partition.partition })
  const candidates = segments
    .segments()
    .filter(({ state, endOffset }) => state === 'COPY_SEGMENT_FINISHED' && endOffset + 1 >= offset)
    .filter((segment) => firstKnownOffset(segment) <= offset)
    .sort((a, b) => a.endOffset - b.endOffset)
  const found = await firstOfLeader(chunks, candidates, leader)
  if (found === undefined) throw new Error(`no remote segment of the leader has offset ${offset - 1}`)
  const { segment, epochs, producerSnapshot } = found
  if (partition.leaderEpoch !== leaderEpoch || partition.isLeader || log.isClosed) return
  await partition.startAnewAt(segment.endOffset + 1, { logStartOffset, epochs, producerSnapshot })
  const message = `${log.name} continues at offset ${segment.endOffset + 1}: the records from ${logStartOffset} on are in the remote store`
  world.logger.log('INFO', 'kafka.server.ReplicaFetcherThread', message)
}

/** The first readable segment whose last record the leader has too. After an unclean election others hold records that it has replaced. */
async function firstOfLeader(
  chunks: Pick<SegmentChunks, 'fetchIndex'>,
  segments: readonly RemoteSegment[],
  leader: TieredLeader
) {
  let loss: unknown
  for (const segment of segments) {
    const epoch = lastLeaderEpoch(segment)
    const end = await leader.endOffsetForEpoch(epoch)
    if (end.epoch !== epoch || end.endOffset <= segment.endOffset) continue
    try {
      return { segment, ...(await fetchHistory(chunks, segment)) }
    } catch (error) {
      if (!isRemoteLoss(error)) throw error
      loss ??= error
    }
  }
  if (loss !== undefined) throw loss
  return undefined
}

/** The state of a log at the end of the segment. */
export async function fetchHistory(
  chunks: Pick<SegmentChunks, 'fetchIndex'>,
  segment: RemoteSegment
): Promise<Omit<LogHistory, 'logStartOffset'>> {
  const [epochs, producerSnapshot] = await Promise.all([
    fetchEpochs(chunks, segment),
    chunks.fetchIndex(segment, 'producerSnapshot')
  ])
  if (parseProducerSnapshot(producerSnapshot) === undefined)
    throw remoteCorrupt(`The producer snapshot of the remote segment ${segment.segmentId} is damaged`)
  return { epochs, producerSnapshot }
}

/** The leader epochs of the log up to the end of the segment. */
export async function fetchEpochs(
  chunks: Pick<SegmentChunks, 'fetchIndex'>,
  segment: RemoteSegment
): Promise<LogHistory['epochs']> {
  const stored = parseEpochCheckpoint(await chunks.fetchIndex(segment, 'leaderEpoch'))
  const epochs = stored.filter(({ startOffset }) => startOffset <= segment.endOffset)
  if (epochs.at(-1)?.epoch !== lastLeaderEpoch(segment))
    throw remoteCorrupt(`The leader epochs of the remote segment ${segment.segmentId} differ from its metadata`)
  return epochs
}
