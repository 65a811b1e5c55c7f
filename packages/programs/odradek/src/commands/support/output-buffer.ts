// Collects the pieces of many records for one write, so that each piece is copied only once. Bytes that were taken are
// never overwritten, because a pipe may still be writing them.

const SPARE_BYTES = 256 * 1024

export class OutputBuffer {
  #bytes = Buffer.alloc(0)
  #start = 0
  #end = 0

  /** The number of bytes that have not been taken. */
  get length(): number {
    return this.#end - this.#start
  }

  add(piece: string | Buffer): void {
    const size = typeof piece === 'string' ? Buffer.byteLength(piece) : piece.length
    if (this.#end + size > this.#bytes.length) this.#makeRoom(size)

    if (typeof piece === 'string') this.#bytes.write(piece, this.#end)
    else this.#bytes.set(piece, this.#end)
    this.#end += size
  }

  take(): Buffer {
    const taken = this.#bytes.subarray(this.#start, this.#end)
    this.#start = this.#end
    return taken
  }

  #makeRoom(size: number): void {
    const pending = this.take()
    this.#bytes = Buffer.allocUnsafe(pending.length + size + SPARE_BYTES)
    this.#bytes.set(pending)
    this.#start = 0
    this.#end = pending.length
  }
}
