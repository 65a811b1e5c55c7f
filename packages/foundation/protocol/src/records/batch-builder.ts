// Writes v2 batches. A builder appends records to one growing buffer. `close` returns the bytes of the batch, which
// then belong to the caller. Field values follow Kafka's own builder: the base timestamp is the first record's (or the
// delete horizon), the max timestamp the greatest (or the log append time).
import { assert } from '@odradek/base'
import { compress } from '../compression/index.ts'
import { foldedCrc32c } from './folded-crc.ts'
import { BatchLayout, batchAttributes, LOG_OVERHEAD, RECORD_BATCH_OVERHEAD } from './record-batch.ts'
import type { CompressionType, RecordInput } from './types.ts'
import {
  COMPRESSION_TYPES,
  NO_PARTITION_LEADER_EPOCH,
  NO_PRODUCER_EPOCH,
  NO_PRODUCER_ID,
  NO_SEQUENCE,
  NO_TIMESTAMP
} from './types.ts'
import { sizeOfVarint, sizeOfVarlong, writeInt16, writeInt32, writeInt64, writeVarint, writeVarlong } from './wire.ts'

export interface BatchOptions {
  baseOffset?: number | bigint
  partitionLeaderEpoch?: number
  compression?: CompressionType
  /** Level of gzip, lz4 or zstd. Default: that of the codec. */
  compressionLevel?: number
  /** Leaves the batch uncompressed if compression does not make it smaller. */
  compressesOnlyIfSmaller?: boolean
  /** Makes the batch of type LogAppendTime with this maximum timestamp. The records keep their timestamps. */
  logAppendTimeMs?: number
  producerId?: number | bigint
  producerEpoch?: number
  baseSequence?: number
  isTransactional?: boolean
  isControl?: boolean
  /** Set by compaction: replaces the base timestamp. */
  deleteHorizonMs?: number
}

type Bytes = Buffer | string | null | undefined
type Headers = NonNullable<RecordInput['headers']>

/** The greatest size of a record beyond its key, value and headers (Kafka's MAX_RECORD_OVERHEAD). */
export const MAX_RECORD_OVERHEAD = 21

const INITIAL_BYTES = 1024
/** Up to this length, as for most header names, a loop is faster than a native call. */
const SHORT_ASCII_MAX = 16
const NO_HEADERS: Headers = []

export class RecordBatchBuilder {
  readonly #options: BatchOptions
  #buffer: Buffer
  #position = RECORD_BATCH_OVERHEAD
  #baseTimestamp: number | bigint | undefined
  #maxTimestamp: number | bigint = NO_TIMESTAMP
  #lastOffsetDelta = -1
  #isClosed = false
  count = 0

  constructor(options: BatchOptions = {}, initialBytes = INITIAL_BYTES) {
    this.#options = options
    this.#baseTimestamp = options.deleteHorizonMs
    this.#buffer = Buffer.allocUnsafe(Math.max(initialBytes, RECORD_BATCH_OVERHEAD))
  }

  /** The current size of the batch, before compression. */
  get sizeInBytes(): number {
    return this.#position
  }

  /**
   * True while a record of these parts surely keeps the uncompressed batch within `bytesMax`. The first always fits.
   */
  hasRoomFor(bytesMax: number, key: Bytes, value: Bytes, headers?: Headers): boolean {
    return this.count === 0 || this.#position + recordSizeUpperBound(key, value, headers) <= bytesMax
  }

