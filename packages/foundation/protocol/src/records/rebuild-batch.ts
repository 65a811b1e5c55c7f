// Rewrites batches that lose some of their records, or move to other offsets. Producer, sequence and offsets stay, so
// that the log remains complete for producers and for readers that count offsets.
import { decompress } from '../compression/index.ts'
import type { BatchOptions } from './batch-builder.ts'
import { MAX_RECORD_OVERHEAD, RecordBatchBuilder } from './batch-builder.ts'
import type { RecordBatch } from './record-batch.ts'
import { BatchLayout } from './record-batch.ts'
import { RecordReader } from './record-reader.ts'
import { addInt64 } from './wire.ts'

/** A record whose encoding from the key length on is in `source[tailStart, tailEnd)` of its reader. */
export interface RecordPart {
  readonly tailStart: number
  readonly tailEnd: number
  readonly timestamp: number
  readonly offsetDelta: number
}

/**
 * A reader at the first record of a batch, which is decompressed where necessary: into `room`, if it is given and large
 * enough.
 */
export function openRecords(batch: RecordBatch, outputBytesMax: number, room?: Buffer): RecordReader {
  const start = batch.position + BatchLayout.records
  if (!batch.isCompressed) return new RecordReader(batch.buffer, start, batch.end)
  const bytes = decompress(batch.compression, batch.buffer.subarray(start, batch.end), { outputBytesMax, room })
  return new RecordReader(bytes, 0, bytes.length)
}

/** The record that `reader` has just read. */
export function recordPart(batch: RecordBatch, reader: RecordReader): RecordPart {
  return {
    tailStart: reader.tailStart,
    tailEnd: reader.position,
    timestamp: batch.isLogAppendTime ? batch.maxTimestamp : addInt64(batch.baseTimestamp, reader.timestampDelta),
    offsetDelta: reader.offsetDelta
  }
}

/**
 * The batch with only the records of `parts`. Without any it is an empty batch, which still has the offsets and the
 * producer's sequence.
 */
export function rebuildBatch(
  batch: RecordBatch,
  source: Buffer,
  parts: readonly RecordPart[],
  overrides: BatchOptions = {}
): Buffer {
  const {
    baseOffset,
    partitionLeaderEpoch,
    producerId,
    producerEpoch,
    baseSequence,
    isTransactional,
    isControl,
    lastOffsetDelta
  } = batch
  const isEmpty = parts.length === 0
  const options: BatchOptions = {
    baseOffset,
    partitionLeaderEpoch,
    producerId,
    producerEpoch,
    baseSequence,
    isTransactional,
    isControl,
    ...(isEmpty ? {} : { compression: batch.compression }),
    ...(batch.isLogAppendTime ? { logAppendTimeMs: batch.maxTimestamp } : {}),
    ...overrides
  }
  const bytesMax = parts.reduce<number>(
    (sum, { tailStart, tailEnd }) => sum + MAX_RECORD_OVERHEAD + tailEnd - tailStart,
    BatchLayout.records
  )
  const builder = new RecordBatchBuilder(options, bytesMax)
  for (const { timestamp, offsetDelta, tailStart, tailEnd } of parts)
    builder.appendTail(timestamp, offsetDelta, source, tailStart, tailEnd)
  return builder.close(isEmpty ? { lastOffsetDelta, maxTimestamp: batch.maxTimestamp } : { lastOffsetDelta })
}
