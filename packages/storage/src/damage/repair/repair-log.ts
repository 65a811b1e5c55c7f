// Replaces the damaged ranges of a log with the batches of other copies. Batches that have exactly the size of the
// damage are written over it, which needs no free space. Otherwise the segment is written again and swapped in.
//
// Replicas are compacted at different times. A range of one, put between the segments of another, could bring back a
// key whose tombstone is gone, or lack the tombstone of a key that is still here. A compacted log therefore takes all
// its sealed segments from the other replica, and its own batches only where that one is damaged too.

import type { OffsetSpan } from '@odradek/base'
import { type RecordBatch, RecordBatchBuilder } from '@odradek/protocol'
import type { PartitionLog } from '../../log/partition-log.ts'
import { HEADER_BYTES } from '../../segment/batch-walk.ts'
import type { DamagedRange, Segment } from '../../segment/segment.ts'
import { damagedPath, keepDamagedBytes } from '../../segment/segment-damage.ts'
import { scanBatches } from '../../segment/segment-scan.ts'
import { inspect, watchSegment } from '../detect/inspection.ts'
import { type CopyOptions, copiedBatches, NoCopy, type ReadCopy, unlessNoCopy } from './copies.ts'
import { DroppedKeys } from './dropped-keys.ts'
import { replaySkipped } from './replay.ts'
import { rewriteSegments } from './rewrite.ts'

/** The replacement is held in memory until it is known to fit. */
const PATCH_BYTES_MAX = 16 * 1024 * 1024
const READ_BYTES = 1024 * 1024

export interface RepairOptions {
  readonly copies: readonly ReadCopy[]
  /** Offsets that the owner has given up, unless a copy has them. */
  readonly givenUp: readonly OffsetSpan[]
  /** A copy is refused, because it lacks live keys of this log. */
  onHoleInCopy?(): void
}

/** Mends what it can; the rest stays in `log.damage`. Rejects when the disk fails or has no room. */
export function repairLog(log: PartitionLog, options: RepairOptions): Promise<void> {
  const { damage, state } = log
  return damage.rewrites.run(async () => {
    if (damage.tornOffset !== undefined) await fillTornRanges(log, options.copies)
    if (damage.tornOffset !== undefined) return
    damage.tornAbove = Infinity
    if (state.activeSegment.damage.length > 0)
      await log.runTask(async () => {
        if (log.status === 'open') log.roll(log.node.world.clock.now())
      })
    if (state.recoveryPoint < state.activeSegment.baseOffset) await log.flush()
    for (const segment of damage.segments) await patchSegment(log, segment, options.copies)
    if (damage.isCompacted && damage.ranges.length > 0) await copyBestCompacted(log, options)
    for (const segment of damage.segments)
      if (segment.isSealed && !segment.isSuspect && segment.damage.length > 0)
        await unlessNoCopy(rewriteAroundDamage(log, segment, options))
    await replaySkipped(log)
  })
}

/** Within a file only an exact fit counts, because the value of a torn record can look like a later batch. */
async function fillTornRanges(log: PartitionLog, copies: readonly ReadCopy[]): Promise<void> {
  for (const segment of log.damage.segments) {
    await patchSegment(log, segment, copies)
    if (!segment.isSealed || segment.isSuspect || segment.damage[0]?.endPosition !== segment.size) continue
    await log.flush()
    await unlessNoCopy(rewriteAroundDamage(log, segment, { copies, givenUp: [] }))
  }
}

/** For a torn log whose next batches no replica has. */
export async function dropTornEnd(log: PartitionLog): Promise<void> {
  const offset = log.damage.tornOffset ?? log.logEndOffset
  await keepSyncedEnd(log, offset)
  await log.truncateTo(offset)
  await repairLog(log, { copies: [], givenUp: [] })
}

/** No crash tears synced batches, so an operator may want the bytes that a truncation at `offset` removes. */
async function keepSyncedEnd(log: PartitionLog, offset: number): Promise<void> {
  const { state, damage } = log
  if (offset >= damage.syncedAtStart) return
  for (const segment of state.segments.slice(state.segmentIndexFor(offset))) {
    const from = segment.damage.find(({ startOffset }) => startOffset === offset)?.position ?? 0
    const path = damagedPath(log, Math.max(offset, segment.baseOffset))
    if (from < segment.size)
      await keepDamagedBytes(log, segment, { from, to: segment.size, path }).catch(() => undefined)
  }
}

async function patchSegment(log: PartitionLog, segment: Segment, copies: readonly ReadCopy[]): Promise<void> {
  let isPatched = false
  for (const range of segment.damage) if (await patchRange(log, segment, range, copies)) isPatched = true
  if (isPatched) await inspect(log, segment)
}

/** False unless the copies have batches that fill the range exactly. */
export async function patchRange(
  log: PartitionLog,
  segment: Segment,
  range: DamagedRange,
  copies: readonly ReadCopy[]
): Promise<boolean> {
  const isUnchanged = watchSegment(log, segment)
  let missingBytes = range.endPosition - range.position
  if (missingBytes === 0 || missingBytes > PATCH_BYTES_MAX) return false
  const patch: Buffer[] = []
  const collect = async (): Promise<void> => {
    for await (const batch of copiedBatches(log, range, { copies, acceptsGaps: true })) {
      patch.push(batch.bytes())
      missingBytes -= batch.sizeInBytes
      if (missingBytes < 0) return
    }
  }
  if (!(await unlessNoCopy(collect())) || missingBytes !== 0) return false
  await log.runTask(async () => {
    if (!isUnchanged()) return
    await segment.file.write(range.position, patch)
    await segment.file.sync()
    log.damage.repairCount++
    log.state.filesMoved()
  })
  return isUnchanged()
}

