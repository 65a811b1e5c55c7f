// Replaces a replica's leader epochs with the epochs stored with a remote copy. This is safe because two logs with the
// same epoch at an offset have the same history.
//
// A replica learns where a leader epoch starts from the epoch's first batch. A follower that has replicated a compacted
// log therefore has later epoch starts than its leader, and lacks the epochs whose batches were all removed. The
// leader's copies would never match its log, so it would never delete a local segment. Any replica whose epochs hide
// remote records also adopts the stored epochs, because the epoch checkpoint file has no checksum.
import type { Uuid } from '@odradek/base'
import { EpochCache, type PartitionLog } from '@odradek/storage'
import { copiedEndOffset, isStored, lastLeaderEpoch } from '../metadata/lineage.ts'
import type { RemoteSegments } from '../metadata/remote-segments.ts'
import { fetchEpochs } from './restore-replica.ts'
import type { SegmentChunks } from './segment-chunks.ts'

export class EpochAdoption {
  readonly #chunks: Pick<SegmentChunks, 'fetchIndex'>
  readonly #log: PartitionLog
  /** A gap in the copies can have other causes, so each segment is read once. */
  #triedId: Uuid | undefined
  /**
   * True until the replica's epochs were checked for hiding remote records. The check runs once, because it scans all
   * segments.
   */
  #mayHideRecords = true

  constructor(chunks: Pick<SegmentChunks, 'fetchIndex'>, log: PartitionLog) {
    this.#chunks = chunks
    this.#log = log
  }

  /** Does nothing unless the newest copy ends within the log, and the copies before it do not count. */
  async run(segments: RemoteSegments, signal: AbortSignal, isFollower: boolean): Promise<void> {
    const log = this.#log
    const { state } = log
    const segment = segments.newest && segments.segment(segments.newest.segmentId)
    if (segment?.state !== 'COPY_SEGMENT_FINISHED' || segment.segmentId === this.#triedId) return

    const lastEpoch = lastLeaderEpoch(segment)
    const endsInLog = (): boolean =>
      log.leaderEpochs.some(({ epoch }) => epoch === lastEpoch) &&
      state.epochs.endOffsetFor(lastEpoch, state.logEndOffset).endOffset > segment.endOffset
    this.#mayHideRecords &&= !isStored(segments, state, state.logStartOffset)
    const keepsCopied = isFollower && copiedEndOffset(segments, state) <= segment.endOffset
    if (!endsInLog() || !(keepsCopied || this.#mayHideRecords)) return

    const stored = await fetchEpochs(this.#chunks, segment)
    signal.throwIfAborted()
    if (!endsInLog() || log.status !== 'open') return

    this.#triedId = segment.segmentId
    this.#mayHideRecords = false
    const epochs = new EpochCache()
    epochs.reset([
      ...log.leaderEpochs.filter(({ startOffset }) => startOffset < stored[0].startOffset),
      ...stored,
      ...log.leaderEpochs.filter(({ epoch }) => epoch > lastEpoch)
    ])

    // Apache Kafka continues after the copies of another leader whatever their epochs, and those must stay readable.
    const { logStartOffset, localLogStartOffset, logEndOffset } = state
    if (isStored(segments, { epochs, localLogStartOffset, logEndOffset }, logStartOffset))
      log.replaceEpochs(epochs.entries)
  }
}
