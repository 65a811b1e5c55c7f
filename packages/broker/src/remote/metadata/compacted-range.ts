// The rule for copies of compacted logs (O4), applied to a log that was compacted before it was tiered. Its replicas
// have removed different records, so records from one of them may lack their tombstones and outcomes in another.
// docs/internals/remote.md has the model.
import { isRemoteLoss, type RemoteSegment, type SegmentCompaction, type TopicIdPartition } from '@odradek/remote'
import { type PartitionLog, parseProducerSnapshot, type Segment } from '@odradek/storage'
import { fetchRemoteIndex } from '../read/fetch-index.ts'
import type { RemoteServices } from '../remote-services.ts'
import { spansOver } from './lineage.ts'

type LogState = PartitionLog['state']

/** Compaction may have removed records from the log below this offset; 0 if it never has. */
export function compactedEndOffset({ successors, removals, logEndOffset }: LogState): number {
  return Math.min(Math.max(successors.endOffset, removals.endOffset), logEndOffset)
}

/** What the copy of a segment records about its log. Undefined if compaction has not reached the segment. */
export function describeCompaction(state: LogState, baseOffset: number): SegmentCompaction | undefined {
  const endOffset = compactedEndOffset(state)
  if (endOffset <= baseOffset) return undefined
  return { endOffset, leaderEpoch: state.epochs.epochForOffset(endOffset - 1), removedOffset: state.removals.endOffset }
}

/**
 * The copy's gaps below this offset are not losses. After an unclean election the log may lack the records that had
 * replaced the removed ones, and then needs its own older values.
 */
export function trustedGapsEnd({ compaction }: RemoteSegment, { epochs }: LogState): number {
  if (compaction === undefined) return 0
  return epochs.epochForOffset(compaction.endOffset - 1) > compaction.leaderEpoch ? 0 : compaction.endOffset
}

export const latestFirst = (a: RemoteSegment, b: RemoteSegment): number => b.eventTimestampMs - a.eventTimestampMs

export function isCopyOf(copy: RemoteSegment, local: Segment, nodeId: number): boolean {
  return copy.brokerId === nodeId && copy.startOffset === local.baseOffset && copy.sizeInBytes === local.size
}

/**
 * True if a reader may continue from the store's records with this log's, at `offset`. Another replica may have
 * uploaded values whose tombstones this log has removed, or records of a transaction that it does not know as aborted.
 */
export async function mayFollowCopies(
  services: RemoteServices,
  { log: { state }, partition }: { readonly log: PartitionLog; readonly partition: TopicIdPartition },
  offset: number
): Promise<boolean> {
  const compactedOffset = compactedEndOffset(state)
  if (compactedOffset <= state.localLogStartOffset) return true

  const endOffset = state.copiedEndOffset
  const last = spansOver(services.metadata.segments(partition), state, { startOffset: endOffset - 1, endOffset })
    .map(({ segment }) => segment)
    .sort(latestFirst)
    .at(0)
  if (last === undefined || state.segments.some((local) => isCopyOf(last, local, services.config.nodeId))) return true
  if (offset < state.removals.endOffset) return false

  const producers = await fetchRemoteIndex(services, last, 'producerSnapshot').then(parseProducerSnapshot, (error) => {
    if (!isRemoteLoss(error)) throw error
  })
  return producers?.every(({ currentTxnFirstOffset: first }) => first < 0 || first >= compactedOffset) === true
}
