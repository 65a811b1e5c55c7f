// Handles offsets that the operator has declared lost (odradek.lost.records) and that no copy has.

import type { OffsetSpan } from '@odradek/base'
import { RecordBatchBuilder } from '@odradek/protocol'
import type { PartitionLog } from '../../log/partition-log.ts'
import { HEADER_BYTES } from '../../segment/batch-walk.ts'
import type { Segment } from '../../segment/segment.ts'
import { damagedPath, keepDamagedBytes } from '../../segment/segment-damage.ts'
import type { ReadCopy } from './copies.ts'

/**
 * The last-resort copy. For offsets that are both damaged and declared lost, it returns an empty placeholder batch, so
 * that no reader mistakes them for a hole again.
 */
export function standInForGivenUp(log: PartitionLog, givenUp: readonly OffsetSpan[]): ReadCopy {
  return async (baseOffset) => {
    const contains = ({ startOffset, endOffset }: OffsetSpan) => startOffset <= baseOffset && baseOffset < endOffset
    const range = log.damage.ranges.find(contains)
    const named = givenUp.filter(contains)
    if (named.length === 0 || range === undefined) return undefined

    // The batch ends with the shortest span, because another replica may have lost less and have the next records.
    const { epochs } = log.state
    const ends = named.map(({ endOffset }) => endOffset)
    const endOffset = Math.min(...ends, range.endOffset, epochs.nextStartAfter(baseOffset))

    const partitionLeaderEpoch = epochs.epochForOffset(baseOffset)
    const builder = new RecordBatchBuilder({ baseOffset, partitionLeaderEpoch }, HEADER_BYTES)
    return builder.close({ lastOffsetDelta: endOffset - baseOffset - 1, maxTimestamp: -1 })
  }
}

/** Saves the readable bytes of the damaged ranges that were declared lost to `.damaged` files. */
export async function keepGivenUpBytes(
  log: PartitionLog,
  segment: Segment,
  givenUp: readonly OffsetSpan[]
): Promise<void> {
  for (const { position: from, endPosition: to, startOffset, endOffset } of segment.damage) {
    const isGivenUp = givenUp.some((span) => span.startOffset < endOffset && startOffset < span.endOffset)
    if (from === to || !isGivenUp) continue

    await keepDamagedBytes(log, segment, { from, to, path: damagedPath(log, startOffset) }).catch(() => undefined)
  }
}
