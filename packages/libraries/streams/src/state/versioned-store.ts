// A key-value store that keeps older versions for some time, so that joins can use the value at the time of a record. A
// version is valid from its timestamp until the timestamp of the next version. Expired versions are removed by cleanup
// passes over the whole store, a few entries at a time. A pass starts when a quarter of the store may have expired, so
// the amortized cost per write does not depend on the size of the store.
import { type DurationInput, readDuration, readTime, type TimeInput } from '@odradek/base'
import { fromLatin1, longIn, longText, toLatin1 } from './bytes.ts'
import type { SortedBytes } from './sorted-bytes.ts'
import type { ChangelogRecord, StoreContext } from './state-store.ts'
import { StoreBase, type StoredKeys, type StoreSerdes } from './store-base.ts'
import { StoreTime } from './store-time.ts'

export interface VersionedRecord<V> {
  readonly value: V
  readonly timestamp: number
  /** undefined for the current version. */
  readonly validTo: number | undefined
}

/** `latest` and `older` mean that the version was stored. `expired` means that it was too old to be stored. */
export type PutOutcome = 'latest' | 'older' | 'expired'

const DELETED = Buffer.from([0])
const PRESENT = Buffer.from([1])
/** The number of entries that one step of a pass reads. */
const STEP_ENTRIES = 32
const LATEST = longText(Number.MAX_SAFE_INTEGER)

interface Pass {
  /**
   * The start of the history retention. It is fixed for the pass, or a tombstone could be removed while the version
   * before it remains.
   */
  readonly begin: number
  next: string
  kept: number
}

export class VersionedKeyValueStore<K, V> extends StoreBase<K, V> {
  readonly historyMs: number
  #map!: SortedBytes
  #time!: StoreTime
  #pass: Pass | undefined
  /** The number of entries after the last pass. */
  #keptCount = 0
  /** The writes since the start of the last pass, and the entries that it has kept although they will expire. */
  #expiringCount = 0
  /**
   * The next pass starts when this time falls out of the history retention. It is initially 0, because a store on disk
   * may have expired versions when it opens.
   */
  #passTime: number | undefined = 0
  /**
   * A restoration starts with the committed watermark, but the changelog was written under earlier ones and is out of
   * order by any amount. Until the next `put`, no version is too old, and a key's last tombstone stays to hide those.
   */
  #restoresUnordered = false

  constructor(name: string, serdes: StoreSerdes<K, V>, historyMs: DurationInput) {
    super(name, serdes)
    this.historyMs = readDuration('historyMs', historyMs)
  }

  protected open(context: StoreContext): void {
    this.#map = context.open()
    this.#time = new StoreTime(context)
  }

