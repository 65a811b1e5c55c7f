// What a follower gets from its leader for one partition.
import { nextBatch, type UnknownTaggedField } from '@odradek/protocol'

export interface FetchedRecords {
  readonly records: Buffer | null
  /** The leader's high watermark. */
  readonly highWatermark: number
  readonly logStartOffset: number
  readonly unknownTaggedFields?: readonly UnknownTaggedField[] | undefined
}

/**
 * Returns the batches before the first batch from a later epoch. A former leader may have read its log after truncating
 * it to match the next leader, and that leader's records do not continue this log (KAFKA-18723).
 */
export function upToEpoch(records: Buffer, leaderEpoch: number): Buffer {
  try {
    for (
      let batch = nextBatch(records, 0, records.length);
      batch !== undefined;
      batch = nextBatch(records, batch.end, records.length)
    ) {
      if (batch.partitionLeaderEpoch > leaderEpoch) return records.subarray(0, batch.position)
    }
  } catch {
    // the log reports errors in the records
  }
  return records
}
