// Timestamped entries, stored in segments as in the Java library, and sorted by segment and key. A segment expires as a
// whole and is hidden immediately. Its entries are removed incrementally, during later writes and between records.
// A segment is either in the sorted map or, for a join, in the join log.

import { longText } from './bytes.ts'
import { type ChangeOrder, DiskBytes, type OuterChanges } from './disk/disk-bytes.ts'
import { GroupFilter } from './disk/group-filter.ts'
import type { JoinLog, RecordKeyRange } from './join/join-log.ts'
import { KeyGroups } from './key-groups.ts'
import { KeyTable } from './key-table.ts'
import { type KeySchema, liveSegments, openLayout, SEGMENT_MS_MIN, segmentLength } from './segment-layout.ts'
import { type Entry, MemoryBytes, type SortedBytes, type Stored, toBuffer } from './sorted-bytes.ts'
import type { StoreTime } from './store-time.ts'

/** The name of a store's time index, which holds its keys in time order. It is opened before the entries. */
export const BY_TIME = 'by-time'

/** The memory limit for the in-memory segments of each store on disk, after a commit. */
const CACHED_SEGMENTS_BYTES_MAX = 16_000_000
/** The approximate memory overhead of an entry, in addition to its key and value. */
const ENTRY_BYTES = 100
/** The number of expired entries that one step removes. */
const REMOVALS_MAX = 32
/** The number of keys that are sorted at once, which takes a few milliseconds. */
const SORTED_KEYS_MAX = 16_384

/**
 * An in-memory copy of a segment of a store on disk. It buffers its changes until the commit, so entries that are
 * removed before the commit are never written. A partial copy has only changes, and ends with the commit.
 */
class CachedSegment {
  readonly entries = new MemoryBytes()
  /** The keys that were set since the last commit; true when the disk has an older value. */
  unwritten = new KeyTable<boolean>()
  #groups: KeyGroups | undefined
  readonly isComplete: boolean
  bytes = 0

  constructor({ isComplete }: { readonly isComplete: boolean }) {
    this.isComplete = isComplete
  }

  /** Returns true for a new key. */
  set(key: string, value: Buffer): boolean {
    const before = this.entries.valueLength(key)
    const isNew = before === undefined
    this.entries.set(key, value)
    this.bytes += value.length + (isNew ? key.length + ENTRY_BYTES : -before)
    if (isNew || this.unwritten.get(key) === undefined) this.unwritten.set(key, !isNew)
    if (isNew) this.#groups?.add(key)
    return isNew
  }

  /** Returns true when the disk may have the key. */
  delete(key: string): boolean {
    const length = this.entries.valueLength(key)
    if (length === undefined) return !this.isComplete
    const isOnDisk = !this.isComplete || this.unwritten.get(key) !== false
    this.entries.delete(key)
    this.unwritten.delete(key)
    this.#groups?.delete(key)
    this.bytes -= key.length + length + ENTRY_BYTES
    return isOnDisk
  }

  *#ofGroup({ prefix, suffixLength }: Group, from: string, to: string, reverse: boolean): IterableIterator<Entry> {
    this.#groups ??= new KeyGroups(suffixLength, this.entries.keys())
    const keys = this.#groups.within(prefix, from, to)
    for (const key of reverse ? keys.reverse() : keys) {
      const value = this.entries.get(key)
      if (value !== undefined) yield [key, value]
    }
  }

  read({ from = '', to, reverse = false, group }: SegmentRange): IterableIterator<Entry> {
    return group === undefined || to === undefined
      ? this.entries.entries({ from, to, reverse })
      : this.#ofGroup(group, from, to, reverse)
  }

  *release(order: ChangeOrder): Generator<[string, Stored]> {
    const { keys } = this.unwritten
    this.unwritten = new KeyTable()
    for (let at = 0; at < keys.length; at += SORTED_KEYS_MAX) {
      const part = keys.slice(at, at + SORTED_KEYS_MAX)
      for (const key of order === 'key' ? part.sort() : part) yield [key, this.entries.stored(key) as Stored]
    }
  }
}

/** The entries of one record key. All entries of a store have a suffix of the same length. */
interface Group {
  readonly prefix: string
  readonly suffixLength: number
}

