// Window stores, keyed by record key and window start. The store of a join keeps every record, including records with
// the same key and timestamp. The store of an aggregation keeps each result with the timestamp of its last change.

import { type DurationInput, type InMs, LONG_MAX, readTime, type TimeInput, withDurations } from '@odradek/base'
import type { RecordHeader } from '@odradek/protocol'
import { Windowed } from '../dsl/windows.ts'
import { fromLatin1, intText, longIn, longText, readLong, toLatin1 } from './bytes.ts'
import { CachedStore } from './cached-store.ts'
import { timestamped, type ValueAndTimestamp } from './key-value-store.ts'
import type { KeySchema } from './segment-layout.ts'
import { BY_TIME, SEGMENTED_STATE, type SegmentedState, Segments } from './segments.ts'
import type { SortedBytes } from './sorted-bytes.ts'
import type { ChangelogRecord, StoreContext } from './state-store.ts'
import type { KeyRange, StoreSerdes } from './store-base.ts'
import { StoreTime } from './store-time.ts'

/** Queries of a window store. Times are the starts of windows, and both ends are included. */
export interface ReadOnlyWindowStore<K, V> {
  fetch(key: K, start: TimeInput): V | undefined
  fetch(key: K, from: TimeInput, to: TimeInput): IterableIterator<[start: number, value: V]>
  fetch(
    firstKey: K | undefined,
    lastKey: K | undefined,
    from: TimeInput,
    to: TimeInput
  ): IterableIterator<[Windowed<K>, V]>
  backwardFetch(key: K, from: TimeInput, to: TimeInput): IterableIterator<[start: number, value: V]>
  backwardFetch(
    firstKey: K | undefined,
    lastKey: K | undefined,
    from: TimeInput,
    to: TimeInput
  ): IterableIterator<[Windowed<K>, V]>
  fetchAll(from: TimeInput, to: TimeInput): IterableIterator<[Windowed<K>, V]>
  all(): IterableIterator<[Windowed<K>, V]>
  backwardFetchAll(from: TimeInput, to: TimeInput): IterableIterator<[Windowed<K>, V]>
  backwardAll(): IterableIterator<[Windowed<K>, V]>
}

export interface WindowStoreOptions {
  readonly sizeMs: DurationInput
  readonly retentionMs: DurationInput
  /** Stores several values for one key and start. */
  readonly keepsDuplicates?: boolean
  /** `all` and `fetchAll` are sorted by time instead of by key, to forward results when a window closes. */
  readonly isByTime?: boolean
}

type WindowRange<K> =
  | [key: K, from: TimeInput, to: TimeInput]
  | [firstKey: K | undefined, lastKey: K | undefined, from: TimeInput, to: TimeInput]

const SEQUENCE_MAX = 0x7fffffff
const noBytes = Buffer.alloc(0)
/** The length of the window start and the sequence number, which follow the key. */
const SUFFIX = 12

const schema: KeySchema = {
  time: (key) => longIn(key, key.length - SUFFIX),
  indexKey: (key) => key.slice(-SUFFIX, -4) + key.slice(0, -SUFFIX) + key.slice(-4)
}

