// The primitives of Avro's binary encoding, for code that maps bytes directly to its own value types.

/** Limits zero-byte items, such as empty records, whose memory is not bounded by the size of the input. */
const EMPTY_ITEMS_MAX = 100_000
const SAFE_BYTES = 7

export class AvroInput {
  readonly #bytes: Buffer
  readonly #Failure: new (
    message: string
  ) => Error
  #at = 0
  #itemsLeft: number

  constructor(bytes: Buffer, Failure: new (message: string) => Error = Error) {
    this.#bytes = bytes
    this.#Failure = Failure
    this.#itemsLeft = bytes.length + EMPTY_ITEMS_MAX
  }

  get isAtEnd(): boolean {
    return this.#at === this.#bytes.length
  }

  choice<T>(choices: readonly T[]): T {
    const index = Number(this.long())
    if (choices[index] === undefined)
      throw new this.#Failure(`Avro data has the index ${index} in ${choices.length} choices`)
    return choices[index]
  }

  items<T>(read: () => T): T[] {
    const items: T[] = []
    for (let count = Number(this.long()); count !== 0; count = Number(this.long())) {
      // A negative count is followed by the size of its block.
      if (count < 0) this.long()
      this.#itemsLeft -= Math.abs(count)
      if (this.#itemsLeft < 0) throw new this.#Failure('Avro data has more items than bytes')
      for (let left = Math.abs(count); left > 0; left--) items.push(read())
    }
    return items
  }

  /** Without `size`, reads a length prefix first. */
  take(size = Number(this.long())): Buffer {
    if (!(size >= 0 && this.#at + size <= this.#bytes.length)) throw new this.#Failure('Avro data ends too early')
    this.#at += size
    return this.#bytes.subarray(this.#at - size, this.#at)
  }

  /** Returns a number if the value fits exactly, and otherwise a bigint. */
  long(): number | bigint {
    let end = this.#at
    while (this.#bytes[end] >= 0x80 && end - this.#at < 9) end++
    const bytes = this.take(end - this.#at + 1)
    if (bytes.length > SAFE_BYTES) {
      const zigzag = bytes.reduceRight((sum, byte) => (sum << 7n) | BigInt(byte & 0x7f), 0n)
      const value = BigInt.asIntN(64, (zigzag >> 1n) ^ -(zigzag & 1n))
      return Number.isSafeInteger(Number(value)) ? Number(value) : value
    }
    const zigzag = bytes.reduceRight((sum, byte) => sum * 128 + (byte & 0x7f), 0)
    return zigzag % 2 === 0 ? zigzag / 2 : -(zigzag + 1) / 2
  }
}

export function encodeLong(value: number | bigint): Buffer {
  const bytes: number[] = []
  let zigzag = (BigInt(value) << 1n) ^ (BigInt(value) >> 63n)
  for (; zigzag >= 0x80n; zigzag >>= 7n) bytes.push(Number(zigzag & 0x7fn) | 0x80)
  return Buffer.from([...bytes, Number(zigzag)])
}

export function encodeFloat(value: number, kind: string): Buffer {
  const bytes = Buffer.allocUnsafe(kind === 'float' ? 4 : 8)
  bytes[kind === 'float' ? 'writeFloatLE' : 'writeDoubleLE'](value)
  return bytes
}

export const encodeSized = (bytes: Uint8Array): Buffer => Buffer.concat([encodeLong(bytes.length), bytes])

/** An array or a map of encoded items. */
export const encodeItems = (items: readonly Uint8Array[]): Buffer =>
  items.length === 0 ? encodeLong(0) : Buffer.concat([encodeLong(items.length), ...items, encodeLong(0)])
