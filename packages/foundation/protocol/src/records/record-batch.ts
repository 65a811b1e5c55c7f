// The header of a record batch (magic 2) or a legacy message (magic 0, 1), read and changed in place. Nothing is
// copied: a RecordBatch is a view of a buffer that its caller owns. Reading a header allocates one object and no
// records. Only lengths and magic are checked here; `ensureValid` checks the CRC.

import { crc32 } from 'node:zlib'
import { ErrorCode } from '../errors.ts'
import { foldedCrc32c } from './folded-crc.ts'
import type { CompressionType, TimestampType } from './types.ts'
import {
  COMPRESSION_TYPES,
  corrupt,
  NO_PRODUCER_EPOCH,
  NO_PRODUCER_ID,
  NO_SEQUENCE,
  NO_TIMESTAMP,
  RecordDecodeError
} from './types.ts'
import { readInt16, readInt32, readInt64, writeInt16, writeInt32, writeInt64 } from './wire.ts'

/** The positions of a batch's fields. The first two and the magic are the same for all versions. */
export const BatchLayout = {
  baseOffset: 0,
  length: 8,
  partitionLeaderEpoch: 12,
  magic: 16,
  crc: 17,
  attributes: 21,
  lastOffsetDelta: 23,
  baseTimestamp: 27,
  maxTimestamp: 35,
  producerId: 43,
  producerEpoch: 51,
  baseSequence: 53,
  recordsCount: 57,
  records: 61,
  legacyCrc: 12,
  legacyAttributes: 17,
  legacyTimestamp: 18
} as const

/** The size of the fields before the part that the length field counts. */
export const LOG_OVERHEAD = 12
/** Bytes of a batch without its records. */
export const RECORD_BATCH_OVERHEAD = 61
/** The number of bytes that are needed to read the length and the magic of a batch. */
export const BATCH_PREFIX_BYTES = 17
/** The smallest length field that any magic allows. */
const LENGTH_MIN = 14
const LENGTH_MAX = 0x7fffffff - LOG_OVERHEAD

const COMPRESSION_MASK = 0x07
const LOG_APPEND_TIME_BIT = 0x08
const TRANSACTIONAL_BIT = 0x10
const CONTROL_BIT = 0x20
const DELETE_HORIZON_BIT = 0x40

export class RecordBatch {
  readonly buffer: Buffer
  /** The start of the batch in `buffer`. */
  readonly position: number
  readonly sizeInBytes: number
  readonly magic: number
  /** The stored value. For a compressed legacy message set it is the offset of the last record. */
  readonly baseOffset: number
  readonly partitionLeaderEpoch: number
  readonly crc: number
  readonly attributes: number
  readonly lastOffsetDelta: number
  readonly baseTimestamp: number
  readonly maxTimestamp: number
  readonly producerId: number
  readonly producerEpoch: number
  readonly baseSequence: number
  /**
   * The number of records in the batch; -1 for legacy messages, which do not contain it. May be wrong until the records
   * were read.
   */
  readonly count: number

  constructor(buffer: Buffer, position: number) {
    const p = position
    this.buffer = buffer
    this.position = position
    this.baseOffset = readInt64(buffer, p)
    this.sizeInBytes = readInt32(buffer, p + BatchLayout.length) + LOG_OVERHEAD
    this.magic = (buffer[p + BatchLayout.magic] << 24) >> 24
    if (this.magic >= 2) {
      this.partitionLeaderEpoch = readInt32(buffer, p + BatchLayout.partitionLeaderEpoch)
      this.crc = readInt32(buffer, p + BatchLayout.crc) >>> 0
      this.attributes = readInt16(buffer, p + BatchLayout.attributes)
      this.lastOffsetDelta = readInt32(buffer, p + BatchLayout.lastOffsetDelta)
      this.baseTimestamp = readInt64(buffer, p + BatchLayout.baseTimestamp)
      this.maxTimestamp = readInt64(buffer, p + BatchLayout.maxTimestamp)
      this.producerId = readInt64(buffer, p + BatchLayout.producerId)
      this.producerEpoch = readInt16(buffer, p + BatchLayout.producerEpoch)
      this.baseSequence = readInt32(buffer, p + BatchLayout.baseSequence)
      this.count = readInt32(buffer, p + BatchLayout.recordsCount)
    } else {
      this.partitionLeaderEpoch = -1
      this.crc = readInt32(buffer, p + BatchLayout.legacyCrc) >>> 0
      this.attributes = buffer[p + BatchLayout.legacyAttributes]
      this.lastOffsetDelta = 0
      this.baseTimestamp = NO_TIMESTAMP
      this.maxTimestamp = this.magic === 1 ? readInt64(buffer, p + BatchLayout.legacyTimestamp) : NO_TIMESTAMP
      this.producerId = NO_PRODUCER_ID
      this.producerEpoch = NO_PRODUCER_EPOCH
      this.baseSequence = NO_SEQUENCE
      this.count = -1
    }
  }

