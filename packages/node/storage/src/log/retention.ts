// Deletes old segments: by time, by size, and those completely below the log's start, but never beyond the high
// watermark. The last segment is deleted too when its records are too old, after a new one was created. Files are
// renamed to `.deleted` and removed after file.delete.delay.ms, so that running reads can complete.
//
// A tiered log deletes only segments whose copies were just read back. It keeps its start offset, which the total
// retention moves.

import { type DeletionGrounds, deletableEnd } from '@odradek/base'
import { isFileInUse } from '@odradek/world'
import { isDiskFull } from '../directory/disk-full.ts'
import { DELETED_SUFFIX, offsetName, SEGMENT_SUFFIXES, SNAPSHOT_SUFFIX } from '../directory/layout.ts'
import type { Segment } from '../segment/segment.ts'
import { unlinkIfThere } from '../segment/segment-files.ts'
import { scanSegment } from '../segment/segment-scan.ts'
import { localRetention, mayHaveDelayedRecords } from './log-config.ts'
import { flushLog, saveEpochs, saveLogStart, saveProducerSnapshot } from './log-flush.ts'
import { ensureMaxTimestamp, settled } from './log-lookup.ts'
import type { LogStateView } from './log-state.ts'
import { producerSnapshotAt } from './log-tier.ts'
import type { PartitionLog } from './partition-log.ts'

/** A tiered log syncs a snapshot for each deleted segment, and its flushes wait behind that task. */
const TIERED_SEGMENTS_AT_ONCE = 16

type Evidence = DeletionGrounds | undefined

/**
 * Deletes segments according to the retention settings, and returns their number. Without `evidence`, a tiered log
 * requests it from the remote store.
 */
export async function deleteOldSegments(log: PartitionLog, evidence?: DeletionGrounds): Promise<number> {
  const deleted = (await deleteByTime(log, evidence)) + (await deleteBySize(log, evidence))
  return deleted + (await deleteBelowStart(log))
}

async function deleteByTime(log: PartitionLog, evidence: Evidence): Promise<number> {
  const retentionMs = localRetention(log.config).ms
  if (retentionMs < 0) return 0

  const now = log.node.world.clock.now()
  // One timestamp in the future would keep all later segments on the disk, although the store has them. The active
  // segment has no later ones, and stays open as in Kafka.
  const agesByItsFile = (segment: Segment): boolean =>
    segment.largestTimestamp > now && log.config.tier?.isCopying === true && segment !== log.state.activeSegment
  const ageMs = (segment: Segment): number =>
    now - (agesByItsFile(segment) ? segment.lastModifiedMs : segment.largestTimestamp)
  const looksOld = (segment: Segment): boolean => isTimeKnown(segment) && ageMs(segment) > retentionMs

  // An old modification time confirms the time index. A tiered log needs no check, because its records stay remote.
  const isDoubtful = ({ isTimeFromIndex, lastModifiedMs }: Segment): boolean =>
    isTimeFromIndex && now - lastModifiedMs <= retentionMs && !keepsStart(log)
  const isOld = (segment: Segment): boolean => looksOld(segment) && !isDoubtful(segment)

  for (const segment of log.state.segments) {
    if (segment.isRemoved) return 0
    await ensureMaxTimestamp(log, segment)
    if (looksOld(segment) && isDoubtful(segment)) await settled(log, () => confirmTime(log, segment))
    if (!isOld(segment)) break
  }

  return deleteExpired(log, evidence, ({ segments }) => {
    let count = 0
    while (count < segments.length && isDeletable(log.state, count) && isOld(segments[count])) count++
    return count
  })
}

/** A leader that trusted a corrupt time index would make all replicas delete recent records. */
async function confirmTime(log: PartitionLog, segment: Segment): Promise<void> {
  if (segment.isRemoved) return
  const range = { from: 0, to: segment.writtenSize, checkCrc: true, inBackground: log.node.world.timers }
  await scanSegment(segment.file, log.node.buffers, range, ({ maxTimestamp, lastOffset }) => {
    if (maxTimestamp <= segment.maxTimestamp) return
    segment.maxTimestamp = maxTimestamp
    segment.offsetOfMaxTimestamp = lastOffset
    log.damage.suspect(segment)
  })
  segment.isTimeFromIndex = false
}

/** Segments may have been added since the last check. */
function isTimeKnown(segment: Segment): boolean {
  return segment.isIndexLoaded || segment.maxTimestamp >= 0
}