export interface SegmentRange {
  readonly fromTime: number
  readonly toTime: number
  /** The key range within each segment. `to` is exclusive. */
  readonly from?: string
  readonly to?: string
  readonly reverse?: boolean
  /** A hint that only this group's entries are needed, so other entries in the range may be omitted. */
  readonly group?: Group
  /** A hint that the order of the keys does not matter. */
  readonly isUnordered?: boolean
}

export interface SegmentsOptions {
  readonly time: StoreTime
  readonly retentionMs: number
  readonly schema: KeySchema
  /** The time index. Its keys start with an entry's time, and are removed with the entry's segment. */
  readonly byTime: SortedBytes | undefined
  /** The store never reads an entry that is older than the retention, although its segment still exists. */
  readonly hidesExpired?: boolean
  /** The length of what follows the record key in each key. With it, a read skips segments without its record key. */
  readonly suffixLength?: number
}

/** What the maintenance of a changelog needs from a window or session store. Keys are those of the changelog. */
export interface SegmentedState {
  readonly retentionMs: number
  /** The store's stream time; -1 while it is unknown. */
  time(): number
  /** Expires entries as a write with this time would. */
  advanceTime(time: number): void
  followWatermark(): void
  /** True if only the watermark keeps windows from expiring before their final results. */
  protectsResults(): boolean
  forgetCheckpointTime(): void
  isEmpty(): boolean
  /** Entries before this time can no longer be read or written. */
  removedBefore(): number
  keyTime(key: string): number
  /** Logs the entries again, and yields after each. Entries without a timestamp of their own get `timestamp`. */
  rewrite(timestamp: number): Iterator<void>
}

export const SEGMENTED_STATE = Symbol('segmentedState')

/** Undefined for any store but the built-in window and session stores. */
export function segmentedState(store: object): SegmentedState | undefined {
  return (store as { [SEGMENTED_STATE]?: () => SegmentedState })[SEGMENTED_STATE]?.()
}

export class Segments implements OuterChanges {
  readonly #map: SortedBytes
  readonly #byTime: SortedBytes | undefined
  readonly #retentionMs: number
  #segmentMs: number
  readonly #schema: KeySchema
  /** Numbers of the segments that have entries, in order. */
  readonly #live: number[]
  /**
   * In-memory copies of the disk segments that this process has created, because aggregations read the latest
   * segments for every record. A commit drops the oldest copies if they use too much memory.
   */
  readonly #cachedSegments = new Map<number, CachedSegment>()
  /** For each disk segment that this process has created, the record keys of all entries that the map has received. */
  readonly #filters = new Map<number, GroupFilter>()
  readonly #suffixLength: number | undefined
  /**
   * The in-memory entries in arrival order, for removing them individually. Used when a segment is longer than the
   * retention and would otherwise consist mostly of expired entries.
   */
  #arrivals: { readonly times: number[]; readonly keys: string[]; next: number } | undefined
  /** The latest time of an entry that was removed before its segment. */
  #removedTime = -1
  /** Segments with lower numbers have expired. */
  #firstSegment = 0
  #hasExpiredSegments = false
  #changeCount = 0
  readonly time: StoreTime