/** A copy that accounts for all keys of this log comes before one that only lost tombstones could explain. */
async function copyBestCompacted(log: PartitionLog, options: RepairOptions): Promise<void> {
  for (const isStrict of [true, false])
    for (let first = 0; first < options.copies.length; first++) {
      const copies = options.copies.slice(first)
      if (
        !(await copyCompacted(
          log,
          { copies, givenUp: isStrict && first > 0 ? [] : options.givenUp },
          new DroppedKeys(log, { isStrict })
        ))
      ) {
        if (first === 0 || log.damage.ranges.length === 0) return
      } else if (!isStrict) options.onHoleInCopy?.()
    }
}

/** True when the copy is refused for a hole. */
async function copyCompacted(log: PartitionLog, options: RepairOptions, dropped: DroppedKeys): Promise<boolean> {
  const { state, damage } = log
  const ofOthers = { copies: withGivenUp(log, options), acceptsGaps: true }
  for (const range of damage.ranges) if (!(await unlessNoCopy(copiedBatches(log, range, ofOthers).next()))) return false
  const own: ReadCopy = async (offset) => {
    const { buffers, release } = await log.read(offset, { maxBytes: READ_BYTES, minOneBatch: true, checksCrcs: true })
    const bytes = Buffer.concat(buffers)
    release?.()
    return bytes
  }
  const all = { copies: withGivenUp(log, { ...options, copies: [...options.copies, own] }), acceptsGaps: true }
  const sealed = state.segments.slice(0, -1)
  let hasHole = false
  async function* batchesOf(segment: Segment, span: OffsetSpan): AsyncGenerator<RecordBatch> {
    for await (const batch of copiedBatches(log, span, all)) {
      await dropped.pass(batch)
      yield batch
    }
    hasHole = segment === sealed.at(-1) && (await dropped.showHole(all.copies))
    if (hasHole) throw new NoCopy()
  }
  const beforeSwap = (segment: Segment) => keepGivenUp(log, segment, options)
  await unlessNoCopy(rewriteSegments(log, sealed, { batchesOf, beforeSwap, isCleanedAgain: true }))
  return hasHole
}

async function rewriteAroundDamage(log: PartitionLog, segment: Segment, options: RepairOptions): Promise<void> {
  // The other copies have failed for the whole of a compacted log, and a part of theirs would not fit.
  const copies = withGivenUp(log, log.damage.isCompacted ? { ...options, copies: [] } : options)
  const from = { copies, acceptsGaps: false }
  // Nothing is written for a repair that cannot begin.
  for (const range of segment.damage) await copiedBatches(log, range, from).next()
  await rewriteSegments(log, [segment], {
    batchesOf: () => mendedBatches(log, segment, from),
    beforeSwap: () => keepGivenUp(log, segment, options)
  })
}

async function* mendedBatches(log: PartitionLog, segment: Segment, options: CopyOptions): AsyncGenerator<RecordBatch> {
  let from = 0
  for (const range of segment.damage) {
    yield* scanBatches(segment.file, log.node.buffers, { from, to: range.position })
    yield* copiedBatches(log, range, options)
    from = range.endPosition
  }
  yield* scanBatches(segment.file, log.node.buffers, { from, to: segment.size })
}

/** A batch without records takes the offsets that are given up, so that no reader takes them for a hole again. */
function withGivenUp(log: PartitionLog, { copies, givenUp }: RepairOptions): ReadCopy[] {
  const empty: ReadCopy = async (baseOffset) => {
    const contains = ({ startOffset, endOffset }: OffsetSpan) => startOffset <= baseOffset && baseOffset < endOffset
    const range = log.damage.ranges.find(contains)
    if (!givenUp.some(contains) || range === undefined) return undefined
    const { epochs } = log.state
    // Another replica may have lost less, and its range ends where it has records again.
    const ends = givenUp.filter(contains).map(({ endOffset }) => endOffset)
    const endOffset = Math.min(...ends, range.endOffset, epochs.nextStartAfter(baseOffset))
    const builder = new RecordBatchBuilder(
      { baseOffset, partitionLeaderEpoch: epochs.epochForOffset(baseOffset) },
      HEADER_BYTES
    )
    return builder.close({ lastOffsetDelta: endOffset - baseOffset - 1, maxTimestamp: -1 })
  }
  return [...copies, empty]
}

async function keepGivenUp(log: PartitionLog, segment: Segment, { givenUp }: RepairOptions): Promise<void> {
  for (const { position: from, endPosition: to, startOffset, endOffset } of segment.damage) {
    if (from === to || !givenUp.some((span) => span.startOffset < endOffset && startOffset < span.endOffset)) continue
    // The bytes may be gone or unreadable.
    await keepDamagedBytes(log, segment, { from, to, path: damagedPath(log, startOffset) }).catch(() => undefined)
  }
}
