// One page of an in-memory store: a hash table of the values, plus the sorted keys in chunks that are short enough for
// fast inserts. Keys are sorted lazily, on the first iteration, because most stores are never iterated.
import { lowerBound } from './bytes.ts'
import { KeyTable } from './key-table.ts'

/** The size of a chunk, and the number of keys that an iteration copies at once. */
const CHUNK_KEYS = 512
const STEP_KEYS = 64

export class KeyPage<V> {
  #values = new KeyTable<V>()
  /** Undefined until the page is iterated. */
  #chunks: string[][] | undefined
  /** The keys that were added since `#chunks` was last completed. Some may be repeated or deleted. */
  #unsorted: string[] = []

  get size(): number {
    return this.#values.size
  }

  get(key: string): V | undefined {
    return this.#values.get(key)
  }

  /** Returns true if the key is new. */
  set(key: string, value: V): boolean {
    if (!this.#values.set(key, value)) return false
    if (this.#chunks === undefined) return true
    // With many new keys, all keys are sorted again. A few new keys are inserted into their chunks.
    const count = this.#unsorted.push(key)
    if (count > CHUNK_KEYS && count > this.size / 2) this.#forgetOrder()
    return true
  }

  delete(key: string): boolean {
    if (!this.#values.delete(key)) return false
    const chunks = this.#chunks
    if (chunks === undefined || chunks.length === 0) return true
    const at = findChunk(chunks, key)
    const position = lowerBound(chunks[at], key)
    if (chunks[at][position] === key) chunks[at].splice(position, 1)
    if (chunks[at].length === 0) chunks.splice(at, 1)
    return true
  }

  /** Returns the keys unsorted. */
  keys(): readonly string[] {
    return this.#values.keys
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
    const { keys } = this.#values
    const sample = Array.from({ length: sampleSize }, (_, at) => keys[Math.floor((at * keys.length) / sampleSize)])
    return sample.sort()[sampleSize >> 1]
  }

  /** Moves the keys from `start` on to a new page. */
  splitAt(start: string): KeyPage<V> {
    const page = new KeyPage<V>()
    const [lower, upper] = this.#values.splitAt(start)
    this.#values = lower
    page.#values = upper
    this.#forgetOrder()
    return page
  }

  #forgetOrder(): void {
    this.#chunks = undefined
    this.#unsorted = []
  }

  #sort(): string[][] {
    if (this.#chunks === undefined) {
      const keys = this.#values.keys.toSorted()
      this.#chunks = []
      for (let at = 0; at < keys.length; at += CHUNK_KEYS / 2) this.#chunks.push(keys.slice(at, at + CHUNK_KEYS / 2))
    } else if (this.#unsorted.length > 0) {
      for (const key of this.#unsorted) {
        if (this.#values.get(key) !== undefined) insert(this.#chunks, key)
      }
      this.#unsorted = []
    }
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
  const position = lowerBound(chunk, key)
  if (chunk[position] !== key) chunk.splice(position, 0, key)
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
