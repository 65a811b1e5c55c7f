// Decides whether a segment of an open log is damaged. `scrubSegment` reads slowly beside the other work of the log and
// only raises a suspicion. `inspect` reads again at once, so that a bit which flipped on its way from the disk is no
// finding, and records the result in the segment.

import { producersAt } from '../../log/log-tier.ts'
import type { PartitionLog } from '../../log/partition-log.ts'
import { LogFile } from '../../segment/file-pool.ts'
import type { DamagedRange, Segment } from '../../segment/segment.ts'
import { isHole } from '../segment-notes.ts'
import { addEpochMismatch } from './batch-epochs.ts'
import { type ExaminedFile, findDamagedRanges } from './damaged-ranges.ts'
import { IndexCheck } from './index-check.ts'

/** Reads the segment with its indexes, and returns its damaged ranges and its batches of another leader epoch. */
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

  // A range with neither has the files written again. A deleted file can still be read while it is open.
  const isUnlinked = size > 0 && !(await log.node.world.disk.exists(segment.file.path))
  const hasOnlyWrongIndexes = ranges.length === 0 && indexes?.isRight === false
  if (isUnlinked || hasOnlyWrongIndexes) ranges.push({ ...end, startOffset: endOffset })

  return { ranges, epochMismatches }
}

/** Returns a check that the segment still has the batches that it has now. */
export function watchSegment(log: PartitionLog, segment: Segment): () => boolean {
  const count = log.status === 'open' ? log.damage.truncationCount : -1
  return () => log.status === 'open' && !segment.isRemoved && count === log.damage.truncationCount
}

/**
 * `pace` gets the bytes of each read. Returns the batches whose leader epoch differs from leader-epoch-checkpoint. They
 * stay readable, because only another replica can tell which of the two is wrong.
 */
export async function scrubSegment(
  log: PartitionLog,
  segment: Segment,
  pace: (bytes: number) => Promise<void>
): Promise<DamagedRange[]> {
  const isUnchanged = watchSegment(log, segment)
  // A descriptor of its own sees a file that was replaced, and its advice to the kernel affects no consumer.
  const file = new LogFile(log.node.files, segment.file.path, true)
  const read: LogFile['read'] = async (position, target, offset, length) => {
    await pace(length)
    if (!isUnchanged()) return 0
    // Only an open file has a page cache to ask.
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

  // The directory handles a failure. Without the notes the next start learns of the damage from the scrubber.
  await log.runTask(() => damage.saveNotes()).catch(() => undefined)
}

/** The first offset of a transaction that was open at a hole. The missing segment has taken its outcome along. */
async function findUndecidedOffset(log: PartitionLog, ranges: readonly DamagedRange[]): Promise<number> {
  const hole = ranges.find((range) => range.position === range.endPosition && range.startOffset < range.endOffset)
  if (hole === undefined) return Infinity
  const producers = await producersAt(log, hole.startOffset).catch(() => undefined)
  if (producers === undefined) return 0
  producers.onHighWatermark(hole.startOffset)
  return producers.firstUnstableOffset ?? Infinity
}
