// Finds missing, emptied and truncated segments at startup. Each sealed segment must end where the next one begins,
// unless the log's segment notes list that gap. Only the last batches of each segment are read.

import { atMost, type OffsetSpan } from '@odradek/base'
import { systemErrorCode } from '@odradek/world'
import { INDEX_SUFFIX } from '../../directory/layout.ts'
import type { PartitionLog } from '../../log/partition-log.ts'
import { OFFSET_ENTRY_BYTES } from '../../segment/offset-index.ts'
import type { Segment } from '../../segment/segment.ts'
import { scanSegment } from '../../segment/segment-scan.ts'
import { COMPACTED_MARK } from '../log-damage.ts'
import { isHole, readSegmentNotes } from '../segment-notes.ts'
import { findDamagedRanges } from './damaged-ranges.ts'
import { inspect } from './inspection.ts'

const READS_MAX = 4

export interface LogOrigin {
  /** The offset in the directory's cleaner checkpoint, if any. */
  readonly cleanerOffset: number | undefined
  /** True if the log was last used by Apache Kafka or an earlier release, neither of which records its gaps. */
  readonly isInherited: boolean
}

/** What is known of the end of one sealed segment. */
interface SegmentEnd {
  /** `gap`: compaction has removed the offsets. `unexplained`: intact batches end early, for an unknown reason. */
  readonly verdict: 'complete' | 'suspect' | 'gap' | 'unexplained'
  readonly missing: OffsetSpan
}

export async function findMissingRanges(log: PartitionLog, { cleanerOffset, isInherited }: LogOrigin): Promise<void> {
  const { state, damage, node, config } = log
  if (state.segments.length === 1) return

  const notes = await readSegmentNotes(node.world.disk, log.path, cleanerOffset ?? 0)
  if (notes !== undefined) damage.loadNotes(notes)
  const wasCompacted = config.isCompact || cleanerOffset !== undefined

  const gaps: OffsetSpan[] = []
  const unexplained = new Map<Segment, OffsetSpan>()
  await atMost(READS_MAX, [...state.segments.slice(0, -1).entries()], async ([index, segment]) => {
    const endOffset = state.segmentEnd(index)
    if (endOffset <= state.logStartOffset || damage.skips?.baseOffsets.includes(segment.baseOffset)) return

    const { verdict, missing } = await examineEnd(log, segment, { endOffset, wasCompacted })
    if (verdict === 'suspect') segment.isSuspect = true
    else if (verdict === 'gap') gaps.push(missing)
    else if (verdict === 'unexplained') unexplained.set(segment, missing)
  })

  // A follower has no cleaner offset for ranges that its leader compacted, so check other segments for compaction.
  const isCompacted = gaps.length > 0 || (await showsCompactionNear(log, unexplained))
  for (const [segment, gap] of unexplained) {
    if (isCompacted || isInherited) gaps.push(gap)
    else segment.isSuspect = true
  }
  if (!isCompacted && gaps.length > 0) logInheritedGaps(log, gaps)

  const hasGaps = gaps.length > 0
  if (notes === undefined && (wasCompacted || hasGaps)) {
    const cleanedOffset = cleanerOffset ?? (isCompacted ? COMPACTED_MARK : 0)
    const first = { gaps, cleanedOffset, hasUnverifiedGaps: hasGaps, sync: hasGaps }
    await log.runTask(() => damage.saveNotes(first)).catch(() => undefined)
  }

  await inspectSuspects(log, notes?.damaged ?? [])
}