export abstract class WindowBase<K, Raw, V>
  extends CachedStore<K, Raw, Windowed<K>, V>
  implements ReadOnlyWindowStore<K, V>
{
  readonly options: InMs<WindowStoreOptions>
  #segments!: Segments
  /** Keys in the order of time, without values. */
  #byTime: SortedBytes | undefined
  #sequence = 0
  readonly #last = { recordKey: '', start: Number.NaN, sequence: 0, text: '' }
  readonly #decode = (bytes: Buffer): V => this.decode(bytes)

  constructor(name: string, serdes: StoreSerdes<K, Raw>, options: WindowStoreOptions) {
    super(name, serdes)
    this.options = withDurations(`Store ${name}`, options)
  }

  protected open(context: StoreContext): void {
    const { isByTime, retentionMs, sizeMs } = this.options
    if (isByTime) this.#byTime = context.open(BY_TIME)
    this.#segments = new Segments(context.open(), {
      time: new StoreTime(context, isByTime ? retentionMs - sizeMs : undefined),
      retentionMs,
      schema,
      byTime: this.#byTime,
      hidesExpired: true,
      suffixLength: SUFFIX
    })
  }

  protected abstract encode(value: V): Buffer
  protected abstract fromLog(value: Buffer, timestamp: number, headers: readonly RecordHeader[]): Buffer

  put(key: K, value: V | null, windowStart: TimeInput, headers?: readonly RecordHeader[]): void {
    const start = readTime('start', windowStart)
    const recordKey = this.keyText(key)
    // The sequence restarts with the process, so a store on disk may already contain the next number.
    if (this.options.keepsDuplicates) {
      do this.#sequence = (this.#sequence + 1) & SEQUENCE_MAX
      while (this.#segments.get(start, this.#entryText(recordKey, start)) !== undefined)
    }
    const text = this.#entryText(recordKey, start)
    const after = value === null ? null : this.encode(value)
    const before = this.context.cache?.has(text) === false ? this.#segments.stored(start, text) : undefined
    if (after !== null || !this.options.keepsDuplicates) this.#write(text, after, start)
    this.changed({ key: text, before, after, headers })
  }

  fetch(key: K, start: TimeInput): V | undefined
  fetch(key: K, from: TimeInput, to: TimeInput): IterableIterator<[start: number, value: V]>
  fetch(
    firstKey: K | undefined,
    lastKey: K | undefined,
    from: TimeInput,
    to: TimeInput
  ): IterableIterator<[Windowed<K>, V]>
  fetch(...args: [key: K, start: TimeInput] | WindowRange<K>): unknown {
    if (args.length !== 2) return this.#within(args, false)
    const [key] = args
    const from = readTime('start', args[1])
    return from < this.#oldest ? undefined : this.fetchRetained(key, from)
  }

  /** Internal: also finds an expired window that has not been removed. */
  fetchRetained(key: K, start: number): V | undefined {
    const bytes = this.#segments.get(start, this.#entryText(this.keyText(key), start))
    return bytes === undefined ? undefined : this.decode(bytes)
  }

  /** Internal: expired windows stay until their segment is removed. */
  retainSegments(): void {
    this.#segments.retainSegments()
  }

  isExpired(start: number): boolean {
    return start < this.#oldest
  }

  /** Windows with this start may have been removed. */
  isRemoved(start: number): boolean {
    return this.#segments.isRemoved(start)
  }

  onCleared(): void {
    this.#segments.onCleared()
  }

  /** Internal: for the maintenance of the changelog. */
  [SEGMENTED_STATE](): SegmentedState {
    return this.#segments.asState((...entry) => this.logAgain(...entry))
  }

  removeExpired(): boolean {
    return this.#segments.removeExpired()
  }

  backwardFetch(key: K, from: TimeInput, to: TimeInput): IterableIterator<[start: number, value: V]>
  backwardFetch(
    firstKey: K | undefined,
    lastKey: K | undefined,
    from: TimeInput,
    to: TimeInput
  ): IterableIterator<[Windowed<K>, V]>
  backwardFetch(...args: WindowRange<K>): unknown {
    return this.#within(args, true)
  }

  #within(args: WindowRange<K>, reverse: boolean): unknown {
    return args.length === 3
      ? this.#ofKey(args[0], readTime('from', args[1]), readTime('to', args[2]), reverse)
      : this.#ofAll(readTime('from', args[2]), readTime('to', args[3]), reverse, this.keyRange(args[0], args[1]))
  }

  fetchAll(from: TimeInput, to: TimeInput): IterableIterator<[Windowed<K>, V]> {
    return this.#ofAll(readTime('from', from), readTime('to', to), false)
  }

  backwardFetchAll(from: TimeInput, to: TimeInput): IterableIterator<[Windowed<K>, V]> {
    return this.#ofAll(readTime('from', from), readTime('to', to), true)
  }

  backwardAll(): IterableIterator<[Windowed<K>, V]> {
    return this.#ofAll(0, LONG_MAX, true)
  }

  *#ofAll(from: number, to: number, reverse: boolean, keys?: KeyRange): IterableIterator<[Windowed<K>, V]> {
    const fromTime = Math.max(from, this.#oldest, 0)
    const found =
      this.#byTime === undefined ? this.#byKey(fromTime, to, reverse, keys?.from) : this.#inTime(fromTime, to, reverse)
    for (const [key, bytes] of found) {
      if (keys?.has(key.slice(0, -SUFFIX)) !== false) yield [this.#windowed(key), this.decode(bytes)]
    }
  }

  all(): IterableIterator<[Windowed<K>, V]> {
    return this.fetchAll(0, LONG_MAX)
  }

  /** Internal: like `all`, but the store of a join does not have to sort its keys first. */
  *inAnyOrder(): IterableIterator<[Windowed<K>, V]> {
    const fromTime = Math.max(this.#oldest, 0)
    for (const [key, bytes] of this.#segments.entries({ fromTime, toTime: LONG_MAX, isUnordered: true })) {
      if (schema.time(key) >= fromTime) yield [this.#windowed(key), this.decode(bytes)]
    }
  }

  restore({ key, value, timestamp, headers }: ChangelogRecord): void {
    const text = toLatin1(key)
    const start = longIn(text, text.length - SUFFIX)
    this.#segments.time.onRestored(start)
    this.#write(text, value === null ? null : this.fromLog(value, timestamp, headers), start)
    // Continues the sequence numbers after a restart, so that new records do not replace old ones.
    if (this.options.keepsDuplicates) this.#sequence = Math.max(this.#sequence, key.readInt32BE(key.length - 4))
  }

  protected entryKey(key: Buffer): Windowed<K> {
    return this.#windowed(toLatin1(key))
  }

  /** An entry is read and then written. Reusing its key saves copying and comparing the string. */
  #entryText(recordKey: string, start: number): string {
    const last = this.#last
    if (start !== last.start || this.#sequence !== last.sequence || recordKey !== last.recordKey) {
      last.recordKey = recordKey
      last.start = start
      last.sequence = this.#sequence
      last.text = recordKey + longText(start) + intText(this.#sequence)
    }
    return last.text
  }

  #windowed(key: string): Windowed<K> {
    return this.windowAt(this.keyFrom(fromLatin1(key.slice(0, -SUFFIX))), longIn(key, key.length - SUFFIX))
  }

  /** Internal: the key with the window that has this start. */
  windowAt(key: K, start: number): Windowed<K> {
    return new Windowed(key, { start, end: Math.min(LONG_MAX, start + this.options.sizeMs) })
  }

  /**
   * Entries before this time have expired, even if their segment still exists. A join's window includes its end, so its
   * stores, which keep duplicates, still need an entry that is exactly as old as the retention.
   */
  get #oldest(): number {
    return (
      this.#segments.time.value -
      this.options.retentionMs +
      (this.options.isByTime || this.options.keepsDuplicates ? 0 : 1)
    )
  }

  #write(key: string, stored: Buffer | null, start: number): void {
    const timeFirst = this.#byTime === undefined ? '' : schema.indexKey(key)
    if (stored === null) {
      this.#segments.delete(start, key)
      this.#byTime?.delete(timeFirst)
    } else if (this.#segments.put(start, key, stored)) this.#byTime?.set(timeFirst, noBytes)
  }

  #ofKey(key: K, from: number, toTime: number, reverse: boolean): IterableIterator<[start: number, value: V]> {
    const fromTime = Math.max(from, this.#oldest, 0)
    return this.#segments.ofRecordKey({ recordKey: this.keyText(key), fromTime, toTime, reverse, decode: this.#decode })
  }

  *#byKey(fromTime: number, toTime: number, reverse: boolean, from?: string): IterableIterator<[string, Buffer]> {
    for (const entry of this.#segments.entries({ fromTime, toTime, from, reverse })) {
      const start = longIn(entry[0], entry[0].length - SUFFIX)
      if (start >= fromTime && start <= toTime) yield entry
    }
  }

  *#inTime(fromTime: number, toTime: number, reverse: boolean): IterableIterator<[string, Buffer]> {
    const byTime = this.#byTime as SortedBytes
    for (const [entry] of byTime.entries({
      from: longText(fromTime),
      to: toTime >= LONG_MAX ? undefined : longText(toTime + 1),
      reverse
    })) {
      const time = entry.slice(0, 8)
      const key = entry.slice(8, -4) + time + entry.slice(-4)
      const bytes = this.#segments.get(longIn(time, 0), key)
      if (bytes !== undefined) yield [key, bytes]
      else if (!byTime.isStaged) byTime.delete(entry)
    }
  }
}

