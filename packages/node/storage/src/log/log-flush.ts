// Flushes a log: fdatasync of the written data, index files, producer snapshots, leader epochs. These run as tasks of
// the log, one at a time. Files are complete before the recovery point passes them, because recovery trusts everything
// below it.

import type { Uuid } from '@odradek/base'
import { formatEpochCheckpoint, formatPartitionMetadata } from '../directory/checkpoints.ts'
import { LEADER_EPOCH_CHECKPOINT, offsetName, PARTITION_METADATA, SNAPSHOT_SUFFIX } from '../directory/layout.ts'
import type { Segment } from '../segment/segment.ts'
import type { LogStateView } from './log-state.ts'
import type { OpenLog } from './open-log.ts'

/** A version that no epoch cache has. */
export const NOT_SAVED = -1

/** Resolves when everything below `wanted` is on disk, unless the log was truncated in the meantime. */
export async function flushLog(log: OpenLog, wanted: number): Promise<void> {
  const { state, files } = log
  if (log.damage.skips?.unsaved.length) await log.damage.saveSkips()

  const offset = Math.min(wanted, state.logEndOffset)
  await log.writer.whenWritten(offset)
  const first = firstUnfinished(state)
  if (offset <= state.recoveryPoint && isFinished(state.segments[first])) return

  const { disk, clock } = log.node.world
  const startMs = clock.monotonicMs()
  const target = state.writtenOffset
  const segments = state.segments
    .slice(first)
    .filter((segment) => segment.baseOffset < target && segment.file.isCreated)

  // Sync the segments, and the indexes of the sealed ones.
  for (const segment of segments) {
    if (segment.isSealed) await segment.saveIndexes(disk, log.path, { sync: true })
    await syncSegment(log, segment)
  }

  // Sync the files that startup needs to read the segments: the topic id and the leader epochs.
  const isFolderNew = !files.isFolderSynced
  if (isFolderNew && log.topicId !== undefined) await syncPartitionMetadata(log)
  const hasNewEpochs = state.epochs.version !== files.syncedEpochsVersion
  if (hasNewEpochs) await saveEpochs(log, true)

  // Sync the directory entries of new files, and then the entry of a new partition directory.
  if (isFolderNew || segments.some((segment) => !segment.isNameSynced)) {
    // Writing the epoch checkpoint has already synced the directory.
    if (!hasNewEpochs) await syncFolder(log)
    for (const segment of segments) segment.isNameSynced = true
  }
  if (isFolderNew) await syncFolderName(log)

  files.flushedMs = clock.monotonicMs()
  log.node.flushTimes?.record(files.flushedMs - startMs, files.flushedMs)
  log.onFlushed(target)
}

/** The segment of the recovery point, or an earlier one that was sealed after its last sync. */
function firstUnfinished(state: LogStateView): number {
  const { segments } = state
  let first = Math.max(state.segmentIndexFor(state.recoveryPoint), 0)
  while (first > 0 && !isFinished(segments[first - 1])) first--
  return first
}

function isFinished(segment: Segment): boolean {
  return !segment.isSealed || segment.areIndexesSynced
}

/** True if `flushLog` would sync nothing but the `.log` file of the active segment, and the leader epochs. */
export function needsOnlySegmentSync({ state, files, damage }: OpenLog): boolean {
  return (
    files.isFolderSynced &&
    state.activeSegment.isNameSynced &&
    firstUnfinished(state) === state.segments.length - 1 &&
    !damage.skips?.unsaved.length
  )
}

/** Syncs of one file never overlap, because the kernel would report a failure to only one of them. */
export async function syncSegment(log: OpenLog, segment: Segment): Promise<void> {
  while (segment.syncing !== undefined) await segment.syncing
  const { writtenSize } = segment
  if (segment.syncedSize === writtenSize) return

  segment.syncing = synced(log, segment.file.sync())
  await segment.syncing
  segment.syncing = undefined
  segment.syncedSize = writtenSize
}

export function syncFolder(log: OpenLog): Promise<void> {
  return synced(log, log.node.world.disk.syncDir(log.path))
}

export async function syncFolderName(log: OpenLog): Promise<void> {
  await synced(log, log.directory.syncNames())
  log.files.isFolderSynced = true
}

/** After any failed sync earlier writes may be lost, and no later sync would report it: the directory goes offline. */
async function synced(log: OpenLog, sync: Promise<void>): Promise<void> {
  try {
    await sync
  } catch (error) {
    log.directory.fail(error, `sync of ${log.path}`)
    throw error
  }
}

