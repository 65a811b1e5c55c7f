// The part of a log in its directory's journal (directory/journal.ts): which records the journal may take, and the
// marker that permits their replay. Apache Kafka and earlier releases remove the marker when they open the log, so a
// journal that they have outdated is never replayed.

import { isCheckpointed } from '../directory/directory-files.ts'
import type { UnsyncedRecords } from '../directory/journal.ts'
import { JOURNALED_FILE } from '../directory/own-files.ts'
import { unlinkIfThere } from '../segment/segment-files.ts'
import { needsOnlySegmentSync, syncFolder, syncSegment } from './log-flush.ts'
import type { OpenLog } from './open-log.ts'

/** Writing more bytes twice would cost more than the sync that it saves. */
export const JOURNALED_BYTES_MAX = 64 * 1024

/**
 * `flush.messages=1` is Kafka's setting, and promises that the segment itself is synced. The metadata log is opened
 * before the replay.
 */
export function usesJournal(log: OpenLog): boolean {
  return log.config.durability === 'sync' && log.config.flushMessages > 1 && isCheckpointed(log)
}

/** Copies the records between the synced and the written offset from the tail cache. */
export function copyUnsynced(log: OpenLog, bytesMax: number): UnsyncedRecords | undefined {
  const { syncedOffset, writtenOffset, activeSegment: segment } = log.state
  const { topicId } = log.files
  if (topicId === undefined || !needsOnlySegmentSync(log)) return
  if (syncedOffset === writtenOffset || syncedOffset < log.tail.firstOffset) return

  const limit = Math.min(bytesMax, JOURNALED_BYTES_MAX)
  const { buffers, nextOffset, release } = log.tail.collect(syncedOffset, limit, writtenOffset, false)
  const records = nextOffset === writtenOffset ? Buffer.concat(buffers) : undefined
  release()
  if (records === undefined) return

  return {
    log,
    topicId,
    folder: log.path.slice(log.directory.path.length + 1),
    baseOffset: segment.baseOffset,
    position: segment.writtenSize - records.length,
    records,
    onJournaled: () => log.onSynced(writtenOffset),
    syncSegment: segmentSync(log, writtenOffset)
  }
}

/** A function of its own, because the journal keeps the result until the drain, and must not keep the records. */
function segmentSync(log: OpenLog, offset: number): () => Promise<void> {
  const segment = log.state.activeSegment
  return async () => {
    await syncSegment(log, segment)
    log.onFlushed(offset)
  }
}

export async function addJournalMarker(log: OpenLog): Promise<void> {
  if (log.files.hasJournalMarker) return
  await (await log.node.world.disk.open(`${log.path}/${JOURNALED_FILE}`, 'create')).close()
  await syncFolder(log)
  log.files.hasJournalMarker = true
}

export async function removeJournalMarker(log: OpenLog): Promise<void> {
  if (!log.files.hasJournalMarker) return
  log.files.hasJournalMarker = false
  await unlinkIfThere(log.node, `${log.path}/${JOURNALED_FILE}`)
}
