// Decides which remote segments hold a log's records. Two logs with the same leader epoch at an offset have the same
// records up to that offset, so a segment is valid as far as its epochs match the log's. After an unclean election, the
// store also has records that the log has replaced, so only the first part of a segment may be valid.
import type { OffsetSpan } from '@odradek/base'
import type { RemoteLogMetadataCache, RemoteSegment } from '@odradek/remote'
import type { PartitionLog } from '@odradek/storage'

/** The offsets of a log that are read from one segment. */
export interface RemoteSpan extends OffsetSpan {
  readonly segment: RemoteSegment
}

type Lineage = Pick<PartitionLog['state'], 'epochs' | 'logEndOffset' | 'localLogStartOffset'>

/** A segment that was copied after DeleteRecords has no epochs for its deleted records. */
export function firstKnownOffset({ startOffset, leaderEpochs }: RemoteSegment): number {
  return Math.max(startOffset, leaderEpochs[0].startOffset)
}

export function lastLeaderEpoch({ leaderEpochs, endOffset }: RemoteSegment): number {
  return leaderEpochs.findLast(({ startOffset }) => startOffset <= endOffset)?.leaderEpoch ?? -1
}

/**
 * The end offset of the records that the segment and the log share, starting at `offset`. Returns `offset` if they
 * share none.
 */
export function matchingEnd(segment: RemoteSegment, log: Lineage, offset: number): number {
  if (offset < firstKnownOffset(segment)) return offset
  const { leaderEpochs } = segment
  let matched = offset
  for (const [index, { leaderEpoch }] of leaderEpochs.entries()) {
    const end = leaderEpochs.at(index + 1)?.startOffset ?? segment.endOffset + 1
    if (end <= matched) continue
    if (log.epochs.epochForOffset(matched) !== leaderEpoch) break
    const ownEnd = Math.min(log.epochs.nextStartAfter(matched), log.logEndOffset)
    if (ownEnd < end) return Math.max(ownEnd, matched)
    matched = end
  }
  return matched
}

/** The span that begins at `offset`. */
export function spanAt(segments: RemoteLogMetadataCache, log: Lineage, offset: number): RemoteSpan | undefined {
  const segment = segments.segmentAt({ leaderEpoch: log.epochs.epochForOffset(offset), offset })
  return segment && spanIn(segment, log, offset)
}

/** The first span of the segment at or after `offset`. */
export function spanIn(segment: RemoteSegment, log: Lineage, offset: number): RemoteSpan | undefined {
  const startOffset = Math.max(offset, firstKnownOffset(segment))
  const endOffset = matchingEnd(segment, log, startOffset)
  return endOffset > startOffset ? { segment, startOffset, endOffset } : undefined
}

/** All spans from `offset` on. Offsets that the store lacks are skipped. */
export function* spansFrom(
  segments: RemoteLogMetadataCache,
  log: Lineage,
  offset: number
): Generator<RemoteSpan, void> {
  for (let next = offset; ;) {
    let span = spanAt(segments, log, next)
    if (span === undefined) {
      const later = segments.firstSegmentFrom(next, (segment) => spanIn(segment, log, next) !== undefined)
      span = later && spanIn(later, log, next)
    }
    if (span === undefined) return
    yield span
    next = span.endOffset
  }
}

/** True if remote spans cover all offsets from `from` to the local log start offset. */
export function isStored(segments: RemoteLogMetadataCache, log: Lineage, from: number): boolean {
  let offset = from
  for (const { startOffset, endOffset } of spansFrom(segments, log, from)) {
    if (startOffset > offset) break
    offset = endOffset
  }
  return offset >= log.localLogStartOffset
}

/** The spans of all copies that have offsets of `span`, from its start on. Copies of different replicas overlap. */
export function spansOver(segments: RemoteLogMetadataCache, log: Lineage, span: OffsetSpan): RemoteSpan[] {
  return segments
    .segmentsOver(span)
    .flatMap((segment) => spanIn(segment, log, span.startOffset) ?? [])
    .filter(({ startOffset }) => startOffset < span.endOffset)
}

/** The parts of `span` that none of `others` has, in order. */
export function subtract(span: OffsetSpan, others: readonly OffsetSpan[]): OffsetSpan[] {
  const parts: OffsetSpan[] = []
  let { startOffset } = span
  for (const other of others.toSorted((a, b) => a.startOffset - b.startOffset)) {
    if (other.startOffset >= Math.min(span.endOffset, other.endOffset)) continue
    if (other.startOffset > startOffset) parts.push({ startOffset, endOffset: other.startOffset })
    startOffset = Math.max(startOffset, other.endOffset)
  }
  return startOffset < span.endOffset ? [...parts, { startOffset, endOffset: span.endOffset }] : parts
}

/**
 * The first local offset that still has to be copied. A copy counts only if it matches the log up to the copy's end,
 * because a new replica starts at such an end.
 */
export function copiedEndOffset(segments: RemoteLogMetadataCache, log: Lineage): number {
  for (let offset = log.localLogStartOffset; ;) {
    const next = segments.firstSegmentFrom(offset, (segment) => matchingEnd(segment, log, offset) > segment.endOffset)
    if (next === undefined) return offset
    offset = next.endOffset + 1
  }
}
