// The storage interface of all stores, a sorted map of bytes, and its in-memory implementation. disk-bytes.ts
// implements it on disk.
import { compareText } from '@odradek/base'
import { fromLatin1, toLatin1 } from './bytes.ts'

export interface Range {
  /** Inclusive. */
  readonly from?: string
  /** Exclusive. */
  readonly to?: string
  readonly reverse?: boolean
}

export type Entry = [key: string, value: Buffer]

export interface SortedBytes {
  get(key: string): Buffer | undefined
  set(key: string, value: Buffer): void
  delete(key: string): void
  /**
   * Like `set`, but avoids creating a string for the key. If `timestamp` is given, it is prepended to the value.
   * Returns false if the caller has to use `set` instead.
   */
  restore?(key: Buffer, value: Buffer, timestamp: number | undefined): boolean
  /** Writes are allowed during the iteration. */
  entries(range?: Range): IterableIterator<[key: string, value: Buffer]>
  readonly size: number
  /** True during a bulk load. Reads then miss the restored changes, so nothing may be deleted based on a read. */
  readonly isStaged?: boolean
  close(): void
}

/** The size of a chunk, and the number of keys that an iteration copies at once. */
const CHUNK_KEYS = 512
const STEP_KEYS = 64
/**
 * An ordered map sorts its new keys when there are this many, so that no single iteration has to sort a large backlog.
 */
const UNSORTED_KEYS_MAX = 16_384
/** The size of the slabs from which small buffers are taken. */
const SHARED_BYTES_MAX = 65_536
/** Shorter values are kept as strings: a buffer needs about 100 bytes more, and keeps its whole slab in memory. */
const TEXT_BYTES_MAX = 4096

/**
 * A hash map of the values, plus the sorted keys in chunks that are short enough for fast inserts. Keys are sorted
 * lazily, on the first iteration.
 */
export class MemoryBytes implements SortedBytes {
  #values = new Map<string, Buffer | string>()
  #chunks: string[][] = []
  /** Keys that are not in a chunk yet. */
  #unsorted = new Set<string>()
  /** Most stores are never iterated, and need no order. */
  #isOrdered = false
  readonly #isUnbounded: boolean

  /**
   * Set `isUnbounded` if the map may grow too large to be sorted in one step. It then maintains its key order even
   * before the first iteration.
   */
  constructor({ isUnbounded = false } = {}) {
    this.#isUnbounded = isUnbounded
  }

  get size(): number {
    return this.#values.size
  }

  get(key: string): Buffer | undefined {
    const value = this.#values.get(key)
    return typeof value === 'string' ? fromLatin1(value) : value
  }

  valueLength(key: string): number | undefined {
    return this.#values.get(key)?.length
  }

