// Reused buffers: a new MiB costs more in page faults than its copy, and garbage outside of V8's heap triggers collections. The holder of
// a buffer calls `release` at most once, when nothing refers to it any more, including sockets. A buffer that is never released is
// collected as garbage. Sizes are powers of two; `keepBytes` limits the unused buffers.

const SMALLEST = 16 * 1024

export class BufferPool {
  readonly #keepBytes: number
  readonly #largestBytes: number
  readonly #free = new Map<number, Buffer[]>()
  #freeBytes = 0

  constructor(keepBytes: number, largestBytes = 4 * 1024 * 1024) {
    this.#keepBytes = keepBytes
    this.#largestBytes = largestBytes
  }

  /** A buffer of at least `size` bytes with unknown content, alone in its ArrayBuffer. */
  take(size: number): Buffer {
    if (size > this.#largestBytes) return Buffer.allocUnsafeSlow(size)
    let length = SMALLEST
    while (length < size) length *= 2
    const buffer = this.#free.get(length)?.pop()
    if (buffer === undefined) return Buffer.allocUnsafeSlow(length)
    this.#freeBytes -= length
    return buffer
  }

  /** Takes back a buffer from `take`, or any view of it. */
  release(view: Buffer): void {
    const { byteLength: length } = view.buffer
    if (length > this.#largestBytes || !this.#makeRoom(length)) return
    const buffer = view.length === length ? view : Buffer.from(view.buffer as ArrayBuffer)
    let list = this.#free.get(length)
    if (list === undefined) {
      list = []
      this.#free.set(length, list)
    }
    list.push(buffer)
    this.#freeBytes += length
  }

  /** Buffers of other sizes give way, because those of an earlier load would otherwise fill the pool for good. */
  #makeRoom(length: number): boolean {
    if (length > this.#keepBytes) return false
    for (const [size, list] of this.#free) {
      while (size !== length && this.#freeBytes + length > this.#keepBytes && list.pop() !== undefined) this.#freeBytes -= size
    }
    return this.#freeBytes + length <= this.#keepBytes
  }
}
