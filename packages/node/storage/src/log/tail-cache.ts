// Caches the most recent bytes of every log, within one memory budget per node. Appended batches are written to disk
// and sent to readers from the same buffers. Batches of all logs are copied sequentially into shared slabs. The oldest
// slab is evicted first, so a LogTail always holds a contiguous suffix of its log, from `firstOffset` to the log end
// offset.
//
// The copy costs a tenth as much as allocating new memory, because it lets both network buffers and slabs be reused. A
// slab is reused once no tail references it, all its data is written, and no reader has it borrowed. A slab that is
// never released is garbage collected. When the load stops, only the newest slab is kept. A log that is not read, or
// only read by zero copy, bypasses the cache.

import { countWhile, UNUSED_MEMORY_MS } from '@odradek/base'
import type { Clock } from '@odradek/world'
import { batchNextOffset, batchSize } from '../segment/batch-walk.ts'

const SLAB_BYTES = 2 * 1024 * 1024
/** Neighbouring entries of a slab are merged up to this size, so that finding a batch inside stays fast. */
const MERGED_BYTES_MAX = 8192
/** A slab with this many entries counts as full, because each takes 100 bytes of the heap, however small its batch is. */
const SLAB_ENTRIES_MAX = 4096
/** A log may bypass the cache after this long without a reader, if its unread data reaches either limit below. */
const UNREAD_MS = 5_000
const UNREAD_SHARE = 1 / 64
/** Thousands of logs with small appends would never reach their share of the bytes. */
const UNREAD_ENTRIES = 4

interface Slab {
  /** Empty once it may be reused, so that this happens only once. */
  buffer: Buffer
  used: number
  entries: Entry[]
  /** The number of readers that hold a view of the slab. */
  borrowers: number
  isEvicted: boolean
  /** True when data was not written yet when its log dropped it: the write may never complete. */
  isUnsure: boolean
}

interface Entry {
  slab: Slab
  tail: LogTail | undefined
  firstOffset: number
  nextOffset: number
  /** Positions in the slab. A view for each entry would double its memory. */
  start: number
  end: number
}

export class TailCache {
  budgetBytes: number
  #usedBytes = 0
  /** From the oldest to the newest; the last one is being filled. */
  readonly #slabs: Slab[] = []
  readonly #free: Buffer[] = []
  /** The time at which `trim` first saw the newest slab. */
  #newestSinceMs: number | undefined

  constructor(budgetBytes: number) {
    this.budgetBytes = budgetBytes
  }

  /** The size of all slabs, full or not. */
  get sizeInBytes(): number {
    return this.#usedBytes
  }

