// A reference-counted pool for the memory of evicted chunks. Allocating a new MiB costs more in page faults and garbage
// collection than reading it. The cache and each unsent response hold a reference. A chunk that is never released is
// garbage collected.

const STEP_BYTES = 256 * 1024
const REUSED_BYTES_MIN = 1024 * 1024
const UNUSED_MAX = 8

export class ChunkMemory {
  readonly #holders = new WeakMap<ArrayBufferLike, number>()
  #unused: ArrayBufferLike[] = []

  /** The cache is the first holder. */
  readonly allocate = (length: number): Buffer => {
    if (length < REUSED_BYTES_MIN) return Buffer.allocUnsafe(length)
    const size = Math.ceil(length / STEP_BYTES) * STEP_BYTES
    const index = this.#unused.findIndex(({ byteLength }) => byteLength === size)
    const memory = index < 0 ? Buffer.allocUnsafeSlow(size).buffer : this.#unused.splice(index, 1)[0]
    this.#holders.set(memory, 1)
    return Buffer.from(memory, 0, length)
  }

  /** Adds a reference, and returns an idempotent function that releases it. */
  hold(bytes: Buffer): (() => void) | undefined {
    const holders = this.#holders.get(bytes.buffer)
    if (holders === undefined) return undefined
    this.#holders.set(bytes.buffer, holders + 1)
    let isHeld = true
    return () => {
      if (isHeld) this.release(bytes)
      isHeld = false
    }
  }

  release({ buffer }: Buffer): void {
    const holders = this.#holders.get(buffer)
    if (holders === undefined) return
    this.#holders.set(buffer, holders - 1)
    if (holders === 1) this.#unused = [buffer, ...this.#unused].slice(0, UNUSED_MAX)
  }

  clear(): void {
    this.#unused = []
  }
}
