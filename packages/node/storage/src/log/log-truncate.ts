// Truncates a log. The causes are a follower that diverged, a disk that filled up in the middle of a write, a log
// replaced by a snapshot. Runs as a task of the log while its status blocks appends. Producer state is rebuilt from the
// newest snapshot below the cut and the batches after it.

import { findDamagedRanges } from '../damage/detect/damaged-ranges.ts'
import { INDEX_SUFFIX, offsetName, SNAPSHOT_SUFFIX, TIME_INDEX_SUFFIX, TXN_INDEX_SUFFIX } from '../directory/layout.ts'
import { loadProducers } from '../producers/producer-rebuild.ts'
import { parseProducerSnapshot } from '../producers/producer-snapshot.ts'
import type { Segment } from '../segment/segment.ts'
import {
  locate,
  removeFiles,
  resumeSegment,
  truncateIndexFile,
  unlinkIfThere,
  withIndexes
} from '../segment/segment-files.ts'
import { loadAbortedTxns } from '../segment/txn-index-files.ts'
import { saveEpochs, saveProducerSnapshot } from './log-flush.ts'
import { type LogHistory, producersAt } from './log-tier.ts'
import type { OpenLog } from './open-log.ts'

export async function truncateLog(log: OpenLog, wanted: number): Promise<void> {
  // Records that remain and are only in memory are written first. When the disk accepts no more, the log ends where the
  // file ends.
  await log.writer.whenWritten(Math.min(wanted, log.logEndOffset)).catch(() => undefined)
  if (log.directory.isOffline) throw new Error(`${log.directory.path} is offline`)

  const { state } = log
  const end = Math.min(wanted, state.writtenOffset)
  if (end < state.logEndOffset) await inspectBefore(log, end)

  // The log cannot continue after missing batches.
  const offset = log.damage.ranges.reduceRight(
    (at, { startOffset, endOffset }) => (startOffset < at && at <= endOffset ? startOffset : at),
    end
  )

  const { baseOffset } = state.segments[0]
  const hasRemoteRecords = state.logStartOffset < state.localLogStartOffset
  if (offset < baseOffset || (offset === baseOffset && !hasRemoteRecords)) {
    // The producer state at a remote offset is unknown, and a higher start offset would discard the remote records, so
    // the log is replicated again.
    await truncateFully(log, Math.min(offset, hasRemoteRecords ? state.logStartOffset : offset))
    return
  }

  // Stop the writes, and forget the records in memory.
  await log.writer.stop(new Error(`the log is truncated to ${offset}`))
  log.tail.clear()

  // A marker that counts as committed may be removed, and consumers must not see its transaction while the files are
  // truncated.
  const decidedOffset = Math.max(state.highWatermark, state.producers.loadedSnapshotOffset)
  const remaining = offset < decidedOffset ? await producersAt(log, offset) : undefined
  const removed = state.truncateSegments(offset)
  if (remaining !== undefined) state.producers.replace(remaining)
  state.producers.onHighWatermark(state.highWatermark)

  // Remove the later segments, and the end of the one that is active again.
  await removeEnd(log, removed)
  await truncateSegment(log, state.activeSegment, offset)
  state.filesMoved()

  // Rebuild the producer state from the remaining snapshots and batches.
  await dropSnapshots(log, (at) => at > offset)
  await loadProducers(log, state, offset)
  for (const baseOffset of state.producers.misreadSegments) log.damage.requireReplay(baseOffset)
  await log.damage.saveSkips()
  state.producers.onHighWatermark(state.highWatermark)

  // Make the truncation durable before the next append.
  await saveEpochs(log, true)
  await log.node.world.disk.syncDir(log.path)
  log.writer.restart(offset)
}

/** The position of `offset` is found through the preceding headers, and a corrupt one would truncate intact batches. */
async function inspectBefore({ state, damage }: OpenLog, offset: number): Promise<void> {
  const index = state.segmentIndexFor(offset)
  const segment = state.segments[index]
  if (index < 0 || segment.baseOffset === offset) return
  const { file, baseOffset, writtenSize: size } = segment
  const endOffset = Math.min(state.segmentEnd(index), state.writtenOffset)
  const { ranges, nextOffset } = await findDamagedRanges({
    file,
    size,
    baseOffset,
    endOffset,
    isCompacted: damage.isCompacted
  })
  if (!ranges.some(({ startOffset }) => startOffset <= offset)) return
  const holes = segment.damage.filter(({ startOffset }) => startOffset >= nextOffset)
  damage.record(segment, [...ranges, ...holes])
  damage.suspect(segment)
}

