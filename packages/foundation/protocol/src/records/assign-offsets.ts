// Validates all records of batches on the leader and assigns offsets, like Apache Kafka's log validator. Batches are
// patched in place if possible (base offset, leader epoch, and if necessary max timestamp and CRC), and built again
// when codec or format differ. Uncompressed records are checked without allocations, compressed ones during
// decompression, in a window.
//
// The CRC is not checked here. Throws {@link Rejection} or {@link RecordDecodeError}.

import { BufferSource } from '../compression/byte-source.ts'
import { decompress, openDecompressor } from '../compression/index.ts'
import { ErrorCode } from '../errors.ts'
import { RecordBatchBuilder } from './batch-builder.ts'
import type { LegacyRecord } from './legacy.ts'
import { decodeLegacyRecords } from './legacy.ts'
import { walkPlainRecords } from './plain-walk.ts'
import {
  BatchLayout,
  iterateBatches,
  RecordBatch,
  setLastOffset,
  setMaxTimestamp,
  setPartitionLeaderEpoch
} from './record-batch.ts'
import { RecordChecks } from './record-checks.ts'
import { RecordReader } from './record-reader.ts'
import { RecordStream } from './record-stream.ts'
import type { CompressionType } from './types.ts'
import { invalid, NO_PRODUCER_ID, NO_TIMESTAMP } from './types.ts'
import type { AssignOptions, RecordsConfig } from './validate-types.ts'
import { decompressedBytesMax, Rejection } from './validate-types.ts'
import { readInt64Exact } from './wire.ts'

export interface AssignedRecords {
  records: Buffer
  batches: RecordBatch[]
  nextOffset: number
  maxTimestampMs: number
  offsetOfMaxTimestamp: number
  messageSizeMaybeChanged: boolean
}

/** `batches` are all batches in `records`, in order and complete. */
export function assignOffsets(
  records: Buffer,
  batches: RecordBatch[],
  sourceCompression: CompressionType,
  options: AssignOptions
): AssignedRecords {
  const { config } = options
  if (batches.length === 0) throw invalid('Record batch has no batches at all')
  const first = batches[0]
  if ((first.magic >= 2 || sourceCompression !== 'none') && batches.length > 1)
    throw invalid('Compressed outer record has more than one batch')
  const targetCompression = config.compressionType === 'producer' ? sourceCompression : config.compressionType
  if (first.magic < 2) return convertLegacy(batches, targetCompression, options)
  validateBatch(first, options)
  if (first.compression === 'none' && (targetCompression === 'none' || first.isControl))
    return assignPlain(records, first, options)
  return assignCompressed(records, first, targetCompression, options)
}

/** The rules for a client's v2 batch that do not depend on its records. */
function validateBatch(batch: RecordBatch, options: AssignOptions): void {
  if (options.origin !== 'client') return
  const { topicPartition } = options
  const refuse = (message: string): Rejection =>
    new Rejection(ErrorCode.INVALID_RECORD, `${message} in topic partition ${topicPartition}`, {
      reason: 'offset-or-sequence'
    })
  const { count } = batch
  const countFromOffsets = batch.lastOffsetDelta + 1
  if (countFromOffsets <= 0)
    throw refuse(`Batch has an invalid offset range: [${batch.baseOffset}, ${batch.lastOffset}]`)
  if (count <= 0) throw refuse(`Invalid reported count for record batch: ${count}`)
  if (countFromOffsets !== count)
    throw refuse(
      `Inconsistent batch offset range [${batch.baseOffset}, ${batch.lastOffset}] and count of records ${count}`
    )
  if (batch.isControl) throw refuse('Clients are not allowed to write control records')
  if (batch.hasProducerId && batch.baseSequence < 0) {
    throw refuse(`Invalid sequence number ${batch.baseSequence} in record batch with producerId ${batch.producerId}`)
  }
}

