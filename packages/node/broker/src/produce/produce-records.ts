// The checks of every Produce request before its records reach a log: one batch of magic 2 for each partition (KIP-98),
// and zstd only in versions whose clients support it (KIP-110).
import {
  BatchLayout,
  batchSizeAt,
  ErrorCode,
  type ProduceRequest,
  RecordDecodeError,
  type RecordError
} from '@odradek/protocol'
import type { Partition } from '../replica/partition.ts'

const ZSTD_ID = 4
const ZSTD_PRODUCE_VERSION = 7
const COMPRESSION_MASK = 0x07

const TRANSACTIONAL_BIT = 0x10

export interface ProducedBatch {
  readonly partition: Partition
  readonly data: ProduceRequest['topicData'][number]['partitionData'][number]
}

/** Only looks at the first batch, because a valid request has no other. */
export function isTransactional(records: Buffer | null): boolean {
  return records !== null && (attributesOf(records) & TRANSACTIONAL_BIT) !== 0
}

/** Only looks at the first batch. One of an older format is refused before it is decompressed. */
export function isCompressed(records: Buffer): boolean {
  return (attributesOf(records) & COMPRESSION_MASK) !== 0
}

/** The low byte, which has all defined bits; 0 without a header of magic 2. */
function attributesOf(records: Buffer): number {
  const hasHeader = records.length >= BatchLayout.records && records[BatchLayout.magic] === 2
  return hasHeader ? records[BatchLayout.attributes + 1] : 0
}

export interface RecordsRefusal {
  readonly errorCode: number
  readonly message?: string
  readonly recordErrors?: readonly RecordError[]
}

/** Undefined when the records may be passed to the log. */
export function checkProduceRecords(records: Buffer | null, apiVersion: number): RecordsRefusal | undefined {
  try {
    return check(records, apiVersion)
  } catch (error) {
    if (error instanceof RecordDecodeError) return { errorCode: error.errorCode, message: error.message }
    throw error
  }
}

function check(records: Buffer | null, apiVersion: number): RecordsRefusal | undefined {
  const size = records === null ? -1 : batchSizeAt(records, 0, records.length)
  if (records === null || size < 0 || size > records.length) return { errorCode: ErrorCode.INVALID_RECORD }
  if (records[BatchLayout.magic] !== 2) return { errorCode: ErrorCode.INVALID_RECORD }
  if (size < BatchLayout.records) return undefined // the log reports the error
  const compression = attributesOf(records) & COMPRESSION_MASK
  const isUnsupported = compression > ZSTD_ID || (compression === ZSTD_ID && apiVersion < ZSTD_PRODUCE_VERSION)
  if (isUnsupported) return { errorCode: ErrorCode.UNSUPPORTED_COMPRESSION_TYPE }
  const rest = batchSizeAt(records, size, records.length)
  return rest >= 0 && size + rest <= records.length ? { errorCode: ErrorCode.INVALID_RECORD } : undefined
}
