// A follower whose next records are only in the remote store does not replicate them. It continues after a remote
// segment, with the leader epochs and producer state stored with that segment, so the time needed does not depend on
// the remote size. It skips records that are still on the leader's disk only after reading them back from the store,
// because a reassignment may remove that disk next. Earlier records were read back when the leader deleted or skipped
// them.
import { EVIDENCE_AGE_MS_MAX, type SeenCopy } from '@odradek/base'
import { isRemoteLoss, type RemoteSegment, remoteCorrupt } from '@odradek/remote'
import { type LogHistory, parseProducerSnapshot } from '@odradek/storage'
import type { TieredLeader } from '../../replica/replica-fetcher.ts'
import { firstKnownOffset, lastLeaderEpoch, subtract } from '../metadata/lineage.ts'
import type { RemoteServices, TieredReplica } from '../remote-services.ts'
import { readBack } from '../verify/read-back.ts'
import { indexParsers } from './remote-indexes.ts'
import type { SegmentChunks } from './segment-chunks.ts'

const EARLIEST_LOCAL = -4
const EARLIEST_PENDING_UPLOAD = -6

export async function restoreReplica(
  services: RemoteServices,
  chunks: SegmentChunks,
  { partition, leader }: { partition: TieredReplica; leader: TieredLeader },
  secureLocal: () => Promise<void>
): Promise<void> {
  const { metadata, config, world } = services
  const { log, leaderEpoch, topic, topicId } = partition
  const { logStartOffset } = leader
  if (log.config.tier === undefined) throw new Error('this broker does not know yet that the topic is tiered')

  // The store may have lost records that only this replica still has.
  const secure = async (): Promise<SeenCopy[]> => {
    const span = { startOffset: Math.max(logStartOffset, log.localLogStartOffset), endOffset: log.logEndOffset }
    if (span.endOffset <= span.startOffset) return []
    await secureLocal()
    return [{ ...span, seenMs: world.clock.monotonicMs() }]
  }
  let copies = await secure()

  const leaderLocalOffset = await leader.listOffset(EARLIEST_LOCAL)
  let offset = leaderLocalOffset
  if (config.get('follower.fetch.last.tiered.offset.enable') && log.localLogStartOffset === log.logEndOffset)
    offset = Math.max(offset, await leader.listOffset(EARLIEST_PENDING_UPLOAD).catch(() => -1))
  const ownOffset = Math.max(logStartOffset, log.logEndOffset)
  // The leader has no remote records, or has deleted them meanwhile; its next response says so.
  if (offset <= ownOffset) return

  const segments = await metadata.catchUp({ topic, topicId, partition: partition.partition })
  const candidates = segments
    .segments()
    .filter(({ state, endOffset }) => state === 'COPY_SEGMENT_FINISHED' && endOffset + 1 >= leaderLocalOffset)
    .sort((a, b) => a.endOffset - b.endOffset)
  const found = await findStart(services, chunks, candidates, {
    leader,
    ownOffset,
    leaderLocalOffset,
    wantedOffset: offset
  })
  if (found === undefined) return
  const { segment, epochs, producerSnapshot } = found

  if (copies.some(({ seenMs }) => world.clock.monotonicMs() - seenMs > EVIDENCE_AGE_MS_MAX)) copies = await secure()
  if (partition.leaderEpoch !== leaderEpoch || partition.isLeader || log.isClosed) return
  const unwanted = [{ startOffset: 0, endOffset: logStartOffset }]
  const grounds = { unwanted, copies, nowMs: world.clock.monotonicMs() }
  await partition.truncateFullyAndStartAt(segment.endOffset + 1, grounds, { logStartOffset, epochs, producerSnapshot })
  const message = `${log.name} continues at offset ${segment.endOffset + 1}: the records from ${logStartOffset} on are in the remote store`
  world.logger.log('INFO', 'kafka.server.ReplicaFetcherThread', message)
}

interface Skip {
  readonly leader: TieredLeader
  readonly ownOffset: number
  readonly leaderLocalOffset: number
  readonly wantedOffset: number
}

/**
 * Finds the segment after which the follower continues. Undefined if the follower cannot skip any records and does not
 * need to.
 */
async function findStart(
  services: RemoteServices,
  chunks: SegmentChunks,
  segments: readonly RemoteSegment[],
  { leader, ownOffset, leaderLocalOffset, wantedOffset }: Skip
) {
  let found: ({ segment: RemoteSegment } & Omit<LogHistory, 'logStartOffset'>) | undefined
  let offset = ownOffset
  let loss: unknown
  for (const segment of segments) {
    if (offset >= wantedOffset) break
    const span = { segment, startOffset: Math.max(offset, leaderLocalOffset), endOffset: segment.endOffset + 1 }
    if (span.endOffset <= offset || firstKnownOffset(segment) > span.startOffset) continue

    // After an unclean election some segments hold records that the leader has replaced.
    const epoch = lastLeaderEpoch(segment)
    const end = await leader.endOffsetForEpoch(epoch)
    if (end.epoch !== epoch || end.endOffset < span.endOffset) continue

    const canFetch = offset >= leaderLocalOffset
    try {
      const history = await fetchHistory(chunks, segment)
      if (span.startOffset < span.endOffset) {
        const { runs, lost, reason } = await readBack(services, chunks, span, services.closing)
        if (lost.some(({ endOffset }) => endOffset > span.startOffset))
          throw remoteCorrupt(`The leader has offsets from ${span.startOffset} on whose copy is lost: ${reason}`)
        // Only the leader's log can distinguish missing records from a compaction gap.
        if (canFetch && subtract(span, runs).length > 0) continue
      }
      found = { segment, ...history }
      offset = span.endOffset
    } catch (error) {
      if (!canFetch && !isRemoteLoss(error)) throw error
      loss ??= error
    }
  }

  if (offset >= leaderLocalOffset) return found
  throw loss ?? new Error(`no remote segment of the leader has offset ${leaderLocalOffset - 1}`)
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
  const stored = indexParsers.leaderEpoch(segment, await chunks.fetchIndex(segment, 'leaderEpoch'))
  const epochs = stored.filter(({ startOffset }) => startOffset <= segment.endOffset)
  if (epochs.at(-1)?.epoch !== lastLeaderEpoch(segment))
    throw remoteCorrupt(`The leader epochs of the remote segment ${segment.segmentId} differ from its metadata`)
  return epochs
}
