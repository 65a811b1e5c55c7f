// Session stores, keyed by record key, end time and start time.

import { type DurationInput, type InMs, LONG_MAX, readTime, type TimeInput, withDurations } from '@odradek/base'
import type { RecordHeader } from '@odradek/protocol'
import { Windowed } from '../dsl/windows.ts'
import { fromLatin1, longIn, longText, toLatin1 } from './bytes.ts'
import { CachedStore } from './cached-store.ts'
import type { KeySchema } from './segment-layout.ts'
import { BY_TIME, SEGMENTED_STATE, type SegmentedState, Segments } from './segments.ts'
import type { SortedBytes } from './sorted-bytes.ts'
import type { ChangelogRecord, StoreContext } from './state-store.ts'
import type { StoreSerdes } from './store-base.ts'
import { StoreTime } from './store-time.ts'

/** One key, or an inclusive range of keys. */
type Keys<K> = [key: K] | [firstKey: K | undefined, lastKey: K | undefined]
type Search<K> = [...Keys<K>, earliestEnd: TimeInput, latestStart: TimeInput]

/** Queries of a session store. */
export interface ReadOnlySessionStore<K, V> {
  fetchSession(key: K, start: TimeInput, end: TimeInput): V | undefined
  /** Sessions of the key that end at `earliestEnd` or later and start at `latestStart` or earlier. */
  findSessions(...search: Search<K>): IterableIterator<[Windowed<K>, V]>
  backwardFindSessions(...search: Search<K>): IterableIterator<[Windowed<K>, V]>
  fetch(...keys: Keys<K>): IterableIterator<[Windowed<K>, V]>
  backwardFetch(...keys: Keys<K>): IterableIterator<[Windowed<K>, V]>
  all(): IterableIterator<[Windowed<K>, V]>
}

export interface SessionStoreOptions {
  readonly retentionMs: DurationInput
  /** Sorts sessions by their end, to forward results when a session closes. */
  readonly isByTime?: boolean
}

const noBytes = Buffer.alloc(0)

const schema: KeySchema = {
  time: (key) => windowIn(key).end,
  indexKey: (key) => key.slice(-16) + key.slice(0, -16)
}

