// LZ4 in its frame format as Kafka's Java client reads and writes it: independent blocks of 64 KiB, with a checksum
// only in the header. When reading, bytes after the first frame are ignored, and block checksums are checked, but not a
// content checksum. Decoding needs memory for one block (at most 4 MiB), whatever size the frame claims.
import type { ByteSource } from './byte-source.ts'
import { undecodable } from './errors.ts'
import { compressLz4Block, lz4BlockSizeMax } from './lz4-block.ts'
import { quickLz4Block } from './quick-blocks.ts'
import { copyExact, copyMatch, copyWild, toDataView, WILD_BYTES } from './wild-copy.ts'
import { xxhash32 } from './xxhash32.ts'

const MAGIC = 0x184d2204
const VERSION_1 = 0x40
const BLOCK_INDEPENDENCE = 0x20
const BLOCK_CHECKSUM = 0x10
const CONTENT_SIZE = 0x08
const CONTENT_CHECKSUM = 0x04
const FLG_RESERVED = 0x03
const BLOCK_SIZE_64_KIB = 4
const BLOCK_BYTES = 64 * 1024
const UNCOMPRESSED_BIT = 0x80000000

/** One byte of a length encodes at most 255 bytes of output. */
const EXPANSION_MAX = 255
/** The first guess of the output size. */
const USUAL_EXPANSION = 6
const USUAL_ROOM_BYTES = 1024
const MORE = 0
const END = 1
const FULL = 2
/** Room after the positions of the fast loop: 14 literals, 18 bytes of match and a wild copy of each. */
const WILD_SLACK_BYTES = 4 * WILD_BYTES

const NO_BYTES = Buffer.alloc(0)

export const LZ4_DEFAULT_LEVEL = 9

function readLittle32(b: Uint8Array, p: number): number {
  return (b[p] | (b[p + 1] << 8) | (b[p + 2] << 16) | (b[p + 3] << 24)) >>> 0
}

function writeLittle32(b: Uint8Array, p: number, value: number): void {
  b[p] = value
  b[p + 1] = value >>> 8
  b[p + 2] = value >>> 16
  b[p + 3] = value >>> 24
}

export class Lz4Source implements ByteSource {
  readonly #input: Buffer
  #position = 0
  readonly #hasBlockChecksum: boolean
  readonly #blockBytesMax: number
  #isFinished = false
  /** The bytes of the current block, decoded (or the input itself where it is stored plain): [served, ready). */
  #block: Buffer
  #served = 0
  #ready = 0
  readonly #decoder: BlockDecoder

  /** `ignoresHeaderChecksum`: Kafka wrote a wrong one with magic 0, and never checks it there. */
  constructor(input: Buffer, ignoresHeaderChecksum = false) {
    this.#input = input
    this.#block = input
    this.#decoder = new BlockDecoder(input)
    if (input.length < 7) throw undecodable('an LZ4 frame ended early')
    if (readLittle32(input, 0) !== MAGIC) throw undecodable('not an LZ4 frame')
    const flags = input[4]
    const descriptor = input[5]
    if ((flags & FLG_RESERVED) !== 0 || (descriptor & 0x8f) !== 0)
      throw undecodable('reserved bits of an LZ4 frame are set')
    if ((flags & 0xc0) !== VERSION_1) throw undecodable('an unknown version of the LZ4 frame')
    if ((flags & BLOCK_INDEPENDENCE) === 0) throw undecodable('LZ4 blocks that depend on each other are not supported')
    const blockSizeId = descriptor >>> 4
    if (blockSizeId < 4) throw undecodable(`an unknown LZ4 block size ${blockSizeId}`)
    this.#blockBytesMax = 1 << (8 + 2 * blockSizeId)
    this.#hasBlockChecksum = (flags & BLOCK_CHECKSUM) !== 0
    const end = 6 + ((flags & CONTENT_SIZE) !== 0 ? 8 : 0)
    if (input.length < end + 1) throw undecodable('an LZ4 frame ended early')
    if (!ignoresHeaderChecksum && input[end] !== ((xxhash32(input, 4, end) >>> 8) & 0xff))
      throw undecodable('the header checksum of an LZ4 frame is wrong')
    this.#position = end + 1
  }

