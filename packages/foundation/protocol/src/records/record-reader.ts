// Iterates over the records of a v2 batch. `next` reads one record into the reader's fields without allocations. It
// checks all lengths like Apache Kafka's reader, with the same errors: a field must end within the bytes, and a record
// must end where its length says.
import { ErrorCode } from '../errors.ts'
import { invalid, RecordDecodeError } from './types.ts'

export class RecordReader {
  buffer: Buffer
  /** The position of the next byte. */
  position: number
  end: number

  timestampDelta = 0
  offsetDelta = 0
  keyStart = 0
  /** -1 (or less, from careless writers) is null. */
  keyLength = -1
  valueStart = 0
  valueLength = -1
  headerCount = 0
  headersStart = 0
  /** The position of the record's length. */
  recordStart = 0
  /** The position of the key length. The record's encoding from there on does not depend on the batch. */
  tailStart = 0

  constructor(buffer: Buffer, position: number, end: number) {
    this.buffer = buffer
    this.position = position
    this.end = end
  }

  get isAtEnd(): boolean {
    return this.position >= this.end
  }

  /** Reads the record's length only. Throws as Kafka does when it is truncated or too long. */
  readLength(): number {
    this.recordStart = this.position
    return this.varint(false)
  }

  /** Reads one record. The fields are valid until the next call. */
  next(): void {
    const length = this.readLength()
    if (length > this.end - this.position) {
      throw invalid(
        `Invalid record size: expected ${length} bytes in record payload, but instead the buffer has only ${this.end - this.position} remaining bytes.`
      )
    }
    this.readBody(length)
  }

  /** Reads the record after its length. The caller has checked that `length` bytes exist. */
  readBody(length: number): void {
    const b = this.buffer
    const end = this.end
    const start = this.position
    let p = start + 1
    if (p >= end) throw truncatedRecord()

    let byte = b[p]
    if (byte < 0x80) {
      this.timestampDelta = (byte >>> 1) ^ -(byte & 1)
      p++
    } else {
      this.position = p
      this.timestampDelta = this.varlong()
      p = this.position
    }

    byte = b[p]
    if (byte < 0x80 && p < end) {
      this.offsetDelta = (byte >>> 1) ^ -(byte & 1)
      p++
    } else {
      this.position = p
      this.offsetDelta = this.varint(true)
      p = this.position
    }

    this.tailStart = p
    byte = b[p]
    let size: number
    if (byte < 0x80 && p < end) {
      size = (byte >>> 1) ^ -(byte & 1)
      p++
    } else {
      this.position = p
      size = this.varint(true)
      p = this.position
    }
    this.keyStart = p
    this.keyLength = size
    if (size > 0) {
      p += size
      if (p > end) throw truncatedRecord()
    }

    byte = b[p]
    if (byte < 0x80 && p < end) {
      size = (byte >>> 1) ^ -(byte & 1)
      p++
    } else {
      this.position = p
      size = this.varint(true)
      p = this.position
    }
    this.valueStart = p
    this.valueLength = size
    if (size > 0) {
      p += size
      if (p > end) throw truncatedRecord()
    }

    p = p < end && b[p] === 0 ? this.#noHeaders(p + 1) : this.#skipHeaders(p)
    if (p - start !== length)
      throw invalid(
        `Invalid record size: expected to read ${length} bytes in record payload, but instead read ${p - start}`
      )
    this.position = p
  }

  #noHeaders(position: number): number {
    this.headerCount = 0
    this.headersStart = position
    return position
  }

  /** Reads the header count and skips the headers; returns the position after them. */
  #skipHeaders(position: number): number {
    this.position = position
    const count = this.varint(true)
    if (count < 0) throw invalid(`Found invalid number of record headers ${count}`)
    if (count > this.end - this.position) {
      throw invalid(`Found invalid number of record headers. ${count} is larger than the remaining size of the buffer`)
    }
    this.headerCount = count
    this.headersStart = this.position
    for (let i = 0; i < count; i++) {
      const keyLength = this.varint(true)
      if (keyLength < 0) throw invalid(`Invalid negative header key size ${keyLength}`)
      this.#skip(keyLength)
      const valueLength = this.varint(true)
      if (valueLength > 0) this.#skip(valueLength)
    }
    return this.position
  }

  #skip(bytes: number): void {
    if (bytes > this.end - this.position) throw truncatedRecord()
    this.position += bytes
  }

  /** Reads a zigzag int32 at `position`. `isInRecord` selects the error for an incomplete or endless one. */
  varint(isInRecord: boolean): number {
    const b = this.buffer
    const end = this.end
    let p = this.position
    let value = 0
    for (let shift = 0; shift < 35; shift += 7) {
      if (p >= end)
        throw isInRecord ? truncatedRecord() : invalid('Incorrect declared batch size, premature EOF reached')
      const byte = b[p++]
      value |= (byte & 0x7f) << shift
      if (byte < 0x80) {
        this.position = p
        return (value >>> 1) ^ -(value & 1)
      }
    }
    if (isInRecord) throw truncatedRecord()
    throw new RecordDecodeError(
      ErrorCode.UNKNOWN_SERVER_ERROR,
      `Varint is too long, the most significant bit in the 5th byte is set, converted value: ${(value >>> 0).toString(16)}`
    )
  }

  /** A zigzag int64 at `position`; exact where it is a safe integer. */
  varlong(): number {
    const b = this.buffer
    const end = this.end
    let p = this.position
    let low = 0
    let middle = 0
    let high = 0
    for (let i = 0; i < 10; i++) {
      if (p >= end) throw truncatedRecord()
      const byte = b[p++]
      const bits = byte & 0x7f
      if (i < 4) low |= bits << (7 * i)
      else if (i < 8) middle |= bits << (7 * (i - 4))
      else high |= (i === 8 ? bits : bits & 1) << (7 * (i - 8))
      if (byte < 0x80) {
        this.position = p
        const magnitude = high * 36028797018963968 + middle * 134217728 + (low >>> 1)
        return (low & 1) === 0 ? magnitude : -magnitude - 1
      }
    }
    throw truncatedRecord()
  }
}

const truncatedRecord = (): RecordDecodeError => invalid('Found invalid record structure')
