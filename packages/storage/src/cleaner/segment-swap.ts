// Replaces segments by a cleaned one, in Kafka's steps, so that a crash can happen after each: `.cleaned` becomes `.swap` (from here on the
// new segment is valid), the old ones become `.deleted`, and `.swap` loses its suffix.
//
// A node never continues beside a `.swap` file, because the next start would put it in the place of segments that later passes have
// written. A swap that fails is undone while the old segments exist; afterwards the directory goes offline, and the next start completes it.

import { CLEANED_SUFFIX, LOG_SUFFIX, SEGMENT_SUFFIXES, SWAP_SUFFIX } from '../directory/layout.ts'
import { isDiskFull } from '../directory/log-directory.ts'
import type { PartitionLog } from '../log/partition-log.ts'
import { deleteSegment } from '../log/retention.ts'
import type { Segment } from '../segment/segment.ts'
import { unlinkIfThere } from '../segment/segment-files.ts'

/** False when some of the old segments no longer exist: the cleaned one is dropped. */
export async function swapSegments(log: PartitionLog, cleaned: Segment, old: readonly Segment[]): Promise<boolean> {
  let isSwapped = false
  await cleaned.file.create()
  const renamed = Promise.withResolvers<void>()
  cleaned.renaming = renamed.promise
  try {
    await log.runTask(async () => {
      const index = log.state.segments.indexOf(old[0])
      const isThere = index >= 0 && old.every((segment, i) => log.state.segments[index + i] === segment)
      if (!isThere) {
        await dropCleaned(log, cleaned)
        return
      }
      isSwapped = true
      try {
        await renameSegment(log, cleaned, CLEANED_SUFFIX, SWAP_SUFFIX)
      } catch (error) {
        if (isDiskFull(error)) await orOffline(log, undoSwap(log, cleaned))
        throw error
      }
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
  for (const segment of old)
    await deleteSegment(log, segment, { keepSnapshot: segment.baseOffset === cleaned.baseOffset })
  await renameSegment(log, cleaned, SWAP_SUFFIX, '')
  await log.node.world.disk.syncDir(log.path)
  cleaned.isNameSynced = true
}

/** The `.cleaned` files go last, because without them a start would take the remaining `.swap` files for valid. */
async function undoSwap(log: PartitionLog, cleaned: Segment): Promise<void> {
  for (const suffix of SEGMENT_SUFFIXES) await unlinkIfThere(log.node, cleaned.path(log.path, suffix + SWAP_SUFFIX))
  await log.node.world.disk.syncDir(log.path)
  await dropCleaned(log, cleaned)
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

/** The folder may have been removed with its log and the cleaned files. */
export async function dropCleaned(log: PartitionLog, cleaned: Segment): Promise<void> {
  await cleaned.file.close()
  await unlinkIfThere(log.node, cleaned.file.path)
  for (const suffix of SEGMENT_SUFFIXES) await unlinkIfThere(log.node, cleaned.path(log.path, suffix + CLEANED_SUFFIX))
}
