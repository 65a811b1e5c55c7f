// A buffer pool. Allocating 1 MiB costs more in page faults than copying it, and off-heap garbage triggers V8
// collections. The holder of a buffer calls `release` at most once, when nothing references the buffer any more,
// including sockets. A buffer that is never released is garbage collected. `keepBytes` limits the idle buffers, and
// `trim` frees them after the load drops.

const SMALLEST = 16 * 1024
/** A response may hold thousands of buffers below this size, so their size classes are finer. Larger classes double. */
const FINE_STEPS_BELOW = 128 * 1024
/** Pooled memory that is unused for this long is freed. A job that runs every five minutes still finds its buffers. */
export const UNUSED_MEMORY_MS = 330_000

/** The unused buffers of one size. The last one is taken first, so those at the start have waited longest. */
interface FreeList {
  readonly buffers: Buffer[]
  /** The times at which `trim` first saw the buffers; the newest ones have none yet. */
  readonly sinceMs: number[]
}

function pooledLength(size: number): number {
  let length = SMALLEST
  while (length < size) length *= 2
  if (length === SMALLEST || length > FINE_STEPS_BELOW) return length

  const step = length / 8
  return Math.ceil(size / step) * step
}

export class BufferPool {
  readonly #keepBytes: number
  readonly #largestBytes: number
  readonly #free = new Map<number, FreeList>()
  #freeBytes = 0

  constructor(keepBytes: number, largestBytes = 4 * 1024 * 1024) {
    this.#keepBytes = keepBytes
    this.#largestBytes = largestBytes
  }

  /** A buffer of at least `size` bytes with unknown content, alone in its ArrayBuffer. */
  take(size: number): Buffer {
    if (size > this.#largestBytes) return Buffer.allocUnsafeSlow(size)
    const length = pooledLength(size)
    return this.#pop(this.#free.get(length)) ?? Buffer.allocUnsafeSlow(length)
  }

  /** Takes back a buffer from `take`, or any view of it. */
  release(view: Buffer): void {
    const { byteLength: length } = view.buffer
    if (length > this.#largestBytes || !this.#makeRoom(length)) return
    const buffer = view.length === length ? view : Buffer.from(view.buffer as ArrayBuffer)
    let list = this.#free.get(length)
    if (list === undefined) {
      list = { buffers: [], sinceMs: [] }
      this.#free.set(length, list)
    }
    list.buffers.push(buffer)
    this.#freeBytes += length
  }

  /**
   * Frees the buffers that have been unused for {@link UNUSED_MEMORY_MS}. The owner calls this from an existing timer.
   */
  trim(nowMs: number): void {
    for (const [size, { buffers, sinceMs }] of this.#free) {
      while (sinceMs.length < buffers.length) sinceMs.push(nowMs)
      const count = sinceMs.findLastIndex((ms) => nowMs - ms >= UNUSED_MEMORY_MS) + 1
      buffers.splice(0, count)
      sinceMs.splice(0, count)
      this.#freeBytes -= count * size
    }
  }

  /** Drops all unused buffers. */
  clear(): void {
    this.#free.clear()
    this.#freeBytes = 0
  }

  #pop(list: FreeList | undefined): Buffer | undefined {
    const buffer = list?.buffers.pop()
    if (list === undefined || buffer === undefined) return undefined
    if (list.sinceMs.length > list.buffers.length) list.sinceMs.pop()
    this.#freeBytes -= buffer.length
    return buffer
  }

  /**
   * Evicts buffers of other sizes, because the buffers of an earlier workload would otherwise fill the pool forever.
   */
  #makeRoom(length: number): boolean {
    if (length > this.#keepBytes) return false
    for (const [size, list] of this.#free) {
      while (size !== length && this.#freeBytes + length > this.#keepBytes && list.buffers.length > 0) this.#pop(list)
    }
    return this.#freeBytes + length <= this.#keepBytes
  }
}
