import { epochRange, type RemoteLogMetadata, RemoteLogMetadataCache, type RemoteSegment } from '@odradek/remote'
import { lastLeaderEpoch } from './lineage.ts'

/** The segments of one topic partition. */
export class RemoteSegments extends RemoteLogMetadataCache {
  /** The end of the highest finished segment whose deletion has begun, unless another copy has replaced it. */
  deletedEndOffset = 0
  /**
   * The finished copy with the last records of the latest leader epoch, without its custom metadata. Kept even after
   * the copy is deleted.
   */
  newest: RemoteSegment | undefined
  /** The highest offset up to which a replica that has uploaded segments was compacted. */
  compactedEndOffset = 0

  override restore(segment: RemoteSegment): void {
    this.compactedEndOffset = Math.max(this.compactedEndOffset, segment.compaction?.endOffset ?? 0)
    super.restore(segment)
  }

  override replay(record: RemoteLogMetadata): string | undefined {
    const before = record.type === 'update' ? this.segment(record.segmentId) : undefined
    if (
      before?.state === 'COPY_SEGMENT_FINISHED' &&
      record.state === 'DELETE_SEGMENT_STARTED' &&
      !this.#isReplaced(before)
    )
      this.deletedEndOffset = Math.max(this.deletedEndOffset, before.endOffset + 1)
    const isFinishing = before?.state === 'COPY_SEGMENT_STARTED' && record.state === 'COPY_SEGMENT_FINISHED'
    if (isFinishing && (this.newest === undefined || isNewer(before, this.newest)))
      this.newest = { ...before, customMetadata: null }
    return super.replay(record)
  }

  /**
   * A replaced copy does not advance `deletedEndOffset`. Otherwise, deleting a lost copy would let the log start offset
   * pass an earlier gap.
   */
  #isReplaced({ leaderEpochs: [{ leaderEpoch, startOffset }], eventTimestampMs }: RemoteSegment): boolean {
    return this.segmentsOver({ startOffset, endOffset: startOffset + 1 }).some(
      (other) => other.eventTimestampMs > eventTimestampMs && epochRange(other, leaderEpoch) !== undefined
    )
  }
}

/** An unclean election replaces records with those of a later epoch, at lower offsets. */
function isNewer(segment: RemoteSegment, other: RemoteSegment): boolean {
  return (lastLeaderEpoch(segment) - lastLeaderEpoch(other) || segment.endOffset - other.endOffset) >= 0
}
