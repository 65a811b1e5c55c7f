// Separates the batches that have records for a share group from the batches that only occupy offsets.
import { decodeRecords, type RecordBatch } from '@odradek/protocol'
import type { BatchRun, OffsetRange } from './shared-records.ts'

export function batchOffsets({ baseOffset, lastOffset }: RecordBatch): OffsetRange {
  return { firstOffset: baseOffset, lastOffset }
}

/** The batches of aborted transactions, without their markers. */
export function findAborted(
  batches: readonly RecordBatch[],
  transactions: readonly { readonly producerId: number; readonly firstOffset: number }[]
): Set<RecordBatch> {
  const aborted = new Set<RecordBatch>()
  if (transactions.length === 0) return aborted

  const ahead = transactions.toSorted((a, b) => a.firstOffset - b.firstOffset)
  const producerIds = new Set<number>()
  let next = 0
  for (const batch of batches) {
    for (; next < ahead.length && ahead[next].firstOffset <= batch.lastOffset; next++) {
      producerIds.add(ahead[next].producerId)
    }

    const producerId = Number(batch.producerId)
    if (batch.isControl) producerIds.delete(producerId)
    else if (batch.isTransactional && producerIds.has(producerId)) aborted.add(batch)
  }
  return aborted
}

export function isDeliverable(batch: RecordBatch, aborted: ReadonlySet<RecordBatch>): boolean {
  return !batch.isControl && batch.count > 0 && !aborted.has(batch)
}

/** Groups neighbouring batches that are all deliverable, or all not. `findsGaps` also looks inside the batches. */
export function splitIntoRuns(
  batches: readonly RecordBatch[],
  aborted: ReadonlySet<RecordBatch>,
  { findsGaps }: { readonly findsGaps: boolean }
): BatchRun[] {
  const runs: { isDeliverable: boolean; batches: OffsetRange[] }[] = []
  const add = (range: OffsetRange, hasRecords: boolean): void => {
    const last = runs.at(-1)
    if (last?.isDeliverable === hasRecords) last.batches.push(range)
    else runs.push({ isDeliverable: hasRecords, batches: [range] })
  }

  for (const batch of batches) {
    const hasRecords = isDeliverable(batch, aborted)
    const hasGaps = hasRecords && batch.count <= batch.lastOffsetDelta
    const offsets = findsGaps && hasGaps ? readOffsets(batch) : undefined
    if (offsets === undefined) {
      add(batchOffsets(batch), hasRecords)
      continue
    }

    let next = batch.baseOffset
    for (const offset of offsets) {
      if (offset > next) add({ firstOffset: next, lastOffset: offset - 1 }, false)
      add({ firstOffset: offset, lastOffset: offset }, true)
      next = offset + 1
    }
    if (next <= batch.lastOffset) add({ firstOffset: next, lastOffset: batch.lastOffset }, false)
  }
  return runs
}

/** Undefined for a damaged batch, which is delivered whole so that its consumer reports it. */
function readOffsets(batch: RecordBatch): number[] | undefined {
  try {
    return batch.isValid() ? decodeRecords(batch).map(({ offset }) => offset) : undefined
  } catch {
    return undefined
  }
}

/** The number of offsets that the batch has in common with `ranges`. */
export function countOverlap(batch: RecordBatch, ranges: readonly OffsetRange[]): number {
  let count = 0
  for (const { firstOffset, lastOffset } of ranges) {
    count += Math.max(0, Math.min(lastOffset, batch.lastOffset) - Math.max(firstOffset, batch.baseOffset) + 1)
  }
  return count
}