  constructor(map: SortedBytes, { time, retentionMs, schema, byTime, hidesExpired, suffixLength }: SegmentsOptions) {
    this.#suffixLength = suffixLength
    this.#byTime = byTime
    this.#map = map
    this.#schema = schema
    this.#retentionMs = retentionMs
    this.#segmentMs = openLayout(map, { retentionMs, byTime, schema })
    this.#live = liveSegments(map)
    this.time = time
    for (const segment of this.#live) time.onRestored((segment + 1) * this.#segmentMs - 1)
    if (hidesExpired && byTime === undefined && retentionMs < SEGMENT_MS_MIN)
      this.#arrivals = { times: [], keys: [], next: 0 }
    if (!(map instanceof DiskBytes)) return
    map.outer = this
    if (map.owner?.hasChangelog) time.saveIn(map.owner.details)
  }

  /** Returns false when the entry is older than the retention. */
  put(time: number, key: string, value: Buffer): boolean {
    this.time.observe(time)
    const segment = this.#segmentNumber(time)
    const oldest = this.#segmentNumber(this.time.value - this.#retentionMs)
    if (segment < oldest) return false
    if (!this.#live.includes(segment)) this.#open(segment)
    this.#expireBelow(oldest)
    this.removeExpired()
    if (this.#setInLog(segment, key, value) || !this.#set(segment, key, value)) return true
    this.#arrivals?.times.push(time)
    this.#arrivals?.keys.push(key)
    return true
  }

  get(time: number, key: string): Buffer | undefined {
    return this.#get(this.#segmentNumber(time), key)
  }

  /** Like `get`, without creating a buffer for a value of an in-memory copy. */
  stored(time: number, key: string): Stored | undefined {
    return this.#stored(this.#segmentNumber(time), key)
  }

  #get(segment: number, key: string): Buffer | undefined {
    const value = this.#stored(segment, key)
    return value === undefined ? undefined : toBuffer(value)
  }

  #stored(segment: number, key: string): Stored | undefined {
    if (segment < this.#firstSegment) return undefined
    const log = this.#logWith(segment)
    if (log !== undefined) return log.get(segment, key)
    const copy = this.#cachedSegments.get(segment)
    const value = copy?.entries.stored(key)
    if (value !== undefined || copy?.isComplete) return value
    if (this.#filters.get(segment)?.mayHave(this.#recordKey(key)) === false) return undefined
    return this.#map.get(longText(segment) + key)
  }

  delete(time: number, key: string): void {
    this.time.observe(time)
    const segment = this.#segmentNumber(time)
    if (this.#setInLog(segment, key, null)) return
    this.#beforeChange()
    this.#changeCount++
    if (this.#cachedSegments.get(segment)?.delete(key) !== false) this.#map.delete(longText(segment) + key)
  }

  *entries(range: SegmentRange): IterableIterator<Entry> {
    for (const segment of this.#segmentsIn(range)) {
      const log = this.#logWith(segment)
      if (log === undefined) yield* this.#read(segment, range)
      else yield* range.isUnordered ? log.inAnyOrder(segment) : log.inKeyOrder(segment, range)
    }
  }

  /** For window stores: the times and values of one record key. */
  ofRecordKey<V>(range: RecordKeyRange<V>): IterableIterator<[time: number, value: V]> {
    const segments = range.toTime < range.fromTime ? [] : this.#segmentsIn(range)
    const log = this.#map.joinLog
    return log?.segmentCount === this.#live.length ? log.ofRecordKey(segments, range) : this.#ofKey(segments, range)
  }

  *#ofKey<V>(segments: readonly number[], range: RecordKeyRange<V>): Generator<[time: number, value: V]> {
    const { recordKey: prefix, fromTime, toTime, reverse, decode } = range
    const group = { prefix, suffixLength: this.#suffixLength ?? 0 }
    const [from, to] = [prefix + longText(fromTime), `${prefix + longText(toTime)}\x80`]
    for (const segment of segments) {
      const log = this.#logWith(segment)
      if (log !== undefined) {
        yield* log.ofRecordKey([segment], range)
        continue
      }
      for (const [key, value] of this.#read(segment, { fromTime, toTime, from, to, reverse, group })) {
        if (key.length !== prefix.length + group.suffixLength || !key.startsWith(prefix)) continue
        const time = this.#schema.time(key)
        if (time >= fromTime && time <= toTime) yield [time, decode(value)]
      }
    }
  }

  #segmentsIn({ fromTime, toTime, reverse }: SegmentRange): number[] {
    const first = this.#segmentNumber(fromTime)
    const last = this.#segmentNumber(toTime)
    const segments = this.#live.filter((segment) => segment >= first && segment <= last)
    return reverse ? segments.reverse() : segments
  }

  #read(segment: number, range: SegmentRange): Iterable<Entry> {
    const { group } = range
    const copy = this.#cachedSegments.get(segment)
    const filter = this.#filters.get(segment)
    // Reads mostly find recent entries. A partial copy finds them without sorting its keys or reading the disk.
    if (group !== undefined && copy === undefined && filter !== undefined)
      this.#cachedSegments.set(segment, new CachedSegment({ isComplete: false }))

    if (copy?.isComplete || (group !== undefined && filter?.mayHave(group.prefix) === false))
      return copy?.read(range) ?? []
    return filter === undefined ? this.#readMap(segment, range) : this.#readBoth(segment, copy, range)
  }

  *#readMap(segment: number, { from = '', to, reverse = false }: SegmentRange): Generator<Entry, undefined> {
    const prefix = longText(segment)
    const range = { from: prefix + from, to: to === undefined ? longText(segment + 1) : prefix + to, reverse }
    for (const [key, value] of this.#map.entries(range)) yield [key.slice(8), value]
  }

  /**
   * Merges a partial copy with the map. Both are read ahead, and a new copy may start meanwhile, so after a change each
   * value is looked up again.
   */
  *#readBoth(segment: number, copy: CachedSegment | undefined, range: SegmentRange): Generator<Entry> {
    const changeCount = this.#changeCount
    const [copied, mapped] = [copy?.read(range), this.#readMap(segment, range)]
    let newer: Entry | undefined = copied?.next().value
    let older = mapped.next().value
    for (;;) {
      const isOlderNext = newer === undefined || (older !== undefined && precedes(older[0], newer[0], range))
      const entry = isOlderNext ? older : newer
      if (entry === undefined) return
      const [key] = entry
      const value = this.#changeCount === changeCount ? entry[1] : this.#get(segment, key)
      if (value !== undefined) yield [key, value]
      if (newer?.[0] === key) newer = copied?.next().value
      if (older?.[0] === key) older = mapped.next().value
    }
  }

  /** Disables the removal of individual entries, so that entries stay until their segment expires. */
  retainSegments(): void {
    this.#arrivals = undefined
  }

  isRemoved(time: number): boolean {
    return (
      time <= this.#removedTime || this.#segmentNumber(time) < this.#segmentNumber(this.time.value - this.#retentionMs)
    )
  }

  /** Returns true when more expired entries are left. */
  removeExpired(): boolean {
    const hasArrivals = this.#removeArrivals()
    if (!this.#hasExpiredSegments || this.#map.isStaged) return hasArrivals
    const hasEntries = removeBelow(this.#map, longText(this.#firstSegment))
    const hasTimes =
      this.#byTime !== undefined && removeBelow(this.#byTime, longText(this.#firstSegment * this.#segmentMs))
    this.#hasExpiredSegments = hasEntries || hasTimes
    return hasArrivals || this.#hasExpiredSegments
  }

  asState(log: (key: string, stored: Buffer, timestamp: number) => void): SegmentedState {
    return {
      retentionMs: this.#retentionMs,
      time: () => this.time.value,
      advanceTime: (time) => this.#advanceTime(time),
      followWatermark: () => this.#advanceTime(this.time.heldBack),
      protectsResults: () => this.time.protectsResults,
      isEmpty: () => this.#live.length === 0,
      forgetCheckpointTime: () => this.time.forgetCheckpoint(),
      removedBefore: () => this.#segmentNumber(this.time.value - this.#retentionMs) * this.#segmentMs,
      keyTime: this.#schema.time,
      rewrite: (timestamp) => this.#visit((key, stored) => log(key, stored, timestamp))
    }
  }

  #advanceTime(time: number): void {
    if (time <= this.time.value) return
    this.time.observe(time)
    this.#expireBelow(this.#segmentNumber(this.time.value - this.#retentionMs))
  }

  /** The store may change between two steps, so each value is read when it is visited. */
  *#visit(visit: (key: string, value: Buffer) => void): Generator<void> {
    for (const [key] of this.entries({ fromTime: 0, toTime: Number.POSITIVE_INFINITY, isUnordered: true })) {
      const value = this.get(this.#schema.time(key), key)
      if (value !== undefined) visit(key, value)
      yield
    }
  }

  // ---- OuterChanges, for the map on disk

  get unwrittenBytes(): number {
    let bytes = 0
    for (const copy of this.#cachedSegments.values()) {
      if (copy.unwritten.size > 0) bytes += (copy.bytes * copy.unwritten.size) / copy.entries.size
    }
    return bytes
  }

  get unwrittenCount(): number {
    let count = 0
    for (const copy of this.#cachedSegments.values()) count += copy.unwritten.size
    return count
  }

  *release(order: ChangeOrder): Generator<[string, Stored]> {
    for (const [segment, copy] of this.#cachedSegments) yield* this.#release(segment, copy, order)
  }

  *#release(segment: number, copy: CachedSegment, order: ChangeOrder): Generator<[string, Stored]> {
    const prefix = longText(segment)
    const filter = this.#filters.get(segment)
    for (const [key, value] of copy.release(order)) {
      filter?.add(this.#recordKey(key))
      yield [prefix + key, value]
    }
  }

  onWritten(): void {
    let bytes = 0
    for (const [segment, copy] of [...this.#cachedSegments].sort(([a], [b]) => b - a)) {
      if (copy.isComplete) bytes += copy.bytes
      if (copy.isComplete && bytes <= CACHED_SEGMENTS_BYTES_MAX) continue
      this.#cachedSegments.delete(segment)
      // These are the changes that arrived during the write.
      for (const [key, value] of this.#release(segment, copy, 'key')) this.#map.set(key, toBuffer(value))
    }
  }

  onCleared(): void {
    this.#cachedSegments.clear()
    this.#filters.clear()
    this.#live.length = 0
    this.#segmentMs = segmentLength(this.#retentionMs)
    this.#firstSegment = 0
    this.#removedTime = -1
    this.time.clear()
  }

  #segmentNumber(time: number): number {
    return Math.max(0, Math.trunc(time / this.#segmentMs))
  }

  #recordKey(key: string): string {
    return key.slice(0, key.length - (this.#suffixLength ?? 0))
  }

  #beforeChange(): void {
    if (this.#map instanceof DiskBytes) this.#map.beforeChange()
  }

  #expireBelow(oldest: number): void {
    while (this.#live[0] < oldest) {
      this.#beforeChange()
      this.#filters.delete(this.#live[0])
      this.#map.joinLog?.drop(this.#live[0])
      this.#cachedSegments.delete(this.#live.shift() as number)
      this.#firstSegment = oldest
      this.#hasExpiredSegments = true
      if (this.#map instanceof DiskBytes) this.#map.expiredBelow = longText(oldest)
      if (this.#byTime instanceof DiskBytes) this.#byTime.expiredBelow = longText(oldest * this.#segmentMs)
    }
  }

  #open(segment: number): void {
    if (this.#map.joinLog !== undefined) this.#map.joinLog.open(segment)
    else if (this.#map instanceof DiskBytes) {
      this.#cachedSegments.set(segment, new CachedSegment({ isComplete: true }))
      if (this.#suffixLength !== undefined) this.#filters.set(segment, new GroupFilter())
    }
    this.#live.push(segment)
    this.#live.sort((a, b) => a - b)
  }

  #logWith(segment: number): JoinLog | undefined {
    const log = this.#map.joinLog
    return log?.has(segment) ? log : undefined
  }

  /** Returns false if the segment is not in a join log. */
  #setInLog(segment: number, key: string, value: Buffer | null): boolean {
    const log = this.#logWith(segment)
    log?.set(segment, { key, value }, this.time.value - this.#retentionMs)
    return log !== undefined
  }

  /** Returns true when the key is new, and its whole segment is in memory. */
  #set(segment: number, key: string, value: Buffer): boolean {
    const map = this.#map
    this.#changeCount++
    const copy = this.#cachedSegments.get(segment)
    if (copy === undefined) {
      const size = map instanceof MemoryBytes ? map.size : undefined
      this.#filters.get(segment)?.add(this.#recordKey(key))
      map.set(longText(segment) + key, value)
      return size !== undefined && map.size > size
    }
    this.#beforeChange()
    return copy.set(key, value) && copy.isComplete
  }

  #removeArrivals(): boolean {
    const arrivals = this.#arrivals
    if (arrivals === undefined) return false
    const { times, keys } = arrivals
    const oldest = this.time.value - this.#retentionMs
    for (let left = REMOVALS_MAX; arrivals.next < times.length && times[arrivals.next] < oldest; arrivals.next++) {
      if (left-- === 0) return true
      this.#removedTime = Math.max(this.#removedTime, times[arrivals.next])
      this.delete(times[arrivals.next], keys[arrivals.next])
    }
    if (arrivals.next < 256 || arrivals.next * 2 < times.length) return false
    times.splice(0, arrivals.next)
    keys.splice(0, arrivals.next)
    arrivals.next = 0
    return false
  }
}

function precedes(key: string, other: string, { reverse }: SegmentRange): boolean {
  return reverse ? key > other : key < other
}

/** Returns true when more keys may be left. */
function removeBelow(map: SortedBytes, to: string): boolean {
  let left = REMOVALS_MAX
  for (const [key] of map.entries({ to })) {
    map.delete(key)
    if (--left === 0) return true
  }
  return false
}
