/**
 * The interface of decompressors: the reader provides space and the source fills it. A source keeps at most one window
 * of its format. Its memory depends on the compressed data, never on a claimed size.
 */
export interface ByteSource {
  /**
   * Writes up to `length` bytes into `target` at `offset` and returns how many; 0 only at the end. Throws {@link
   * RecordDecodeError}.
   */
  read(target: Buffer, offset: number, length: number): number
  /** Releases native memory. Can be called twice. */
  close(): void
}

/** Returns bytes that are already in memory. */
export class BufferSource implements ByteSource {
  readonly #bytes: Buffer
  #position = 0

  constructor(bytes: Buffer) {
    this.#bytes = bytes
  }

  read(target: Buffer, offset: number, length: number): number {
    const copied = this.#bytes.copy(
      target,
      offset,
      this.#position,
      Math.min(this.#position + length, this.#bytes.length)
    )
    this.#position += copied
    return copied
  }

  close(): void {}
}
