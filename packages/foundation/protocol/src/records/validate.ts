// Validates records before a log appends them. `validateAndAssign` checks sizes, the CRC (once) and the batches. For
// client and coordinator records it then checks each record and assigns offsets (assign-offsets.ts); records that
// already have offsets (followers, the raft leader) are only analysed. Results are values; nothing is thrown.
//
// The caller's buffer is changed in place where the bytes can stay the same; after an error its content is undefined.
// Nothing is kept.
import { pushed } from '@odradek/base'
import { TooLargeToDecompress } from '../compression/errors.ts'
import { ErrorCode } from '../errors.ts'
import { assignOffsets } from './assign-offsets.ts'
import type { RecordBatch } from './record-batch.ts'
import { nextBatch } from './record-batch.ts'
import type { CompressionType } from './types.ts'
import { NO_TIMESTAMP, RecordDecodeError } from './types.ts'
import type { AssignOptions, ValidatedRecords } from './validate-types.ts'
import { Rejection } from './validate-types.ts'

export interface ValidateOptions extends AssignOptions {
  records: Buffer
}

const NO_BATCHES: readonly RecordBatch[] = Object.freeze([])
const EMPTY = Buffer.alloc(0)

export function validateAndAssign(options: ValidateOptions): ValidatedRecords {
  try {
    const analysis = analyze(options)
    const { origin } = options
    if (origin === 'raft' || origin === 'replication') return givenOffsets(options, analysis)
    return assigned(options, analysis)
  } catch (error) {
    if (error instanceof RecordDecodeError) return rejected(error)
    throw error
  }
}

interface Analysis {
  batches: RecordBatch[]
  validBytes: number
  sourceCompression: CompressionType
  isMonotonic: boolean
}

/**
 * Checks the size and CRC of every complete batch, and the base offset of a client's batch. Throws at the first error.
 */
function analyze(options: ValidateOptions): Analysis {
  const { records, origin, config, topicPartition } = options
  let batches: RecordBatch[] = []
  let validBytes = 0
  let sourceCompression: CompressionType = 'none'
  let isMonotonic = true
  let lastOffset = -1
  for (;;) {
    const batch = nextBatch(records, validBytes)
    if (batch === undefined) return { batches, validBytes, sourceCompression, isMonotonic }
    if (origin === 'raft' && batch.partitionLeaderEpoch !== options.partitionLeaderEpoch) {
      throw new Rejection(ErrorCode.INVALID_RECORD, 'Append from Raft leader did not set the batch epoch correctly')
    }
    if (origin === 'client' && batch.magic >= 2 && batch.baseOffset !== 0) {
      throw new Rejection(
        ErrorCode.INVALID_RECORD,
        `The baseOffset of the record batch in the append to ${topicPartition} should be 0, but it is ${batch.baseOffset}`
      )
    }
    if (lastOffset >= batch.lastOffset) isMonotonic = false
    lastOffset = batch.lastOffset
    if (origin !== 'replication' && batch.sizeInBytes > config.maxMessageBytes) {
      throw new Rejection(
        ErrorCode.MESSAGE_TOO_LARGE,
        `The record batch size in the append to ${topicPartition} is ${batch.sizeInBytes} bytes which exceeds the maximum configured value of ${config.maxMessageBytes}.`
      )
    }
    if (!batch.isValid()) {
      throw new Rejection(
        ErrorCode.CORRUPT_MESSAGE,
        `Record is corrupt (stored crc = ${batch.crc}) in topic partition ${topicPartition}.`,
        { reason: 'crc' }
      )
    }
    if (batch.isCompressed) sourceCompression = batch.compression
    batches = pushed(batches, batch)
    validBytes += batch.sizeInBytes
  }
}

function assigned(options: ValidateOptions, analysis: Analysis): ValidatedRecords {
  const { records, config, topicPartition } = options
  const { batches, validBytes, sourceCompression } = analysis
  const trimmed = validBytes === records.length ? records : records.subarray(0, validBytes)
  const result = assignOffsets(trimmed, batches, sourceCompression, options)
  if (result.messageSizeMaybeChanged && options.leavesPlain !== true) {
    for (const batch of result.batches) {
      if (batch.sizeInBytes <= config.maxMessageBytes) continue
      throw new Rejection(
        ErrorCode.MESSAGE_TOO_LARGE,
        `Message batch size is ${batch.sizeInBytes} bytes in append to partition ${topicPartition} which exceeds the maximum configured size of ${config.maxMessageBytes}.`
      )
    }
  }
  return {
    errorCode: ErrorCode.NONE,
    message: null,
    recordErrors: [],
    records: result.records,
    batches: result.batches,
    firstOffset: options.firstOffset,
    lastOffset: result.nextOffset - 1,
    maxTimestampMs: result.maxTimestampMs,
    offsetOfMaxTimestamp: result.offsetOfMaxTimestamp,
    logAppendTimeMs: config.timestampType === 'LogAppendTime' ? options.now : NO_TIMESTAMP,
    messageSizeMaybeChanged: result.messageSizeMaybeChanged,
    sourceCompression
  }
}

/** Uses the given offsets; the log checks that they continue its end. */
function givenOffsets(options: ValidateOptions, analysis: Analysis): ValidatedRecords {
  const { records, topicPartition } = options
  const { batches, validBytes, sourceCompression } = analysis
  if (!analysis.isMonotonic) {
    throw new Rejection(
      ErrorCode.UNKNOWN_SERVER_ERROR,
      `Out of order offsets found in append to ${topicPartition}: ${batches.map((batch) => batch.lastOffset)}`
    )
  }
  let maxTimestampMs = NO_TIMESTAMP
  let offsetOfMaxTimestamp = -1
  for (const batch of batches) {
    if (batch.maxTimestamp <= maxTimestampMs) continue
    maxTimestampMs = batch.maxTimestamp
    offsetOfMaxTimestamp = batch.lastOffset
  }
  const first = batches[0] as RecordBatch | undefined
  return {
    errorCode: ErrorCode.NONE,
    message: null,
    recordErrors: [],
    records: validBytes === records.length ? records : records.subarray(0, validBytes),
    batches,
    firstOffset: first !== undefined && first.magic >= 2 ? first.baseOffset : -1,
    lastOffset: batches.at(-1)?.lastOffset ?? -1,
    maxTimestampMs,
    offsetOfMaxTimestamp,
    logAppendTimeMs: NO_TIMESTAMP,
    messageSizeMaybeChanged: false,
    sourceCompression
  }
}

const DECOMPRESSION_LIMITS =
  'odradek.decompression.ratio.max times max.message.bytes for one batch, and 8 MiB where its zstd window is above 8 MiB'

function rejected(error: RecordDecodeError): ValidatedRecords {
  const rejection = error instanceof Rejection ? error : undefined
  // a producer splits a batch that is too large; it would send a corrupt one again until its timeout
  const isOversized = error instanceof TooLargeToDecompress
  return {
    errorCode: isOversized ? ErrorCode.MESSAGE_TOO_LARGE : error.errorCode,
    message: isOversized ? `${error.message} (${DECOMPRESSION_LIMITS})` : error.message,
    recordErrors: rejection?.recordErrors ?? [],
    reason: rejection?.reason,
    records: EMPTY,
    batches: NO_BATCHES,
    firstOffset: -1,
    lastOffset: -1,
    maxTimestampMs: NO_TIMESTAMP,
    offsetOfMaxTimestamp: -1,
    logAppendTimeMs: NO_TIMESTAMP,
    messageSizeMaybeChanged: false,
    sourceCompression: 'none'
  }
}
