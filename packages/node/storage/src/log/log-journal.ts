// The part of a log in its directory's journal (directory/journal.ts): which records the journal may take, and the
// marker that permits their replay. Apache Kafka and earlier releases remove the marker when they open the log, so a
// journal that they have outdated is never replayed.

import { isCheckpointed } from '../directory/directory-files.ts'
import type { UnsyncedRecords } from '../directory/journal.ts'
import { JOURNAL_MARKER } from '../directory/own-files.ts'
import { unlinkIfThere } from '../segment/segment-files.ts'
import { needsOnlySegmentSync, syncFolder, syncFolderName, syncPartitionMetadata, syncSegment } from './log-flush.ts'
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

/** Takes the records from the synced offset on from the tail cache. Their bytes are valid until the next append. */
export function collectUnsynced(log: OpenLog, bytesMax: number): UnsyncedRecords | undefined {
  const { syncedOffset, logEndOffset, activeSegment: segment } = log.state
  const { topicId, hasJournalMarker } = log.files
  if (topicId === undefined || !hasJournalMarker || !needsOnlySegmentSync(log)) return
  if (syncedOffset < log.tail.firstOffset) return

  const limit = Math.min(bytesMax, JOURNALED_BYTES_MAX)
  const { buffers, sizeInBytes, nextOffset, release } = log.tail.collect(syncedOffset, limit, logEndOffset, false)
  release()
  if (nextOffset !== logEndOffset) return

  return {
    topicId,
    folder: log.path.slice(log.directory.path.length + 1),
    baseOffset: segment.baseOffset,
    position: segment.size - sizeInBytes,
    records: buffers.length === 1 ? buffers[0] : Buffer.concat(buffers),
    onJournaled: acknowledgement(log, logEndOffset),
    syncSegment: segmentSync(log, logEndOffset)
  }
}

/** The segment must have the records too, so that it is complete after `kill -9`. */
function acknowledgement(log: OpenLog, offset: number): () => void {
  return () => {
    if (offset <= log.state.writtenOffset) log.onSynced(offset)
    else void writtenEnd(log, offset).then((end) => log.onSynced(end))
  }
}

/** A function of its own, because the journal keeps the result until the drain, and must not keep the records. */
function segmentSync(log: OpenLog, offset: number): () => Promise<void> {
  const segment = log.state.activeSegment
  return async () => {
    const end = await writtenEnd(log, offset)
    await syncSegment(log, segment)
    log.onSynced(end)

    // Recovery reads the leader epochs from the batches, but only above the recovery point.
    if (log.files.syncedEpochsVersion === log.state.epochs.version) log.onFlushed(end)
    else void log.directory.enqueue(() => log.flush())
  }
}

/** Waits for the writer, and returns `offset`, or the lower offset where the writer has stopped. */
async function writtenEnd(log: OpenLog, offset: number): Promise<number> {
  await log.writer.whenWritten(offset).catch(() => undefined)
  return Math.min(offset, log.state.writtenOffset)
}

/** True if the active segment has a file, but a replay might not find it or the marker. */
export function lacksNames({ files, state: { activeSegment } }: OpenLog): boolean {
  return activeSegment.file.isCreated && !(files.hasJournalMarker && files.isFolderSynced && activeSegment.isNameSynced)
}

/** Takes one sync, and for a new log also that of its topic id and a shared one of the log directory. */
export async function prepareForJournal(log: OpenLog): Promise<void> {
  if (!lacksNames(log)) return
  const { files, directory } = log
  const segment = log.state.activeSegment
  await directory.maintenance.run(async () => {
    await (await log.node.world.disk.open(`${log.path}/${JOURNAL_MARKER}`, 'create')).close()
    if (!files.isFolderSynced && log.topicId !== undefined) await syncPartitionMetadata(log)
    await syncFolder(log)
  })
  if (!files.isFolderSynced) await syncFolderName(log)
  segment.isNameSynced = true
  files.hasJournalMarker = true
}

export async function removeJournalMarker(log: OpenLog): Promise<void> {
  if (!log.files.hasJournalMarker) return
  log.files.hasJournalMarker = false
  await unlinkIfThere(log.node, `${log.path}/${JOURNAL_MARKER}`)
}
