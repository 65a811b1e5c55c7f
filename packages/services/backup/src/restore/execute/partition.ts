// Writes the selected records of one partition at their original offsets.
//
// Producer ids are stripped, because another producer may have the same id in this cluster, so all records become
// non-transactional. Empty batches, like those that compaction leaves, fill the offsets of omitted records. The log
// therefore has no gap that recovery or a follower could mistake for corruption. The batches depend only on the
// selection, so a second run can resume the first.
import {
  BatchLayout,
  batchAttributes,
  decodeRecords,
  ExtensionValue,
  encodeBatch,
  encodeEndTransactionMarker,
  NO_TIMESTAMP,
  RecordBatch,
  RecordBatchBuilder,
  updateCrc
} from '@odradek/protocol'
import { suppressUnhandledRejection } from '../../steps.ts'
import type { Selection } from '../plan/selection.ts'

const REQUEST_BYTES = 1024 * 1024
/** Relative offsets in a batch and in a segment are limited to 31 bits. */
const EMPTY_OFFSETS_MAX = 2 ** 31 - 1
const NEXT_CRC_POSITION = 2
/**
 * If a tombstone kept its delete horizon, the first compaction could remove it just after a consumer read the value.
 */
const DROPPED_ATTRIBUTES = batchAttributes({ compressionId: 0, isTransactional: true, hasDeleteHorizon: true })

interface PartitionRestore {
  /** The saved batches, a chunk at a time. */
  readonly chunks: AsyncIterable<RecordBatch[]> | Iterable<RecordBatch[]>
  readonly selection: Pick<Selection, 'keptBelow'>
  /** The partition's current end offset, and its end offset after the restore. */
  readonly fromOffset: number
  readonly endOffset: number
  append(records: Buffer): Promise<void>
}

export async function restorePartition(partition: PartitionRestore): Promise<void> {
  const { chunks, selection, endOffset } = partition
  let offset = partition.fromOffset
  let timestamp = NO_TIMESTAMP
  let sending: Promise<void> | undefined
  const pending: Buffer[] = []
  let pendingBytes = 0

  const add = (batch: RecordBatch): void => {
    if (batch.nextOffset <= offset) return
    for (; offset < batch.baseOffset; offset += EMPTY_OFFSETS_MAX) {
      const lastOffsetDelta = Math.min(batch.baseOffset - offset, EMPTY_OFFSETS_MAX) - 1
      pending.push(new RecordBatchBuilder({ baseOffset: offset }, BatchLayout.records).close({ lastOffsetDelta }))
    }
    pending.push(batch.bytes())
    pendingBytes += batch.sizeInBytes
    offset = batch.nextOffset
    timestamp = batch.maxTimestamp
  }

  const send = async (): Promise<void> => {
    if (pending.length === 0) return
    const records = joinBatches(pending.splice(0))
    pendingBytes = 0
    await sending
    sending = suppressUnhandledRejection(partition.append(records))
  }

  let control: RecordBatch | undefined
  for await (const batches of chunks) {
    for (const batch of batches) {
      const kept = stripProducer(batch, selection.keptBelow(batch))
      if (control !== undefined && relink(control, { next: batch, kept })) add(control)
      control = kept?.isControl ? kept : undefined
      if (kept?.isControl === false) add(kept)
      if (pendingBytes >= REQUEST_BYTES) await send()
    }

    // Drop all references to the chunk, because a later chunk is read into the same buffer.
    await send()
    await sending
    control &&= new RecordBatch(Buffer.from(control.bytes()), 0)
  }

  if (control !== undefined) add(control)
  if (offset < endOffset) add(createFinalMarker({ baseOffset: endOffset - 1, timestamp }))
  await send()
  await sending
}

/** Most batches are still contiguous in their chunk, and need no copy. */
function joinBatches(batches: readonly Buffer[]): Buffer {
  const [{ buffer, byteOffset }] = batches
  let length = 0
  for (const batch of batches) {
    if (batch.buffer !== buffer || batch.byteOffset !== byteOffset + length) return Buffer.concat(batches)
    length += batch.length
  }
  return Buffer.from(buffer, byteOffset, length)
}

/**
 * Delayed records are stored in a control batch, which is valid only if it contains the CRC of the next batch
 * (docs/internals/delivery-at-a-time.md). This updates that CRC, or returns false if both batches are to be omitted.
 */
function relink(control: RecordBatch, { next, kept }: { next: RecordBatch; kept: RecordBatch | undefined }): boolean {
  for (const { value } of decodeRecords(control)) {
    if (value === null || value.length < NEXT_CRC_POSITION + 8) continue
    if (Number(value.readBigInt64BE(NEXT_CRC_POSITION)) !== next.crc) continue
    if (kept === undefined) return false
    value.writeBigInt64BE(BigInt(kept.bytes().readUInt32BE(BatchLayout.crc)), NEXT_CRC_POSITION)
  }
  updateCrc(control.buffer, control.position)
  return true
}

/** A Kafka log never ends with an empty batch, but often ends with a marker, so clients know how to skip a marker. */
function createFinalMarker(at: { baseOffset: number; timestamp: number }): RecordBatch {
  const producer = { producerId: ExtensionValue.RESTORE_PRODUCER_ID, producerEpoch: 0, coordinatorEpoch: 0 }
  return new RecordBatch(encodeEndTransactionMarker({ type: 'COMMIT', ...producer, ...at }), 0)
}

/** Strips the producer from the records below `endOffset`. A complete batch is patched in place, not decompressed. */
function stripProducer(batch: RecordBatch, endOffset: number): RecordBatch | undefined {
  const { buffer, position, magic } = batch
  if (magic >= 2 && batch.baseOffset >= endOffset) return undefined
  if (magic < 2 || batch.nextOffset > endOffset) return encodeAgain(batch, endOffset)
  if (!batch.hasProducerId && batch.deleteHorizonMs === undefined) return batch

  buffer.writeInt16BE(batch.attributes & ~DROPPED_ATTRIBUTES, position + BatchLayout.attributes)
  buffer.fill(0xff, position + BatchLayout.producerId, position + BatchLayout.recordsCount)
  updateCrc(buffer, position)
  return batch
}

function encodeAgain(batch: RecordBatch, endOffset: number): RecordBatch | undefined {
  const kept = decodeRecords(batch).filter(({ offset }) => offset < endOffset)
  if (kept.length === 0) return undefined
  const baseOffset = kept[0].offset
  const records = kept.map((record) => ({ ...record, offsetDelta: record.offset - baseOffset }))
  const { compression, isControl } = batch
  const logAppendTimeMs = batch.isLogAppendTime ? batch.maxTimestamp : undefined
  return new RecordBatch(encodeBatch({ baseOffset, records, compression, isControl, logAppendTimeMs }), 0)
}
