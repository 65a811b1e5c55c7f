// A growing buffer that does not copy large byte fields. `finish` returns the buffers in order, including the caller's
// own, so that records go from the log to the socket without a copy. Buffers that were passed in must not be changed
// afterwards.
import { AssertionError, LONG_MAX, LONG_MIN, OdradekError } from '@odradek/base'
import type { UnknownTaggedField } from './reader.ts'
import { STRING_BYTES_MAX } from './reader.ts'
import { encodeUuid } from './recent-values.ts'

const MESSAGE_LENGTH_KEPT = 1_000

/**
 * Bytes that are not in memory, such as a region of a file. They stand among the chunks of a message as they were
 * given.
 */
export interface ExternalBytes {
  readonly length: number
}

export type Bytes = Buffer | readonly (Buffer | ExternalBytes)[]

/** Copying smaller buffers is cheaper than adding them to a vectored write. */
const PASS_THROUGH_MIN = 1024
const NO_CHUNKS: Buffer[] = []

/** Node's internal method below `Buffer.write`, whose overhead exceeds the write of a short text. */
interface NativeWrites {
  utf8Write(text: string, offset: number): number
}

export class Writer {
  /** Compiled encoders keep `b` and `p` in local variables and reload them after a call that may grow the buffer. */
  b: Buffer
  p = 0
  #start = 0
  #chunks: Buffer[] = NO_CHUNKS
  #chunkedBytes = 0
  /** The number of bytes in earlier buffers of this writer. */
  #ownBytesBefore = 0
  /** Nothing is passed without a copy within a tagged field, because its size is patched afterwards. */
  #copyDepth = 0
  readonly #passThrough: boolean

  constructor(options: { size?: number; passThrough?: boolean } = {}) {
    this.b = Buffer.allocUnsafe(options.size ?? 256)
    this.#passThrough = options.passThrough ?? false
  }

  /** Bytes written so far. */
  get length(): number {
    return this.#chunkedBytes + this.p - this.#start
  }

  /** The number of bytes in the writer's own buffers, a good initial size for the next similar writer. */
  get ownLength(): number {
    return this.p + this.#ownBytesBefore
  }

