// A sorted map on disk. Changes stay in memory until the commit, so that an aborted transaction never writes to the
// disk. A commit in the background writes a copy of the changes, and reads find them in memory until it has finished.

import { assert } from '@odradek/base'
import { fromLatin1, toLatin1 } from '../bytes.ts'
import { ChangeList } from '../change-list.ts'
import type { CheckpointDetails } from '../checkpoint.ts'
import type { JoinLog } from '../join/join-log.ts'
import { KeyTable } from '../key-table.ts'
import { type Entry, MemoryBytes, type Range, type SortedBytes, type Stored, toBuffer } from '../sorted-bytes.ts'

/** The interface of the embedded store. */
export interface DiskMap {
  get(key: string): Buffer | undefined
  /** The bytes are valid only during the call; in a batch the value is valid until the batch is written. */
  put(key: Buffer, value: Uint8Array): void
  remove(key: string): void
  /** The first entries of the range. */
  read(range: Range, limit: number): Entry[]
  /** Whether more than about `count` keys are in the range, which includes both ends. */
  hasMoreKeys?(range: { readonly first: string; readonly last: string }, count: number): boolean
  count(): number
  clear(): void
}

/** Writing in key order touches the fewest pages. Arrival order reveals whether a changelog's keys are ascending. */
export type ChangeOrder = 'key' | 'arrival'

/** Changes that the map's user (segments.ts) buffers until the commit. They are newer than the map's own changes. */
export interface OuterChanges {
  readonly unwrittenBytes: number
  readonly unwrittenCount: number
  /** The entries stay readable, and no longer count as changes. */
  release(order: ChangeOrder): Iterable<readonly [key: string, value: Stored]>
  /** The released entries have left the memory of the map. */
  onWritten(): void
  onCleared(): void
}

/** The store that a map belongs to. */
export interface MapOwner {
  readonly details: CheckpointDetails
  readonly hasChangelog: boolean
  /** Deletes the checkpoint and the entries of all maps of the store. */
  clear(): void
}

type Change = readonly [key: string, value: Stored | null]

/** A commit in the background. */
interface Batch {
  /** The restoration list when the commit began. */
  readonly unread: ChangeList
  /** The other changes at that time, which are newer. */
  readonly copy: ChangeList
  /** Each step adds a few changes to `copy`. */
  readonly copying: Iterator<void>
  /** The changes since the commit began, which belong to the next commit. */
  readonly later: ChangeList
  /** The number of entries on disk when the commit began. */
  readonly diskCount: number
}

const PAGE_ENTRIES_MAX = 1024
/** The approximate memory overhead of a change, in addition to its key and value. */
const ENTRY_BYTES = 150
/** After this many deletions, the deleted keys at the front of the map are collapsed into a single bound (`#front`). */
const DELETIONS_MAX = 4096
/** Ascending numbers without padding start a new range with each additional digit. */
const ASCENDING_RANGES_MAX = 8
/** More changes come from a single record, and are not copied, because they may not fit into memory twice. */
const COPY_BYTES_MAX = 64_000_000
/** The number of changes that are copied between two looks at the clock. */
const STEP_CHANGES = 64

export class DiskBytes implements SortedBytes {
  readonly #disk: DiskMap
  readonly #written = new MemoryBytes()
  #deleted = new KeyTable<true>()
  /**
   * All `count` keys on disk below `to` are deleted. One record may empty a queue whose keys do not fit into memory.
   */
  #front = { to: '', count: 0 }
  #deletionCount = 0
  /**
   * For each direction, maps a deleted key on disk to the last key of its run of deleted keys. Without these skips, a
   * store that is used as a queue would rescan all its deleted keys for each entry.
   */
  readonly #skips = { forward: new Map<string, string>(), backward: new Map<string, string>() }
  /**
   * The restoration list: changes are only appended here until the first read after a commit. A restoration never
   * reads, so its entries reach the disk without being hashed or sorted.
   */
  readonly #unread = new ChangeList()
  #isRead = false
  #ownBytes = 0
  #batch: Batch | undefined
  outer: OuterChanges | undefined
  owner: MapOwner | undefined
  joinLog: JoinLog | undefined
  isStaged = false
  /** Staged entries below this key have expired, and are not written. */
  expiredBelow = ''

