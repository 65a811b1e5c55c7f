// Jute, ZooKeeper's wire encoding. Numbers are big-endian. Strings, buffers and lists are prefixed with an int32
// length, which is -1 for null. An int64 is read as a number and loses precision beyond 2^53, but no id or zxid of this
// server is that large.
import { DecodeError } from '@odradek/base'

const HIGH = 2 ** 32
const SLAB_BYTES = 64 * 1024

export class JuteReader {
  readonly #bytes: Buffer
  #position: number

  constructor(bytes: Buffer, position = 0) {
    this.#bytes = bytes
    this.#position = position
  }

  get remaining(): number {
    return this.#bytes.length - this.#position
  }

  int32(): number {
    return this.#bytes.readInt32BE(this.#skip(4))
  }

  int64(): number {
    const at = this.#skip(8)
    return this.#bytes.readInt32BE(at) * HIGH + this.#bytes.readUInt32BE(at + 4)
  }

  /** For the session ids of Apache ZooKeeper, which exceed 2^53. */
  exactInt64(): bigint {
    return this.#bytes.readBigInt64BE(this.#skip(8))
  }

  bool(): boolean {
    return this.#bytes[this.#skip(1)] !== 0
  }

  /** A view of the given bytes, not a copy. */
  buffer(): Buffer | null {
    const length = this.int32()
    if (length === -1) return null
    const at = this.#skip(length)
    return this.#bytes.subarray(at, at + length)
  }

  text(): string | null {
    const length = this.int32()
    if (length === -1) return null
    const at = this.#skip(length)
    return this.#bytes.toString('utf8', at, at + length)
  }

  /** A missing string is read as an empty one. */
  path(): string {
    return this.text() ?? ''
  }

  /**
   * A null list is read as empty. Each item has at least four bytes, so a bogus length is rejected before anything is
   * allocated.
   */
  list<T>(read: (reader: JuteReader) => T): T[] {
    const length = this.int32()
    if (length === -1) return []
    if (length < 0 || length * 4 > this.remaining)
      throw new DecodeError(`a list of ${length} items in ${this.remaining} bytes`)
    const items: T[] = []
    for (let index = 0; index < length; index++) items.push(read(this))
    return items
  }

  #skip(length: number): number {
    const at = this.#position
    if (length < 0 || length > this.#bytes.length - at)
      throw new DecodeError(`${length} bytes are announced, ${this.remaining} are there`)
    this.#position = at + length
    return at
  }
}

/**
 * Writes consecutive messages into a slab, from which `take` and `frame` return them. Returned bytes are never
 * modified, because a full slab is replaced instead of reused.
 */
export class JuteWriter {
  #slab: Buffer = Buffer.allocUnsafeSlow(SLAB_BYTES)
  #start = 0
  #end = 0

  /** Bytes of the message so far. */
  get length(): number {
    return this.#end - this.#start
  }

  int32(value: number): this {
    const at = this.#room(4)
    this.#slab.writeInt32BE(value, at)
    return this
  }

  int64(value: number): this {
    const at = this.#room(8)
    this.#slab.writeInt32BE(Math.floor(value / HIGH), at)
    this.#slab.writeUInt32BE(value >>> 0, at + 4)
    return this
  }

  bool(value: boolean): this {
    const at = this.#room(1)
    this.#slab[at] = value ? 1 : 0
    return this
  }

  buffer(value: Buffer | null): this {
    if (value === null) return this.int32(-1)
    this.int32(value.length)
    const at = this.#room(value.length)
    value.copy(this.#slab, at)
    return this
  }

  text(value: string | null): this {
    if (value === null) return this.int32(-1)
    const length = Buffer.byteLength(value)
    this.int32(length)
    const at = this.#room(length)
    this.#slab.write(value, at, 'utf8')
    return this
  }

  list<T>(items: readonly T[], write: (item: T, writer: JuteWriter) => void): this {
    this.int32(items.length)
    for (const item of items) write(item, this)
    return this
  }

  /** Starts a message with a length prefix, which `frame` fills in. */
  beginFrame(): this {
    return this.int32(0)
  }

  frame(): Buffer {
    this.#slab.writeInt32BE(this.length - 4, this.#start)
    return this.take()
  }

  take(): Buffer {
    const bytes = this.#slab.subarray(this.#start, this.#end)
    this.#start = this.#end
    return bytes
  }

  /** Discards the current partial message. */
  drop(): void {
    this.#end = this.#start
  }

  /** Makes room for `bytes` and returns their position. May replace the slab: read `#slab` afterwards. */
  #room(bytes: number): number {
    const at = this.#end
    if (at + bytes <= this.#slab.length) {
      this.#end = at + bytes
      return at
    }
    const { length } = this
    const slab = Buffer.allocUnsafeSlow(Math.max(SLAB_BYTES, (length + bytes) * 2))
    this.#slab.copy(slab, 0, this.#start, at)
    this.#slab = slab
    this.#start = 0
    this.#end = length + bytes
    return length
  }
}
