// Iterates over the records of a compressed batch during decompression, in one window: a batch with a large output
// costs time (up to a limit) but no memory. A record that does not fit into the window is skipped field by field;
// validation needs only its lengths.

import { tooLarge } from '../compression/errors.ts'
import type { ByteSource } from '../compression/index.ts'
import { RecordReader } from './record-reader.ts'
import { invalid } from './types.ts'

const WINDOW_BYTES = 64 * 1024

/**
 * A new window for each batch would keep V8's collector busy, so a stream must be read to its end before the next one
 * is made.
 */
let sharedWindow: Buffer | undefined

export class RecordStream {
  /** Contains the record of the last `next`. */
  readonly reader: RecordReader
  /** Decompressed bytes so far. */
  bytesRead = 0
  readonly #window: Buffer
  readonly #source: ByteSource
  readonly #bytesMax: number
  readonly #recordBytesMax: number

  /** Reading more than `bytesMax`, or a record above `recordBytesMax`, is an error. */
  constructor(source: ByteSource, bytesMax: number, recordBytesMax = 0x7fffffff) {
    this.#recordBytesMax = recordBytesMax
    this.#source = source
    this.#bytesMax = bytesMax
    sharedWindow ??= Buffer.allocUnsafeSlow(WINDOW_BYTES)
    this.#window = sharedWindow
    this.reader = new RecordReader(this.#window, 0, 0)
  }

  /**
   * Reads one record. `keyStart` and similar fields are positions in the window, and valid only for records that fit
   * into it.
   */
  next(): void {
    const { reader } = this
    if (reader.end - reader.position < 5) this.#fill(5)
    const length = reader.readLength()
    if (length < 0) throw invalid(`Invalid record size: ${length}`)
    if (length > this.#recordBytesMax)
      throw invalid(`A record has ${length} bytes, but max.decompressed.message.bytes is ${this.#recordBytesMax}`)
    if (length > reader.end - reader.position) {
      if (length > this.#window.length) {
        this.#passOver(length)
        return
      }
      this.#fill(length)
      if (length > reader.end - reader.position) {
        throw invalid(
          `Invalid record size: expected ${length} bytes in record payload, but the record payload reached EOF.`
        )
      }
    }
    const windowEnd = reader.end
    reader.end = reader.position + length
    reader.readBody(length)
    reader.end = windowEnd
  }

  /** Throws unless everything was read. Also reads the end of the compressed stream with its checksum. */
  ensureEnd(): void {
    const { reader } = this
    if (reader.position === reader.end) this.#fill(1)
    if (reader.position < reader.end) throw invalid('Incorrect declared batch size, records still remaining in file')
  }

  /** Moves the remaining data to the front and reads until there are `bytes` bytes or the source ends. */
  #fill(bytes: number): void {
    const { reader } = this
    const window = this.#window
    window.copyWithin(0, reader.position, reader.end)
    reader.end -= reader.position
    reader.position = 0
    while (reader.end < bytes) {
      const n = this.#pull(reader.end)
      if (n === 0) return
      reader.end += n
    }
  }

  #pull(offset: number): number {
    const n = this.#source.read(this.#window, offset, this.#window.length - offset)
    this.bytesRead += n
    if (this.bytesRead > this.#bytesMax) throw tooLarge(`${this.#bytesMax} bytes are allowed`)
    return n
  }

  #passOver(length: number): void {
    const { reader } = this
    let left = length
    const varint = (): number => {
      if (reader.end - reader.position < 5) this.#fill(5)
      const start = reader.position
      const value = reader.varint(true)
      left -= reader.position - start
      return value
    }
    const skip = (bytes: number): void => {
      if (bytes > left) throw invalid('Found invalid record structure')
      left -= bytes
      this.#skip(bytes)
    }
    this.#fill(16)
    skip(1)
    const start = reader.position
    reader.timestampDelta = reader.varlong()
    left -= reader.position - start
    reader.offsetDelta = varint()
    reader.keyLength = varint()
    skip(Math.max(0, reader.keyLength))
    reader.valueLength = varint()
    skip(Math.max(0, reader.valueLength))
    const count = varint()
    if (count < 0) throw invalid(`Found invalid number of record headers ${count}`)
    if (count > left)
      throw invalid(`Found invalid number of record headers. ${count} is larger than the remaining size of the buffer`)
    reader.headerCount = count
    for (let i = 0; i < count; i++) {
      const keyLength = varint()
      if (keyLength < 0) throw invalid(`Invalid negative header key size ${keyLength}`)
      skip(keyLength)
      skip(Math.max(0, varint()))
    }
    if (left !== 0)
      throw invalid(
        `Invalid record size: expected to read ${length} bytes in record payload, but instead read ${length - left}`
      )
  }

  #skip(bytes: number): void {
    const { reader } = this
    let left = bytes
    for (;;) {
      const n = Math.min(left, reader.end - reader.position)
      reader.position += n
      left -= n
      if (left === 0) return
      reader.position = 0
      reader.end = this.#pull(0)
      if (reader.end === 0) throw invalid('Invalid record size: the record payload reached EOF.')
    }
  }
}