function assignPlain(records: Buffer, batch: RecordBatch, options: AssignOptions): AssignedRecords {
  const checks = new RecordChecks(batch, options, 'DefaultRecord')
  const { count } = batch
  walkPlainRecords(batch, checks)
  checks.finish()
  // Consumers and the cleaner trust the offset of each record, so a wrong one would make them skip other records.
  if (options.origin === 'client' && !checks.hasConsecutiveOffsets) {
    const message = `The offsets of a batch are not consecutive from 0 in topic partition ${options.topicPartition}`
    throw new Rejection(ErrorCode.INVALID_RECORD, message, { reason: 'offset-or-sequence' })
  }
  const nextOffset = options.firstOffset + count
  const patched = patchBatch(batch, nextOffset - 1, checks.maxTimestamp, options)
  const isLogAppendTime = options.config.timestampType === 'LogAppendTime'
  return {
    records,
    batches: [patched],
    nextOffset,
    maxTimestampMs: isLogAppendTime ? options.now : checks.maxTimestamp,
    offsetOfMaxTimestamp: isLogAppendTime || checks.maxTimestamp > NO_TIMESTAMP ? nextOffset - 1 : -1,
    messageSizeMaybeChanged: false
  }
}

function patchBatch(batch: RecordBatch, lastOffset: number, maxTimestamp: number, options: AssignOptions): RecordBatch {
  const { buffer, position } = batch
  const { timestampType } = options.config
  setLastOffset(buffer, position, lastOffset)
  setPartitionLeaderEpoch(buffer, position, options.partitionLeaderEpoch)
  setMaxTimestamp(buffer, position, timestampType, timestampType === 'LogAppendTime' ? options.now : maxTimestamp)
  return new RecordBatch(buffer, position)
}

/** A v2 batch that is compressed in its original or new form. */
function assignCompressed(
  records: Buffer,
  batch: RecordBatch,
  target: CompressionType,
  options: AssignOptions
): AssignedRecords {
  const isInPlace = batch.compression === target
  const checks = new RecordChecks(batch, options, isInPlace ? 'PartialDefaultRecord' : 'DefaultRecord')
  const outputBytes = batch.compression === 'none' ? 0 : walkCompressed(batch, checks, options)
  if (!isInPlace) return rebuild(batch, target, outputBytes, checks, options)
  checks.finish()
  // Kafka's validator then tries to rebuild such a batch without its keys, and fails.
  if (batch.baseOffset !== 0 || !checks.hasConsecutiveOffsets) {
    throw new Rejection(
      ErrorCode.UNKNOWN_SERVER_ERROR,
      `The offsets of a compressed batch are not consecutive from 0 in topic partition ${options.topicPartition}`
    )
  }
  const nextOffset = options.firstOffset + batch.count
  const isLogAppendTime = options.config.timestampType === 'LogAppendTime'
  return {
    records,
    batches: [patchBatch(batch, nextOffset - 1, checks.maxTimestamp, options)],
    nextOffset,
    maxTimestampMs: isLogAppendTime ? options.now : checks.maxTimestamp,
    offsetOfMaxTimestamp: nextOffset - 1,
    messageSizeMaybeChanged: false
  }
}

/** Checks all records of a compressed batch without keeping them; returns their decompressed size. */
function walkCompressed(batch: RecordBatch, checks: RecordChecks, options: AssignOptions): number {
  const input = batch.buffer.subarray(batch.position + BatchLayout.records, batch.end)
  const outputBytesMax = decompressedBytesMax(options.config)
  const { decompressed } = options
  const source =
    decompressed === undefined
      ? openDecompressor(batch.compression, input, { outputBytesMax })
      : new BufferSource(decompressed)
  try {
    const stream = new RecordStream(source, outputBytesMax, options.config.recordBytesMax)
    if (batch.count < 0) throw invalid(`Found invalid record count ${batch.count} in magic v${batch.magic} batch`)
    for (let i = 0; i < batch.count; i++) {
      stream.next()
      checks.check(stream.reader, i)
    }
    if (batch.count > 0) stream.ensureEnd()
    return stream.bytesRead
  } finally {
    source.close()
  }
}

/**
 * Encodes the records with another codec. The records of a compressed batch were checked before, and have `outputBytes`
 * bytes.
 */