export async function truncateFully(log: OpenLog, offset: number, history?: LogHistory): Promise<void> {
  await log.writer.stop(new Error(`the log restarts at ${offset}`))
  log.tail.clear()
  const first = log.newSegment(offset, log.node.world.clock.now())
  const removed = log.state.startAnew(offset, first, history?.logStartOffset)
  // Consumers can read the remote records from now on, up to the first open transaction.
  if (history !== undefined) log.state.producers.load(parseProducerSnapshot(history.producerSnapshot) ?? [], offset)
  await removeEnd(log, removed)
  await dropSnapshots(log, () => true)
  if (history !== undefined) await adoptHistory(log, history)
  await saveEpochs(log, true)
  // Create the new file last, because recovery would treat stale snapshots and epochs below its offset as the log's
  // history.
  if (offset > 0) await first.file.create()
  await log.node.world.disk.syncDir(log.path)
  if (log.config.isRemoteStorageEnabled) await log.directory.keepLogStarts()
  log.writer.restart(offset)
}

async function adoptHistory(log: OpenLog, { epochs, producerSnapshot }: LogHistory): Promise<void> {
  const { state, logStartOffset, logEndOffset } = log
  state.epochs.reset(epochs)
  state.epochs.truncateFromEnd(logEndOffset)
  state.epochs.truncateFromStart(logStartOffset)
  await saveProducerSnapshot(log, logEndOffset, producerSnapshot, { sync: true })
  state.producers.markLoaded(state.segments)
  await log.directory.keepLogStarts()
}

/**
 * The newest segment goes first, and all are gone before an earlier one is truncated: a crash must not leave a hole
 * that recovery trusts.
 */
export async function removeEnd(log: OpenLog, segments: readonly Segment[]): Promise<void> {
  for (const segment of segments.toReversed()) await removeSegment(log, segment)
  if (segments.length > 0) await log.node.world.disk.syncDir(log.path)
}

export async function removeSegment(log: OpenLog, segment: Segment): Promise<void> {
  log.node.indexes.remove(segment.offsets)
  log.node.indexes.remove(segment.times)
  await segment.file.remove()
  await removeFiles(log, segment)
}

export async function dropSnapshots(log: OpenLog, isDropped: (offset: number) => boolean): Promise<void> {
  const dropped = log.state.snapshots.filter(isDropped)
  for (const offset of dropped) await unlinkIfThere(log.node, `${log.path}/${offsetName(offset)}${SNAPSHOT_SUFFIX}`)
  log.state.forgetSnapshots(isDropped)
}

/** Removes everything at or after `offset` from the segment that holds it. The segment becomes the active one again. */
async function truncateSegment(log: OpenLog, segment: Segment, offset: number): Promise<void> {
  segment.isSealed = false
  if (!segment.file.isCreated) {
    segment.resetTo(0)
    return
  }

  await loadAbortedTxns(log, log.state, segment)
  const { position } = await locate(log, segment, offset)
  await segment.file.truncate(position)
  // The removed records must not reappear after a power loss, between new records with the same offsets.
  await segment.file.sync()

  // Truncate the indexes.
  await withIndexes(log, segment, () => {
    segment.offsets.truncateTo(offset)
    segment.times.truncateTo(offset)
  })
  await truncateIndexFile(log, segment.path(log.path, INDEX_SUFFIX), segment.offsets)
  await truncateIndexFile(log, segment.path(log.path, TIME_INDEX_SUFFIX), segment.times)
  const aborted = segment.abortedTxns!.filter((txn) => txn.lastOffset < offset)
  if (aborted.length < segment.abortedTxnsSaved) {
    await unlinkIfThere(log.node, segment.path(log.path, TXN_INDEX_SUFFIX))
    segment.abortedTxnsSaved = 0
    segment.abortedTxnsSynced = 0
  }
  segment.abortedTxns = aborted

  segment.writtenSize = position
  segment.syncedSize = position
  segment.damage = segment.damage.filter(({ startOffset }) => startOffset < offset)

  const nextOffset = await resumeSegment(log, segment, position)
  if (nextOffset === undefined) {
    segment.resumeAt(position, 0)
    log.damage.suspect(segment)
  } else if (nextOffset < offset) {
    await log.damage.saveNotes({ gaps: [{ startOffset: nextOffset, endOffset: offset }] })
  }
}