  set(key: string, value: Buffer): void {
    if (this.#isOrdered && !this.#values.has(key)) this.#unsorted.add(key)
    this.#values.set(key, value.length < TEXT_BYTES_MAX ? toLatin1(value) : ownBytes(value))
    const unsortedCount = this.#isUnbounded && !this.#isOrdered ? this.#values.size : this.#unsorted.size
    if (unsortedCount >= UNSORTED_KEYS_MAX) this.#sort()
  }

  delete(key: string): void {
    if (!this.#values.delete(key) || !this.#isOrdered || this.#unsorted.delete(key)) return
    const at = this.#findChunk(key)
    const chunk = this.#chunks[at]
    chunk.splice(lowerBound(chunk, key), 1)
    if (chunk.length === 0) this.#chunks.splice(at, 1)
  }

  *entries({ from = '', to, reverse = false }: Range = {}): IterableIterator<[string, Buffer]> {
    let bound: string | undefined = reverse ? to : from
    for (;;) {
      const keys = reverse ? this.#before(bound) : this.#after(bound as string)
      if (keys.length === 0) return
      for (const key of keys) {
        if (reverse ? key < from : to !== undefined && key >= to) return
        const value = this.get(key)
        if (value !== undefined) yield [key, value]
      }
      const last = keys[keys.length - 1]
      bound = reverse ? last : `${last}\0`
    }
  }

  /** Returns the keys unsorted. */
  keys(): IterableIterator<string> {
    return this.#values.keys()
  }

  /** Moves all entries to an empty map without copying them, and returns that map. */
  moveTo<T extends MemoryBytes>(target: T): T {
    target.#values = this.#values
    target.#chunks = this.#chunks
    target.#unsorted = this.#unsorted
    target.#isOrdered = this.#isOrdered
    this.#values = new Map()
    this.#chunks = []
    this.#unsorted = new Set()
    return target
  }

  close(): void {
    this.#values.clear()
    this.#isOrdered = false
    this.#chunks.length = 0
    this.#unsorted.clear()
  }

  /** The next keys from `bound` on. */
  #after(bound: string): string[] {
    this.#sort()
    for (let at = this.#findChunk(bound); at < this.#chunks.length; at++) {
      const chunk = this.#chunks[at]
      const start = lowerBound(chunk, bound)
      if (start < chunk.length) return chunk.slice(start, start + STEP_KEYS)
    }
    return []
  }

  /** The next keys below `bound`, the highest first. */
  #before(bound: string | undefined): string[] {
    this.#sort()
    for (let at = bound === undefined ? this.#chunks.length - 1 : this.#findChunk(bound); at >= 0; at--) {
      const chunk = this.#chunks[at]
      const end = bound === undefined ? (chunk?.length ?? 0) : lowerBound(chunk ?? [], bound)
      if (end > 0) return chunk.slice(Math.max(0, end - STEP_KEYS), end).reverse()
    }
    return []
  }

  #sort(): void {
    if (this.#isOrdered && this.#unsorted.size === 0) return
    // With many new keys, all keys are sorted again. A few new keys are inserted into their chunks.
    if (!this.#isOrdered || (this.#unsorted.size > this.#values.size / 2 && this.#unsorted.size > CHUNK_KEYS)) {
      this.#isOrdered = true
      const keys = [...this.#values.keys()].sort()
      this.#chunks.length = 0
      for (let at = 0; at < keys.length; at += CHUNK_KEYS / 2) this.#chunks.push(keys.slice(at, at + CHUNK_KEYS / 2))
    } else {
      for (const key of this.#unsorted) this.#insert(key)
    }
    this.#unsorted.clear()
  }

  #insert(key: string): void {
    const at = this.#findChunk(key)
    const chunk = this.#chunks[at]
    if (chunk === undefined) {
      this.#chunks.push([key])
      return
    }
    chunk.splice(lowerBound(chunk, key), 0, key)
    if (chunk.length > CHUNK_KEYS) this.#chunks.splice(at + 1, 0, chunk.splice(CHUNK_KEYS / 2))
  }

  /** The last chunk that begins at or before `key`, or the first one. */
  #findChunk(key: string): number {
    let low = 0
    let high = this.#chunks.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.#chunks[middle][0] <= key) low = middle + 1
      else high = middle
    }
    return Math.max(0, low - 1)
  }
}

/** Copies the value, because a view would keep the broker's whole response in memory. */
function ownBytes(value: Buffer): Buffer {
  return value.buffer.byteLength > SHARED_BYTES_MAX && value.length * 2 < value.buffer.byteLength
    ? Buffer.from(value)
    : value
}

export function inOrder(entries: Entry[], reverse: boolean): Entry[] {
  return entries.sort((a, b) => (reverse ? compareText(b[0], a[0]) : compareText(a[0], b[0])))
}

/** The index of the first of the sorted keys that is not below `key`. */
export function lowerBound(keys: readonly string[], key: string): number {
  let low = 0
  let high = keys.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (keys[middle] < key) low = middle + 1
    else high = middle
  }
  return low
}
