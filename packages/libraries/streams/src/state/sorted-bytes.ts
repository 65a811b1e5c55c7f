// The storage interface of all stores, a sorted map of bytes, and its in-memory implementation. disk-bytes.ts
// implements it on disk.
import { compareText } from '@odradek/base'
import { fromLatin1, lowerBound, toLatin1 } from './bytes.ts'
import type { JoinLog } from './join/join-log.ts'
import { KeyPage } from './key-page.ts'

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
  /** Has the effect of a read on the following changes: they are indexed one by one, and not all by the next read. */
  prepareRead?(): void
  /** Writes are allowed during the iteration. */
  entries(range?: Range): IterableIterator<[key: string, value: Buffer]>
  readonly size: number
  /** True during a bulk load. Reads then miss the restored changes, so nothing may be deleted based on a read. */
  readonly isStaged?: boolean
  /** Internal: holds the segments of a join's store that are not in this map. The storage commits both together. */
  readonly joinLog?: JoinLog | undefined
  close(): void
}

/** A page is split at this size, which bounds the time of rehashing, sorting or splitting it. */
const PAGE_KEYS = 16_384
/** The number of keys whose median divides a page. */
const SAMPLE_KEYS = 64
/** The size of the slabs from which small buffers are taken. */
const SHARED_BYTES_MAX = 65_536
/** Shorter values are kept as strings: a buffer needs about 100 bytes more, and keeps its whole slab in memory. */
const TEXT_BYTES_MAX = 4096

/** A value as it is kept in memory. A string has one character per byte. */
export type Stored = Buffer | string

export function toBuffer(value: Stored): Buffer {
  return typeof value === 'string' ? fromLatin1(value) : value
}

/**
 * A sorted list of pages, each with the entries of one range of keys. No operation touches more than a page at once,
 * and the number of entries is limited only by the heap. A small map has one page.
 */
export class MemoryBytes implements SortedBytes {
  #pages = [new KeyPage<Stored>()]
  /** `#starts[n]` is the lowest key that belongs to page `n + 1`. */
  #starts: string[] = []
  #size = 0

  get size(): number {
    return this.#size
  }

  get(key: string): Buffer | undefined {
    const value = this.#pages[this.#findPage(key)].get(key)
    return typeof value === 'string' ? fromLatin1(value) : value
  }

  /** Like `get`, without creating a buffer. */
  stored(key: string): Stored | undefined {
    return this.#pages[this.#findPage(key)].get(key)
  }

  valueLength(key: string): number | undefined {
    return this.#pages[this.#findPage(key)].get(key)?.length
  }

  set(key: string, value: Buffer): void {
    const at = this.#findPage(key)
    const page = this.#pages[at]
    if (!page.set(key, value.length < TEXT_BYTES_MAX ? toLatin1(value) : ownBytes(value))) return
    this.#size++
    if (page.size < PAGE_KEYS) return

    const start = page.estimateMedian(SAMPLE_KEYS)
    this.#pages.splice(at + 1, 0, page.splitAt(start))
    this.#starts.splice(at, 0, start)
  }

  delete(key: string): void {
    const at = this.#findPage(key)
    if (!this.#pages[at].delete(key)) return
    this.#size--
    if (this.#pages[at].size > 0 || this.#pages.length === 1) return

    this.#pages.splice(at, 1)
    this.#starts.splice(Math.max(0, at - 1), 1)
  }

  *entries(range?: Range): IterableIterator<[string, Buffer]> {
    for (const key of this.sortedKeys(range)) {
      const value = this.get(key)
      if (value !== undefined) yield [key, value]
    }
  }

  /** Returns the keys unsorted. No key may be added or deleted during the iteration. */
  *keys(): IterableIterator<string> {
    for (const page of this.#pages) yield* page.keys()
  }

  /** May return a key that was deleted during the iteration. */
  *sortedKeys({ from = '', to, reverse = false }: Range = {}): IterableIterator<string> {
    let bound: string | undefined = reverse ? to : from
    for (;;) {
      const keys = reverse ? this.#before(bound) : this.#after(bound as string)
      if (keys.length === 0) return
      for (const key of keys) {
        if (reverse ? key < from : to !== undefined && key >= to) return
        yield key
      }
      const last = keys[keys.length - 1]
      bound = reverse ? last : `${last}\0`
    }
  }

  /** Moves all entries to an empty map without copying them, and returns that map. */
  moveTo<T extends MemoryBytes>(target: T): T {
    target.#pages = this.#pages
    target.#starts = this.#starts
    target.#size = this.#size
    this.#empty()
    return target
  }

  close(): void {
    this.#empty()
  }

  #empty(): void {
    this.#pages = [new KeyPage()]
    this.#starts = []
    this.#size = 0
  }

  /** The next keys from `bound` on. */
  #after(bound: string): string[] {
    const at = this.#findPage(bound)
    const keys = this.#pages[at].after(bound)
    return keys.length > 0 ? keys : (this.#pages[at + 1]?.after(bound) ?? keys)
  }

  /** The next keys below `bound`, the highest first. */
  #before(bound: string | undefined): string[] {
    const at = bound === undefined ? this.#pages.length - 1 : this.#findPage(bound)
    const keys = this.#pages[at].before(bound)
    return keys.length > 0 || at === 0 ? keys : this.#pages[at - 1].before(bound)
  }

  #findPage(key: string): number {
    const starts = this.#starts
    if (starts.length === 0) return 0
    const at = lowerBound(starts, key)
    return at < starts.length && starts[at] === key ? at + 1 : at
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
