// Consecutive big-endian fields, for the small formats that Kafka's Java code writes without a message schema:
// assignments of kafkajs and Connect, records of MirrorMaker. Text has an int16 length, bytes an int32 length.

export class FieldWriter {
  readonly #parts: Buffer[] = []

  int16(value: number): this {
    return this.#fixed(2, (bytes) => bytes.writeInt16BE(value))
  }

  int32(value: number): this {
    return this.#fixed(4, (bytes) => bytes.writeInt32BE(value))
  }

  int64(value: number): this {
    return this.#fixed(8, (bytes) => bytes.writeBigInt64BE(BigInt(value)))
  }

  text(value: string): this {
    const bytes = Buffer.from(value)
    this.int16(bytes.length).#parts.push(bytes)
    return this
  }

  bytes(value: Buffer | null): this {
    this.int32(value === null ? -1 : value.length)
    if (value !== null) this.#parts.push(value)
    return this
  }

  end(): Buffer {
    return Buffer.concat(this.#parts)
  }

  #fixed(size: number, write: (bytes: Buffer) => void): this {
    const bytes = Buffer.alloc(size)
    write(bytes)
    this.#parts.push(bytes)
    return this
  }
}

/** Throws a RangeError where the bytes end too soon, before anything is allocated for them. */
export class FieldReader {
  readonly #bytes: Buffer
  #at = 0

  constructor(bytes: Buffer) {
    this.#bytes = bytes
  }

  /** Older versions of a format leave out its last fields. */
  get isAtEnd(): boolean {
    return this.#at >= this.#bytes.length
  }

  int16(): number {
    return this.take(2).readInt16BE()
  }

  int32(): number {
    return this.take(4).readInt32BE()
  }

  int64(): number {
    return Number(this.take(8).readBigInt64BE())
  }

  text(): string {
    return this.take(this.int16()).toString()
  }

  /** A null list is empty. */
  list<T>(item: () => T): T[] {
    const length = this.int32()
    if (length > this.#bytes.length) throw new RangeError(`a list of ${length} items in ${this.#bytes.length} bytes`)
    return Array.from({ length: Math.max(0, length) }, item)
  }

  take(size: number): Buffer {
    if (size < 0 || this.#at + size > this.#bytes.length)
      throw new RangeError(`${size} bytes are missing at ${this.#at}`)
    this.#at += size
    return this.#bytes.subarray(this.#at - size, this.#at)
  }
}
