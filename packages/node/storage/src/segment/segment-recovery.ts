// Recovery after an unclean stop: scans the segments with their CRCs, rebuilds their indexes, the leader epochs and the
// producers, and ends the log before the first bad batch. Removed bytes that may be the last copy of committed records
// are kept. In a replicated log, damage that intact batches follow is skipped instead, and left to damage/repair.

import { type BufferPool, OdradekError } from '@odradek/base'
import { RecoveredEpochs } from '../damage/detect/batch-epochs.ts'
import { findDamagedRanges } from '../damage/detect/damaged-ranges.ts'
import { INDEX_SUFFIX, offsetName, SNAPSHOT_SUFFIX, TIME_INDEX_SUFFIX, TXN_INDEX_SUFFIX } from '../directory/layout.ts'
import { DAMAGED_SUFFIX } from '../directory/own-files.ts'
import type { EpochCache } from '../log/epoch-cache.ts'
import type { ProducerSource } from '../producers/producer-rebuild.ts'
import { loadProducers } from '../producers/producer-rebuild.ts'
import type { LogFile } from './file-pool.ts'
import type { DamagedRange, Segment } from './segment.ts'
import {
  damagedPath,
  keepDamagedBytes,
  keepDamagedSegment,
  repairBaseOffsets,
  repairLeaderEpoch
} from './segment-damage.ts'
import type { SegmentHome } from './segment-files.ts'
import { removeFiles, unlinkIfThere } from './segment-files.ts'
import { type BatchVisitor, scanSegment } from './segment-scan.ts'

const INT32_MAX = 2147483647
const CHUNK_BYTES = 1024 * 1024

/** The metadata that is known to be committed and synced. If it is missing, startup fails and changes no batch. */
export interface RequiredRecords {
  readonly endOffset: number
  /** The log is the metadata of a single node. */
  readonly isOnlyCopy: boolean
  readonly remedy: string
}

export interface RecoveryHome extends SegmentHome, ProducerSource {
  readonly segments: Segment[]
  readonly snapshots: number[]
  readonly epochs: EpochCache
  /** True if the epochs were read from their checkpoint, which is synced before the recovery point advances. */
  readonly hasSavedEpochs: boolean
  /** The base offsets of the segments in which this or an earlier recovery has skipped batches. */
  readonly skipped: Set<number>
  /** True when cleaning may have removed offsets between segments. */
  readonly mayHaveGaps: boolean
  /** The last process may have written data that never reached the disk, although the log guarantees its durability. */
  readonly mustRewrite: boolean
  /** The offset in the directory's checkpoint, below which the next startup trusts the files. */
  readonly recoveryPoint: number
  /** All batches were synced and no other node has them, so damage fails the startup to preserve the later batches. */
  readonly refusesDamage: boolean
  readonly required: RequiredRecords | undefined
  readonly isOnlyReplica: boolean
  /** The log of a known topic with other replicas; never the metadata log. */
  readonly isRepairable: boolean
  /** The offset in the directory's checkpoint. */
  readonly highWatermark: number
}