function rebuild(
  batch: RecordBatch,
  target: CompressionType,
  outputBytes: number,
  checks: RecordChecks,
  options: AssignOptions
): AssignedRecords {
  const { config, firstOffset, now } = options
  const isCompressed = batch.compression !== 'none'
  if (isCompressed) checks.finish()
  const body = batch.buffer.subarray(batch.position + BatchLayout.records, batch.end)
  const bytes = isCompressed
    ? (options.decompressed ??
      decompress(batch.compression, body, { outputBytesMax: outputBytes, room: Buffer.allocUnsafe(outputBytes + 1) }))
    : body
  const builder = newBuilder(options.leavesPlain === true ? 'none' : target, options, batch, bytes.length)
  const reader = new RecordReader(bytes, 0, bytes.length)
  for (let i = 0; i < batch.count; i++) {
    reader.next()
    if (!isCompressed) checks.check(reader, i)
    if (!checks.hasErrors)
      builder.appendTail(checks.recordTimestamp(reader), i, bytes, reader.tailStart, reader.position)
  }
  if (!isCompressed) {
    if (batch.count > 0 && !reader.isAtEnd)
      throw invalid('Incorrect declared batch size, records still remaining in file')
    checks.finish()
  }
  return built(builder.close(), firstOffset + batch.count, now, config)
}

/** Message sets of magic 0 and 1 become one v2 batch. */
function convertLegacy(batches: RecordBatch[], target: CompressionType, options: AssignOptions): AssignedRecords {
  const { config, firstOffset, now } = options
  const outputBytesMax = decompressedBytesMax(config)
  let builder: RecordBatchBuilder | undefined
  let count = 0
  for (const batch of batches) {
    if (batch.magic !== batches[0].magic) {
      throw new Rejection(
        ErrorCode.INVALID_RECORD,
        `Batch magic ${batch.magic} is not the same as the first batch's magic byte ${batches[0].magic} in topic partition ${options.topicPartition}`,
        { reason: 'magic' }
      )
    }
    const checks = new RecordChecks(batch, options, 'LegacyRecordBatch')
    const records: LegacyRecord[] = decodeLegacyRecords(batch, outputBytesMax)
    builder ??= newBuilder(target, options, batch, batch.sizeInBytes)
    records.forEach((record, index) => {
      checks.checkLegacy(record, index)
      if (!checks.hasErrors) builder?.append(record.timestamp, record.key, record.value)
    })
    checks.finish()
    count += records.length
  }
  return built((builder as RecordBatchBuilder).close(), firstOffset + count, now, config)
}

function newBuilder(
  compression: CompressionType,
  options: AssignOptions,
  batch: RecordBatch,
  bytes: number
): RecordBatchBuilder {
  const { config } = options
  return new RecordBatchBuilder(
    {
      baseOffset: options.firstOffset,
      partitionLeaderEpoch: options.partitionLeaderEpoch,
      compression,
      compressionLevel: config.compressionType === compression ? config.compressionLevel : undefined,
      logAppendTimeMs: config.timestampType === 'LogAppendTime' ? options.now : undefined,
      // No producer has an id beyond 2^53, but such an id is stored unchanged.
      producerId:
        batch.magic >= 2 ? readInt64Exact(batch.buffer, batch.position + BatchLayout.producerId) : NO_PRODUCER_ID,
      producerEpoch: batch.producerEpoch,
      baseSequence: batch.baseSequence,
      isTransactional: batch.isTransactional
    },
    bytes + 128
  )
}

function built(records: Buffer, nextOffset: number, now: number, config: RecordsConfig): AssignedRecords {
  const [batch] = iterateBatches(records)
  const maxTimestampMs = config.timestampType === 'LogAppendTime' ? now : batch.maxTimestamp
  return {
    records,
    batches: [batch],
    nextOffset,
    maxTimestampMs,
    offsetOfMaxTimestamp: maxTimestampMs > NO_TIMESTAMP ? nextOffset - 1 : -1,
    messageSizeMaybeChanged: true
  }
}
