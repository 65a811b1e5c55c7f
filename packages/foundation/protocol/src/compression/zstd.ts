// Decodes zstd with Node's decoder, frame by frame. Headers and block sizes are checked first, so that a truncated
// frame, trailing garbage and an oversized window are found before anything is allocated.
import { constants, zstdCompressSync } from 'node:zlib'
import { RecordDecodeError } from '../records/types.ts'
import type { ByteSource } from './byte-source.ts'
import { TooLargeToDecompress, tooLarge, undecodable } from './errors.ts'
import type { NativeDecoder } from './native-decoder.ts'
import { openNativeDecoder, ZSTD_WINDOW_LOG_MAX } from './native-decoder.ts'

const MAGIC = 0xfd2fb528
const SKIPPABLE_MAGIC_MIN = 0x184d2a50
const SKIPPABLE_MAGIC_MAX = 0x184d2a5f
const BLOCK_BYTES_MAX = 128 * 1024
/** Writers create one frame for each batch; a stream of many empty ones would only cost time. */
const FRAMES_MAX = 1024
/**
 * The decoder's window is native memory that grows with the output, so frames with a larger window than this get an
 * output limit.
 */
const WINDOW_BYTES_UNLIMITED = 8 * 1024 * 1024
/** The window of zstd's default level, which an idle decoder may keep. */
const WINDOW_BYTES_KEPT = 2 * 1024 * 1024

export const ZSTD_DEFAULT_LEVEL = 3

export class ZstdSource implements ByteSource {
  readonly #input: Buffer
  readonly #outputBytesMax: number
  readonly #largeWindowBytesMax: number
  #decoder: NativeDecoder | undefined
  #frameEnd = 0
  #frames = 0
  #largeWindowOutput = 0
  #hasLargeWindow = false

  constructor(input: Buffer, outputBytesMax: number, largeWindowBytesMax = WINDOW_BYTES_UNLIMITED) {
    this.#input = input
    this.#largeWindowBytesMax = largeWindowBytesMax
    this.#outputBytesMax = outputBytesMax
  }

