// The common part of the offset index and the time index: entries of fixed size that are only appended. New entries are
// in memory, saved ones in the file. Entries [from, count) are in memory; [0, from) are in the file, and also in
// `cached` after a recent lookup (IndexCache limits that for all logs). Entries [saved, count) are not in the file yet.
// No I/O here: the segment reads and writes the bytes.

import { countWhile } from '@odradek/base'
import { readInt32, readInt64 } from './batch-walk.ts'

/** The result of a lookup that needs entries from the file. */
export const NOT_LOADED = -2

const INITIAL_ENTRIES = 16

export abstract class SparseIndex {
  count = 0
  from = 0
  saved = 0
  /** The number of entries that survive a power loss. */
  synced = 0
  readonly entryBytes: number
  #memory: Buffer | undefined
  #cached: Buffer | undefined

  constructor(entryBytes: number) {
    this.entryBytes = entryBytes
  }

  protected abstract keyAt(bytes: Buffer, position: number): number
  /** The offset of an entry in memory, relative to the base of the segment. */
  protected abstract offsetAt(entry: number): number

  /** The number of entries in memory that can be moved to the file. */
  get residentCount(): number {
    return this.count - this.from
  }

  get hasUnsaved(): boolean {
    return this.saved < this.count
  }

  /** The number of entries, without the unsaved ones at or after the relative `offset`. */
  countBelow(offset: number): number {
    let { count } = this
    while (count > this.saved && this.offsetAt(count - 1) >= offset) count--
    return count
  }

  get needsLoad(): boolean {
    return this.from > 0 && this.#cached === undefined
  }

  get cachedBytes(): number {
    return this.#cached?.length ?? 0
  }

  /** Makes room for one more entry; returns its position. */
  protected grow(): { bytes: Buffer; position: number } {
    const position = (this.count - this.from) * this.entryBytes
    if (this.#memory === undefined || position + this.entryBytes > this.#memory.length) {
      const bytes = Buffer.alloc(Math.max(INITIAL_ENTRIES * this.entryBytes, position * 2))
      this.#memory?.copy(bytes, 0, 0, position)
      this.#memory = bytes
    }
    this.count++
    return { bytes: this.#memory, position }
  }

  /**
   * The number of the last entry whose key is at most `key`; -1 without one, and {@link NOT_LOADED} when the file must
   * be read.
   */
  protected floor(key: number): number {
    const { from, count, entryBytes } = this
    const memory = this.#memory
    if (memory !== undefined && count > from && (this.keyAt(memory, 0) <= key || from === 0)) {
      const found = this.#search(memory, count - from, key)
      return found < 0 ? -1 : from + found
    }
    if (from === 0) return -1
    if (this.#cached === undefined) return NOT_LOADED
    return this.#search(this.#cached, this.#cached.length / entryBytes, key)
  }

  #search(bytes: Buffer, count: number, key: number): number {
    return countWhile(count, (at) => this.keyAt(bytes, at * this.entryBytes) <= key) - 1
  }

  /** The bytes of entries up to `count` that are not in the file yet; their position is `saved * entryBytes`. */
  unsaved(count = this.count): Buffer {
    if (this.#memory === undefined) return Buffer.alloc(0)
    return this.#memory.subarray((this.saved - this.from) * this.entryBytes, (count - this.from) * this.entryBytes)
  }

  /** Entries up to `count` are in the file now; with `release` they are removed from memory. */
  markSaved(count: number, release: boolean): void {
    this.saved = count
    if (!release || this.#memory === undefined) return
    const kept = this.#memory.subarray(
      (count - this.from) * this.entryBytes,
      (this.count - this.from) * this.entryBytes
    )
    this.#memory = kept.length === 0 ? undefined : Buffer.from(kept)
    this.from = count
    if (this.#cached !== undefined && this.#cached.length < this.from * this.entryBytes) this.#cached = undefined
  }

  /** The entries [0, from) as read from the file. */
  setCached(bytes: Buffer): void {
    this.#cached = bytes.subarray(0, this.from * this.entryBytes)
  }

  dropCached(): void {
    this.#cached = undefined
  }

  /** Replaces all entries by those of `bytes`, which are already in the file. */
  protected adopt(bytes: Buffer): void {
    this.count = bytes.length / this.entryBytes
    this.from = this.count
    this.saved = this.count
    this.synced = this.count
    this.#memory = undefined
    this.#cached = bytes
  }

  /**
   * Keeps the first `count` entries. Entries that are only in the file must be in `cached`. Returns true when the file
   * then has too many.
   */
  protected truncate(count: number): boolean {
    if (count >= this.count) return false
    this.count = count
    const isFileLonger = this.saved > count
    if (this.from > count) {
      this.from = count
      this.#memory = undefined
      this.#cached = this.#cached?.subarray(0, count * this.entryBytes)
    }
    this.saved = Math.min(this.saved, count)
    this.synced = Math.min(this.synced, count)
    return isFileLonger
  }

  protected int32At(index: number, field: number): number {
    return index >= this.from
      ? readInt32(this.#memory!, (index - this.from) * this.entryBytes + field)
      : readInt32(this.#cached!, index * this.entryBytes + field)
  }

  protected int64At(index: number, field: number): number {
    return index >= this.from
      ? readInt64(this.#memory!, (index - this.from) * this.entryBytes + field)
      : readInt64(this.#cached!, index * this.entryBytes + field)
  }

  clear(): void {
    this.count = 0
    this.from = 0
    this.saved = 0
    this.synced = 0
    this.#memory = undefined
    this.#cached = undefined
  }
}

type CachedIndex = Pick<SparseIndex, 'cachedBytes' | 'dropCached'>

/** Bounds the index bytes that lookups brought back from file, over all logs of a node. */
export class IndexCache {
  readonly #budgetBytes: number
  readonly #entries = new Map<CachedIndex, number>()
  #totalBytes = 0

  constructor(budgetBytes: number) {
    this.#budgetBytes = budgetBytes
  }

  /**
   * Adds the indexes of one segment, which are looked up together. They stay until others are added, even above the
   * budget.
   */
  add(...indexes: readonly CachedIndex[]): void {
    for (const index of indexes) {
      this.remove(index)
      const bytes = index.cachedBytes
      if (bytes === 0) continue
      this.#entries.set(index, bytes)
      this.#totalBytes += bytes
    }
    for (const [oldest, size] of this.#entries) {
      if (this.#totalBytes <= this.#budgetBytes || indexes.includes(oldest)) return
      this.#entries.delete(oldest)
      this.#totalBytes -= size
      oldest.dropCached()
    }
  }

  remove(index: CachedIndex): void {
    const bytes = this.#entries.get(index)
    if (bytes === undefined) return
    this.#entries.delete(index)
    this.#totalBytes -= bytes
  }
}
