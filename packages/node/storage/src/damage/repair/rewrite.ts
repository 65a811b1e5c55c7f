// Rewrites sealed segments and their indexes from the given batches, and swaps them in as the cleaner does. Nothing is
// swapped until all are written. Damaged segments are swapped last, so that the damage is still known after a crash.

import { assert, type OffsetSpan } from '@odradek/base'
import type { RecordBatch } from '@odradek/protocol'
import { SEGMENT_BYTES_MAX, SegmentOutput } from '../../cleaner/segment-output.ts'
import { swapSegments } from '../../cleaner/segment-swap.ts'
import { writeCleanerOffsets } from '../../directory/directory-files.ts'
import { CLEANED_SUFFIX, LOG_SUFFIX } from '../../directory/layout.ts'
import { REPAIR_SUFFIX } from '../../directory/own-files.ts'
import { producersAt } from '../../log/log-tier.ts'
import type { PartitionLog } from '../../log/partition-log.ts'
import { addSuccessors } from '../../log/removals.ts'
import type { ProducerState } from '../../producers/producer-state.ts'
import type { DamagedRange, Segment } from '../../segment/segment.ts'
import { abortedTxnsIn } from '../../segment/txn-index-files.ts'
import { watchSegment } from '../detect/inspection.ts'
import { COMPACTED_MARK } from '../log-damage.ts'
import { NoCopy } from './copies.ts'

interface Rewrite {
  /**
   * The data that the new files may omit: the listed damaged ranges, or anything (`all`). `all` is for a copy of a
   * compacted log, which `DroppedKeys` has checked and which may be less compacted.
   */
  readonly replaces: readonly DamagedRange[] | 'all'
  batchesOf(segment: Segment, span: OffsetSpan): AsyncIterable<RecordBatch>
  beforeSwap?(segment: Segment): Promise<void>
}

interface Replacement {
  readonly old: Segment
  /** More than one where a hole had several segments. */
  readonly outputs: SegmentOutput[]
  readonly isWanted: () => boolean
}

export function sealActiveSegment(log: PartitionLog): Promise<void> {
  return log.runTask(async () => {
    if (log.status === 'open') log.roll(log.node.world.clock.now())
  })
}

/** `segments` must be adjacent. */
export async function rewriteSegments(
  log: PartitionLog,
  segments: readonly Segment[],
  rewrite: Rewrite
): Promise<void> {
  const replacements = segments.map((old): Replacement => ({ old, outputs: [], isWanted: watchSegment(log, old) }))
  try {
    const producers = await producersAt(log, segments[0].baseOffset)
    for (const replacement of replacements) await write(log, replacement, producers, rewrite)

    if (rewrite.replaces === 'all') await cleanFromStart(log)

    for (const replacement of replacements.toSorted((a, b) => a.old.damage.length - b.old.damage.length)) {
      await rewrite.beforeSwap?.(replacement.old)
      if (replacement.isWanted()) assertReplaceable(replacement, rewrite)
      await swap(log, replacement)
    }

    log.damage.onRepaired()
    await log.runTask(() => log.damage.saveNotes())
  } finally {
    for (const output of replacements.flatMap(({ outputs }) => outputs)) await output.drop()
  }
}

/** Restarts cleaning from the start of the log. The checkpoint keeps an entry, so that recovery expects gaps. */
async function cleanFromStart(log: PartitionLog): Promise<void> {
  // Save the notes first: startup ignores notes that are behind the checkpoint, and would mistake holes for gaps.
  await log.runTask(() => {
    log.state.setRemovals({ ...log.state.removals, source: undefined })
    // The other replica may have cleaned further than this one.
    log.state.setSuccessors(addSuccessors(log.state.successors, log.highWatermark, log.state.epochs))
    return log.damage.saveNotes({ cleanedOffset: COMPACTED_MARK })
  })
  log.state.cleaned(COMPACTED_MARK)
  await writeCleanerOffsets(log.directory)
}

