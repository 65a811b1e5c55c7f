// A replica with an empty log may be elected leader of a partition that has records in the store, if all disks were
// lost or the election was unclean. It must not reuse those offsets for new records, so it continues after the newest
// remote segment before it leads.
//
// `__remote_log_metadata` may have been lost with the same disks. A log that replaces a missing log therefore has a
// marker file, and its segments are then listed from the store. Other logs wait for the store only if they lack its
// records.
import type { RemoteSegment, TopicIdPartition } from '@odradek/remote'
import { EpochCache, RECREATED_LOG_FILE } from '@odradek/storage'
import { segmentUpdate } from '../copy/delete-segments.ts'
import { lastLeaderEpoch, spansFrom } from '../metadata/lineage.ts'
import type { RemoteSegments } from '../metadata/remote-segments.ts'
import type { RemoteServices, TieredReplica } from '../remote-services.ts'
import { fetchHistory } from './restore-replica.ts'
import type { SegmentChunks } from './segment-chunks.ts'

const LOGGER = 'kafka.log.remote.RemoteLogManager'
const SEGMENTS_AT_ONCE = 500

/** `signal` aborts when the leader epoch ends. */
export async function resumeLeader(
  services: RemoteServices,
  chunks: Pick<SegmentChunks, 'fetchIndex'>,
  partition: TieredReplica,
  signal: AbortSignal
): Promise<void> {
  const { metadata, world } = services
  const { log, topic, topicId } = partition
  const id = { topic, topicId, partition: partition.partition }
  const marker = `${log.path}/${RECREATED_LOG_FILE}`
  const isRecreated = await world.disk.exists(marker)
  if (isRecreated) await recoverMetadata(services, id, signal)
  const segments = await metadata.catchUp(id)
  const { newest } = segments
  signal.throwIfAborted()
  if (newest !== undefined && newest.endOffset >= log.logEndOffset) {
    if (lastLeaderEpoch(newest) >= partition.leaderEpoch) throw new Error('a later leader has copied segments')
    const segment = segments.segment(newest.segmentId)
    const history = segment?.state === 'COPY_SEGMENT_FINISHED' ? await fetchHistory(chunks, segment) : undefined
    signal.throwIfAborted()
    const logEndOffset = newest.endOffset + 1
    const logStartOffset = firstStoredOffset(segments, { ...history, logEndOffset }, log.logStartOffset)
    await partition.truncateFullyAndStartAt(logEndOffset, {}, history && { ...history, logStartOffset })
    world.logger.log('WARN', LOGGER, describeResumption(partition, logEndOffset))
  }
  if (isRecreated) await world.disk.unlink(marker)
}

/**
 * Publishes the segments that only the store knows. Both records of a segment are in one batch, so that none stays
 * unfinished.
 */
async function recoverMetadata(services: RemoteServices, id: TopicIdPartition, signal: AbortSignal): Promise<void> {
  const { metadata, storage, world } = services
  const known = new Set((await metadata.catchUp(id)).segments().map(({ segmentId }) => segmentId))
  const found = await storage.findSegments(id, known, signal)
  const records = (segment: RemoteSegment) => [segment, segmentUpdate(services, segment, 'COPY_SEGMENT_FINISHED')]
  for (let first = 0; first < found.length; first += SEGMENTS_AT_ONCE) {
    signal.throwIfAborted()
    await metadata.publish(found.slice(first, first + SEGMENTS_AT_ONCE).flatMap(records), () => false)
  }
  if (found.length === 0) return
  const what = `${found.length} segments of ${id.topic}-${id.partition}`
  world.logger.log('WARN', LOGGER, `__remote_log_metadata lacked ${what}, which were found in ${storage.location}`)
}

/** The epochs begin at the log start offset of the time of the copy, and more segments may have expired since. */
function firstStoredOffset(
  segments: RemoteSegments,
  { epochs: entries = [], logEndOffset }: { epochs?: EpochCache['entries']; logEndOffset: number },
  logStartOffset: number
): number {
  const epochs = new EpochCache()
  epochs.reset(entries)
  const from = Math.max(logStartOffset, entries.at(0)?.startOffset ?? logEndOffset)
  const [first] = spansFrom(segments, { epochs, logEndOffset, localLogStartOffset: logEndOffset }, from)
  return first?.startOffset ?? logEndOffset
}

function describeResumption({ log }: TieredReplica, offset: number): string {
  const open = Array.from(log.state.producers.ongoingTxns, ({ firstOffset }) => firstOffset)
  return (
    `${log.name} was elected with an empty log, and continues at offset ${offset}, after its remote segments. Later records that were not copied are lost` +
    (open.length === 0
      ? ''
      : `, including the markers of the transactions that begin at offsets ${open.join(', ')}: end them with kafka-transactions abort`)
  )
}