  /**
   * Evicts all slabs but the newest one when none was begun for {@link UNUSED_MEMORY_MS}. Their readers continue in the
   * files.
   */
  trim(nowMs: number): void {
    this.#newestSinceMs ??= nowMs
    if (nowMs - this.#newestSinceMs < UNUSED_MEMORY_MS) return
    while (this.#slabs.length > 1) this.#evict(this.#slabs.shift() as Slab)
    this.#free.length = 0
  }

  /** For LogTail: copies `records` to the end of the used bytes of a slab. */
  adopt(records: Buffer): Slab {
    const slab = this.#slabFor(records.length)
    slab.buffer.set(records, slab.used)
    slab.used += records.length
    return slab
  }

  /** For LogTail */
  giveBack(slabs: readonly Slab[]): void {
    for (const slab of slabs) {
      slab.borrowers--
      this.#reuse(slab)
    }
  }

  #slabFor(bytes: number): Slab {
    const last = this.#slabs.length === 0 ? undefined : this.#slabs[this.#slabs.length - 1]
    if (last !== undefined && last.used + bytes <= last.buffer.length && last.entries.length < SLAB_ENTRIES_MAX)
      return last
    const length = Math.max(bytes, SLAB_BYTES)
    while (this.#slabs.length > 0 && this.#usedBytes + length > this.budgetBytes)
      this.#evict(this.#slabs.shift() as Slab)
    const buffer = (length === SLAB_BYTES ? this.#free.pop() : undefined) ?? Buffer.allocUnsafeSlow(length)
    const slab: Slab = { buffer, used: 0, entries: [], borrowers: 0, isEvicted: false, isUnsure: false }
    this.#slabs.push(slab)
    this.#usedBytes += length
    this.#newestSinceMs = undefined
    return slab
  }

  #evict(slab: Slab): void {
    this.#usedBytes -= slab.buffer.length
    for (const entry of slab.entries) entry.tail?.evictOldest(entry)
    slab.entries = []
    slab.isEvicted = true
    this.#reuse(slab)
  }

  #reuse(slab: Slab): void {
    if (!slab.isEvicted || slab.isUnsure || slab.borrowers > 0 || slab.buffer === NO_BYTES) return
    if (slab.buffer.length === SLAB_BYTES && this.#free.length < FREE_SLABS_MAX) this.#free.push(slab.buffer)
    slab.buffer = NO_BYTES
  }
}

const NO_BYTES = Buffer.alloc(0)
const NO_SLAB: Slab = { buffer: NO_BYTES, used: 0, entries: [], borrowers: 0, isEvicted: true, isUnsure: true }
/** Slabs are usually returned one at a time, except by slow readers. */
const FREE_SLABS_MAX = 4

export interface TailRange {
  /** Views of slabs, borrowed until `release` is called (once, or never). */
  buffers: Buffer[]
  release: () => void
  sizeInBytes: number
  nextOffset: number
}

export class LogTail {
  readonly #cache: TailCache
  readonly #isWritten: (offset: number) => boolean
  #entries: Entry[] = []
  #head = 0
  #unreadBytes = 0
  #unreadEntries = 0
  /** Undefined without a recent read. */
  #readAtMs: number | undefined

  /** `isWritten` tells whether the file has everything below an offset. */
  constructor(cache: TailCache, isWritten: (offset: number) => boolean) {
    this.#cache = cache
    this.#isWritten = isWritten
  }

  /** The first cached offset, or infinity when nothing is cached. */
  get firstOffset(): number {
    return this.#head < this.#entries.length ? this.#entries[this.#head].firstOffset : Number.POSITIVE_INFINITY
  }

  /** A reader has needed records in memory, from the cache or from the file. */
  onRead(nowMs: number): void {
    this.#unreadBytes = 0
    this.#unreadEntries = 0
    this.#readAtMs = nowMs
  }

  /**
   * Returns true when the next records are not worth a copy. The tail is then empty, because it must not have a gap.
   */
  skips(clock: Pick<Clock, 'monotonicMs'>): boolean {
    const isMuchUnread =
      this.#unreadEntries >= UNREAD_ENTRIES || this.#unreadBytes >= this.#cache.budgetBytes * UNREAD_SHARE
    if (!isMuchUnread) return false
    if (this.#readAtMs !== undefined && clock.monotonicMs() - this.#readAtMs < UNREAD_MS) return false
    this.#readAtMs = undefined
    if (this.#entries.length > 0) this.clear()
    return true
  }

  /** Copies `records` and returns the copy, which is then written to the file. */
  push(records: Buffer, firstOffset: number, nextOffset: number): Buffer {
    this.#unreadBytes += records.length
    const slab = this.#cache.adopt(records)
    const end = slab.used
    const start = end - records.length

    const entries = this.#entries // read after `adopt`, which may evict and move entries
    const last = this.#head < entries.length ? entries[entries.length - 1] : undefined
    if (last?.slab === slab && last.end === start && end - last.start <= MERGED_BYTES_MAX) {
      last.end = end
      last.nextOffset = nextOffset
    } else {
      const entry: Entry = { slab, tail: this, firstOffset, nextOffset, start, end }
      entries.push(entry)
      slab.entries.push(entry)
      this.#unreadEntries++
    }
    return slab.buffer.subarray(start, end)
  }

  /** For TailCache: `entry` is the oldest one. */
  evictOldest(entry: Entry): void {
    this.#letGo(entry)
    if (this.#entries[this.#head] !== entry) return
    this.#head++
    if (this.#head > 64 && this.#head * 2 > this.#entries.length) {
      this.#entries = this.#entries.slice(this.#head)
      this.#head = 0
    }
    if (this.#head === this.#entries.length) {
      this.#entries = []
      this.#head = 0
    }
  }

  /** Removes everything, because the log was truncated or closed. */
  clear(): void {
    for (let i = this.#head; i < this.#entries.length; i++) this.#letGo(this.#entries[i])
    this.#entries = []
    this.#head = 0
  }

  /** Drops batches that start below `offset`, because the files have different content there now. */
  forgetBelow(offset: number): void {
    while (this.firstOffset < offset) this.evictOldest(this.#entries[this.#head])
  }

  #letGo(entry: Entry): void {
    if (!this.#isWritten(entry.nextOffset)) entry.slab.isUnsure = true

    // The list removes its first entries only from time to time, so they must not keep their slabs alive.
    entry.tail = undefined
    entry.slab = NO_SLAB
  }

  /**
   * Complete batches from the one that contains `offset` on, below `endOffset`. `offset` must be at or after {@link
   * firstOffset}.
   */
  collect(offset: number, maxBytes: number, endOffset: number, minOneBatch: boolean): TailRange {
    const buffers: Buffer[] = []
    const slabs: Slab[] = []
    let sizeInBytes = 0
    let nextOffset = offset
    for (let i = this.#find(offset); i < this.#entries.length; i++) {
      const entry = this.#entries[i]
      const { slab, nextOffset: entryEnd } = entry
      const buffer = slab.buffer.subarray(entry.start, entry.end)
      const start = i > this.#head && buffers.length > 0 ? 0 : batchStart(buffer, nextOffset)
      let end = buffer.length
      let next = entryEnd
      if (entryEnd > endOffset || sizeInBytes + end - start > maxBytes) {
        const limit = maxBytes - sizeInBytes
        ;({ end, next } = sliceBatches(buffer, start, limit, endOffset, minOneBatch && sizeInBytes === 0))
      }
      if (end === start) break

      sizeInBytes += end - start
      nextOffset = next

      // Each slab stays borrowed until the reader releases the range.
      if (slabs.at(-1) !== slab) {
        slab.borrowers++
        slabs.push(slab)
      }
      addBuffer(buffers, start === 0 && end === buffer.length ? buffer : buffer.subarray(start, end))
      if (next !== entryEnd) break
    }

    return { buffers, sizeInBytes, nextOffset, release: () => this.#cache.giveBack(slabs.splice(0)) }
  }

  /** Roughly the bytes from `offset` to the log end. Infinity if they exceed `limit`, or are not all cached. */
  bytesFrom(offset: number, limit: number): number {
    let bytes = 0
    for (let i = this.#entries.length - 1; i >= this.#head; i--) {
      const { start, end, firstOffset } = this.#entries[i]
      bytes += end - start
      if (bytes > limit) break
      if (firstOffset <= offset) return bytes
    }
    return Number.POSITIVE_INFINITY
  }

  /** The first entry that ends after `offset`, which may lie in a gap that a follower has copied. */
  #find(offset: number): number {
    const head = this.#head
    return head + countWhile(this.#entries.length - head, (at) => this.#entries[head + at].nextOffset <= offset)
  }
}

/** The start of the batch that holds `offset`. */
function batchStart(buffer: Buffer, offset: number): number {
  let position = 0
  while (position < buffer.length && batchNextOffset(buffer, position) <= offset)
    position += batchSize(buffer, position)
  return position
}

/** The end of the complete batches from `start` on that fit in `limit` bytes and are below `endOffset`. */
export function sliceBatches(
  buffer: Buffer,
  start: number,
  limit: number,
  endOffset: number,
  minOneBatch: boolean
): { end: number; next: number } {
  let end = start
  let next = -1
  while (end < buffer.length) {
    const size = batchSize(buffer, end)
    const batchEnd = batchNextOffset(buffer, end)
    if (batchEnd > endOffset || (end + size - start > limit && !(minOneBatch && end === start))) break
    end += size
    next = batchEnd
  }
  return { end, next }
}

function areNeighbours(first: Buffer, second: Buffer): boolean {
  // Reading `buffer` is a call into V8's runtime, so it comes last.
  return first.byteOffset + first.length === second.byteOffset && first.buffer === second.buffer
}

function joined(first: Buffer, second: Buffer): Buffer {
  return Buffer.from(first.buffer, first.byteOffset, first.length + second.length)
}

/** Adds `buffer`, and merges it with the last one when they are adjacent in memory. */
export function addBuffer(buffers: Buffer[], buffer: Buffer): void {
  const last = buffers.length - 1
  if (last >= 0 && areNeighbours(buffers[last], buffer)) buffers[last] = joined(buffers[last], buffer)
  else buffers.push(buffer)
}