/** Writes the final files of a closing log, so that the next startup needs no scan. */
export async function closeLog(log: OpenLog): Promise<void> {
  const { disk } = log.directory.node.world
  const { producers, activeSegment: segment, epochs } = log.state
  await log.writer.whenWritten(log.logEndOffset)
  if (segment.file.isCreated) {
    segment.addLastTimestamp()
    await segment.saveIndexes(disk, log.path, { sync: true })
  }
  if (producers.mapEndOffset > producers.snapshotOffset) {
    await saveProducerSnapshot(log, producers.mapEndOffset, producers.snapshot())
    producers.snapshotOffset = producers.mapEndOffset
  }
  await flushLog(log, log.logEndOffset)
  if (epochs.version !== log.files.epochsVersion) await saveEpochs(log, false)

  // The flush does nothing if the records were durable already, but their index files may be new. After a clean stop,
  // a missing transaction index means that no transaction was aborted.
  const unnamed = log.state.segments.filter(({ size, isNameSynced }) => size > 0 && !isNameSynced)
  if (unnamed.length > 0) await syncFolder(log)
  for (const each of unnamed) each.isNameSynced = true
}

/**
 * Updates the index files of the active segment to match its `.log`, and creates all three files of a new log, so that
 * tools that look at the folder of a running node find the same files as with Apache Kafka. The file of a later segment
 * is created by its first write, which may have to wait for the previous segment. Entries stay in memory for lookups
 * until there are many.
 */
export async function completeActiveFiles(log: OpenLog): Promise<void> {
  const { activeSegment: segment, segments, writtenOffset } = log.state
  if (!segment.file.isCreated) {
    if (segments.length > 1) return
    await segment.file.create()
  }
  if (!segment.areIndexFilesBehind && !segment.wantsSpill) return
  const options = { sync: false, below: writtenOffset, keepInMemory: !segment.wantsSpill }
  await segment.saveIndexes(log.node.world.disk, log.path, options)
}

/** A snapshot at the first segment is always synced, because no batch can rebuild it. */
export async function saveProducerSnapshot(
  log: OpenLog,
  offset: number,
  bytes: Buffer,
  options = { sync: false }
): Promise<void> {
  const sync = options.sync || offset <= log.state.segments[0].baseOffset
  await log.node.world.disk.writeFileAtomic(`${log.path}/${offsetName(offset)}${SNAPSHOT_SUFFIX}`, bytes, { sync })
  log.state.addSnapshot(offset)
}

/** True if the log has epochs that recovery would not read from the last segment. */
export function hasEarlierEpochs({ state: { epochs, activeSegment } }: OpenLog): boolean {
  return epochs.entries.length > 0 && epochs.entries[0].startOffset < activeSegment.baseOffset
}

/**
 * Writes leader-epoch-checkpoint. Without a sync a power loss may leave it empty, and recovery then reads the epochs
 * from the last segment only. So the file is synced whenever it has epochs of earlier segments.
 */
export async function saveEpochs(log: OpenLog, mustSync: boolean): Promise<void> {
  const { files } = log
  const { version, entries } = log.state.epochs
  if (version === (mustSync ? files.syncedEpochsVersion : files.epochsVersion)) return
  const content = formatEpochCheckpoint(entries)
  if (files.hasStartMoved) await saveLogStart(log)
  // The epochs of remote records are in no local batch, and the store may be unavailable when followers request them.
  const sync = mustSync || log.config.tier !== undefined || hasEarlierEpochs(log)
  await log.node.world.disk.writeFileAtomic(`${log.path}/${LEADER_EPOCH_CHECKPOINT}`, content, { sync })
  files.epochsVersion = version
  if (sync) files.syncedEpochsVersion = version
}

/**
 * Checkpoints the log start offset before the epochs or segments below it are dropped. With a stale start offset, the
 * log could not find where it diverged from another replica, and a tiered log would treat deleted records as remote.
 */
export async function saveLogStart({ files, directory }: OpenLog): Promise<void> {
  files.hasStartMoved = false
  if (!(await directory.keepLogStarts())) files.hasStartMoved = true
}

/** Written without a sync when the log is made: a crash before the first flush loses a log without records. */
export async function savePartitionMetadata(log: OpenLog): Promise<void> {
  if (log.topicId === undefined || log.topicId === log.files.topicId) return
  await log.node.world.disk.writeFileAtomic(`${log.path}/${PARTITION_METADATA}`, formatPartitionMetadata(log.topicId), {
    sync: false
  })
  log.files.topicId = log.topicId
}

/** Sets the topic id of a log that lost its partition.metadata. If the write fails, the next flush retries it. */
export async function assignTopicId(log: OpenLog, topicId: Uuid): Promise<void> {
  log.topicId = topicId
  await log.runTask(() => syncPartitionMetadata(log)).catch(() => undefined)
}

export async function syncPartitionMetadata(log: OpenLog): Promise<void> {
  await savePartitionMetadata(log)
  const file = await log.node.world.disk.open(`${log.path}/${PARTITION_METADATA}`, 'write')
  try {
    await synced(log, file.sync())
  } finally {
    await file.close()
  }
}