export class WindowStore<K, V> extends WindowBase<K, V, V> {
  protected encode(value: V): Buffer {
    return this.valueBytes(value)
  }

  protected decode(bytes: Buffer): V {
    return this.valueFrom(bytes)
  }

  protected logChange(key: Buffer, stored: Buffer | null, headers?: readonly RecordHeader[], timestamp?: number): void {
    this.log(key, stored, timestamp, headers)
  }

  protected fromLog(value: Buffer): Buffer {
    return value
  }
}

export class TimestampedWindowStore<K, V> extends WindowBase<K, V, ValueAndTimestamp<V>> {
  protected encode({ value, timestamp }: ValueAndTimestamp<V>): Buffer {
    return timestamped(this.valueBytes(value), timestamp)
  }

  protected decode(bytes: Buffer): ValueAndTimestamp<V> {
    return { value: this.valueFrom(bytes.subarray(8)), timestamp: readLong(bytes, 0) }
  }

  protected logChange(key: Buffer, stored: Buffer | null, headers?: readonly RecordHeader[]): void {
    if (stored === null) this.log(key, null, undefined, headers)
    else this.log(key, stored.subarray(8), readLong(stored, 0), headers)
  }

  protected fromLog(value: Buffer, timestamp: number): Buffer {
    return timestamped(value, timestamp)
  }
}
