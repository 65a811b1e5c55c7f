// Limits the cleaning of a log with delayed records (docs/internals/delivery-at-a-time.md). A new leader finds those
// records by reading forward from the last list of waiting records, so the batches after that list must stay unchanged.

import { decodeRecords, ExtensionValue, type RecordBatch } from '@odradek/protocol'
import type { PartitionLog } from '../log/partition-log.ts'
import { scanBatches } from '../segment/segment-scan.ts'

/** The start of the last segment after `startOffset` that has a committed list; 0 if there is none. */
export async function findListedOffset(log: PartitionLog, startOffset: number): Promise<number> {
  const { highWatermark } = log

  for (const segment of log.state.segments.toReversed()) {
    if (segment.baseOffset <= startOffset) break
    if (segment.writtenSize === 0) continue

    for await (const batch of scanBatches(segment.file, log.node.buffers, { from: 0, to: segment.writtenSize })) {
      if (batch.lastOffset >= highWatermark) break
      if (isWaitingList(batch)) return segment.baseOffset
    }
  }
  return 0
}

function isWaitingList(batch: RecordBatch): boolean {
  if (!batch.isControl || batch.hasProducerId || !batch.isValid()) return false

  // The key of a control record is its version and its type.
  return decodeRecords(batch).some(({ key }) => key?.length === 4 && key.readInt16BE(2) === ExtensionValue.WAITING_LIST)
}
