// Decides what total retention removes from a tiered partition: how far the log start offset advances, and which remote
// segments are deleted. These are pure functions of the log and the metadata. Only the leader acts on the results.
import type { RemoteLogMetadataCache, RemoteSegment } from '@odradek/remote'
import type { PartitionLog } from '@odradek/storage'
import { firstKnownOffset, lastLeaderEpoch, type RemoteSpan, spanIn, spansFrom } from '../metadata/lineage.ts'

/**
 * Returns the log start offset after retention. Segments below `overdueOffset` have had their chance to be copied, and
 * expire even without a remote copy.
 */
export function retainedStartOffset(
  segments: RemoteLogMetadataCache,
  log: PartitionLog,
  { now, overdueOffset }: { now: number; overdueOffset: number }
): number {
  const { state, config } = log
  let startOffset = state.logStartOffset
  if (!config.isDelete) return startOffset

  // Drop the oldest remote segments while they are expired or the log is too large.
  const endOffset = Math.min(state.highWatermark, log.retainedFrom?.() ?? Infinity)
  let excessBytes = config.retentionBytes < 0 ? -1 : totalBytes(segments, log) - config.retentionBytes
  for (const span of spansFrom(segments, state, startOffset)) {
    const skipsLocalRecords = span.startOffset > Math.max(startOffset, state.localLogStartOffset)
    if (skipsLocalRecords) break
    if (span.endOffset > endOffset) return startOffset
    excessBytes -= spanBytes(span)
    if (excessBytes < 0 && !isExpired(span.segment, log, now)) return startOffset
    startOffset = span.endOffset
  }
  if (startOffset < state.localLogStartOffset) return startOffset

  // Do the same for the following local segments whose copies are overdue.
  for (let index = state.segmentIndexFor(startOffset); index + 1 < state.segments.length; index++) {
    const { baseOffset, size, maxTimestamp, largestTimestamp } = state.segments[index]
    const segmentEnd = state.segmentEnd(index)
    excessBytes -= size * Math.min(1, (segmentEnd - startOffset) / (segmentEnd - baseOffset))
    const isBeyond =
      excessBytes >= 0 || (maxTimestamp >= 0 && isExpired({ maxTimestampMs: largestTimestamp }, log, now))
    if (!isBeyond || segmentEnd > Math.min(endOffset, overdueOffset)) break
    startOffset = segmentEnd
  }
  return startOffset
}

function isExpired({ maxTimestampMs }: { maxTimestampMs: number }, { config }: PartitionLog, now: number): boolean {
  return config.isDelete && config.retentionMs >= 0 && now - maxTimestampMs > config.retentionMs
}

/**
 * Records that are in several segments count once. Leaders roll segments at different offsets, so their copies overlap.
 */
export function totalBytes(segments: RemoteLogMetadataCache, { state }: PartitionLog): number {
  let bytes = 0
  let remoteEnd = state.logStartOffset
  for (const span of spansFrom(segments, state, remoteEnd)) {
    bytes += spanBytes(span)
    remoteEnd = span.endOffset
  }
  state.segments.forEach(({ baseOffset, size }, index) => {
    const endOffset = state.segmentEnd(index)
    if (endOffset > remoteEnd && size > 0)
      bytes += size * Math.min(1, (endOffset - remoteEnd) / (endOffset - baseOffset))
  })
  return bytes
}

function spanBytes({ segment, startOffset, endOffset }: RemoteSpan): number {
  return segment.sizeInBytes * ((endOffset - startOffset) / (segment.endOffset + 1 - segment.startOffset))
}

export interface Leadership {
  readonly nodeId: number
  readonly leaderEpoch: number
  readonly now: number
  /** The time for which a former leader may still be writing the objects of its copy. */
  readonly copyGraceMs: number
}

/**
 * True if the user no longer wants any of the segment's records. Deleting any other segment requires evidence that
 * other copies have its records.
 */
export function isUnwanted(segment: RemoteSegment, log: PartitionLog, now: number): boolean {
  const isAnnounced = segment.state === 'DELETE_SEGMENT_STARTED'
  return isAnnounced || segment.endOffset < log.logStartOffset || isExpiredOutsideLog(segment, log, now)
}

export function isObsolete(segment: RemoteSegment, log: PartitionLog, leadership: Leadership): boolean {
  const { state } = log
  const { nodeId, leaderEpoch, now, copyGraceMs } = leadership
  if (segment.state === 'DELETE_SEGMENT_STARTED') return true
  // This broker may not know yet that it was deposed.
  if (lastLeaderEpoch(segment) > leaderEpoch) return false
  if (segment.state === 'COPY_SEGMENT_STARTED') {
    // A former leader may still finish its copy, and replicas would then rely on it. The segment is therefore deleted
    // only once other copies have its records.
    const isNeedless = segment.endOffset < state.copiedEndOffset || isExpiredOutsideLog(segment, log, now)
    return isNeedless && (segment.brokerId === nodeId || now - segment.eventTimestampMs >= copyGraceMs)
  }
  return isUnwanted(segment, log, now)
}

/**
 * Records that an unclean election has replaced stay for their retention, because the replica that has them may be
 * elected again.
 */
function isExpiredOutsideLog(segment: RemoteSegment, log: PartitionLog, now: number): boolean {
  if (!isExpired(segment, log, now)) return false
  const offset = Math.max(log.logStartOffset, firstKnownOffset(segment))
  return log.state.epochs.epochForOffset(offset) >= 0 && spanIn(segment, log.state, offset) === undefined
}
