// Selects the log and the range to clean next, by the share of dirty bytes and the age of the oldest dirty record.

import { hasCompactionDeadline, mayHaveDelayedRecords } from '../log/log-config.ts'
import { ensureMaxTimestamp } from '../log/log-lookup.ts'
import type { LogStateView } from '../log/log-state.ts'
import type { PartitionLog } from '../log/partition-log.ts'
import type { Segment } from '../segment/segment.ts'
import { readFirstTimestamp } from '../segment/segment-files.ts'
import { findFirstWriteMs, hasExpiredTombstone } from './deadlines.ts'
import { findListedOffset } from './waiting-list.ts'

export interface CleanableRange {
  log: PartitionLog
  firstDirtyOffset: number
  /** The start of the first segment that is not cleaned. */
  firstUncleanableOffset: number
  dirtyRatio: number
  /** The time by which the oldest dirty record has passed max.compaction.lag.ms, or 0. */
  overdueMs: number
  /** Only in a topic with max.compaction.lag.ms. The range may then have no dirty records. */
  hasExpiredTombstone: boolean
}

/** Undefined when the log has nothing that could be cleaned now. */
export async function cleanableRange(log: PartitionLog, now: number): Promise<CleanableRange | undefined> {
  const range = await rangeBelow(log, { endOffset: Infinity, now })
  if (range === undefined || !mayHaveDelayedRecords(log.config) || !isDue(range)) return range

  // Flush the list of waiting records, so that a power loss cannot keep the cleaned segments but lose the list.
  const endOffset = await findListedOffset(log, range.firstDirtyOffset)
  if (endOffset > 0) await log.flush()
  return rangeBelow(log, { endOffset, now })
}

async function rangeBelow(
  log: PartitionLog,
  { endOffset, now }: { endOffset: number; now: number }
): Promise<CleanableRange | undefined> {
  const { state } = log
  const firstDirtyOffset = firstDirty(state)
  const uncleanable = Math.min(endOffset, await firstUncleanable(log, firstDirtyOffset, now))

  const { segments } = state
  const clean = segments.filter((_, i) => i < segments.length - 1 && state.segmentEnd(i) <= firstDirtyOffset)
  const dirty = segments.filter(
    (segment, i) => state.segmentEnd(i) > firstDirtyOffset && segment.baseOffset < uncleanable
  )
  const dirtyBytes = totalSize(dirty)
  const mayRemove = hasCompactionDeadline(log.config) && firstDirtyOffset <= uncleanable
  const hasExpired = mayRemove && (await hasExpiredTombstone(log, clean, now))
  if (dirtyBytes === 0 && !hasExpired) return undefined

  const dirtyRatio = dirtyBytes / (totalSize(clean) + dirtyBytes)
  return {
    log,
    firstDirtyOffset,
    firstUncleanableOffset: uncleanable,
    dirtyRatio,
    overdueMs: await overdueMs(log, dirty, now),
    hasExpiredTombstone: hasExpired
  }
}

export function isDue(range: CleanableRange): boolean {
  return range.dirtyRatio > range.log.config.minCleanableDirtyRatio || isOverdue(range)
}

export function isOverdue(range: CleanableRange): boolean {
  return range.overdueMs > 0 || range.hasExpiredTombstone
}

/** The bytes that wait for the cleaner, without those of the active segment. */
export function countDirtyBytes({ state }: PartitionLog): number {
  const firstDirtyOffset = firstDirty(state)
  return totalSize(state.segments.slice(0, -1).filter((_, i) => state.segmentEnd(i) > firstDirtyOffset))
}

function firstDirty({ cleanedOffset, logStartOffset, logEndOffset }: LogStateView): number {
  return cleanedOffset < logStartOffset || cleanedOffset > logEndOffset ? logStartOffset : cleanedOffset
}

/** Excludes the active segment, undecided transactions, and records younger than min.compaction.lag.ms. */
async function firstUncleanable(log: PartitionLog, firstDirtyOffset: number, now: number): Promise<number> {
  const { state } = log
  const { segments, activeSegment } = state
  let offset = Math.min(state.lastStableOffset, activeSegment.baseOffset)

  // Segments that are younger than min.compaction.lag.ms wait.
  const { minCompactionLagMs } = log.config
  if (minCompactionLagMs > 0) {
    for (let i = 0; i < segments.length - 1; i++) {
      if (state.segmentEnd(i) <= firstDirtyOffset) continue
      const segment = segments[i]
      await ensureMaxTimestamp(log, segment)
      // A timestamp in the future must not postpone the deadline.
      const writtenMs = hasCompactionDeadline(log.config) ? segment.lastModifiedMs : Infinity
      if (Math.min(segment.largestTimestamp, writtenMs) > now - minCompactionLagMs) {
        offset = Math.min(offset, segment.baseOffset)
        break
      }
    }
  }

  // Only whole sealed segments are cleaned.
  const holder = state.segments[Math.max(state.segmentIndexFor(offset), 0)]
  return Math.min(holder.baseOffset, state.activeSegment.baseOffset)
}

async function overdueMs(log: PartitionLog, dirty: readonly Segment[], now: number): Promise<number> {
  const oldestAllowed = now - log.config.maxCompactionLagMs
  if (oldestAllowed <= 0) return 0
  for (const segment of dirty) {
    if (segment.writtenSize === 0) continue
    const timestamp = await readFirstTimestamp(log, segment)
    const oldestMs = Math.min(timestamp > 0 ? timestamp : Infinity, await findFirstWriteMs(log, segment, now))
    if (oldestMs < oldestAllowed) return oldestAllowed - oldestMs
  }
  return 0
}

function totalSize(segments: readonly Segment[]): number {
  return segments.reduce((sum, segment) => sum + segment.size, 0)
}
