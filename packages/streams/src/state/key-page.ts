// One page of an in-memory store: a hash map of the values, plus the sorted keys in chunks that are short enough for
// fast inserts. Keys are sorted lazily, on the first iteration, because most stores are never iterated.
import { lowerBound } from './bytes.ts'

/** The size of a chunk, and the number of keys that an iteration copies at once. */
const CHUNK_KEYS = 512
const STEP_KEYS = 64

export class KeyPage<V> {
  readonly #values = new Map<string, V>()
  /** Undefined until the page is iterated. */
  #chunks: string[][] | undefined
  /** The keys that were added since `#chunks` was last completed. */
  readonly #unsorted = new Set<string>()

  get size(): number {
    return this.#values.size
  }

  get(key: string): V | undefined {
    return this.#values.get(key)
  }

  /** Returns true if the key is new. */
  set(key: string, value: V): boolean {
    const { size } = this.#values
    if (this.#values.set(key, value).size === size) return false
    if (this.#chunks !== undefined) this.#unsorted.add(key)
    return true
  }

  delete(key: string): boolean {
    if (!this.#values.delete(key)) return false
    const chunks = this.#chunks
    if (chunks === undefined || this.#unsorted.delete(key)) return true
    const at = findChunk(chunks, key)
    chunks[at].splice(lowerBound(chunks[at], key), 1)
    if (chunks[at].length === 0) chunks.splice(at, 1)
    return true
  }

  /** Returns the keys unsorted. */
  keys(): IterableIterator<string> {
    return this.#values.keys()
  }

  /** The next keys from `bound` on. */
  after(bound: string): string[] {
    const chunks = this.#sort()
    for (let at = findChunk(chunks, bound); at < chunks.length; at++) {
      const start = lowerBound(chunks[at], bound)
      if (start < chunks[at].length) return chunks[at].slice(start, start + STEP_KEYS)
    }
    return []
  }

  /** The next keys below `bound`, the highest first. */
  before(bound: string | undefined): string[] {
    const chunks = this.#sort()
    for (let at = bound === undefined ? chunks.length - 1 : findChunk(chunks, bound); at >= 0; at--) {
      const chunk = chunks[at] ?? []
      const end = bound === undefined ? chunk.length : lowerBound(chunk, bound)
      if (end > 0) return chunk.slice(Math.max(0, end - STEP_KEYS), end).reverse()
    }
    return []
  }

  /** The median of a sample of the keys. Its error also keeps the pages of a store from filling up simultaneously. */
  estimateMedian(sampleSize: number): string {
    const keys = [...this.#values.keys()]
    const sample = Array.from({ length: sampleSize }, (_, at) => keys[Math.floor((at * keys.length) / sampleSize)])
    return sample.sort()[sampleSize >> 1]
  }

  /** Moves the keys from `start` on to a new page. */
  splitAt(start: string): KeyPage<V> {
    const upper = new KeyPage<V>()
    this.#values.forEach((value, key) => {
      if (key < start) return
      upper.#values.set(key, value)
      this.#values.delete(key)
    })
    this.#chunks = undefined
    this.#unsorted.clear()
    return upper
  }

  #sort(): string[][] {
    const unsorted = this.#unsorted
    if (this.#chunks !== undefined && unsorted.size === 0) return this.#chunks
    // With many new keys, all keys are sorted again. A few new keys are inserted into their chunks.
    if (this.#chunks === undefined || (unsorted.size > this.#values.size / 2 && unsorted.size > CHUNK_KEYS)) {
      const keys = [...this.#values.keys()].sort()
      this.#chunks = []
      for (let at = 0; at < keys.length; at += CHUNK_KEYS / 2) this.#chunks.push(keys.slice(at, at + CHUNK_KEYS / 2))
    } else {
      for (const key of unsorted) insert(this.#chunks, key)
    }
    unsorted.clear()
    return this.#chunks
  }
}

function insert(chunks: string[][], key: string): void {
  const at = findChunk(chunks, key)
  const chunk = chunks[at]
  if (chunk === undefined) {
    chunks.push([key])
    return
  }
  chunk.splice(lowerBound(chunk, key), 0, key)
  if (chunk.length > CHUNK_KEYS) chunks.splice(at + 1, 0, chunk.splice(CHUNK_KEYS / 2))
}

/** The last chunk that begins at or before `key`, or the first one. */
function findChunk(chunks: readonly string[][], key: string): number {
  let low = 0
  let high = chunks.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (chunks[middle][0] <= key) low = middle + 1
    else high = middle
  }
  return Math.max(0, low - 1)
}