export abstract class SessionBase<K, Raw, V>
  extends CachedStore<K, Raw, Windowed<K>, V>
  implements ReadOnlySessionStore<K, V>
{
  readonly #options: InMs<SessionStoreOptions>
  #segments!: Segments
  #byTime: SortedBytes | undefined

  constructor(name: string, serdes: StoreSerdes<K, Raw>, options: SessionStoreOptions) {
    super(name, serdes)
    this.#options = withDurations(`Store ${name}`, options)
  }

  protected open(context: StoreContext): void {
    const { isByTime, retentionMs } = this.#options
    if (isByTime) this.#byTime = context.open(BY_TIME)
    this.#segments = new Segments(context.open(), {
      time: new StoreTime(context, isByTime ? retentionMs : undefined),
      retentionMs,
      schema,
      byTime: this.#byTime
    })
  }

  /**
   * A null value removes the session. `onSerialized` runs after serialization has succeeded, before the store changes.
   */
  put(session: Windowed<K>, value: V | null, onSerialized?: () => void): void {
    const text = toLatin1(this.#sessionKey(session))
    const after = value === null ? null : this.encode(value)
    onSerialized?.()
    const before = this.context.cache?.has(text) === false ? this.#segments.get(session.window.end, text) : undefined
    this.#write(text, after)
    this.changed({ key: text, before, after, headers: undefined })
  }

  protected entryKey(key: Buffer): Windowed<K> {
    return this.#decodeSessionKey(toLatin1(key))
  }

  protected abstract encode(value: V): Buffer
  protected abstract fromLog(value: Buffer, headers: readonly RecordHeader[]): Buffer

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

  remove(session: Windowed<K>): void {
    this.put(session, null)
  }

  fetchSession(key: K, startTime: TimeInput, endTime: TimeInput): V | undefined {
    const start = readTime('start', startTime)
    const end = readTime('end', endTime)
    if (end < this.#oldest) return undefined
    const bytes = this.#segments.get(end, toLatin1(this.#sessionKey(new Windowed(key, { start, end }))))
    return bytes === undefined ? undefined : this.decode(bytes)
  }

  findSessions(...search: Search<K>): IterableIterator<[Windowed<K>, V]> {
    return this.#find(search, false)
  }

  backwardFindSessions(...search: Search<K>): IterableIterator<[Windowed<K>, V]> {
    return this.#find(search, true)
  }

  fetch(...keys: Keys<K>): IterableIterator<[Windowed<K>, V]> {
    return this.#find([...keys, 0, LONG_MAX], false)
  }

  backwardFetch(...keys: Keys<K>): IterableIterator<[Windowed<K>, V]> {
    return this.#find([...keys, 0, LONG_MAX], true)
  }

  all(): IterableIterator<[Windowed<K>, V]> {
    return this.fetch(undefined, undefined)
  }

  *#find(search: Search<K>, reverse: boolean): IterableIterator<[Windowed<K>, V]> {
    const fromEnd = readTime('earliestEnd', search.at(-2) as TimeInput)
    const latestStart = readTime('latestStart', search.at(-1) as TimeInput)
    if (search.length === 3) {
      // Java finds sessions in its cache whatever their age, so a record exactly one gap after a session still
      // continues it.
      const earliestEnd = this.context.cache !== undefined && fromEnd > 0 ? fromEnd : Math.max(fromEnd, this.#oldest)
      return yield* this.#ofKey(search[0], { earliestEnd, latestStart, reverse })
    }
    const [firstKey, lastKey] = search
    const { from, has } = this.keyRange(firstKey, lastKey)
    // As in Java, a scan of several keys omits the sessions at the limit.
    const fromTime = Math.max(fromEnd, this.#oldest + 1, 0)
    for (const [key, bytes] of this.#segments.entries({ fromTime, toTime: LONG_MAX, from, reverse })) {
      const { start, end } = windowIn(key)
      if (end >= fromTime && start <= latestStart && has(key.slice(0, -16)))
        yield [this.#decodeSessionKey(key), this.decode(bytes)]
    }
  }

  *#ofKey(
    key: K,
    {
      earliestEnd,
      latestStart,
      reverse
    }: { readonly earliestEnd: number; readonly latestStart: number; readonly reverse: boolean }
  ): IterableIterator<[Windowed<K>, V]> {
    const prefix = toLatin1(this.keyBytes(key))
    const fromTime = Math.max(earliestEnd, 0)
    const range = { from: prefix + longText(fromTime), to: `${prefix + longText(LONG_MAX) + longText(LONG_MAX)}\0` }
    for (const [entry, bytes] of this.#segments.entries({ fromTime, toTime: LONG_MAX, ...range, reverse })) {
      if (entry.length !== prefix.length + 16 || !entry.startsWith(prefix)) continue
      const window = windowIn(entry)
      if (window.end >= fromTime && window.start <= latestStart) yield [new Windowed(key, window), this.decode(bytes)]
    }
  }

  /** Sessions of all keys, sorted by their ends. */
  *endingWithin(earliestEnd: number, latestEnd: number): IterableIterator<[Windowed<K>, V]> {
    for (const [entry] of this.#byTime?.entries({ from: longText(earliestEnd), to: longText(latestEnd + 1) }) ?? []) {
      const key = entry.slice(16) + entry.slice(0, 16)
      const bytes = this.#segments.get(longIn(entry, 0), key)
      if (bytes === undefined) this.#byTime?.delete(entry)
      else yield [this.#decodeSessionKey(key), this.decode(bytes)]
    }
  }

  restore({ key, value, headers }: ChangelogRecord): void {
    const text = toLatin1(key)
    this.#segments.time.onRestored(windowIn(text).end)
    this.#write(text, value === null ? null : this.fromLog(value, headers))
  }

  /** Inclusive: a record at the limit of the grace period continues a session that ended exactly one gap before it. */
  get #oldest(): number {
    return this.#segments.time.value - this.#options.retentionMs
  }

  #write(key: string, stored: Buffer | null): void {
    const { end } = windowIn(key)
    const timeFirst = schema.indexKey(key)
    if (stored === null) {
      this.#segments.delete(end, key)
      this.#byTime?.delete(timeFirst)
    } else if (this.#segments.put(end, key, stored)) this.#byTime?.set(timeFirst, noBytes)
  }

  #sessionKey({ key, window }: Windowed<K>): Buffer {
    return Buffer.concat([this.keyBytes(key), fromLatin1(longText(window.end) + longText(window.start))])
  }

  #decodeSessionKey(key: string): Windowed<K> {
    return new Windowed(this.keyFrom(fromLatin1(key.slice(0, -16))), windowIn(key))
  }
}

export class SessionStore<K, V> extends SessionBase<K, V, V> {
  protected encode(value: V): Buffer {
    return this.valueBytes(value)
  }

  protected decode(stored: Buffer): V {
    return this.valueFrom(stored)
  }

  protected logChange(key: Buffer, stored: Buffer | null, _?: unknown, timestamp?: number): void {
    this.log(key, stored, timestamp)
  }

  protected fromLog(value: Buffer): Buffer {
    return value
  }
}

function windowIn(key: string): { start: number; end: number } {
  return { start: longIn(key, key.length - 8), end: longIn(key, key.length - 16) }
}
