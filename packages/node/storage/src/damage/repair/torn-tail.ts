// Decides the end of a torn log: its torn ranges are filled from other replicas, or it is truncated at the first one.

import type { PartitionLog } from '../../log/partition-log.ts'
import { damagedPath, keepDamagedBytes } from '../../segment/segment-damage.ts'
import type { ReadCopy } from './copies.ts'
import { patchSegment } from './patch.ts'
import { spliceSegment } from './splice.ts'

export async function fillTornRanges(log: PartitionLog, copies: readonly ReadCopy[]): Promise<void> {
  log.damage.askForTail()

  for (const segment of log.damage.segments) {
    await patchSegment(log, segment, copies)

    // Within a file only an exact fit counts, because the value of a torn record can look like a later batch.
    const lacksOnlyItsEnd = segment.damage[0]?.endPosition === segment.size
    if (!segment.isSealed || segment.isSuspect || !lacksOnlyItsEnd) continue
    await log.flush()
    await spliceSegment(log, segment, { copies, givenUp: [] })
  }
}

export async function truncateTornTail(log: PartitionLog): Promise<void> {
  const { tornOffset, syncedOffset } = log.damage.assertTailMayBeDropped()

  // A crash cannot tear synced batches, so keep their bytes for the operator.
  if (tornOffset < syncedOffset) await keepBytesFrom(log, tornOffset)

  await log.truncateTo(tornOffset)
}

/** Copies all that a truncation at `offset` removes into `.damaged` files, as far as it can be read. */
async function keepBytesFrom(log: PartitionLog, offset: number): Promise<void> {
  const { state } = log
  for (const segment of state.segments.slice(state.segmentIndexFor(offset))) {
    const from = segment.damage.find(({ startOffset }) => startOffset === offset)?.position ?? 0
    if (from >= segment.size) continue

    const path = damagedPath(log, Math.max(offset, segment.baseOffset))
    await keepDamagedBytes(log, segment, { from, to: segment.size, path }).catch(() => undefined)
  }
}
