// Counts and lists the records in the offset ranges that a share group has not finished. This requires reading the log,
// because an offset may also be a transaction marker, a delayed or aborted record, or a gap.
import {
  type BacklogRecord,
  decodeRecords,
  ErrorCode,
  iterateBatches,
  type KafkaRecord,
  type RecordBatch
} from '@odradek/protocol'
import { decompressedBytesMax, readAnyTier } from '@odradek/storage'
import { countOverlap, findAborted, isDeliverable } from '../../share/batch-ranges.ts'
import type { OffsetRange, UnfinishedRange } from '../../share/shared-records.ts'
import { type ListLimits, type LogView, RecordList } from './log-view.ts'

export interface GroupView extends LogView {
  /** True when the group reads only committed transactions. */
  readonly isCommitted: boolean
}

/** Caches the record count of each block of a log, or of its stable beginning, by the block's first offset. */
export type BlockCounts = Map<number, { readonly lastOffset: number; readonly count: number }>

const READ_BYTES = 256 * 1024
/** A long backlog is counted in blocks of this many offsets, so that the next count reads only what has changed. */
const BLOCK_OFFSETS = 4096
const BLOCKS_MAX = 25_000

/** Also returns the parts of the ranges that may have records, so that a list skips the blocks of held jobs. */
export async function countUnfinished(
  view: GroupView,
  ranges: readonly UnfinishedRange[],
  blocks: BlockCounts
): Promise<{ waiting: number; acquired: number; occupied: UnfinishedRange[] }> {
  // The last range is the one that grows. It rarely starts at the boundary of a block.
  const tailOffset = ranges.at(-1)?.firstOffset
  const startsBlock = (offset: number) => offset % BLOCK_OFFSETS === 0 || offset === tailOffset
  for (const offset of blocks.keys()) {
    if (offset < view.log.logStartOffset || !startsBlock(offset)) blocks.delete(offset)
  }

  let waiting = 0
  const occupied: UnfinishedRange[] = []
  const rest: UnfinishedRange[] = []
  for (const part of ranges.flatMap(splitAtBlocks)) {
    const isCached = !part.isAcquired && startsBlock(part.firstOffset)
    const { count, lastOffset } = isCached
      ? await countBlock(view, part, blocks)
      : { count: 0, lastOffset: part.firstOffset - 1 }

    waiting += count
    if (lastOffset < part.lastOffset) rest.push({ ...part, firstOffset: lastOffset + 1 })
    if (lastOffset < part.lastOffset || count > 0) occupied.push(part)
  }

  const countRest = (isAcquired: boolean) =>
    countRecords(
      view,
      rest.filter((range) => range.isAcquired === isAcquired)
    )
  return { waiting: waiting + (await countRest(false)), acquired: await countRest(true), occupied }
}

/** Counts the stable beginning of a part, up to the returned offset. */
async function countBlock(view: GroupView, part: OffsetRange, blocks: BlockCounts) {
  const { firstOffset } = part
  const lastOffset = Math.min(part.lastOffset, view.lastStableOffset - 1)
  const cached = blocks.get(firstOffset)
  const known = cached && cached.lastOffset <= lastOffset ? cached : { lastOffset: firstOffset - 1, count: 0 }
  if (known.lastOffset >= lastOffset) return known

  const added = await countRecords(view, [{ firstOffset: known.lastOffset + 1, lastOffset }])
  const counted = { lastOffset, count: known.count + added }
  if (blocks.size < BLOCKS_MAX) blocks.set(firstOffset, counted)
  return counted
}

function splitAtBlocks(range: UnfinishedRange): UnfinishedRange[] {
  const parts: UnfinishedRange[] = []
  // Offsets beyond the cacheable number of blocks form a single part.
  for (let { firstOffset } = range; firstOffset <= range.lastOffset;) {
    const blockEnd = firstOffset - (firstOffset % BLOCK_OFFSETS) + BLOCK_OFFSETS
    const lastOffset = parts.length < BLOCKS_MAX ? Math.min(range.lastOffset, blockEnd - 1) : range.lastOffset
    parts.push({ ...range, firstOffset, lastOffset })
    firstOffset = lastOffset + 1
  }
  return parts
}

async function countRecords(view: GroupView, ranges: readonly OffsetRange[]): Promise<number> {
  let count = 0
  for await (const batches of readBatches(view, ranges)) {
    for (const batch of batches) {
      const offsetCount = batch.lastOffsetDelta + 1
      const overlap = countOverlap(batch, ranges)
      const hasGaps = batch.count < offsetCount

      if (overlap === offsetCount) count += batch.count
      else if (overlap === 0 || !hasGaps) count += overlap
      else count += decode(view, batch).filter(({ offset }) => findRange(ranges, offset) !== undefined).length
    }
  }
  return count
}