  /**
   * Appends a record and returns its offset delta. `offsetDelta` must increase; its default is the previous one plus 1.
   * A caller that has measured the record passes its `tailBytes`.
   */
  append(
    timestamp: number | bigint,
    key: Bytes,
    value: Bytes,
    headers: Headers = NO_HEADERS,
    offsetDelta = this.#lastOffsetDelta + 1,
    tailBytes = measureParts(key, value, headers).tailBytes
  ): number {
    let p = this.#beginRecord(timestamp, offsetDelta, tailBytes)
    const buffer = this.#buffer
    p = writeBytes(buffer, p, key)
    p = writeBytes(buffer, p, value)
    p = writeVarint(buffer, p, headers.length)
    for (const header of headers) p = writeBytes(buffer, writeBytes(buffer, p, header.key), header.value)
    assert(p === this.#position, 'a record has the size that was measured')
    return offsetDelta
  }

  /**
   * Appends a record from `source[start, end)`, which contains its encoding from the key length on, for recompression
   * and compaction.
   */
  appendTail(timestamp: number, offsetDelta: number, source: Buffer, start: number, end: number): void {
    const p = this.#beginRecord(timestamp, offsetDelta, end - start)
    source.copy(this.#buffer, p, start, end)
  }

  /**
   * Returns the bytes of the batch. `lastOffsetDelta` and `maxTimestamp` override those of the records (compaction
   * keeps the last offset, and an empty batch has neither).
   */
  close(overrides: { lastOffsetDelta?: number; maxTimestamp?: number | bigint } = {}): Buffer {
    if (this.#isClosed) throw new Error('a batch is built once')
    this.#isClosed = true
    const options = this.#options
    const compression = options.compression ?? 'none'
    if (compression !== 'none') {
      const compressed = compress(compression, this.#buffer.subarray(RECORD_BATCH_OVERHEAD, this.#position), {
        level: options.compressionLevel,
        reserve: RECORD_BATCH_OVERHEAD
      })
      if (!options.compressesOnlyIfSmaller || compressed.length < this.#position) {
        this.#writeHeader(compressed, compression, overrides)
        return compressed
      }
    }

    let batch = this.#buffer.subarray(0, this.#position)
    // A batch may stay in memory for long (tail cache), so its buffer must not be much larger than its bytes.
    if (this.#buffer.length > 4096 && this.#position < this.#buffer.length * 0.75) batch = Buffer.from(batch)
    this.#writeHeader(batch, 'none', overrides)
    return batch
  }

  #writeHeader(
    batch: Buffer,
    compression: CompressionType,
    overrides: { lastOffsetDelta?: number; maxTimestamp?: number | bigint }
  ): void {
    const options = this.#options
    const isLogAppendTime = options.logAppendTimeMs !== undefined
    writeInt64(batch, BatchLayout.baseOffset, options.baseOffset ?? 0)
    writeInt32(batch, BatchLayout.length, batch.length - LOG_OVERHEAD)
    writeInt32(batch, BatchLayout.partitionLeaderEpoch, options.partitionLeaderEpoch ?? NO_PARTITION_LEADER_EPOCH)
    batch[BatchLayout.magic] = 2
    writeInt16(
      batch,
      BatchLayout.attributes,
      batchAttributes({
        compressionId: COMPRESSION_TYPES.indexOf(compression),
        timestampType: isLogAppendTime ? 'LogAppendTime' : 'CreateTime',
        isTransactional: options.isTransactional,
        isControl: options.isControl,
        hasDeleteHorizon: options.deleteHorizonMs !== undefined
      })
    )
    writeInt32(batch, BatchLayout.lastOffsetDelta, overrides.lastOffsetDelta ?? this.#lastOffsetDelta)
    writeInt64(batch, BatchLayout.baseTimestamp, this.#baseTimestamp ?? NO_TIMESTAMP)
    writeInt64(batch, BatchLayout.maxTimestamp, overrides.maxTimestamp ?? options.logAppendTimeMs ?? this.#maxTimestamp)
    writeInt64(batch, BatchLayout.producerId, options.producerId ?? NO_PRODUCER_ID)
    writeInt16(batch, BatchLayout.producerEpoch, options.producerEpoch ?? NO_PRODUCER_EPOCH)
    writeInt32(batch, BatchLayout.baseSequence, options.baseSequence ?? NO_SEQUENCE)
    writeInt32(batch, BatchLayout.recordsCount, this.count)
    writeInt32(batch, BatchLayout.crc, foldedCrc32c(batch, BatchLayout.attributes, batch.length))
  }

  /** Adds a record without its tail, and returns the position of the tail. It may replace the buffer. */
  #beginRecord(timestamp: number | bigint, offsetDelta: number, tailBytes: number): number {
    this.#baseTimestamp ??= timestamp
    const timestampDelta = difference(timestamp, this.#baseTimestamp)
    const length = 1 + sizeOfVarlong(timestampDelta) + sizeOfVarint(offsetDelta) + tailBytes
    this.#reserve(length + 5)

    const buffer = this.#buffer
    let p = writeVarint(buffer, this.#position, length)
    buffer[p++] = 0
    p = writeVarlong(buffer, p, timestampDelta)
    p = writeVarint(buffer, p, offsetDelta)

    this.#position = p + tailBytes
    if (timestamp > this.#maxTimestamp) this.#maxTimestamp = timestamp
    this.#lastOffsetDelta = offsetDelta
    this.count++
    return p
  }

  #reserve(bytes: number): void {
    const needed = this.#position + bytes
    if (needed <= this.#buffer.length) return
    const grown = Buffer.allocUnsafe(Math.max(needed, this.#buffer.length * 2))
    this.#buffer.copy(grown, 0, 0, this.#position)
    this.#buffer = grown
  }
}

export interface EncodeBatchOptions extends BatchOptions {
  records: readonly RecordInput[]
  /** The timestamp of records without one. */
  timestamp?: number | bigint
  lastOffsetDelta?: number
  maxTimestamp?: number | bigint
}

/** Encodes `records` as one batch. */
export function encodeBatch(options: EncodeBatchOptions): Buffer {
  let bytes = RECORD_BATCH_OVERHEAD
  for (const { key, value, headers = NO_HEADERS } of options.records) {
    bytes += MAX_RECORD_OVERHEAD + (key?.length ?? 0) + (value?.length ?? 0) + sizeOfHeaders(headers)
  }
  const builder = new RecordBatchBuilder(options, bytes)
  for (const record of options.records) {
    builder.append(
      record.timestamp ?? options.timestamp ?? NO_TIMESTAMP,
      record.key,
      record.value,
      record.headers,
      record.offsetDelta
    )
  }
  return builder.close(options)
}

/** The greatest possible size of a record with these parts. */
export function recordSizeUpperBound(key: Bytes, value: Bytes, headers: Headers = []): number {
  return MAX_RECORD_OVERHEAD + byteLength(key) + byteLength(value) + sizeOfHeaders(headers)
}

export interface PartSizes {
  /** The bytes of the key, the value, and the names and values of the headers. */
  readonly dataBytes: number
  /** The same with their lengths: the record's encoding from the key length on. */
  readonly tailBytes: number
}

export function measureParts(key: Bytes, value: Bytes, headers: Headers = NO_HEADERS): PartSizes {
  const keyLength = byteLength(key)
  const valueLength = byteLength(value)
  let dataBytes = keyLength + valueLength
  let lengthBytes = sizeOfVarint(keyLength) + sizeOfVarint(valueLength) + sizeOfVarint(headers.length)
  for (const header of headers) {
    const nameLength = byteLength(header.key)
    const length = byteLength(header.value)
    dataBytes += nameLength + length
    lengthBytes += sizeOfVarint(nameLength) + sizeOfVarint(length)
  }
  return { dataBytes, tailBytes: dataBytes + lengthBytes }
}

function difference(a: number | bigint, b: number | bigint): number | bigint {
  if (typeof a === 'number' && typeof b === 'number') {
    const delta = a - b
    if (Number.isSafeInteger(delta)) return delta
  }
  return BigInt.asIntN(64, BigInt(a) - BigInt(b))
}

/** The length -1 of a missing part is encoded in as many bytes as 0. */
function byteLength(bytes: Bytes): number {
  if (bytes === null || bytes === undefined) return 0
  if (typeof bytes !== 'string') return bytes.length
  return isShortAscii(bytes) ? bytes.length : Buffer.byteLength(bytes)
}

function isShortAscii(text: string): boolean {
  if (text.length > SHORT_ASCII_MAX) return false
  let bits = 0
  for (let at = 0; at < text.length; at++) bits |= text.charCodeAt(at)
  return bits < 0x80
}

/** Returns 0 for no headers. A missing key and a missing value take one byte each. */
function sizeOfHeaders(headers: Headers): number {
  return headers.length === 0 ? 0 : measureParts(null, null, headers).tailBytes - 2
}

/** Writes the length and the bytes, for which the buffer must have room. Returns the position after them. */
function writeBytes(buffer: Buffer, position: number, bytes: Bytes): number {
  if (bytes === null || bytes === undefined) return writeVarint(buffer, position, -1)

  const start = writeVarint(buffer, position, bytes.length)
  if (typeof bytes !== 'string') {
    buffer.set(bytes, start)
    return start + bytes.length
  }
  if (isShortAscii(bytes)) {
    for (let at = 0; at < bytes.length; at++) buffer[start + at] = bytes.charCodeAt(at)
    return start + bytes.length
  }

  const length = buffer.write(bytes, start)
  if (length === bytes.length) return start + length

  // The string has more bytes than characters, so its length may need a further byte.
  const ownStart = position + sizeOfVarint(length)
  if (ownStart > start) buffer.copyWithin(ownStart, start, start + length)
  return writeVarint(buffer, position, length) + length
}