  read(target: Buffer, offset: number, length: number): number {
    for (;;) {
      if (this.#decoder === undefined || this.#decoder.inputPosition >= this.#frameEnd) {
        // The frame's bytes are consumed, but its output may not be.
        const left = this.#decoder?.decode(target, offset, length) ?? 0
        if (left > 0) return this.#given(left)
        if (!this.#nextFrame()) return 0
      }
      const before = this.#decoder?.inputPosition
      const n = this.#decoder?.decode(target, offset, length) ?? 0
      if (n > 0) return this.#given(n)
      if (this.#decoder?.inputPosition === before) throw undecodable('a zstd frame does not continue')
    }
  }

  close(): void {
    this.#decoder?.close()
    this.#decoder = undefined
    this.#frameEnd = this.#input.length
  }

  #given(bytes: number): number {
    if (this.#hasLargeWindow) {
      this.#largeWindowOutput += bytes
      if (this.#largeWindowOutput > this.#largeWindowBytesMax)
        throw tooLarge(
          `${this.#largeWindowBytesMax} bytes are allowed with a zstd window above ${WINDOW_BYTES_UNLIMITED}`
        )
    }
    return bytes
  }

  #nextFrame(): boolean {
    const input = this.#input
    for (let position = this.#frameEnd; position < input.length;) {
      if (++this.#frames > FRAMES_MAX) throw undecodable(`more than ${FRAMES_MAX} zstd frames`)
      const frame = frameAt(input, position)
      this.#frameEnd = frame.end
      if (!frame.isSkippable) {
        this.#hasLargeWindow = frame.windowBytes > WINDOW_BYTES_UNLIMITED
        if (this.#decoder !== undefined) this.#decoder.restart(position, frame.end)
        else
          this.#decoder = openNativeDecoder({
            kind: 'zstd',
            input,
            start: position,
            end: frame.end,
            outputBytesMax: this.#outputBytesMax
          })
        if (frame.windowBytes > WINDOW_BYTES_KEPT) this.#decoder.keepsForReuse = false
        return true
      }
      position = frame.end
    }
    return false
  }
}

/** True when the input is one frame with complete blocks, and with a window that an idle decoder may keep. */
export function isSoleFrame(input: Buffer): boolean {
  try {
    const { end, isSkippable, windowBytes } = frameAt(input, 0)
    return end === input.length && !isSkippable && windowBytes <= WINDOW_BYTES_KEPT
  } catch (error) {
    if (error instanceof RecordDecodeError) return false
    throw error
  }
}

interface Frame {
  end: number
  isSkippable: boolean
  windowBytes: number
}

/** Checks the frame at `position`. Throws when it is incomplete or invalid. */
function frameAt(input: Buffer, position: number): Frame {
  if (input.length - position < 5) throw undecodable('a zstd frame ended early')
  const magic = input.readUInt32LE(position)
  if (magic >= SKIPPABLE_MAGIC_MIN && magic <= SKIPPABLE_MAGIC_MAX) {
    const end = input.length - position >= 8 ? position + 8 + input.readUInt32LE(position + 4) : input.length + 1
    if (end > input.length) throw undecodable('a zstd frame ended early')
    return { end, isSkippable: true, windowBytes: 0 }
  }
  if (magic !== MAGIC) throw undecodable('not a zstd frame')
  const descriptor = input[position + 4]
  const isSingleSegment = (descriptor & 0x20) !== 0
  const dictionaryIdBytes = [0, 1, 2, 4][descriptor & 3]
  const sizeFlag = descriptor >>> 6
  const contentSizeBytes = sizeFlag === 0 ? (isSingleSegment ? 1 : 0) : 1 << sizeFlag
  let p = position + 5
  let windowBytes = 0
  if (input.length - p < (isSingleSegment ? 0 : 1) + dictionaryIdBytes + contentSizeBytes)
    throw undecodable('a zstd frame ended early')
  if (!isSingleSegment) {
    const exponent = 10 + (input[p] >>> 3)
    windowBytes = 2 ** exponent + (2 ** exponent / 8) * (input[p] & 7)
    p++
  }
  p += dictionaryIdBytes
  if (isSingleSegment) windowBytes = contentSize(input, p, contentSizeBytes)
  p += contentSizeBytes
  if (windowBytes > 2 ** ZSTD_WINDOW_LOG_MAX)
    throw new TooLargeToDecompress(
      `A zstd frame asks for a window of ${windowBytes} bytes, ${2 ** ZSTD_WINDOW_LOG_MAX} are allowed`
    )
  const hasChecksum = (descriptor & 0x04) !== 0
  const end = blocksEnd(input, p) + (hasChecksum ? 4 : 0)
  if (end > input.length) throw undecodable('a zstd frame ended early')
  return { end, isSkippable: false, windowBytes }
}

function contentSize(input: Buffer, position: number, bytes: number): number {
  if (bytes === 1) return input[position]
  if (bytes === 2) return input.readUInt16LE(position) + 256
  if (bytes === 4) return input.readUInt32LE(position)
  return input.readUInt32LE(position) + input.readUInt32LE(position + 4) * 2 ** 32
}

/** The byte after the last block. A block is a 3-byte header and its bytes (one byte for a repeated one). */
function blocksEnd(input: Buffer, position: number): number {
  for (let p = position; ;) {
    if (input.length - p < 3) throw undecodable('a zstd frame ended early')
    const header = input.readUIntLE(p, 3)
    const kind = (header >>> 1) & 3
    const size = header >>> 3
    if (kind === 3 || (size > BLOCK_BYTES_MAX && kind !== 1)) throw undecodable('a zstd block is malformed')
    p += 3 + (kind === 1 ? 1 : size)
    if ((header & 1) === 1) return p
  }
}

export function compressZstd(input: Buffer, level = ZSTD_DEFAULT_LEVEL): Buffer {
  return zstdCompressSync(input, { params: { [constants.ZSTD_c_compressionLevel]: level } })
}
