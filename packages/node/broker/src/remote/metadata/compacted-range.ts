// The rule for copies of compacted logs (O4), applied to a log that was compacted before it was tiered. Its replicas
// have removed different records, so records from one of them may lack their tombstones and outcomes in another.
// docs/internals/remote.md has the model.
import type { OffsetSpan } from '@odradek/base'
import { isRemoteLoss, type RemoteSegment, type SegmentCompaction, type TopicIdPartition } from '@odradek/remote'
import { type PartitionLog, parseProducerSnapshot, type Segment } from '@odradek/storage'
import { fetchRemoteIndex } from '../read/fetch-index.ts'
import type { RemoteServices } from '../remote-services.ts'
import { type RemoteSpan, spansOver } from './lineage.ts'
import type { RemoteSegments } from './remote-segments.ts'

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

/** Equal for the copies that one broker has made of one log. */
const sourceOf = ({ brokerId, compaction }: RemoteSegment): string =>
  `${brokerId} ${compaction?.endOffset} ${compaction?.removedOffset}`

/**
 * The copies that make up the compacted range from `startOffset` on, in offset order. The latest copy at its end is
 * chosen, and each choice continues backwards with the same replica's copies. An unfinished second upload is therefore
 * ignored, because its values may lack their tombstones in the copies after it.
 */
export function chooseCopies(segments: RemoteSegments, state: LogState, startOffset: number): RemoteSpan[] {
  let endOffset = segments.compactedEndOffset
  const earlier = spansOver(segments, state, { startOffset, endOffset }).sort((a, b) => a.endOffset - b.endOffset)
  const chosen: RemoteSpan[] = []
  const lastChoices = new Map<string, number>()
  const rank = ({ segment }: RemoteSpan): number => lastChoices.get(sourceOf(segment)) ?? 0

  for (let open: RemoteSpan[] = []; open.length + earlier.length > 0;) {
    if (open.length === 0) endOffset = Math.min(endOffset, earlier[earlier.length - 1].endOffset)
    open.push(...earlier.splice(earlier.findLastIndex((span) => span.endOffset < endOffset) + 1))
    const [best] = open.sort((a, b) => rank(b) - rank(a) || latestFirst(a.segment, b.segment))
    lastChoices.set(sourceOf(best.segment), chosen.push({ ...best, endOffset }))
    endOffset = best.startOffset
    open = open.filter((span) => span.startOffset < best.startOffset)
  }
  return chosen.reverse()
}

/** Like `spansOver`, but without the compacted range of copies that another replica's chosen ones have superseded. */
export function currentSpansOver(segments: RemoteSegments, state: LogState, span: OffsetSpan): RemoteSpan[] {
  const all = spansOver(segments, state, span)
  if (all.length < 2 || span.startOffset >= segments.compactedEndOffset) return all

  const chosen = chooseCopies(segments, state, span.startOffset)
  const supersedes = (later: RemoteSegment, copy: RemoteSegment): boolean =>
    latestFirst(later, copy) < 0 &&
    sourceOf(later) !== sourceOf(copy) &&
    (later.compaction === undefined || trustedGapsEnd(later, state) > 0)
  return all.flatMap((each) => {
    const over = chosen.filter((other) => other.startOffset < each.endOffset && other.endOffset > each.startOffset)
    if (over.length === 0 || !over.every(({ segment }) => supersedes(segment, each.segment))) return each
    const startOffset = segments.compactedEndOffset
    return startOffset < Math.min(each.endOffset, span.endOffset) ? { ...each, startOffset } : []
  })
}

/** A replica may replace a lost copy below this offset only if its log reaches it. */
export function storedCompactedEnd(segments: RemoteSegments, state: LogState): number {
  const spans = spansOver(segments, state, {
    startOffset: state.logStartOffset,
    endOffset: segments.compactedEndOffset
  })
  return spans.reduce((offset, { segment }) => Math.max(offset, trustedGapsEnd(segment, state)), 0)
}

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
