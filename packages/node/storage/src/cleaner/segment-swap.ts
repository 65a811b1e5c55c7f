// Replaces segments with a cleaned segment, using Kafka's crash-safe steps: `.cleaned` is renamed to `.swap` (the new
// segment is valid from then on), the old segments are renamed to `.deleted`, and `.swap` loses its suffix.
//
// A node never keeps running with a leftover `.swap` file, because the next startup would let it replace segments that
// later passes wrote. A failed swap is rolled back while the old segments exist. After that point, the directory goes
// offline and the next startup completes the swap.

import { sleep } from '@odradek/world'
import { isDiskFull } from '../directory/disk-full.ts'
import { CLEANED_SUFFIX, LOG_SUFFIX, SEGMENT_SUFFIXES, SWAP_SUFFIX } from '../directory/layout.ts'
import { hasCompactionDeadline } from '../log/log-config.ts'
import type { PartitionLog } from '../log/partition-log.ts'
import { addSegmentRemovals } from '../log/removals.ts'
import { deleteSegment } from '../log/retention.ts'
import type { Segment } from '../segment/segment.ts'
import { unlinkIfThere } from '../segment/segment-files.ts'
import type { SegmentOutput } from './segment-output.ts'

const RENAME_ATTEMPTS_MAX = 20
const RENAME_RETRY_MS = 500

/**
 * Replaces `old` with the output, or fills a hole if `old` is empty. Returns false and discards the output if the old
 * segments are gone or `isWanted` returns false.
 */
export async function swapSegments(
  log: PartitionLog,
  output: SegmentOutput,
  old: readonly Segment[],
  isWanted: () => boolean
): Promise<boolean> {
  const { segment: cleaned, nextOffset } = output
  let isSwapped = false
  await cleaned.file.create()

  const renamed = Promise.withResolvers<void>()
  cleaned.renaming = renamed.promise
  try {
    await log.runTask(async () => {
      const index =
        old.length === 0 ? log.state.segmentIndexFor(cleaned.baseOffset) + 1 : log.state.segments.indexOf(old[0])
      const isThere = index >= 0 && old.every((segment, i) => log.state.segments[index + i] === segment)
      if (!isThere || !isWanted()) {
        await output.drop()
        return
      }

      isSwapped = true
      const before = log.state.removals
      const removals = addSegmentRemovals(before, output, log.node.world)
      try {
        const endOffset = log.state.segmentEnd(index + old.length - 1)
        const gaps = nextOffset < endOffset ? [{ startOffset: nextOffset, endOffset }] : []
        if (gaps.length > 0 || removals !== before) await log.damage.saveNotes({ gaps, removals })
        await renameSegment(log, cleaned, CLEANED_SUFFIX, SWAP_SUFFIX)
      } catch (error) {
        if (isDiskFull(error)) await orOffline(log, undoSwap(log, output))
        throw error
      }

      // Followers see the new id only together with the new segment.
      log.state.setRemovals(removals)
      log.state.replaceFiles(index, old.length, cleaned)
      log.tail.forgetBelow(log.state.segmentEnd(index))
      await orOffline(log, completeSwap(log, cleaned, old))
    })
  } finally {
    cleaned.renaming = undefined
    renamed.resolve()
  }
  return isSwapped
}

async function completeSwap(log: PartitionLog, cleaned: Segment, old: readonly Segment[]): Promise<void> {
  // Old files that wait for file.delete.delay.ms would use the space that the next segments need.
  const needsSpace = log.directory.backgroundRoomBytes < log.sizeInBytes || log.directory.state !== 'online'
  // They would also keep erased values beyond max.compaction.lag.ms.
  const delayMs = hasCompactionDeadline(log.config) ? 0 : log.config.fileDeleteDelayMs
  for (const segment of old) {
    await deleteSegment(log, segment, { keepSnapshot: segment.baseOffset === cleaned.baseOffset, needsSpace, delayMs })
    if (needsSpace) log.directory.refund(segment.size)
  }
  await takeFinalNames(log, cleaned, old)
  await log.node.world.disk.syncDir(log.path)
  cleaned.isNameSynced = true
}

/** The swap can no longer be rolled back, so on a full disk this frees the old segments at once and retries. */
async function takeFinalNames(log: PartitionLog, cleaned: Segment, old: readonly Segment[]): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await renameSegment(log, cleaned, SWAP_SUFFIX, '')
    } catch (error) {
      if (!isDiskFull(error) || attempt === RENAME_ATTEMPTS_MAX) throw error
      for (const { file } of old) await file.remove()
      await sleep(log.node.world, RENAME_RETRY_MS)
    }
  }
}

/** Removes the `.cleaned` files last: without them, startup would treat the remaining `.swap` files as valid. */
async function undoSwap(log: PartitionLog, output: SegmentOutput): Promise<void> {
  const cleaned = output.segment
  for (const suffix of SEGMENT_SUFFIXES) await unlinkIfThere(log.node, cleaned.path(log.path, suffix + SWAP_SUFFIX))
  await log.node.world.disk.syncDir(log.path)
  await output.drop()
}

async function orOffline(log: PartitionLog, step: Promise<void>): Promise<void> {
  try {
    await step
  } catch (error) {
    log.directory.fail(error, `replacing cleaned segments of ${log.path}`)
    throw error
  }
}

async function renameSegment(log: PartitionLog, segment: Segment, from: string, to: string): Promise<void> {
  const { disk } = log.node.world
  await segment.file.rename(segment.path(log.path, LOG_SUFFIX + to))
  for (const suffix of SEGMENT_SUFFIXES) {
    if (suffix === LOG_SUFFIX) continue
    const path = segment.path(log.path, suffix)
    if (await disk.exists(path + from)) await disk.rename(path + from, path + to)
  }
}