  /** The latest version, or the one that was valid at `asOf`. */
  get(key: K, time?: TimeInput): VersionedRecord<V> | undefined {
    const asOf = time === undefined || time === null ? undefined : readTime('asOf', time)
    const found = this.#find(toLatin1(this.keyBytes(key)), asOf ?? Number.MAX_SAFE_INTEGER)
    if (found === undefined || found.value === null) return undefined
    const { timestamp, validTo } = found
    // Only the current version is available for times before the history.
    if (asOf !== undefined && asOf < this.#begin && validTo !== undefined) return undefined
    return { value: this.valueFrom(found.value), timestamp, validTo }
  }

  put(key: K, value: V | null, time: TimeInput): PutOutcome {
    const timestamp = readTime('timestamp', time)
    const bytes = this.keyBytes(key)
    const stored = value === null ? null : this.valueBytes(value)
    const text = toLatin1(bytes)
    this.#restoresUnordered = false
    if (!this.#write(text, stored, timestamp)) return 'expired'
    this.log(bytes, stored, timestamp)
    return this.#find(text, Number.MAX_SAFE_INTEGER)?.timestamp === timestamp ? 'latest' : 'older'
  }

  /** Internal: makes a row the latest version, even if it is older than the history. */
  fill(key: K, row: { readonly value: V; readonly timestamp: number } | undefined): void {
    const latest = this.#find(toLatin1(this.keyBytes(key)), Number.MAX_SAFE_INTEGER)
    if (row === undefined ? !latest?.value : latest?.value?.equals(this.valueBytes(row.value))) return
    const { timestamp } = row ?? this.context.record()
    this.put(key, row?.value ?? null, Math.max(timestamp, latest?.timestamp ?? 0, this.#begin))
  }

  /** Deletes the key from `timestamp` on, and returns the version that was valid then. */
  delete(key: K, timestamp: TimeInput): VersionedRecord<V> | undefined {
    const known = this.get(key, timestamp)
    this.put(key, null, timestamp)
    return known
  }

  /** The versions that were valid between two times, both included. */
  *versions(
    key: K,
    range: { readonly from: TimeInput; readonly to: TimeInput; readonly isAscending: boolean }
  ): IterableIterator<VersionedRecord<V>> {
    const { isAscending } = range
    const from = readTime('from', range.from)
    const to = readTime('to', range.to)
    const found: VersionedRecord<V>[] = []
    for (let asOf = to; asOf >= 0;) {
      const version = this.#find(toLatin1(this.keyBytes(key)), asOf)
      if (version === undefined || (version.validTo !== undefined && version.validTo <= Math.max(from, this.#begin)))
        break
      const { value, timestamp, validTo } = version
      if (value !== null) found.push({ value: this.valueFrom(value), timestamp, validTo })
      asOf = timestamp - 1
    }
    yield* isAscending ? found.reverse() : found
  }

  /** The latest versions. */
  *all(): IterableIterator<[K, VersionedRecord<V>]> {
    for (const [entry] of this.#map.entries()) {
      const key = this.keyFrom(fromLatin1(entry.slice(0, -8)))
      const found = this.get(key)
      if (found?.timestamp === longIn(entry, entry.length - 8)) yield [key, found]
    }
  }

  /** Internal: the keys whose latest version has a value. */
  storedKeys(): StoredKeys {
    return this.withKeySerde({ sizeMax: this.#map.size, entries: () => this.#liveKeys() })
  }

  *#liveKeys(): ReturnType<StoredKeys['entries']> {
    for (const [entry] of this.#map.entries()) {
      const text = entry.slice(0, -8)
      const latest = this.#find(text, Number.MAX_SAFE_INTEGER)
      if (latest?.value && latest.timestamp === longIn(entry, text.length)) yield [text, latest.timestamp]
    }
  }

  restore({ key, value, timestamp }: ChangelogRecord): void {
    this.#time.onRestored(timestamp)
    this.#restoresUnordered = Number.isFinite(this.context.watermark?.())
    this.#write(toLatin1(key), value, timestamp)
  }

  onCleared(): void {
    this.#time.clear()
    this.#pass = undefined
  }

  removeExpired(): boolean {
    if (this.#map.isStaged) return false
    if (this.#pass === undefined) {
      if (this.#passTime === undefined || this.#passTime >= this.#begin) return false
      this.#pass = { begin: this.#begin, next: '', kept: 0 }
      this.#passTime = undefined
      this.#expiringCount = 0
    }
    const pass = this.#pass
    const entries = []
    for (const entry of this.#map.entries({ from: pass.next })) {
      if (entries.push(entry) > STEP_ENTRIES) break
    }
    for (const [at, [entry, bytes]] of entries.slice(0, STEP_ENTRIES).entries()) {
      const expiresAlone = bytes[0] === 0 && !this.#restoresUnordered
      const end = expiresAlone ? longIn(entry, entry.length - 8) + 1 : this.#validTo(entry, entries[at + 1]?.[0])
      if (end !== undefined && end <= pass.begin) this.#map.delete(entry)
      else {
        pass.kept++
        if (end !== undefined) this.#expiringCount++
      }
    }
    if (entries.length > STEP_ENTRIES) pass.next = entries[STEP_ENTRIES][0]
    else {
      this.#pass = undefined
      this.#keptCount = pass.kept
      this.#planPass()
    }
    return this.#pass !== undefined || (this.#passTime ?? this.#begin) < this.#begin
  }

  get #begin(): number {
    return this.#time.value - this.historyMs
  }

  #planPass(): void {
    if (this.#expiringCount * 4 > this.#keptCount) this.#passTime ??= this.#time.value
  }

  /** The versions of a longer key can lie between those of a key that is its prefix. */
  #validTo(entry: string, next: string | undefined): number | undefined {
    const key = entry.slice(0, -8)
    if (next === undefined || next > key + LATEST) return undefined
    if (next.length === entry.length) return longIn(next, key.length)
    return this.#find(key, longIn(entry, key.length))?.validTo
  }

  /** Returns false if the version is too old to be stored. */
  #write(key: string, value: Buffer | null, timestamp: number): boolean {
    this.#time.observe(timestamp)
    if (timestamp < this.#begin && !this.#restoresUnordered) return false
    this.#map.set(key + longText(timestamp), value === null ? DELETED : Buffer.concat([PRESENT, value]))
    this.#expiringCount++
    if (this.#pass === undefined) this.#planPass()
    this.removeExpired()
    return true
  }

  #find(
    key: string,
    asOf: number
  ): { value: Buffer | null; timestamp: number; validTo: number | undefined } | undefined {
    const isOfKey = (entry: string): boolean => entry.length === key.length + 8 && entry.startsWith(key)
    if (asOf < 0) return undefined
    for (const [entry, bytes] of this.#map.entries({
      from: key + longText(0),
      to: `${key + longText(asOf)}\0`,
      reverse: true
    })) {
      if (!isOfKey(entry)) continue
      const timestamp = longIn(entry, key.length)
      let validTo: number | undefined
      for (const [next] of this.#map.entries({ from: `${entry}\0`, to: key + LATEST })) {
        if (isOfKey(next)) {
          validTo = longIn(next, key.length)
          break
        }
      }
      return { value: bytes[0] === 0 ? null : bytes.subarray(1), timestamp, validTo }
    }
    return undefined
  }
}