/** Compares the last batch of a sealed segment with `endOffset`, where the next segment begins. */
async function examineEnd(
  log: PartitionLog,
  segment: Segment,
  { endOffset, wasCompacted }: { endOffset: number; wasCompacted: boolean }
): Promise<SegmentEnd> {
  const { baseOffset, file, size } = segment
  const lastEnd = await readEndOffset(log, segment).catch(() => undefined)
  const isReadable = lastEnd !== undefined && lastEnd <= endOffset
  const missing = { startOffset: isReadable ? lastEnd : baseOffset, endOffset }
  if (isReadable && !isHole(baseOffset, missing, log.damage.gaps)) return { verdict: 'complete', missing }

  // Segment notes list every gap. Without notes, the gaps of a compacted log are trusted.
  if (log.damage.hasNotes) return { verdict: 'suspect', missing }
  if (wasCompacted && isReadable) return { verdict: 'gap', missing }

  const found = await findDamagedRanges({ file, size, baseOffset, endOffset, isCompacted: true })
  if (found.ranges.length > 0) return { verdict: 'suspect', missing }
  const verdict = wasCompacted || found.showsCompaction ? 'gap' : 'unexplained'
  return { verdict, missing: { startOffset: found.nextOffset, endOffset } }
}

function logInheritedGaps({ node, path }: PartitionLog, [first, ...others]: readonly OffsetSpan[]): void {
  const more = others.length > 0 ? ` and in ${others.length} more places` : ''
  const what = `${path} has no records at offsets ${first.startOffset} to ${first.endOffset - 1}${more}`
  const cause = 'Unless the topic was once compacted, segments are missing. They are copied if another replica has them'
  node.world.logger.log('WARN', 'kafka.log.UnifiedLog', `${what}. ${cause}`)
}

async function inspectSuspects(log: PartitionLog, knownOffsets: readonly number[]): Promise<void> {
  const { state, damage } = log
  for (const segment of state.segments) {
    const wasKnown = knownOffsets.includes(segment.baseOffset)
    if (wasKnown || segment.isSuspect) await inspect(log, segment)

    const lacksRecords = segment.damage.some(({ startOffset, endOffset }) => startOffset < endOffset)
    if (lacksRecords && !wasKnown) damage.onLossAtStart()
  }
}

/** True if a segment next to a gap has unused offsets. Reading all segments would slow the startup of a large log. */
async function showsCompactionNear({ state }: PartitionLog, gaps: ReadonlyMap<Segment, OffsetSpan>): Promise<boolean> {
  const { segments } = state
  for (const [index, segment] of segments.entries()) {
    if (gaps.has(segment) || !(gaps.has(segments[index - 1]) || gaps.has(segments[index + 1]))) continue
    const { file, size, baseOffset } = segment
    const found = await findDamagedRanges({
      file,
      size,
      baseOffset,
      endOffset: state.segmentEnd(index),
      isCompacted: true
    })
    if (found.ranges.length === 0 && found.showsCompaction) return true
  }
  return false
}

/** Undefined when the batches after the last index entry are damaged, or that entry is. */
async function readEndOffset(log: PartitionLog, segment: Segment): Promise<number | undefined> {
  const { file, size, baseOffset, offsets } = segment
  if (size === 0) return baseOffset
  const from = segment.isIndexLoaded ? offsets.lastPosition : await readLastPosition(log, segment)
  let endOffset: number | undefined
  const { problem } = await scanSegment(file, log.node.buffers, { from, to: size, checkCrc: false }, (batch) => {
    endOffset = batch.nextOffset
  }).finally(() => file.close())
  return problem === undefined ? endOffset : undefined
}

async function readLastPosition({ node, path }: PartitionLog, segment: Segment): Promise<number> {
  const index = await node.world.disk.open(segment.path(path, INDEX_SUFFIX), 'read').catch((error: unknown) => {
    if (systemErrorCode(error) !== 'ENOENT') throw error
  })
  if (index === undefined) return 0
  try {
    const entry = Buffer.alloc(OFFSET_ENTRY_BYTES)
    const { size } = await index.stat()
    if (size >= entry.length) await index.read(size - entry.length, entry, 0, entry.length)
    const position = entry.readUInt32BE(4)
    return position < segment.size ? position : 0
  } finally {
    await index.close()
  }
}