  /** The byte after the batch. */
  get end(): number {
    return this.position + this.sizeInBytes
  }
  get lastOffset(): number {
    return this.baseOffset + this.lastOffsetDelta
  }
  get nextOffset(): number {
    return this.baseOffset + this.lastOffsetDelta + 1
  }
  get lastSequence(): number {
    return this.baseSequence === NO_SEQUENCE ? NO_SEQUENCE : incrementSequence(this.baseSequence, this.lastOffsetDelta)
  }
  get hasProducerId(): boolean {
    return this.producerId > NO_PRODUCER_ID
  }
  get timestampType(): TimestampType {
    if (this.magic === 0) return 'NoTimestampType'
    return (this.attributes & LOG_APPEND_TIME_BIT) === 0 ? 'CreateTime' : 'LogAppendTime'
  }
  get isLogAppendTime(): boolean {
    return this.magic > 0 && (this.attributes & LOG_APPEND_TIME_BIT) !== 0
  }
  get isTransactional(): boolean {
    return this.magic >= 2 && (this.attributes & TRANSACTIONAL_BIT) !== 0
  }
  get isControl(): boolean {
    return this.magic >= 2 && (this.attributes & CONTROL_BIT) !== 0
  }
  get isCompressed(): boolean {
    return (this.attributes & COMPRESSION_MASK) !== 0
  }
  /**
   * The time after which compaction may remove the batch's tombstones and markers. It is stored in the base timestamp
   * field.
   */
  get deleteHorizonMs(): number | undefined {
    return this.magic >= 2 && (this.attributes & DELETE_HORIZON_BIT) !== 0 ? this.baseTimestamp : undefined
  }
  get compressionId(): number {
    return this.attributes & COMPRESSION_MASK
  }
  /** Throws a {@link RecordDecodeError} for the undefined ids 5 to 7. */
  get compression(): CompressionType {
    const id = this.attributes & COMPRESSION_MASK
    if (id > 4) throw new RecordDecodeError(ErrorCode.UNKNOWN_SERVER_ERROR, `Unknown compression type id: ${id}`)
    return COMPRESSION_TYPES[id]
  }

  /** The bytes of the whole batch. */
  bytes(): Buffer {
    return this.buffer.subarray(this.position, this.position + this.sizeInBytes)
  }

  computeCrc(): number {
    const { buffer, position } = this
    if (this.magic >= 2) return foldedCrc32c(buffer, position + BatchLayout.attributes, position + this.sizeInBytes)
    return crc32(buffer.subarray(position + BatchLayout.magic, position + this.sizeInBytes))
  }

  isValid(): boolean {
    return this.sizeInBytes >= minimumSize(this.magic) && this.computeCrc() === this.crc
  }

  /**
   * Throws CORRUPT_MESSAGE unless the size includes a complete header and the stored CRC matches the bytes. The whole
   * batch must be present.
   */
  ensureValid(): void {
    const minimum = minimumSize(this.magic)
    if (this.sizeInBytes < minimum) {
      if (this.magic >= 2)
        throw corrupt(
          `Record batch is corrupt (the size ${this.sizeInBytes} is smaller than the minimum allowed overhead ${minimum})`
        )
      throw corrupt(
        `Record is corrupt (crc could not be retrieved as the record is too small, size = ${this.sizeInBytes - LOG_OVERHEAD})`
      )
    }
    const computed = this.computeCrc()
    if (computed !== this.crc) throw corrupt(`Record is corrupt (stored crc = ${this.crc}, computed crc = ${computed})`)
  }
}

/** Only the header fields, for code that scans batches. */
export type BatchHeader = RecordBatch

const minimumSize = (magic: number): number =>
  magic >= 2 ? RECORD_BATCH_OVERHEAD : magic === 1 ? LOG_OVERHEAD + 22 : LOG_OVERHEAD + LENGTH_MIN

/**
 * Reads the header at `position`. Only the bytes of the header must be present (61, or 26 or 34 for legacy messages).
 * Throws {@link RecordDecodeError} when they are missing, or for an impossible length or magic.
 */
export function readBatchHeader(buffer: Buffer, position = 0): RecordBatch {
  const size = batchSizeAt(buffer, position, buffer.length)
  if (size < 0 || position + minimumSize(buffer[position + BatchLayout.magic]) > buffer.length) {
    throw corrupt(`a batch header is truncated: ${buffer.length - position} bytes are left at ${position}`)
  }
  return new RecordBatch(buffer, position)
}

/**
 * Size in bytes of the batch at `position`, header included, or -1 when fewer than {@link BATCH_PREFIX_BYTES} are left
 * before `end`. Throws CORRUPT_MESSAGE for a length or magic that no batch has. The size may reach beyond `end`.
 */
export function batchSizeAt(buffer: Buffer, position: number, end: number): number {
  if (end - position < LOG_OVERHEAD) return -1
  const length = readInt32(buffer, position + BatchLayout.length)
  if (length < LENGTH_MIN)
    throw corrupt(`Record size ${length} is less than the minimum record overhead (${LENGTH_MIN})`)
  if (end - position < BATCH_PREFIX_BYTES) return -1
  const magic = (buffer[position + BatchLayout.magic] << 24) >> 24
  if (magic < 0 || magic > 2) throw corrupt(`Invalid magic found in record: ${magic}`)
  // No batch has 2 GiB. Kafka's arithmetic overflows here, and this check returns the same error.
  if (length > LENGTH_MAX)
    throw new RecordDecodeError(ErrorCode.UNKNOWN_SERVER_ERROR, `Record size ${length} is beyond what a batch can have`)
  return length + LOG_OVERHEAD
}

