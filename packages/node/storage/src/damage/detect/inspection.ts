// Determines whether a segment of an open log is damaged. `scrubSegment` reads slowly in the background and only marks
// the segment as suspect. `inspect` reads it again at full speed, which rules out a transient read error, and records
// the result in the segment.

import { producersAt } from '../../log/log-tier.ts'
import type { PartitionLog } from '../../log/partition-log.ts'
import { LogFile } from '../../segment/file-pool.ts'
import type { DamagedRange, Segment } from '../../segment/segment.ts'
import { isHole } from '../segment-notes.ts'
import { addEpochMismatch } from './batch-epochs.ts'
import { type ExaminedFile, findDamagedRanges } from './damaged-ranges.ts'
import { IndexCheck } from './index-check.ts'

/** Reads the segment and its indexes. Returns the damaged ranges and the batches with a mismatched leader epoch. */
async function examine(log: PartitionLog, segment: Segment, file: ExaminedFile['file']) {
  const { state, damage } = log
  const { baseOffset, writtenSize: size } = segment
  const segmentEnd = state.segmentEnd(state.segmentIndexFor(baseOffset))
  const endOffset = Math.min(segmentEnd, state.writtenOffset)
  const isWhole = segment.isSealed && endOffset === segmentEnd

  const hasFinalIndexes = isWhole && size > 0 && endOffset <= state.recoveryPoint && segment.areIndexesSynced
  const indexes = hasFinalIndexes ? await IndexCheck.open(log, segment) : undefined
  const epochMismatches: DamagedRange[] = []
  const examined = { file, size, baseOffset, endOffset, isCompacted: damage.isCompacted }
  const { ranges, nextOffset } = await findDamagedRanges(examined, (batch, position) => {
    indexes?.pass(batch, position)
    addEpochMismatch(epochMismatches, log, batch, position)
  })

  // A hole is a range with offsets and without bytes.
  const end = { position: size, endPosition: size, startOffset: nextOffset, endOffset }
  if (isWhole && isHole(baseOffset, end, damage.gaps)) ranges.push(end)

  // A range with neither offsets nor bytes forces a rewrite of the files. A deleted file is readable while it is open.
  const isUnlinked = size > 0 && !(await log.node.world.disk.exists(segment.file.path))
  const hasOnlyWrongIndexes = ranges.length === 0 && indexes?.isRight === false
  if (isUnlinked || hasOnlyWrongIndexes) ranges.push({ ...end, startOffset: endOffset })

  return { ranges, epochMismatches }
}

/** Returns a function that checks that the segment's batches have not changed since this call. */
export function watchSegment(log: PartitionLog, segment: Segment): () => boolean {
  const count = log.status === 'open' ? log.damage.truncationCount : -1
  return () => log.status === 'open' && !segment.isRemoved && count === log.damage.truncationCount
}

/**
 * Calls `pace` with the size of each read. Returns the batches whose leader epoch differs from leader-epoch-checkpoint.
 * They stay readable, because only another replica can show which of the two is incorrect.
 */
export async function scrubSegment(
  log: PartitionLog,
  segment: Segment,
  pace: (bytes: number) => Promise<void>
): Promise<DamagedRange[]> {
  const isUnchanged = watchSegment(log, segment)
  // A separate descriptor sees a replaced file, and its fadvise calls do not affect consumers.
  const file = new LogFile(log.node.files, segment.file.path, true)
  const read: LogFile['read'] = async (position, target, offset, length) => {
    await pace(length)
    if (!isUnchanged()) return 0
    // The page cache can only be queried for an open file.
    if (file.pageCache === undefined) await file.size()
    const restoreCache = file.pageCache?.spare?.(position, length)
    return file.read(position, target, offset, length).finally(restoreCache)
  }

  const { ranges, epochMismatches } = await examine(log, segment, { read }).finally(() => file.close())
  if (!isUnchanged()) return []

  if (ranges.length > 0) log.damage.suspect(segment)
  return epochMismatches
}

/** Records the damaged ranges of the segment. It stays suspect when the log has changed meanwhile. */
export async function inspect(log: PartitionLog, segment: Segment): Promise<void> {
  const { damage, node } = log
  const isUnchanged = watchSegment(log, segment)
  segment.isSuspect = true
  await segment.renaming

  // The file is opened again, because an operator may have put another one in its place.
  const mayBeReplaced = segment.isSealed && (await node.world.disk.exists(segment.file.path))
  if (mayBeReplaced && !segment.file.isBusy) await segment.file.close()

  const { ranges } = await examine(log, segment, {
    read: async (...range) => (isUnchanged() ? segment.file.read(...range) : 0)
  })
  const undecidedOffset = await findUndecidedOffset(log, ranges)
  if (!isUnchanged()) return

  segment.isSuspect = false
  if (JSON.stringify(ranges) === JSON.stringify(segment.damage)) return
  segment.undecidedOffset = undecidedOffset
  damage.record(segment, ranges)

  // The directory handles a failure. Without the notes, the scrubber finds the damage again after the next startup.
  await log.runTask(() => damage.saveNotes()).catch(() => undefined)
}

/** The first offset of a transaction that was open at a hole. Its outcome was lost with the missing segment. */
async function findUndecidedOffset(log: PartitionLog, ranges: readonly DamagedRange[]): Promise<number> {
  const hole = ranges.find((range) => range.position === range.endPosition && range.startOffset < range.endOffset)
  if (hole === undefined) return Infinity
  const producers = await producersAt(log, hole.startOffset).catch(() => undefined)
  if (producers === undefined) return 0
  producers.onHighWatermark(hole.startOffset)
  return producers.firstUnstableOffset ?? Infinity
}