/** Recovers the segments from index `first` on, and returns the end of the log. `misordered` have wrong offsets. */
export async function recoverSegments(
  home: RecoveryHome,
  first: number,
  misordered: readonly Segment[] = []
): Promise<number> {
  // Load the producer state at the first segment. Delete newer snapshots, because they may include lost batches.
  await dropSnapshotsAfter(home, home.segments[first].baseOffset)
  await loadProducers(home, home, home.segments[first].baseOffset)

  let nextOffset = home.segments[first].baseOffset
  const recoveredEpochs = new RecoveredEpochs(home.epochs)
  for (let i = first; i < home.segments.length; i++) {
    const segment = home.segments[i]
    if (i > first) await snapshotAt(home, segment.baseOffset)

    const fileBytes = segment.size
    const next = home.segments[i + 1]
    const epochs = [...home.epochs.entries]
    const { endOffset, problem, isCrcMismatch, isOutOfOrder } = await rebuildFromBatches(
      home,
      segment,
      recoveredEpochs,
      {
        minOffset: Math.max(nextOffset, segment.baseOffset),
        next,
        isMisordered: misordered.includes(segment)
      }
    )

    // Wrong offsets are corrected, or else skipped, and the recovery begins again. The checkpoints show the end of the
    // last segment, unless they may lie in a gap.
    const knownEnd =
      next?.baseOffset ??
      (home.mayHaveGaps ? undefined : Math.max(home.recoveryPoint, home.highWatermark, home.required?.endOffset ?? 0))
    const isCorrected = isOutOfOrder && (await repairBaseOffsets(home, segment, { fileBytes, endOffset: knownEnd }))
    const needsRanges = isOutOfOrder && problem !== undefined && home.isRepairable && !misordered.includes(segment)
    if (isCorrected || needsRanges) {
      home.epochs.reset(epochs)
      segment.resumeAt(fileBytes, 0)
      return recoverSegments(home, first, isCorrected ? misordered : [...misordered, segment])
    }

    // End the log at missing records. Bad bytes after the last offset of a closed segment are only truncated.
    nextOffset = endOffset
    const endsAtBadBatch = problem !== undefined && endOffset !== next?.baseOffset
    const endsEarly = !home.mayHaveGaps && isShort(segment, endOffset, next)
    if (endsAtBadBatch || endsEarly) {
      const why = problem ?? `the next segment begins at ${next.baseOffset}; the records before it were not on disk`
      await endLogAt(home, i, { endOffset, why, isCrcMismatch, fileBytes })
    }

    await finishFiles(home, segment, {
      fileBytes,
      isTrusted: next !== undefined && next.baseOffset <= home.recoveryPoint
    })
  }

  recoveredEpochs.finish(home.isRepairable && home.hasSavedEpochs ? home.recoveryPoint : 0)
  for (const [at, epoch] of recoveredEpochs.corrections) await repairLeaderEpoch(home, at, epoch)

  const last = home.segments[home.segments.length - 1]
  last.isSealed = false
  return Math.max(nextOffset, last.baseOffset)
}

/** True if offsets are missing before the next segment. A range too large for one segment is a compaction gap. */
function isShort(segment: Segment, endOffset: number, next: Segment | undefined): boolean {
  return next !== undefined && next.baseOffset > endOffset && next.baseOffset - segment.baseOffset <= INT32_MAX
}

export function metadataIsDamaged({ endOffset, remedy }: RequiredRecords, damage: string): OdradekError {
  const committed = endOffset > 0 ? `, and the metadata was committed up to offset ${endOffset}` : ''
  return new OdradekError('STORAGE_METADATA_DAMAGED', `${damage}${committed}. ${remedy}`)
}

/** Removes the segments after the one at `index`, whose valid batches end at `endOffset`. */
async function endLogAt(
  home: RecoveryHome,
  index: number,
  {
    endOffset,
    why,
    isCrcMismatch,
    fileBytes
  }: { endOffset: number; why: string; isCrcMismatch: boolean; fileBytes: number }
): Promise<void> {
  const { required, segments } = home
  const segment = segments[index]
  const later = segments.slice(index + 1)

  // A wrong CRC or later segments show damage. Other bytes at the very end may be the remains of a failed write.
  const isDamage = later.length > 0 || isCrcMismatch
  if (required !== undefined && (endOffset < required.endOffset || (home.refusesDamage && isDamage))) {
    throw metadataIsDamaged(required, `${segment.file.path} is damaged at offset ${endOffset} (${why})`)
  }

  const mayBeCommitted = isDamage || endOffset < home.highWatermark
  const isKept = endOffset < home.recoveryPoint || (home.isOnlyReplica && mayBeCommitted)
  const kept = isKept
    ? `. The removed bytes are kept in the ${DAMAGED_SUFFIX} files of that folder until you delete them`
    : ''
  const message = `${segment.file.path} ends at offset ${endOffset} after recovery: ${why}${kept}`
  // A log that syncs has not acknowledged an unfinished write at its end.
  const isUnacknowledged = home.mustRewrite && !isKept && !mayBeCommitted
  home.node.world.logger.log(isUnacknowledged ? 'INFO' : 'WARN', 'kafka.log.UnifiedLog', message)

  // Delete the later segments first, because only the damage shows the next recovery that they follow a hole.
  await dropSegments(home, index + 1, isKept)
  if (!isKept || segment.writtenSize === fileBytes) return
  await keepDamagedBytes(home, segment, {
    from: segment.writtenSize,
    to: fileBytes,
    path: damagedPath(home, endOffset)
  })
}