/**
 * The complete batch at `position`, or undefined when it is incomplete or there is none. Throws for a corrupt length or
 * magic. A batch whose size is too small for its header is returned with its existing fields; `ensureValid` refuses it.
 */
export function nextBatch(buffer: Buffer, position = 0, end = buffer.length): RecordBatch | undefined {
  const size = batchSizeAt(buffer, position, end)
  if (size < 0 || position + size > end) return undefined
  return new RecordBatch(buffer, position)
}

/**
 * All whole batches in `buffer[start, end)`; a truncated one at the end is left out. Throws for a corrupt length or
 * magic.
 */
export function iterateBatches(buffer: Buffer, start = 0, end = buffer.length): RecordBatch[] {
  const batches: RecordBatch[] = []
  for (let position = start; ;) {
    const batch = nextBatch(buffer, position, end)
    if (batch === undefined) return batches
    batches.push(batch)
    position += batch.sizeInBytes
  }
}

/** The sequence `increment` after `sequence`; sequences wrap from 2^31-1 to 0. */
export function incrementSequence(sequence: number, increment: number): number {
  return sequence > 0x7fffffff - increment ? increment - (0x7fffffff - sequence) - 1 : sequence + increment
}

/** The sequence `decrement` before `sequence`. */
export function decrementSequence(sequence: number, decrement: number): number {
  return sequence < decrement ? 0x7fffffff - (decrement - sequence) + 1 : sequence - decrement
}

// The setters below change bytes, not the RecordBatch objects read before: read the header again where it matters.

/** The CRC does not cover this field. */
export function setBaseOffset(buffer: Buffer, position: number, baseOffset: number): void {
  writeInt64(buffer, position, baseOffset)
}

/** The CRC does not cover this field. */
export function setPartitionLeaderEpoch(buffer: Buffer, position: number, epoch: number): void {
  writeInt32(buffer, position + BatchLayout.partitionLeaderEpoch, epoch)
}

/** Sets the base offset so that the last record has `lastOffset`. The CRC does not cover this field. */
export function setLastOffset(buffer: Buffer, position: number, lastOffset: number): void {
  writeInt64(buffer, position, lastOffset - readInt32(buffer, position + BatchLayout.lastOffsetDelta))
}

/**
 * Sets the timestamp type and the max timestamp of a v2 batch and updates its CRC; does nothing when both are already
 * right. Clears attribute bits without a meaning, and keeps the delete horizon.
 */
export function setMaxTimestamp(
  buffer: Buffer,
  position: number,
  timestampType: TimestampType,
  maxTimestamp: number
): void {
  const attributes = readInt16(buffer, position + BatchLayout.attributes)
  const isLogAppendTime = timestampType === 'LogAppendTime'
  if (
    ((attributes & LOG_APPEND_TIME_BIT) !== 0) === isLogAppendTime &&
    readInt64(buffer, position + BatchLayout.maxTimestamp) === maxTimestamp
  )
    return
  const kept = attributes & (COMPRESSION_MASK | TRANSACTIONAL_BIT | CONTROL_BIT | DELETE_HORIZON_BIT)
  writeInt16(buffer, position + BatchLayout.attributes, kept | (isLogAppendTime ? LOG_APPEND_TIME_BIT : 0))
  writeInt64(buffer, position + BatchLayout.maxTimestamp, maxTimestamp)
  updateCrc(buffer, position)
}

/** Completes the header of a v2 batch that fills `batch`, after its plain records were replaced by compressed ones. */
export function setCompression(batch: Buffer, compression: CompressionType): void {
  writeInt32(batch, BatchLayout.length, batch.length - LOG_OVERHEAD)
  writeInt16(
    batch,
    BatchLayout.attributes,
    readInt16(batch, BatchLayout.attributes) | COMPRESSION_TYPES.indexOf(compression)
  )
  updateCrc(batch, 0)
}

/** Recomputes the CRC of a v2 batch after a change of the bytes that it covers. */
export function updateCrc(buffer: Buffer, position: number): void {
  const end = position + LOG_OVERHEAD + readInt32(buffer, position + BatchLayout.length)
  writeInt32(buffer, position + BatchLayout.crc, foldedCrc32c(buffer, position + BatchLayout.attributes, end))
}

export function batchAttributes(fields: {
  compressionId: number
  timestampType?: TimestampType
  isTransactional?: boolean
  isControl?: boolean
  hasDeleteHorizon?: boolean
}): number {
  return (
    fields.compressionId |
    (fields.timestampType === 'LogAppendTime' ? LOG_APPEND_TIME_BIT : 0) |
    (fields.isTransactional ? TRANSACTIONAL_BIT : 0) |
    (fields.isControl ? CONTROL_BIT : 0) |
    (fields.hasDeleteHorizon ? DELETE_HORIZON_BIT : 0)
  )
}