  read(target: Buffer, offset: number, length: number): number {
    while (this.#served === this.#ready) {
      if (this.#isFinished) return 0
      this.#nextBlock()
    }
    const n = Math.min(length, this.#ready - this.#served)
    this.#block.copy(target, offset, this.#served, this.#served + n)
    this.#served += n
    return n
  }

  close(): void {
    this.#isFinished = true
    this.#served = this.#ready
    this.#block = this.#decoder.out = NO_BYTES
  }

  #nextBlock(): void {
    const input = this.#input
    if (input.length - this.#position < 4) throw undecodable('an LZ4 frame ended early')
    const field = readLittle32(input, this.#position)
    const isCompressed = field < UNCOMPRESSED_BIT
    const size = isCompressed ? field : field - UNCOMPRESSED_BIT
    const start = this.#position + 4
    if (size === 0) {
      // Java's reader does not compare the content checksum, but fails when it is missing.
      if ((input[4] & CONTENT_CHECKSUM) !== 0 && input.length - start < 4) throw undecodable('an LZ4 frame ended early')
      this.#isFinished = true
      return
    }
    if (size > this.#blockBytesMax)
      throw undecodable(`an LZ4 block of ${size} bytes exceeds the frame's ${this.#blockBytesMax}`)
    const end = start + size
    if (end + (this.#hasBlockChecksum ? 4 : 0) > input.length) throw undecodable('an LZ4 frame ended early')
    if (this.#hasBlockChecksum && readLittle32(input, end) !== xxhash32(input, start, end))
      throw undecodable('the checksum of an LZ4 block is wrong')
    if (isCompressed) this.#decodeCompressed(start, end)
    else {
      this.#block = input
      this.#served = start
      this.#ready = end
    }
    this.#position = end + (this.#hasBlockChecksum ? 4 : 0)
  }

  #decodeCompressed(start: number, end: number): void {
    const quick = quickLz4Block(this.#input, start, end, this.#blockBytesMax)
    this.#served = quick?.start ?? 0
    this.#ready = quick?.end ?? this.#decodeBlock(start, end)
    this.#block = quick?.bytes ?? this.#decoder.out
  }

  /** The buffer for a small batch starts smaller than the 64 KiB that its block may contain. */
  #decodeBlock(start: number, end: number): number {
    const decoder = this.#decoder
    const blockBytesMax = this.#blockBytesMax
    const usual = (end - start) * USUAL_EXPANSION + USUAL_ROOM_BYTES
    if (usual < blockBytesMax) {
      decoder.reserve(usual)
      const ready = decoder.decode(start, end)
      if (ready >= 0) return ready
    }
    decoder.reserve(Math.min(blockBytesMax, (end - start) * EXPANSION_MAX))
    const ready = decoder.decode(start, end)
    if (ready < 0) throw undecodable('an LZ4 block decompresses to more than its limit')
    return ready
  }
}

/** Decodes blocks of one input into `out`, of which at most `room` bytes are valid. */
class BlockDecoder {
  readonly #input: Buffer
  readonly #inputView: DataView
  out: Buffer = NO_BYTES
  #outView: DataView = toDataView(this.out)
  #room = 0
  /** The next position of the input, and the size of the output. */
  #p = 0
  #o = 0

  constructor(input: Buffer) {
    this.#input = input
    this.#inputView = toDataView(input)
  }

  reserve(room: number): void {
    this.#room = room
    if (this.out.length >= room + WILD_SLACK_BYTES) return
    this.out = Buffer.allocUnsafe(room + WILD_SLACK_BYTES)
    this.#outView = toDataView(this.out)
  }

  /** Decodes `input[start, end)` and returns the size of the output, or -1 when it does not fit. */
  decode(start: number, end: number): number {
    const input = this.#input
    const inputView = this.#inputView
    const outView = this.#outView
    const room = this.#room
    const fastEnd = Math.min(end, input.length - WILD_SLACK_BYTES)
    this.#p = start
    this.#o = 0
    for (;;) {
      // The usual sequence, with few literals and a short match, needs no loop and no call.
      let p = this.#p
      let o = this.#o
      while (p < fastEnd && o < room) {
        const token = input[p]
        const literals = token >>> 4
        const match = (token & 15) + 4
        const offset = inputView.getUint16(p + 1 + literals, true)
        if (literals === 15 || match === 19 || offset < 4 || offset > o + literals) break
        if (p + 3 + literals > end || o + literals + match > room) break
        copyWild(inputView, p + 1, outView, o, 14)
        o += literals
        copyWild(outView, o - offset, outView, o, 16)
        if (match > 16) outView.setUint32(o + 16, outView.getUint32(o + 16 - offset, true), true)
        o += match
        p += 3 + literals
      }
      this.#p = p
      this.#o = o
      const next = this.#sequence(end)
      if (next === END) return this.#o
      if (next === FULL) return -1
    }
  }

  /** Decodes any sequence and checks every length. The last one has only literals. */
  #sequence(end: number): number {
    const { out } = this
    const input = this.#input
    if (this.#p >= end) throw undecodable('an LZ4 block is truncated')
    const token = input[this.#p++]
    const literals = this.#length(token >>> 4, end)
    if (literals > end - this.#p) throw undecodable('an LZ4 literal is truncated')
    if (literals > this.#room - this.#o) return FULL
    copyExact(input, this.#p, out, this.#o, literals)
    this.#p += literals
    this.#o += literals
    if (this.#p === end) return END

    if (end - this.#p < 2) throw undecodable('an LZ4 block is truncated')
    const offset = input[this.#p] | (input[this.#p + 1] << 8)
    this.#p += 2
    if (offset === 0 || offset > this.#o) throw undecodable('an LZ4 match reaches before the start')
    const match = this.#length(token & 15, end) + 4
    if (match > this.#room - this.#o) return FULL
    copyMatch(this.#outView, this.#o, offset, match)
    this.#o += match
    return MORE
  }

  #length(first: number, end: number): number {
    let length = first
    if (length < 15) return length
    for (let byte = 255; byte === 255; length += byte) {
      if (this.#p >= end) throw undecodable('an LZ4 block is truncated')
      byte = this.#input[this.#p++]
    }
    return length
  }
}

/**
 * Compresses `input` to one frame, after `reserve` free bytes. As in Kafka, levels are 1 to 17, and the default 9
 * selects the fast encoder.
 */
export function compressLz4(input: Buffer, reserve: number, level = LZ4_DEFAULT_LEVEL): Buffer {
  const blocks = Math.ceil(input.length / BLOCK_BYTES)
  const out = Buffer.allocUnsafe(reserve + 7 + blocks * 4 + lz4BlockSizeMax(input.length) + blocks * 16 + 4)
  writeLittle32(out, reserve, MAGIC)
  out[reserve + 4] = VERSION_1 | BLOCK_INDEPENDENCE
  out[reserve + 5] = BLOCK_SIZE_64_KIB << 4
  out[reserve + 6] = (xxhash32(out, reserve + 4, reserve + 6) >>> 8) & 0xff
  const view = toDataView(input)
  let o = reserve + 7
  for (let start = 0; start < input.length; start += BLOCK_BYTES) {
    const end = Math.min(start + BLOCK_BYTES, input.length)
    const blockEnd = compressLz4Block(input, view, start, end, out, o + 4, level === LZ4_DEFAULT_LEVEL ? 0 : level)
    if (blockEnd - o - 4 < end - start) {
      writeLittle32(out, o, blockEnd - o - 4)
      o = blockEnd
    } else {
      writeLittle32(out, o, (UNCOMPRESSED_BIT | (end - start)) >>> 0)
      input.copy(out, o + 4, start, end)
      o += 4 + end - start
    }
  }
  writeLittle32(out, o, 0)
  return out.subarray(0, o + 4)
}
