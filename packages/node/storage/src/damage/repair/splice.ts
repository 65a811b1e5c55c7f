// Rewrites a sealed segment from its intact batches, and fills the damaged ranges from other copies.

import type { RecordBatch } from '@odradek/protocol'
import type { PartitionLog } from '../../log/partition-log.ts'
import type { DamagedRange, Segment } from '../../segment/segment.ts'
import { scanBatches } from '../../segment/segment-scan.ts'
import { watchSegment } from '../detect/inspection.ts'
import { type CopyOptions, copiedBatches, type RepairSources, tryCopy } from './copies.ts'
import { keepGivenUpBytes, standInForGivenUp } from './given-up.ts'
import { rewriteSegments } from './rewrite.ts'

/** Changes nothing unless every damaged range of the segment has a copy or was declared lost. */
export async function spliceSegment(log: PartitionLog, segment: Segment, sources: RepairSources): Promise<void> {
  const { givenUp } = sources
  const ranges = segment.damage
  const isUnchanged = watchSegment(log, segment)

  // A compacted log cannot splice in another replica's range (see compacted.ts), so only placeholders apply here.
  const copies = log.damage.isCompacted ? [] : sources.copies
  const from = { copies: [...copies, standInForGivenUp(log, givenUp)], acceptsGaps: false }

  await tryCopy(async () => {
    // Fetch the first batch of each range now. If no copy has it, this throws NoCopy before any file is created.
    for (const range of ranges) await copiedBatches(log, range, from).next()
    if (!isUnchanged()) throw new Error('the log has changed')

    await rewriteSegments(log, [segment], {
      replaces: ranges,
      batchesOf: () => splicedBatches(log, segment, ranges, from),
      beforeSwap: () => keepGivenUpBytes(log, segment, givenUp)
    })
  })
}

async function* splicedBatches(
  log: PartitionLog,
  { file, size }: Segment,
  ranges: readonly DamagedRange[],
  options: CopyOptions
): AsyncGenerator<RecordBatch> {
  let from = 0
  for (const range of ranges) {
    yield* scanBatches(file, log.node.buffers, { from, to: range.position })
    yield* copiedBatches(log, range, options)
    from = range.endPosition
  }
  yield* scanBatches(file, log.node.buffers, { from, to: size })
}
