// Splits a byte stream into Kafka frames (int32 size, then the content). Memory grows with the received bytes, never
// with the announced size. A chunk is valid only during the call, so each frame is copied into a buffer of its own, a
// large one from a pool. The rest of an incomplete frame can be read directly into that buffer (`target`).
import { type BufferPool, DecodeError } from '@odradek/base'

const SIZE_BYTES = 4
/** Frames of at least this size have a buffer of the pool for themselves, and can be returned to it. */
const POOLED_BYTES_MIN = 8 * 1024
/** A frame's buffer is at most this many times as large as the bytes received so far. */
const GROWTH_FACTOR = 32
/** The minimum remaining size for which a frame is read directly into its buffer. */
const TARGET_BYTES_MIN = 16 * 1024

export class FrameReader {
  allowsEmpty = false
  pool: BufferPool | undefined
  /** Whole frames beyond this are refused (socket.request.max.bytes). */
  readonly #frameBytesMax: () => number
  readonly #advice: string
  /** Complete frames; those before `#readyHead` were already returned. */
  readonly #ready: Buffer[] = []
  #readyHead = 0
  #bufferedBytes = 0
  readonly #size = Buffer.alloc(SIZE_BYTES)
  #sizeFilled = 0
  /** The size of the current frame, or -1 while it is unknown. */
  #frameBytes = -1
  #frame: Buffer | undefined
  #filled = 0
  #error: DecodeError | undefined

  /** `advice` is appended to the error message for an oversized frame. */
  constructor(frameBytesMax: () => number, pool?: BufferPool, advice = '') {
    this.#advice = advice
    this.#frameBytesMax = frameBytesMax
    this.pool = pool
  }

  /** The number of received bytes in incomplete frames. */
  get bufferedBytes(): number {
    return this.#bufferedBytes
  }

  /** True between the first byte of a frame and its last. */
  get isMidFrame(): boolean {
    return this.#bufferedBytes > 0 || this.#frameBytes >= 0
  }

  /** The bytes that the incomplete frame lacks; 0 while its size is unknown. */
  get missingBytes(): number {
    return Math.max(0, this.#frameBytes - this.#filled)
  }

  /**
   * Returns the buffer that receives the next bytes without a copy, or undefined unless a large frame is being read.
   * With `isForOneRead`, the buffer extends past the frame, so that the same read brings in enough of a similar next
   * frame to allocate that frame's full size. TLS must not use such a buffer, because it fills one buffer over several
   * reads, and would write into the buffer after it was reused.
   */
  target(isForOneRead = false): Buffer | undefined {
    const frame = this.#frame
    if (frame === undefined) return undefined
    if (Math.min(frame.length, this.#frameBytes) - this.#filled < TARGET_BYTES_MIN) return undefined
    const beyondBytes = isForOneRead ? Math.ceil(this.#frameBytes / (GROWTH_FACTOR - 2)) : 0
    return frame.subarray(this.#filled, this.#frameBytes + beyondBytes)
  }

  /** Reads the whole `chunk`, which the caller may reuse afterwards. */
  push(chunk: Buffer): void {
    this.#bufferedBytes += chunk.length
    let position = 0
    while (position < chunk.length && this.#error === undefined) {
      if (this.#frameBytes < 0) position += this.#pushSize(chunk, position)
      else position += this.#pushBytes(chunk, position)
    }
  }

  /**
   * The next whole frame without its size; undefined when bytes are missing. Throws DecodeError on a size out of range.
   */
  next(): Buffer | undefined {
    if (this.#readyHead === this.#ready.length) {
      if (this.#error !== undefined) throw this.#error
      return undefined
    }
    const frame = this.#ready[this.#readyHead++]
    if (this.#readyHead === this.#ready.length) {
      this.#ready.length = 0
      this.#readyHead = 0
    }
    this.#bufferedBytes -= SIZE_BYTES + frame.length
    return frame
  }

  /** Returns the buffer of a frame to which nothing refers any more. */
  recycle(frame: Buffer): void {
    if (frame.length >= POOLED_BYTES_MIN) this.pool?.release(frame)
  }

  clear(): void {
    this.#ready.length = 0
    this.#readyHead = 0
    this.#bufferedBytes = 0
    this.#sizeFilled = 0
    this.#frameBytes = -1
    this.#frame = undefined
    this.#filled = 0
    this.#error = undefined
  }

  #pushSize(chunk: Buffer, position: number): number {
    const taken = Math.min(SIZE_BYTES - this.#sizeFilled, chunk.length - position)
    for (let index = 0; index < taken; index++) this.#size[this.#sizeFilled++] = chunk[position + index]
    if (this.#sizeFilled < SIZE_BYTES) return taken
    this.#sizeFilled = 0
    const size = this.#size.readInt32BE(0)
    const max = this.#frameBytesMax()
    if (size === 0 && this.allowsEmpty) this.#ready.push(Buffer.alloc(0))
    else if (size <= 0) this.#error = new DecodeError(`invalid receive (size = ${size})`)
    else if (size > max)
      this.#error = new DecodeError(`invalid receive (size = ${size} larger than ${max})${this.#advice}`)
    else this.#frameBytes = size
    return taken
  }

  #pushBytes(chunk: Buffer, position: number): number {
    const taken = Math.min(this.#frameBytes - this.#filled, chunk.length - position)
    const frame = this.#bufferFor(this.#filled + taken)
    const isInPlace = chunk.byteOffset + position === frame.byteOffset + this.#filled && chunk.buffer === frame.buffer
    if (!isInPlace) chunk.copy(frame, this.#filled, position, position + taken)
    this.#filled += taken
    if (this.#filled === this.#frameBytes) {
      this.#ready.push(frame.length === this.#frameBytes ? frame : frame.subarray(0, this.#frameBytes))
      this.#frame = undefined
      this.#frameBytes = -1
      this.#filled = 0
    }
    return taken
  }

  /** The buffer of the frame that has begun, with room for `bytes`. */
  #bufferFor(bytes: number): Buffer {
    const frame = this.#frame
    if (frame !== undefined && frame.length >= bytes) return frame
    const grown = this.#allocate(bytes)
    if (frame !== undefined) {
      frame.copy(grown, 0, 0, this.#filled)
      this.recycle(frame)
    }
    this.#frame = grown
    return grown
  }

  #allocate(bytesHere: number): Buffer {
    if (this.#frameBytes < POOLED_BYTES_MIN) return Buffer.allocUnsafe(this.#frameBytes)
    // A buffer for part of a frame is copied later, so it holds only as many bytes as are needed to justify the next
    // size.
    let room = this.#frameBytes
    while (room > bytesHere * GROWTH_FACTOR) room = Math.ceil(room / GROWTH_FACTOR)
    return this.pool?.take(room) ?? Buffer.allocUnsafeSlow(room)
  }
}