/** Reads the segment up to its first bad batch that is not skipped, and ends it there. The `.log` stays unchanged. */
async function rebuildFromBatches(
  home: RecoveryHome,
  segment: Segment,
  epochs: RecoveredEpochs,
  { minOffset, next, isMisordered }: { minOffset: number; next: Segment | undefined; isMisordered: boolean }
): Promise<{ endOffset: number; problem: string | undefined; isCrcMismatch: boolean; isOutOfOrder: boolean }> {
  const { node, indexIntervalBytes, producers } = home
  const { size } = segment
  await removeFiles(home, segment, [INDEX_SUFFIX, TIME_INDEX_SUFFIX, TXN_INDEX_SUFFIX])
  segment.resetTo(0)
  segment.indexState = 'inMemory'
  segment.abortedTxnsSaved = 0
  segment.abortedTxnsSynced = 0

  let nextOffset = minOffset
  let isOutOfOrder = false
  let hasSkipped = false
  const offsetMax = Math.min(segment.baseOffset + INT32_MAX, next?.size ? next.baseOffset - 1 : Infinity)
  const visit: BatchVisitor = (batch, position) => {
    const { baseOffset, lastOffset, partitionLeaderEpoch } = batch
    const isMisplaced = baseOffset < nextOffset || lastOffset < baseOffset || lastOffset > offsetMax
    if (isMisplaced || (baseOffset > nextOffset && !home.mayHaveGaps)) isOutOfOrder = true
    if (isMisplaced || (isOutOfOrder && hasSkipped)) return false

    segment.addBatch(lastOffset, batch.maxTimestamp, batch.sizeInBytes, indexIntervalBytes)

    // After skipped batches a new epoch starts at the first of them, because it may have begun there.
    const startOffset = home.skipped.size > 0 ? Math.min(producers.mapEndOffset, baseOffset) : baseOffset
    epochs.pass({ epoch: partitionLeaderEpoch, startOffset }, { segment, position })

    if (batch.producerId >= 0) {
      const completed = producers.apply(batch)
      if (completed?.isAborted) segment.abortedTxns!.push(completed)
    }
    nextOffset = lastOffset + 1
    producers.advance(batch)
  }

  const scan = (from: number, to = size) => scanSegment(segment.file, node.buffers, { from, to, checkCrc: true }, visit)
  let ranges = isMisordered ? await findSkippable(home, segment, { size }) : []
  let scanned = await scan(0, ranges.at(0)?.position)

  // Find the ranges to skip. Wrong offsets wait for a second round, because their neighbours may correct them.
  if (home.isRepairable && !isOutOfOrder && !isMisordered) {
    const intactEnd = scanned.problem === undefined ? nextOffset : undefined
    ranges = await findSkippable(home, segment, { size, intactEnd })
  }

  for (const [index, range] of ranges.entries()) {
    if (range.position !== scanned.validBytes) break
    hasSkipped = true
    home.skipped.add(segment.baseOffset)
    // The batch after the range gets an index entry, so that no search begins before the damage.
    segment.resumeAt(range.endPosition, indexIntervalBytes + 1)
    nextOffset = range.endOffset
    scanned = await scan(range.endPosition, ranges.at(index + 1)?.position)
  }

  segment.writtenSize = scanned.validBytes
  return {
    endOffset: nextOffset,
    problem: scanned.problem,
    isCrcMismatch: scanned.isCrcMismatch === true,
    isOutOfOrder
  }
}