  /** Returns everything that was written, in order. The writer cannot be used again. */
  finish(): Buffer[] {
    const rest = this.b.subarray(this.#start, this.p)
    if (this.#chunks === NO_CHUNKS) return [rest]
    if (rest.length > 0) this.#chunks.push(rest)
    return this.#chunks
  }

  /** Returns what was written since the last call, in a writer that passes nothing on. The writer can be used again. */
  take(): Buffer {
    const bytes = this.b.subarray(this.#start, this.p)
    this.#start = this.p
    return bytes
  }

  int8(value: number): void {
    this.#ensure(1)
    this.b[this.p++] = value
  }

  int16(value: number): void {
    this.#ensure(2)
    this.p = this.b.writeInt16BE(value, this.p)
  }

  int32(value: number): void {
    this.#ensure(4)
    this.p = this.b.writeInt32BE(value, this.p)
  }

  unsignedVarint(value: number): void {
    this.#ensure(5)
    this.p = this.uvarintAt(value, this.p)
  }

  raw(bytes: Buffer): void {
    this.p = this.#content(bytes, this.p)
  }

  #ensure(size: number): void {
    if (this.p + size > this.b.length) this.grow(this.p, size)
  }

  // The functions below are for compiled encoders: they take the position `p` and return the new one, or store it in
  // this.p.

  /** Makes room for `size` bytes after `p`; this.p contains the new position. */
  grow(p: number, size: number): Buffer {
    const used = p - this.#start
    const next = Buffer.allocUnsafe(Math.max((used + size) * 2, 512))
    this.b.copy(next, 0, this.#start, p)
    this.b = next
    this.#ownBytesBefore += this.#start
    this.#start = 0
    this.p = used
    return next
  }

  /** The caller has reserved five bytes. */
  uvarintAt(value: number, p: number): number {
    const b = this.b
    while (value > 127) {
      b[p++] = (value & 0x7f) | 0x80
      value >>>= 7
    }
    b[p++] = value
    return p
  }

  string(value: string, p: number, field: string): number {
    return this.#text(value, p, field, false)
  }

  compactString(value: string, p: number, field: string): number {
    return this.#text(value, p, field, true)
  }

  #text(value: string, p: number, field: string, compact: boolean): number {
    const length = value.length
    if (p + length * 3 + 3 > this.b.length) {
      this.grow(p, length * 3 + 3)
      p = this.p
    }
    const b = this.b
    const head = compact ? (length < 127 ? 1 : length < 16383 ? 2 : 3) : 2
    let at = p + head
    if (length <= 48) {
      let i = 0
      for (; i < length; i++) {
        const unit = value.charCodeAt(i)
        if (unit > 127) break
        b[at + i] = unit
      }
      at = i === length ? at + length : at + (b as Buffer & NativeWrites).utf8Write(value, at)
    } else at += (b as Buffer & NativeWrites).utf8Write(value, at)
    const size = at - p - head
    // A message that quotes a long name must not fail the whole response.
    if (size > STRING_BYTES_MAX && /(errorMessage|statusDetail)$/i.test(field))
      return this.#text(`${value.slice(0, MESSAGE_LENGTH_KEPT)}…`, p, field, compact)
    if (size > STRING_BYTES_MAX)
      throw new OdradekError(
        'ENCODE',
        `${field} is a string of ${size} bytes, at most ${STRING_BYTES_MAX} fit; shorten it`
      )
    if (!compact) {
      b[p] = size >> 8
      b[p + 1] = size
      return at
    }
    const needed = size < 127 ? 1 : size < 16383 ? 2 : 3
    if (needed !== head) {
      b.copyWithin(p + needed, p + head, at)
      at += needed - head
    }
    this.uvarintAt(size + 1, p)
    return at
  }

  bytes(value: Bytes, p: number): number {
    p = this.#room(p, 4)
    return this.#content(value, this.b.writeInt32BE(bytesLength(value), p))
  }

  compactBytes(value: Bytes, p: number): number {
    p = this.#room(p, 5)
    return this.#content(value, this.uvarintAt(bytesLength(value) + 1, p))
  }

  #room(p: number, size: number): number {
    if (p + size <= this.b.length) return p
    this.grow(p, size)
    return this.p
  }

  #content(value: Bytes, p: number): number {
    if (Array.isArray(value)) {
      for (const part of value)
        p = part instanceof Uint8Array ? this.#content(part as Buffer, p) : this.#external(part, p)
      return p
    }
    const part = value as Buffer
    if (this.#passThrough && this.#copyDepth === 0 && part.length >= PASS_THROUGH_MIN) return this.#pass(part, p)
    p = this.#room(p, part.length)
    part.copy(this.b, p)
    return p + part.length
  }

  #external(part: ExternalBytes, p: number): number {
    if (!this.#passThrough || this.#copyDepth > 0)
      throw new AssertionError('external bytes cannot be copied into a message')
    return this.#pass(part as Buffer, p)
  }

  #pass(part: Buffer, p: number): number {
    if (this.#chunks === NO_CHUNKS) this.#chunks = []
    if (p > this.#start) this.#chunks.push(this.b.subarray(this.#start, p))
    this.#chunks.push(part)
    this.#chunkedBytes += p - this.#start + part.length
    this.#start = p
    return p
  }

  /** Returns a position that stays valid when the buffer grows, but not when bytes are passed on. */
  mark(p: number): number {
    return p - this.#start
  }

  /** The bytes after `mark` as Latin-1 text, which takes a fraction of a Buffer's memory. */
  since(mark: number, p: number): string {
    return this.b.toString('latin1', this.#start + mark, p)
  }

  /** Writes a result of `since` again. */
  repeat(bytes: string, p: number): number {
    p = this.#room(p, bytes.length)
    return p + this.b.write(bytes, p, 'latin1')
  }

  /** Begins a tagged field after its tag; returns a mark for `endTag`. */
  beginTag(p: number): number {
    this.#copyDepth++
    const mark = this.mark(p)
    this.p = this.#room(p, 1) + 1
    return mark
  }

  endTag(mark: number, p: number): number {
    this.#copyDepth--
    const size = p - this.#start - mark - 1
    if (size > 127) {
      const width = size < 0x4000 ? 2 : size < 0x200000 ? 3 : size < 0x10000000 ? 4 : 5
      p = this.#room(p, width)
      const from = this.#start + mark + 1
      this.b.copyWithin(from + width - 1, from, p)
      p += width - 1
    }
    this.uvarintAt(size, this.#start + mark)
    return p
  }

  /** Writes the unknown fields from `index` on whose tag is below `limit`; returns the index of the next one. */
  unknownTags(fields: readonly UnknownTaggedField[], index: number, limit: number, p: number): number {
    for (; index < fields.length && fields[index].tag < limit; index++) {
      p = this.uvarintAt(fields[index].tag, this.#room(p, 10))
      p = this.uvarintAt(fields[index].data.length, p)
      this.#copyDepth++
      p = this.#content(fields[index].data, p)
      this.#copyDepth--
    }
    this.p = p
    return index
  }
}

export function bytesLength(value: Bytes): number {
  if (!Array.isArray(value)) return (value as Buffer).length
  let size = 0
  for (const part of value as readonly Buffer[]) size += part.length
  return size
}

function putInt64(b: Buffer, p: number, value: number, field: string): void {
  let high: number
  let low: number
  if (Number.isSafeInteger(value)) {
    high = Math.floor(value / 4294967296)
    low = value - high * 4294967296
  } else if (value === LONG_MAX) {
    high = 0x7fffffff
    low = 0xffffffff
  } else if (value === LONG_MIN) {
    high = -0x80000000
    low = 0
  } else outOfRange(field, value)
  b[p] = high >> 24
  b[p + 1] = high >> 16
  b[p + 2] = high >> 8
  b[p + 3] = high
  b[p + 4] = low >>> 24
  b[p + 5] = low >>> 16
  b[p + 6] = low >>> 8
  b[p + 7] = low
}

/** The counterpart of `nearest64`. */
function putNearest64(b: Buffer, p: number, value: number, field: string): void {
  if (Math.abs(value) > Number.MAX_SAFE_INTEGER && Math.abs(value) < LONG_MAX && Number.isInteger(value))
    b.writeBigInt64BE(BigInt(value), p)
  else putInt64(b, p, value, field)
}

function putBigInt64(b: Buffer, p: number, value: bigint): void {
  b.writeBigInt64BE(value, p)
}

function putUuid(b: Buffer, p: number, value: string, field: string): void {
  if (!encodeUuid(b, p, value)) outOfRange(field, value)
}

function outOfRange(field: string, value: unknown): never {
  throw new AssertionError(`${field} cannot hold ${String(value)}`)
}

function nullValue(field: string, version: number): never {
  throw new OdradekError('UNSUPPORTED_VERSION', `${field} cannot be null in version ${version}`)
}

function unsupported(field: string, version: number): never {
  throw new OdradekError('UNSUPPORTED_VERSION', `${field} is set and version ${version} has no such field`)
}

function sortedTags(fields: readonly UnknownTaggedField[]): readonly UnknownTaggedField[] {
  for (let i = 1; i < fields.length; i++) {
    if (fields[i].tag <= fields[i - 1].tag) return [...fields].sort((a, b) => a.tag - b.tag)
  }
  return fields
}

/** The helpers by the names that compiled encoders use. */
export const encodeSupport = {
  EMPTY: Buffer.alloc(0),
  byteLengthOf: bytesLength,
  putInt64,
  putBigInt64,
  putNearest64,
  putUuid,
  outOfRange,
  nullValue,
  unsupported,
  sortedTags
}
