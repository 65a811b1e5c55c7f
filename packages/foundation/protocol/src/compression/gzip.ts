// gzip, read member by member around a raw inflater, so that memory is bounded and trailing bytes are treated as Java's
// reader treats them: another member where a header starts there, nothing otherwise.
import { crc32, gzipSync } from 'node:zlib'
import type { ByteSource } from './byte-source.ts'
import { undecodable } from './errors.ts'
import type { NativeDecoder } from './native-decoder.ts'
import { openNativeDecoder } from './native-decoder.ts'

const FHCRC = 0x02
const FEXTRA = 0x04
const FNAME = 0x08
const FCOMMENT = 0x10
const TRAILER_BYTES = 8
/** Writers create one member for each batch; a stream of many empty ones would only cost time. */
const MEMBERS_MAX = 1024

/** zlib's Z_DEFAULT_COMPRESSION, as a number, so that zlib is not loaded for it. */
export const GZIP_DEFAULT_LEVEL = -1

export class GzipSource implements ByteSource {
  readonly #input: Buffer
  readonly #decoder: NativeDecoder
  #crc = 0
  #size = 0
  #members = 1
  #isFinished = false

  constructor(input: Buffer, outputBytesMax: number) {
    this.#input = input
    const start = headerEnd(input, 0)
    if (start === undefined) throw undecodable('not in gzip format')
    this.#decoder = openNativeDecoder({ kind: 'inflate-raw', input, start, end: input.length, outputBytesMax })
  }

  read(target: Buffer, offset: number, length: number): number {
    while (!this.#isFinished) {
      const n = this.#decoder.decode(target, offset, length)
      if (n > 0) {
        this.#crc = crc32(target.subarray(offset, offset + n), this.#crc)
        this.#size = (this.#size + n) >>> 0
        // When the target is full, the member may or may not have ended; the next call finds out.
        if (n < length) this.#endMember()
        return n
      }
      this.#endMember()
    }
    return 0
  }

  close(): void {
    this.#isFinished = true
    this.#decoder.close()
  }

  /** The inflater is complete: the trailer must follow, and another member may. */
  #endMember(): void {
    const input = this.#input
    const at = this.#decoder.inputPosition
    if (input.length - at < TRAILER_BYTES) throw undecodable('a gzip stream ended early')
    if (input.readUInt32LE(at) !== this.#crc) throw undecodable('the checksum of a gzip stream is wrong')
    if (input.readUInt32LE(at + 4) !== this.#size) throw undecodable('the length of a gzip stream is wrong')
    const start = headerEnd(input, at + TRAILER_BYTES)
    if (start === undefined) {
      this.#isFinished = true
      return
    }
    if (++this.#members > MEMBERS_MAX) throw undecodable(`more than ${MEMBERS_MAX} gzip members`)
    this.#crc = 0
    this.#size = 0
    this.#decoder.restart(start, input.length)
  }
}

/** Splits a stream as if it had one member: its deflated data, and the check of their output against the trailer. */
export function readSoleMember(input: Buffer): { deflated: Buffer; matches(output: Buffer): boolean } | undefined {
  const start = headerEnd(input, 0)
  const end = input.length - TRAILER_BYTES
  if (start === undefined || start >= end) return undefined
  return {
    deflated: input.subarray(start, end),
    matches: (output) => input.readUInt32LE(end + 4) === output.length && input.readUInt32LE(end) === crc32(output)
  }
}

/** The end of the gzip header at `position`, or undefined when there is none. */
function headerEnd(input: Buffer, position: number): number | undefined {
  if (
    input.length - position < 10 ||
    input[position] !== 0x1f ||
    input[position + 1] !== 0x8b ||
    input[position + 2] !== 8
  )
    return undefined
  const flags = input[position + 3]
  let p = position + 10
  if ((flags & FEXTRA) !== 0) {
    if (input.length - p < 2) return undefined
    p += 2 + input.readUInt16LE(p)
  }
  for (const flag of [FNAME, FCOMMENT]) {
    if ((flags & flag) === 0) continue
    const zero = input.indexOf(0, p)
    if (zero < 0) return undefined
    p = zero + 1
  }
  if ((flags & FHCRC) === 0) return p <= input.length ? p : undefined
  const isIntact = p + 2 <= input.length && input.readUInt16LE(p) === (crc32(input.subarray(position, p)) & 0xffff)
  return isIntact ? p + 2 : undefined
}

export function compressGzip(input: Buffer, level = GZIP_DEFAULT_LEVEL): Buffer {
  return gzipSync(input, { level })
}