/** Called immediately before the irreversible swap. */
function assertReplaceable({ old, outputs }: Replacement, { replaces }: Rewrite): void {
  assert(old.isSealed, 'a replaced segment gets no more appends')
  assert(outputs[0].segment.baseOffset === old.baseOffset, 'a replacement begins where the old segment does')
  if (replaces === 'all') return

  const damagedBytes = replaces.reduce((sum, { position, endPosition }) => sum + endPosition - position, 0)
  const newBytes = outputs.reduce((sum, { segment }) => sum + segment.size, 0)
  assert(newBytes >= old.size - damagedBytes, 'a replacement keeps all intact batches')
}

/** Writes the new files of one segment under temporary names. */
async function write(
  log: PartitionLog,
  { old, outputs, isWanted }: Replacement,
  producers: ProducerState,
  rewrite: Rewrite
): Promise<void> {
  const span = {
    startOffset: old.baseOffset,
    endOffset: log.state.segmentEnd(log.state.segmentIndexFor(old.baseOffset))
  }
  // Additional segments are installed before the old segment is removed, so they must not overlap its batches.
  const splitOffset = old.damage.find(({ endPosition }) => endPosition === old.size)?.startOffset ?? Infinity

  let output = await SegmentOutput.open(log, old.baseOffset, REPAIR_SUFFIX)
  outputs.push(output)
  try {
    for await (const batch of rewrite.batchesOf(old, span)) {
      if (!isWanted()) throw new Error('the log has changed')
      const isInOrder = output.nextOffset <= batch.baseOffset && batch.nextOffset <= span.endOffset
      if (!isInOrder || !batch.isValid()) throw new Error(`${old.file.path} has further damage`)

      const { size } = output.segment
      const isFull = size > 0 && size + batch.sizeInBytes > log.config.segmentBytes
      if (isFull && batch.baseOffset >= splitOffset) {
        await output.write()
        output = await SegmentOutput.open(log, batch.baseOffset, REPAIR_SUFFIX)
        outputs.push(output)
      } else if (size + batch.sizeInBytes > SEGMENT_BYTES_MAX) {
        throw new NoCopy()
      }

      output.segment.abortedTxns?.push(...(await abortedBy(log, old, batch, producers)))
      const wantsWrite = output.add(batch.bytes(), batch)
      if (wantsWrite) await output.write()
    }
    await output.write()
    // The other replica may have removed any tombstone.
    if (rewrite.replaces === 'all') {
      for (const each of outputs) {
        each.removedEndOffset = span.endOffset
        each.tombstoneEndOffset = span.endOffset
      }
    }
  } catch (error) {
    if (!(error instanceof NoCopy) && !output.lacksRoom) log.damage.suspect(old)
    throw error
  }
}

/** Applies the batch to `producers`, and returns the transactions that it aborts. */
async function abortedBy(log: PartitionLog, old: Segment, batch: RecordBatch, producers: ProducerState) {
  if (batch.producerId >= 0) {
    const completed = producers.apply(batch)
    if (completed !== undefined) producers.onHighWatermark(batch.nextOffset)
    return completed?.isAborted ? [completed] : []
  }
  if (batch.count > 0) return []

  // Only the old index has the markers within offsets that were declared lost.
  const range = { from: batch.baseOffset, to: Infinity }
  const { txns } = await abortedTxnsIn(log, log.state, old, range).catch(() => ({ txns: [] }))
  return txns.filter(({ lastOffset }) => lastOffset < batch.nextOffset)
}

/** Puts the new segments in place, the last one first. The first one replaces the old segment. */
async function swap(log: PartitionLog, { old, outputs, isWanted }: Replacement): Promise<void> {
  for (const output of outputs.toReversed()) {
    const { segment } = output
    await segment.file.rename(segment.path(log.path, LOG_SUFFIX + CLEANED_SUFFIX))
    await output.finish(old.lastModifiedMs)
    outputs.pop()

    // The range of the old segment shrinks, so an interrupted repair must look at it again.
    old.isSuspect = true
    const isSwapped = await swapSegments(log, output, outputs.length === 0 ? [old] : [], isWanted)
    if (!isSwapped) throw new Error('the log has changed')
  }
}