async function deleteBySize(log: PartitionLog, evidence: Evidence): Promise<number> {
  const retentionBytes = localRetention(log.config).bytes
  if (retentionBytes < 0) return 0
  return deleteExpired(log, evidence, ({ segments, sizeInBytes }) => {
    let excess = sizeInBytes - retentionBytes
    let count = 0
    while (count < segments.length && isDeletable(log.state, count) && excess - segments[count].size >= 0)
      excess -= segments[count++].size
    return count
  })
}

async function deleteExpired(
  log: PartitionLog,
  evidence: Evidence,
  countIn: (state: LogStateView) => number
): Promise<number> {
  // Only sealed segments are copied.
  if (log.config.tier?.isCopying && log.isWritable && countIn(log.state) === log.state.segments.length)
    await log.runTask(async () => {
      if (log.isWritable && countIn(log.state) === log.state.segments.length) log.roll(log.node.world.clock.now())
    })
  const dueCount = (): number => withoutRetained(log, countIn(log.state))
  if (evidence === undefined && keepsStart(log) && dueCount() > 0)
    log.remote?.offload(log.state.segmentEnd(dueCount() - 1))
  return deleteFirst(log, () => withoutUnproven(log, dueCount(), evidence))
}

/** A tiered log deletes local segments only with evidence that the remote store has them. */
function withoutUnproven(log: PartitionLog, count: number, evidence: Evidence): number {
  if (count === 0 || !keepsStart(log)) return count
  const local = { startOffset: log.localLogStartOffset, endOffset: log.logEndOffset }
  const offset = deletableEnd(local, { ...evidence, nowMs: log.node.world.clock.monotonicMs() })
  while (count > 0 && log.state.segmentEnd(count - 1) > offset) count--
  return count
}

/** Without copying, a tiered log is an ordinary one once its remote records have expired. */
function keepsStart({ config, state }: PartitionLog): boolean {
  return config.tier !== undefined && (config.tier.isCopying || state.logStartOffset < state.localLogStartOffset)
}

/** The number of segments, among the first `count`, that have no record which must be retained. */
function withoutRetained(log: PartitionLog, count: number): number {
  if (count === 0) return 0
  const isCopyKept = keepsStart(log)
  // Only the leader knows which records wait. Other replicas follow its log start offset.
  if (log.retainedFrom === undefined && mayHaveDelayedRecords(log.config) && !isCopyKept) return 0
  const offset = Math.min(log.retainedFrom?.() ?? Infinity, isCopyKept ? log.state.copiedEndOffset : Infinity)
  while (count > 0 && log.state.segmentEnd(count - 1) > offset) count--
  return count
}

async function deleteBelowStart(log: PartitionLog): Promise<number> {
  return deleteFirst(log, ({ segments, logStartOffset }) => {
    let count = 0
    while (
      count + 1 < segments.length &&
      segments[count + 1].baseOffset <= logStartOffset &&
      isDeletable(log.state, count)
    )
      count++
    return count
  })
}

/** The whole segment is below the high watermark, and is not the empty last one. */
function isDeletable(state: LogStateView, index: number): boolean {
  const isEmptyLast = index === state.segments.length - 1 && state.segments[index].size === 0
  return state.highWatermark >= state.segmentEnd(index) && !isEmptyLast
}

async function deleteFirst(log: PartitionLog, countIn: (state: LogStateView) => number): Promise<number> {
  const countMax = log.config.tier === undefined ? Infinity : TIERED_SEGMENTS_AT_ONCE
  for (let deleted = 0; ;) {
    const count = await deleteInTask(log, (state) => Math.min(countIn(state), countMax))
    deleted += count
    if (count < countMax) return deleted
  }
}

/**
 * Counts the segments again when the task runs: appends, truncation, cleaning or a move may have changed them since.
 */
async function deleteInTask(log: PartitionLog, countIn: (state: LogStateView) => number): Promise<number> {
  const { state } = log
  if (countIn(state) === 0) return 0

  const { clock, logger } = log.node.world
  let count = 0
  await log.runTask(async () => {
    count = countIn(state)
    if (count === 0) return
    if (count === state.segments.length) log.roll(clock.now())
    if (log.config.tier === undefined) await keepProducers(log, count)
    await keepEnd(log, state.segments[count])

    if (log.config.tier !== undefined) {
      // A crash may undo the deletion of the later segments, so that the log begins with any of them.
      for (const { baseOffset } of state.segments.slice(1, count + 1)) await keepHistory(log, baseOffset)
      if (log.files.hasStartMoved) await saveLogStart(log)
      // The settings may have changed during the writes, and the evidence may have become too old.
      if (countIn(state) < count) {
        count = 0
        return
      }
    }

    const isMovingStart = !keepsStart(log)
    const deletedSegments = state.replaceFiles(0, count)
    const newStart = state.segments[0].baseOffset
    logger.log('INFO', 'kafka.log.UnifiedLog', `deleting ${count} segments of ${log.path} below offset ${newStart}`)
    if (isMovingStart && log.logStartOffset < newStart) log.moveLogStart(newStart)
    if (isMovingStart && log.config.isRemoteStorageEnabled) await log.directory.keepLogStarts()

    for (const segment of deletedSegments) {
      // On a full disk the checkpoint of the start needs the space of these segments.
      const needsSpace = log.files.hasStartMoved && !log.directory.isWritable
      await deleteSegment(log, segment, { needsSpace })
      if (needsSpace) await saveLogStart(log)
    }
    await saveEpochs(log, false)
  })
  return count
}