/** `held` are further unfinished records, which follow those in the ranges. */
export async function listUnfinished(
  view: GroupView,
  ranges: readonly UnfinishedRange[],
  limits: ListLimits,
  held: readonly BacklogRecord[] = []
): Promise<BacklogRecord[]> {
  const list = new RecordList(limits)
  if (list.isFull) return []

  for await (const batches of readBatches(view, ranges)) {
    for (const batch of batches.filter((each) => countOverlap(each, ranges) > 0)) {
      for (const record of decode(view, batch)) {
        const range = findRange(ranges, record.offset)
        if (range === undefined) continue

        list.add({ ...record, deliverAt: -1, deliveryCount: range.deliveryCount, isAcquired: range.isAcquired })
        if (list.isFull) return list.records
      }
    }
  }
  for (const record of held) list.add({ ...record, timestamp: record.deliverAt, deliverAt: -1 })
  return list.records
}

/** True if a record lies between or after the unfinished `ranges`, which means that it was finished out of order. */
export async function hasFinishedLater(
  view: GroupView,
  ranges: readonly UnfinishedRange[],
  endOffset: number
): Promise<boolean> {
  const gaps = ranges
    .map((range, at) => ({
      ...range,
      firstOffset: range.lastOffset + 1,
      lastOffset: (ranges.at(at + 1)?.firstOffset ?? endOffset) - 1
    }))
    .filter(({ firstOffset, lastOffset }) => firstOffset <= lastOffset)
  return (await listUnfinished(view, gaps, { limit: 1, bytesMax: Infinity })).length > 0
}

/**
 * Yields the deliverable batches in and near the sorted `ranges`, each once. The batches are valid only until the next
 * iteration.
 */
export async function* readBatches(view: GroupView, ranges: readonly OffsetRange[]): AsyncGenerator<RecordBatch[]> {
  const { log } = view
  let offset = 0

  for (const { firstOffset, lastOffset } of ranges) {
    offset = Math.max(offset, firstOffset)
    while (offset <= lastOffset) {
      const read = await readAnyTier(log, offset, { maxBytes: READ_BYTES, minOneBatch: true })
      try {
        if (read.errorCode !== ErrorCode.NONE)
          throw new Error(`the log of ${log.name} cannot be read at offset ${offset}`)
        // Compaction can leave a log that ends with a gap.
        if (read.nextOffset <= offset) return
        yield await selectDeliverable(
          view,
          read.buffers.flatMap((buffer) => iterateBatches(buffer))
        )
      } finally {
        read.release?.()
      }

      offset = read.nextOffset
      await view.pause()
    }
  }
}

async function selectDeliverable(
  { log, isCommitted, isUndecided }: GroupView,
  batches: readonly RecordBatch[]
): Promise<RecordBatch[]> {
  const checksTransactions = isCommitted && batches.some(({ isTransactional }) => isTransactional)
  const transactions = checksTransactions
    ? await (log.remote ?? log).abortedTransactions(batches[0].baseOffset, batches[batches.length - 1].nextOffset)
    : []
  const aborted = findAborted(batches, transactions)

  return batches.filter((batch) => {
    const isOpen = checksTransactions && isUndecided({ producerId: batch.producerId, offset: batch.baseOffset })
    return !isOpen && isDeliverable(batch, aborted)
  })
}

export function decode({ log }: Pick<LogView, 'log'>, batch: RecordBatch): KafkaRecord[] {
  return decodeRecords(batch, { outputBytesMax: decompressedBytesMax(log.config) })
}

function findRange<Range extends OffsetRange>(ranges: readonly Range[], offset: number): Range | undefined {
  return ranges.find(({ firstOffset, lastOffset }) => firstOffset <= offset && offset <= lastOffset)
}

/** Removes these offsets from the ranges that no member holds. A cancelled job waits only to be archived. */
export function omitWaiting(ranges: UnfinishedRange[], offsets: readonly number[]): UnfinishedRange[] {
  if (offsets.length === 0) return ranges

  const sorted = offsets.toSorted((a, b) => a - b)
  let at = 0
  return ranges.flatMap((range) => {
    const parts: UnfinishedRange[] = []
    let { firstOffset } = range
    for (; at < sorted.length && sorted[at] <= range.lastOffset; at++) {
      if (range.isAcquired || sorted[at] < firstOffset) continue
      if (sorted[at] > firstOffset) parts.push({ ...range, firstOffset, lastOffset: sorted[at] - 1 })
      firstOffset = sorted[at] + 1
    }
    return firstOffset <= range.lastOffset ? [...parts, { ...range, firstOffset }] : parts
  })
}
