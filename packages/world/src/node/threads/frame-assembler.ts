// Cuts the bytes of one connection on a network thread into whole frames of a usual size, and pieces of everything else. Joined, they are
// always the received bytes: the limits for frames are checked by the owner of the socket alone.
import { BufferPool, THREAD_READS } from '@odradek/base'
import { type FrameStream, POOLED_BYTES_MIN } from './messages.ts'

const SIZE_BYTES = 4
const FRAME_BYTES_MIN = 8 * 1024
/** A shorter rest of a frame is read together with the start of the next one. */
const TARGET_BYTES_MIN = 16 * 1024

/** The memory of one thread for received bytes. */
export class ReadMemory {
  readonly pool = new BufferPool(THREAD_READS.bytesMax, THREAD_READS.bytesMax)
  /** The incomplete frames, and all bytes that the owners of their sockets have not received yet. */
  heldBytes = 0

  hasRoomFor(bytes: number): boolean {
    return this.heldBytes + bytes <= THREAD_READS.bytesMax
  }
}

/** `bytes` begin at the start of their memory, which the assembler never touches again. */
export type OnBytes = (bytes: Buffer<ArrayBuffer>, isFrame: boolean) => void

export class FrameAssembler {
  readonly #memory: ReadMemory
  readonly #onBytes: OnBytes
  readonly #frameBytesMax: number
  /** The rest of a frame that is passed on in pieces. */
  #passedBytes: number
  readonly #size = Buffer.alloc(SIZE_BYTES)
  #sizeFilled = 0
  /** The incomplete frame, with its size. */
  #frame: Buffer<ArrayBuffer> | undefined
  #filled = 0
  #isOld = false

  constructor(memory: ReadMemory, { kind, frameRestBytes }: FrameStream, onBytes: OnBytes) {
    this.#frameBytesMax = THREAD_READS.frameBytesMax[kind]
    this.#memory = memory
    this.#passedBytes = frameRestBytes
    this.#onBytes = onBytes
  }

  target(): Buffer | undefined {
    const frame = this.#frame
    return frame === undefined || frame.length - this.#filled < TARGET_BYTES_MIN
      ? undefined
      : frame.subarray(this.#filled)
  }

  push(chunk: Buffer): void {
    let pieceStart = 0
    let position = 0
    const { length } = chunk
    while (position < length) {
      if (this.#frame === undefined && this.#beginsFrame(chunk, position)) {
        this.#pass(chunk.subarray(pieceStart, position))
        this.#begin(SIZE_BYTES + chunk.readInt32BE(position))
      }
      if (this.#frame === undefined) position += this.#skip(chunk, position)
      else {
        position += this.#fill(this.#frame, chunk, position)
        pieceStart = position
      }
    }
    if (pieceStart < length) this.#pass(chunk.subarray(pieceStart))
  }

  /** Called periodically. A frame that was incomplete at the last call too is passed on, so that its deadline and its budget apply. */
  age(): void {
    if (this.#isOld) this.flush()
    else this.#isOld = this.#frame !== undefined
  }

  /** Passes on an incomplete frame. Its memory is not reused, because the socket may still read into it. */
  flush(): void {
    const frame = this.#frame
    if (frame === undefined) return
    this.#passedBytes = frame.length - this.#filled
    this.#end(frame)
    this.#pass(frame.subarray(0, this.#filled))
  }

  #beginsFrame(chunk: Buffer, position: number): boolean {
    if (this.#passedBytes > 0 || this.#sizeFilled > 0 || chunk.length - position < SIZE_BYTES) return false
    const size = chunk.readInt32BE(position)
    return size >= FRAME_BYTES_MIN && SIZE_BYTES + size <= this.#frameBytesMax && this.#memory.hasRoomFor(size)
  }

  #begin(bytes: number): void {
    this.#frame = this.#take(bytes)
    this.#filled = 0
    this.#memory.heldBytes += bytes
  }

  #end(frame: Buffer): void {
    this.#frame = undefined
    this.#isOld = false
    this.#memory.heldBytes -= frame.length
  }

  #fill(frame: Buffer<ArrayBuffer>, chunk: Buffer, position: number): number {
    const taken = Math.min(frame.length - this.#filled, chunk.length - position)
    const isInPlace = chunk.buffer === frame.buffer && chunk.byteOffset + position === this.#filled
    if (!isInPlace) chunk.copy(frame, this.#filled, position, position + taken)
    this.#filled += taken
    if (this.#filled < frame.length) return taken
    this.#end(frame)
    this.#onBytes(frame, true)
    return taken
  }

  /** Follows a frame that is not assembled; returns the number of its bytes that were passed over. */
  #skip(chunk: Buffer, position: number): number {
    if (this.#passedBytes > 0) {
      const taken = Math.min(this.#passedBytes, chunk.length - position)
      this.#passedBytes -= taken
      return taken
    }
    this.#size[this.#sizeFilled++] = chunk[position]
    if (this.#sizeFilled === SIZE_BYTES) {
      this.#sizeFilled = 0
      this.#passedBytes = this.#size.readUInt32BE(0)
    }
    return 1
  }

  #pass(piece: Buffer): void {
    if (piece.length === 0) return
    const copy = this.#take(piece.length)
    piece.copy(copy)
    this.#onBytes(copy, false)
  }

  #take(bytes: number): Buffer<ArrayBuffer> {
    if (bytes < POOLED_BYTES_MIN) return Buffer.allocUnsafeSlow(bytes)
    return this.#memory.pool.take(bytes).subarray(0, bytes) as Buffer<ArrayBuffer>
  }
}