/**
 * Without records only the name of a file holds the log's end offset, so that file must exist before the last records
 * are deleted.
 */
export async function keepEnd(log: PartitionLog, next: Segment): Promise<void> {
  if (next.file.isCreated) return
  await next.file.create()
  await log.node.world.disk.syncDir(log.path)
}

/** Makes the producer state durable before the first `count` segments are deleted, unless the disk is full. */
async function keepProducers(log: PartitionLog, count: number): Promise<void> {
  const { producers, segments } = log.state
  if (producers.size === 0) return
  const offset = segments[count].baseOffset
  try {
    const bytes = producers.mapEndOffset === offset ? producers.snapshot() : await producerSnapshotAt(log, offset)
    await saveProducerSnapshot(log, offset, bytes, { sync: true })
    if (count === 1) return

    // A power loss may undo only the later deletions. A recovery that began at one of those segments would discard this
    // snapshot, and might find no earlier one.
    await flushLog(log, offset)
    await log.directory.keepRecoveryPoints()
  } catch (error) {
    if (!isDiskFull(error)) throw error
  }
}

/**
 * Saves the producer state and leader epochs, which recovery cannot rebuild for remote records. If the disk is full,
 * the deletion proceeds without the sync.
 */
async function keepHistory(log: PartitionLog, offset: number): Promise<void> {
  if (offset <= log.logStartOffset) return
  try {
    await saveProducerSnapshot(log, offset, await producerSnapshotAt(log, offset), { sync: true })
    await saveEpochs(log, true)
  } catch (error) {
    if (!isDiskFull(error) || !log.state.snapshots.includes(offset)) throw error
  }
}

/**
 * Renames a segment's files and deletes them later. On a disk without room for the new names they are deleted at once.
 */
export async function deleteSegment(
  log: PartitionLog,
  segment: Segment,
  options: { keepSnapshot?: boolean; needsSpace?: boolean; delayMs?: number } = {}
): Promise<void> {
  const { node } = log
  const { disk } = node.world
  node.indexes.remove(segment.offsets)
  node.indexes.remove(segment.times)

  const renamed: string[] = []
  let delayMs = options.delayMs ?? log.config.fileDeleteDelayMs
  await segment.loading?.catch(() => undefined)

  // Rename the files now and remove them later, because reads may still use them. A full disk may refuse a new name.
  const suffixes = options.keepSnapshot ? SEGMENT_SUFFIXES : [...SEGMENT_SUFFIXES, SNAPSHOT_SUFFIX]
  const names = suffixes.map((suffix) => `${offsetName(segment.baseOffset)}${suffix}`)
  for (const name of names) {
    const path = `${log.path}/${name}`
    if (!(await disk.exists(path))) continue
    try {
      await node.files.rename(path, path + DELETED_SUFFIX)
      renamed.push(path + DELETED_SUFFIX)
    } catch (error) {
      if (!isDiskFull(error)) throw error
      await disk.unlink(path)
      delayMs = 0
    }
  }

  if (!options.keepSnapshot) log.state.forgetSnapshots((offset) => offset === segment.baseOffset)
  segment.file.path += DELETED_SUFFIX
  if (options.needsSpace) await removeRenamed(log, segment, renamed)
  else node.jobs.after(delayMs, () => removeRenamed(log, segment, renamed))
}

async function removeRenamed(log: PartitionLog, segment: Segment, paths: readonly string[]): Promise<void> {
  try {
    await segment.file.close()
    for (const path of paths) await unlinkIfThere(log.node, path)
  } catch (error) {
    // The next startup removes files that another program keeps open.
    if (!log.isClosed && !isFileInUse(error)) log.directory.fail(error, `removal of deleted segments in ${log.path}`)
  }
}