/** The damaged ranges of a segment that further records follow. `intactEnd` is given when all its bytes are valid. */
async function findSkippable(
  { segments, mayHaveGaps }: RecoveryHome,
  segment: Segment,
  { size, intactEnd }: { size: number; intactEnd?: number }
): Promise<DamagedRange[]> {
  const { file, baseOffset } = segment
  const later = segments.slice(segments.indexOf(segment) + 1)
  const endOffset = later.at(0)?.baseOffset ?? Infinity
  const { ranges, nextOffset } =
    intactEnd !== undefined
      ? { ranges: [] as DamagedRange[], nextOffset: intactEnd }
      : await findDamagedRanges({ file, size, baseOffset, endOffset, isCompacted: mayHaveGaps })
  if (!mayHaveGaps && isShort(segment, nextOffset, later.at(0)))
    ranges.push({ position: size, endPosition: size, startOffset: nextOffset, endOffset })
  const isFollowed = later.some((one) => one.size > 0)
  return ranges.filter((range) => range.startOffset < range.endOffset && (range.endPosition < size || isFollowed))
}

/** Truncates the `.log` after its valid batches, and writes the indexes, with a sync if no recovery will redo them. */
async function finishFiles(
  home: RecoveryHome,
  segment: Segment,
  found: { fileBytes: number; isTrusted: boolean }
): Promise<void> {
  const { node } = home
  const validBytes = segment.writtenSize
  if (validBytes < found.fileBytes) {
    await segment.file.truncate(validBytes)
    // The removed data must not reappear after a power loss, between new records with the same offsets.
    await segment.file.sync()
  }
  if (home.mustRewrite)
    await rewrite(segment.file, node.buffers, segment.offsets.lookup(home.recoveryPoint), validBytes)
  if (segment.isSealed) {
    segment.addLastTimestamp()
    await segment.saveIndexes(node.world.disk, home.path, { sync: found.isTrusted })
  }
}

/**
 * Writes the unsynced bytes of a file again in place. After a failed sync the kernel still shows data that it could not write
 * and regards it as clean; the next sync then succeeds without an error. The process that saw the failure no longer
 * exists.
 */
async function rewrite(file: LogFile, buffers: BufferPool, from: number, to: number): Promise<void> {
  for (let position = from; position < to; position += CHUNK_BYTES) {
    const length = Math.min(CHUNK_BYTES, to - position)
    const buffer = buffers.take(length)
    const read = await file.read(position, buffer, 0, length)
    await file.write(position, [buffer.subarray(0, read)])
    buffers.release(buffer)
  }
}

/** Writes a snapshot, so that the next recovery can skip this part. */
async function snapshotAt(home: RecoveryHome, offset: number): Promise<void> {
  const { producers } = home
  await home.node.world.disk.writeFileAtomic(
    `${home.path}/${offsetName(offset)}${SNAPSHOT_SUFFIX}`,
    producers.snapshot(),
    { sync: false }
  )
  home.snapshots.push(offset)
}

async function dropSnapshotsAfter(home: RecoveryHome, offset: number): Promise<void> {
  for (const at of home.snapshots.filter((snapshot) => snapshot > offset)) {
    await unlinkIfThere(home.node, `${home.path}/${offsetName(at)}${SNAPSHOT_SUFFIX}`)
  }
  home.forgetSnapshots((snapshot) => snapshot > offset)
}

/** Removes the newest segment first: after a crash, a compacted log would mistake a hole for a compaction gap. */
async function dropSegments(home: RecoveryHome, from: number, isKept: boolean): Promise<void> {
  if (from >= home.segments.length) return
  for (const segment of home.segments.splice(from).reverse()) {
    await segment.file.close()
    if (isKept && segment.size > 0) await keepDamagedSegment(home, segment)
    await removeFiles(home, segment)
  }
  await home.node.world.disk.syncDir(home.path)
}
