// The compressed bytes of an archive, for a decoder that takes them in pieces of its own size.

/** The archive is cut off, damaged, or uses a part of its format that is not read. */
export class ArchiveError extends Error {}

export function check(isRight: boolean, problem = 'invalid data'): asserts isRight {
  if (!isRight) throw new ArchiveError(problem)
}

export class Input {
  readonly #chunks: AsyncIterator<Buffer>
  #bytes: Buffer = Buffer.alloc(0)
  /** The number of bytes that have been taken. */
  position = 0

  constructor(chunks: AsyncIterable<Buffer>) {
    this.#chunks = chunks[Symbol.asyncIterator]()
  }

  /** Has fewer bytes only at the end of the archive. */
  async peek(length: number): Promise<Buffer> {
    const parts = [this.#bytes]
    for (let known = this.#bytes.length; known < length; ) {
      const { done, value } = await this.#chunks.next()
      if (done) break
      parts.push(value)
      known += value.length
    }
    if (parts.length > 1) this.#bytes = Buffer.concat(parts)
    return this.#bytes.subarray(0, length)
  }

  async take(length: number): Promise<Buffer> {
    const bytes = await this.peek(length)
    check(bytes.length === length, 'unexpected end of file')
    this.#bytes = this.#bytes.subarray(length)
    this.position += length
    return bytes
  }

  async takeByte(): Promise<number> {
    return (await this.take(1))[0]
  }

  async isAtEnd(): Promise<boolean> {
    return (await this.peek(1)).length === 0
  }
}
