// Repairs a compacted log by copying all sealed segments of another replica, and uses local batches only where that
// replica is also damaged. Replicas compact at different times, so splicing in a single range could resurrect a key
// whose tombstone is gone, or omit the tombstone of a key that is still here.

import type { OffsetSpan } from '@odradek/base'
import type { RecordBatch } from '@odradek/protocol'
import type { PartitionLog } from '../../log/partition-log.ts'
import type { Segment } from '../../segment/segment.ts'
import { type CopyResult, copiedBatches, NoCopy, type ReadCopy, type RepairSources, tryCopy } from './copies.ts'
import { DroppedKeys } from './dropped-keys.ts'
import { keepGivenUpBytes, standInForGivenUp } from './given-up.ts'
import { rewriteSegments } from './rewrite.ts'

const READ_BYTES = 1024 * 1024

/**
 * Tries each copy in turn, with the later copies as fallbacks. The strict round requires a copy that accounts for every
 * key in this log. The second round also accepts a copy whose missing keys could be explained by lost tombstones.
 */
export async function copyCompactedLog(
  log: PartitionLog,
  sources: RepairSources,
  onHoleInCopy?: () => void
): Promise<void> {
  for (const isStrict of [true, false]) {
    for (let first = 0; first < sources.copies.length; first++) {
      // Do not declare offsets lost while a rejected copy may still be usable in the second round.
      const givenUp = isStrict && first > 0 ? [] : sources.givenUp
      const copies = sources.copies.slice(first)
      const result = await copySealedSegments(log, { copies, givenUp }, new DroppedKeys(log, { isStrict }))

      if (result === 'copyHasHole') {
        if (!isStrict) onHoleInCopy?.()
        continue
      }
      // The first attempt used all copies, so an attempt with fewer cannot do better.
      if (first === 0 || log.damage.ranges.length === 0) return
    }
  }
}

async function copySealedSegments(
  log: PartitionLog,
  { copies, givenUp }: RepairSources,
  droppedKeys: DroppedKeys
): Promise<CopyResult | 'copyHasHole'> {
  const standIn = standInForGivenUp(log, givenUp)

  // Fetch the first batch of each range now, so that no file is created for a repair that cannot begin.
  const others = { copies: [...copies, standIn], acceptsGaps: true }
  for (const range of log.damage.ranges) {
    if ((await tryCopy(() => copiedBatches(log, range, others).next())) === 'noCopy') return 'noCopy'
  }

  const all = { copies: [...copies, ownCopy(log), standIn], acceptsGaps: true }
  const sealed = log.state.segments.slice(0, -1)
  let hasHole = false
  async function* batchesOf(segment: Segment, span: OffsetSpan): AsyncGenerator<RecordBatch> {
    for await (const batch of copiedBatches(log, span, all)) {
      await droppedKeys.pass(batch)
      yield batch
    }

    // Check for a hole after the last batch, and before the first swap.
    hasHole = segment === sealed.at(-1) && (await droppedKeys.showHole(all.copies))
    if (hasHole) throw new NoCopy()
  }

  const beforeSwap = (segment: Segment) => keepGivenUpBytes(log, segment, givenUp)
  const result = await tryCopy(() => rewriteSegments(log, sealed, { replaces: 'all', batchesOf, beforeSwap }))
  return hasHole ? 'copyHasHole' : result
}

function ownCopy(log: PartitionLog): ReadCopy {
  return async (offset) => {
    const { buffers, release } = await log.read(offset, { maxBytes: READ_BYTES, minOneBatch: true, checksCrcs: true })
    const bytes = Buffer.concat(buffers)
    release?.()
    return bytes
  }
}