  constructor(disk: DiskMap) {
    this.#disk = disk
  }

  /** Rewritten keys on disk count twice until the commit. */
  get size(): number {
    this.prepareRead()
    const diskCount = this.#batch?.diskCount ?? this.#disk.count()
    return Math.max(0, diskCount - this.#deleted.size - this.#front.count) + this.#written.size
  }

  /** The approximate memory of the changes. */
  get unwrittenBytes(): number {
    return this.#ownBytes + (this.outer?.unwrittenBytes ?? 0)
  }

  /** The number of puts and removals that the next commit passes to the embedded store. */
  get unwrittenCount(): number {
    const readable = this.#front.count + this.#deleted.size + this.#written.size
    return this.#unread.addedCount + readable + (this.outer?.unwrittenCount ?? 0)
  }

  get isChanged(): boolean {
    return this.unwrittenBytes > 0
  }

  hasDurableEntries(): boolean {
    return this.#disk.read({}, 1).length > 0
  }

  get(key: string): Buffer | undefined {
    this.prepareRead()
    return this.#written.get(key) ?? (this.#isDeleted(key) ? undefined : this.#disk.get(key))
  }

  set(key: string, value: Buffer): void {
    this.beforeChange()
    this.#batch?.later.add(key, value)
    this.#set(key, value)
  }

  #set(key: string, value: Buffer): void {
    if (this.#append(key, value)) return
    if (this.#deleted.size > 0) this.#deleted.delete(key)
    const lengthBefore = this.#written.valueLength(key)
    this.#written.set(key, value)
    this.#ownBytes += lengthBefore === undefined ? ENTRY_BYTES + key.length + value.length : value.length - lengthBefore
  }

  restore(key: Buffer, value: Buffer, timestamp: number | undefined): boolean {
    if (this.#isRead || this.#batch !== undefined) return false
    this.#ownBytes += ENTRY_BYTES + this.#unread.addBytes(key, value, timestamp)
    return true
  }

  delete(key: string): void {
    this.beforeChange()
    this.#batch?.later.add(key, null)
    this.#delete(key)
  }

  #delete(key: string): void {
    if (this.#append(key, null)) return
    this.#written.delete(key)
    if (this.#isDeleted(key)) return
    this.#ownBytes += ENTRY_BYTES + key.length
    this.#deleted.set(key, true)
    if (++this.#deletionCount % DELETIONS_MAX === 0) this.#extendFront()
  }

  #isDeleted(key: string): boolean {
    return this.#deletionCount > 0 && (this.#deleted.get(key) || key < this.#front.to)
  }

  #extendFront(): void {
    const front = this.#front
    for (let limit = 1; ; limit = Math.min(limit * 4, PAGE_ENTRIES_MAX)) {
      const page = this.#disk.read({ from: front.to }, limit)
      for (const [key] of page) {
        if (!this.#deleted.delete(key)) return
        this.#skips.forward.delete(key)
        front.to = `${key}\0`
        front.count++
      }
      if (page.length < limit) return
    }
  }

  *#frontKeys(): Generator<string> {
    const { to } = this.#front
    for (let from = ''; from < to;) {
      const page = this.#disk.read({ from, to }, PAGE_ENTRIES_MAX)
      for (const [key] of page) yield key
      from = page.length === 0 ? to : `${page[page.length - 1][0]}\0`
    }
  }

  /**
   * Reads in pages, so that an unfinished iteration holds no cursor of the embedded store, and can continue after a
   * commit.
   */
  *entries({ from, to, reverse = false }: Range = {}): IterableIterator<Entry> {
    for (let limit = 4; ; limit = Math.min(limit * 4, PAGE_ENTRIES_MAX)) {
      this.prepareRead()
      const page = this.#readPage({ from, to, reverse }, limit)
      for (const [key, onDisk] of page) {
        this.prepareRead()
        const current = this.#written.get(key) ?? (this.#isDeleted(key) ? undefined : (onDisk ?? this.#disk.get(key)))
        if (current !== undefined) yield [key, current]
      }
      if (page.length < limit) return
      const [last] = page[limit - 1]
      if (reverse) to = last
      else from = `${last}\0`
    }
  }

  /** Merges the first keys on disk with those in memory. A key in memory comes without a value. */
  #readPage(range: Range, limit: number): [key: string, onDisk?: Buffer][] {
    const onDisk = this.#readUndeleted(range, limit)
    const page: [key: string, onDisk?: Buffer][] = []
    let at = 0
    for (const key of this.#written.sortedKeys(range)) {
      while (at < onDisk.length && (range.reverse ? onDisk[at][0] > key : onDisk[at][0] < key)) page.push(onDisk[at++])
      if (onDisk[at]?.[0] === key) at++
      if (page.push([key]) >= limit) break
    }
    return page.concat(onDisk.slice(at)).slice(0, limit)
  }

  /** May skip a key that was set again after its deletion, because the caller finds that key in `#written`. */
  #readUndeleted({ from, to, reverse }: Range, limit: number): Entry[] {
    if ((from ?? '') < this.#front.to) from = this.#front.to
    if (this.#deleted.size === 0) return this.#disk.read({ from, to, reverse }, limit)
    const skips = reverse ? this.#skips.backward : this.#skips.forward
    const found: Entry[] = []
    let run: string[] = []
    let last = ''
    const endRun = (): void => {
      for (const key of run) {
        if (key !== last) skips.set(key, last)
      }
      run = []
    }
    for (let hasMore = true; hasMore && found.length < limit;) {
      const size = Math.min(PAGE_ENTRIES_MAX, Math.max(limit, run.length))
      const page = this.#disk.read({ from, to, reverse }, size)
      hasMore = page.length === size
      for (const entry of page) {
        const [key] = entry
        const isDeleted = this.#deleted.get(key)
        if (isDeleted) run.push(key)
        else if (run.length > 0) endRun()
        last = (isDeleted && skips.get(key)) || key
        if (!isDeleted && found.push(entry) === limit) break
        if (last === key) continue
        hasMore = true
        break
      }
      if (reverse) to = last
      else from = `${last}\0`
    }
    endRun()
    return found
  }

  /** Call it in a transaction of the embedded store. */
  commit(): void {
    this.#unread.replayInPlace(this.#write)
    for (const [key, value] of this.#readableChanges('key')) {
      if (value === null) this.#disk.remove(key)
      else this.#disk.put(fromLatin1(key), toBuffer(value))
    }
    this.#discardChanges()
    this.outer?.onWritten()
  }

  /** All changes that are not in the restoration list (`#unread`). */
  *#readableChanges(order: ChangeOrder): Generator<Change> {
    for (const key of this.#frontKeys()) yield [key, null]
    for (const key of this.#deleted.keys) yield [key, null]
    const written = this.#written
    for (const key of order === 'key' ? written.sortedKeys() : written.keys())
      yield [key, written.stored(key) as Stored]
    yield* this.outer?.release(order) ?? []
  }

  /** Moves all changes to the restoration list (`#unread`). */
  #pack(): void {
    this.#ownBytes = this.unwrittenBytes
    for (const [key, value] of this.#readableChanges('arrival')) this.#unread.add(key, value)
    this.#discardReadable()
  }

  /** Whether a commit would touch few pages: its keys ascend, and few existing keys lie between them. */
  hasSequentialChanges(): boolean {
    this.#pack()
    const ranges = this.#unread.ascendingRanges(ASCENDING_RANGES_MAX)
    return ranges?.every((range) => !this.#disk.hasMoreKeys?.(range, 2 * range.count)) ?? false
  }

  /** Removes the pending changes, and returns them in the entry format of `ChangeList`. */
  takeChanges(): Buffer {
    this.#pack()
    const changes = this.#unread.toBuffer()
    this.#discardChanges()
    this.outer?.onWritten()
    return changes
  }

  /** Writes changes that are sorted by key. Call it in a batch of the embedded store. */
  writeMerged(changes: Buffer): void {
    let isExpired = true
    ChangeList.of(changes).replayWithLastingValues((key, value) => {
      isExpired &&= toLatin1(key) < this.expiredBelow
      if (!isExpired || value === null) this.#write(key, value)
    })
  }

  get canCommitInBatch(): boolean {
    return !this.#isRead || this.#ownBytes <= COPY_BYTES_MAX
  }

  /** Fixes the content of a commit in the background. Run the returned steps, which copy the changes, in slices. */
  beginBatch(): Iterator<void> {
    const copy = new ChangeList()
    const copying = copyChanges(this.#readableChanges('key'), copy)
    this.#batch = {
      unread: this.#unread.snapshot(),
      copy,
      copying,
      later: new ChangeList(),
      diskCount: this.#disk.count()
    }
    return copying
  }

  /** Completes the copy of a commit in the background, which must not see a later change. */
  beforeChange(): void {
    while (this.#batch?.copying.next().done === false) {}
  }

  /**
   * Call it after `beginBatch`, in a batch of the embedded store, and call the returned function once the batch is on
   * disk.
   */
  commitInBatch(): () => void {
    const batch = this.#batch
    assert(batch !== undefined, 'the batch has begun')
    this.beforeChange()
    for (const list of [batch.unread, batch.copy]) list.replayWithLastingValues(this.#write)
    return () => {
      this.#batch = undefined
      batch.copy.recycle()
      this.#discardChanges()
      batch.later.replay(this.#apply)
      this.outer?.onWritten()
    }
  }

  readonly #apply = (key: Buffer, value: Buffer | null): void =>
    value === null ? this.#delete(toLatin1(key)) : this.#set(toLatin1(key), value)

  readonly #write = (key: Buffer, value: Uint8Array | null): void =>
    value === null ? this.#disk.remove(toLatin1(key)) : this.#disk.put(key, value)

  clear(): void {
    this.outer?.onCleared()
    this.joinLog?.clear()
    this.expiredBelow = ''
    this.#discardChanges()
    this.#disk.clear()
  }

  close(): void {
    this.beforeChange()
    this.outer = undefined
    this.#unread.clear()
    this.#discardChanges()
  }

  /** Returns false after a read. A change is accounted with the memory that it would use once a read has indexed it. */
  #append(key: string, value: Buffer | null): boolean {
    if (this.#isRead) return false
    this.#unread.add(key, value)
    this.#ownBytes += ENTRY_BYTES + key.length + (value?.length ?? 0)
    return true
  }

  prepareRead(): void {
    if (this.#isRead) return
    this.#isRead = true
    this.#ownBytes = 0
    this.#unread.replay(this.#apply)
    this.#unread.clear()
  }

  #discardChanges(): void {
    this.#unread.rewind()
    this.#ownBytes = 0
    this.#discardReadable()
  }

  #discardReadable(): void {
    this.#isRead = false
    this.#deleted = new KeyTable()
    this.#front = { to: '', count: 0 }
    this.#deletionCount = 0
    this.#skips.forward.clear()
    this.#skips.backward.clear()
    this.#written.close()
  }
}

function* copyChanges(changes: Iterable<Change>, target: ChangeList): Generator<void> {
  let count = 0
  for (const [key, value] of changes) {
    target.add(key, value)
    if (++count % STEP_CHANGES === 0) yield
  }
}
