// The buffer of `suppress`: table changes that wait for a time limit or for the end of their window. Changes are
// written to the changelog only at the next commit, so a frequently updated key is written once per commit.
//
// One record may release the whole buffer, and deletions on disk stay in memory until their commit. A release therefore
// only moves a cursor through the queue. The entries behind the cursor are removed later, a few at a time, once their
// tombstones are in the changelog.
import { isDeepStrictEqual } from 'node:util'
import { DecodeError } from '@odradek/base'
import type { Serde } from '@odradek/client'
import { hashTableSize, inHashOrder } from '@odradek/java'
import type { Change, RecordBytes, RecordContext } from '../processor/record.ts'
import { fromNullableBytes, resolveSerde, type SerdeSource, toBytes, toNullableBytes } from '../serdes/serde-source.ts'
import { fromLatin1, intText, longText, readLong, toLatin1 } from './bytes.ts'
import type { ValueAndTimestamp } from './key-value-store.ts'
import { FieldReader, FieldWriter, measureContext, sizeOfContext } from './record-context.ts'
import type { SortedBytes } from './sorted-bytes.ts'
import type { ChangelogRecord, StateStore, StoreContext } from './state-store.ts'

interface BufferedChange {
  readonly time: number
  /** The value in the table before the first delayed change. */
  readonly prior: Buffer | null
  readonly old: Buffer | null
  readonly fresh: Buffer | null
  readonly context: RecordContext
}

const FORMAT = 3
const SAME_AS_PRIOR = -2
const headers = [{ key: 'v', value: Buffer.from([FORMAT]) }]

// The first characters of the keys in the storage.
/** The number of changes, their size, and the cursor. */
const TOTALS = '\0'
/** The queue of changes that sort behind the cursor when they arrive, by time and key. They are deleted on release. */
const LATE = '\x01'
/** The queue of all other changes, by time and key. */
const QUEUE = '\x02'
/** Maps each key to the queue, time and size of its change. */
const INDEX = '\x03'
/** The length of the queue prefix and the time, which precede the key. */
const HEAD = 9

/**
 * At most this many released keys are remembered for the changelog. Further keys are found by scanning behind the
 * cursor.
 */
const DIRTY_KEYS_MAX = 4096
/** The number of released entries that one step removes: three whole pages of a read from disk. */
const REMOVALS_MAX = 4 + 16 + 64

interface Indexed {
  /** The key of the change in its queue. */
  readonly entry: string
  readonly bytes: number
}

export class SuppressBuffer<K, V> implements StateStore {
  readonly name: string
  readonly #sources: { readonly key: SerdeSource<K>; readonly value: SerdeSource<V> }
  readonly #dirty = new Set<string>()
  /**
   * The size of the hash set in which the Java library keeps changed keys, which determines the order of the changelog.
   */
  #tableSize = 16
  /** The entries of QUEUE below it have been released. */
  #cursor = QUEUE
  /** The first released entry whose key is not in `#dirty`. */
  #firstUnlogged: string | undefined
  /** The entries of QUEUE below it have been removed. A read from disk would have to skip them until the commit. */
  #removedBelow = QUEUE
  #hasRemovable = true
  /** A lower bound for the times of all buffered changes. */
  #earliestTime = Number.NEGATIVE_INFINITY
  #context!: StoreContext
  #map!: SortedBytes
  #key!: Serde<K>
  #value!: Serde<V>
  size = 0
  bytes = 0

  constructor(name: string, serdes: { readonly key: SerdeSource<K>; readonly value: SerdeSource<V> }) {
    this.name = name
    this.#sources = serdes
  }

  init(context: StoreContext): void {
    this.#context = context
    this.#map = context.open()
    this.#key = resolveSerde(this.#sources.key, context.serdes, 'key')
    this.#value = resolveSerde(this.#sources.value, context.serdes, 'value')
    this.#readTotals()
  }

  /** Replaces the delayed change of the key, which keeps its time. */
  put(time: number, key: K, change: Change<V>, context: RecordContext): void {
    const topic = this.#context.changelogTopic
    const text = toLatin1(toBytes(this.#key, key, topic))
    const old = toNullableBytes(this.#value, change.oldValue, topic)
    const fresh = toNullableBytes(this.#value, change.newValue, topic)
    this.removeExpired()
    const indexed = this.#find(text)
    const known = indexed && this.#read(indexed)
    const waiting = { time: known?.time ?? time, prior: known === undefined ? old : known.prior, old, fresh, context }
    this.#set(text, waiting, indexed)
    this.#dirty.add(text)
  }

  /**
   * Releases delayed changes, the oldest first, as long as `isDue` returns true for their time. Yields after each
   * `take`.
   */
  *takeWhile(
    isDue: (time: number) => boolean,
    take: (key: K, change: Change<V>, context: RecordContext, bytes: RecordBytes) => void
  ): Generator<void> {
    if (!isDue(this.#earliestTime)) return
    const topic = this.#context.changelogTopic
    for (const range of [
      { from: LATE, to: QUEUE },
      { from: this.#cursor, to: INDEX }
    ]) {
      for (const [entry, stored] of this.#map.entries(range)) {
        const waiting = decode(stored)
        const { time, fresh, prior, context } = waiting
        this.#earliestTime = time
        if (!isDue(time)) return
        const change = {
          newValue: fromNullableBytes(this.#value, fresh, topic),
          // Downstream operators retract this value, and never saw the suppressed ones.
          oldValue: fromNullableBytes(this.#value, prior, topic),
          isLatest: true
        }
        const text = entry.slice(HEAD)
        const key = fromLatin1(text)
        yield take(this.#key.deserialize(key, topic), change, context, { key, value: fresh })
        this.#release(text, { entry, bytes: estimateBytes(text, waiting) })
      }
    }
  }

  /** The value that readers of the table see while a change of the key is delayed; undefined when none is. */
  prior(key: K): { readonly found: ValueAndTimestamp<V> | undefined } | undefined {
    const indexed = this.#find(toLatin1(toBytes(this.#key, key, this.#context.changelogTopic)))
    if (indexed === undefined) return undefined
    const value = fromNullableBytes(this.#value, this.#read(indexed).prior, this.#context.changelogTopic)
    return { found: value === null ? undefined : { value, timestamp: -1 } }
  }

  /** Replaces a delayed change if a version without this buffer has since forwarded another value. */
  fill(key: K, row: { readonly value: V } | undefined): void {
    const topic = this.#context.changelogTopic
    const text = toLatin1(toBytes(this.#key, key, topic))
    const indexed = this.#find(text)
    if (indexed === undefined) return
    const known = this.#read(indexed)
    const value = row?.value ?? null
    if (isDeepStrictEqual(value, fromNullableBytes(this.#value, known.fresh, topic))) return
    const fresh = toNullableBytes(this.#value, value, topic)
    this.#set(text, { ...known, prior: fresh, old: fresh, fresh }, indexed)
    this.#dirty.add(text)
  }

  /** The keys that have a delayed change. */
  *keys(): Generator<K> {
    for (const [entry] of this.#map.entries({ from: INDEX })) {
      const text = entry.slice(INDEX.length)
      if (this.#find(text) !== undefined) yield this.#key.deserialize(fromLatin1(text), this.#context.changelogTopic)
    }
  }

  get hasUnloggedChanges(): boolean {
    return this.#dirty.size > 0 || this.#firstUnlogged !== undefined
  }

  /** Yields after each record of the changelog. */
  *logChanges(): Generator<void> {
    if (this.#firstUnlogged !== undefined) {
      for (const [entry] of this.#map.entries({ from: this.#firstUnlogged, to: this.#cursor })) {
        const text = entry.slice(HEAD)
        yield this.#dirty.has(text) ? undefined : this.#context.log(fromLatin1(text), null, null)
      }
    }
    this.#firstUnlogged = undefined
    this.#hasRemovable = true
    this.#tableSize = Math.max(this.#tableSize, hashTableSize(this.#dirty.size))
    const hashed = Array.from(this.#dirty, (text) => ({ text, hash: javaHashCode(text) }))
    for (const { text } of inHashOrder(hashed, ({ hash }) => hash, this.#tableSize)) {
      const indexed = this.#find(text)
      if (indexed === undefined) yield this.#context.log(fromLatin1(text), null, null)
      else yield this.#context.log(fromLatin1(text), this.#map.get(indexed.entry) as Buffer, null, headers)
    }
    this.#dirty.clear()
  }

  removeExpired(): boolean {
    if (!this.#hasRemovable || this.#cursor === QUEUE) return false
    let left = REMOVALS_MAX
    for (const [entry] of this.#map.entries({ from: this.#removedBelow, to: this.#firstUnlogged ?? this.#cursor })) {
      const text = entry.slice(HEAD)
      this.#map.delete(entry)
      this.#removedBelow = `${entry}\0`
      // The key may have a newer change.
      if (this.#indexed(text)?.entry === entry) this.#map.delete(INDEX + text)
      if (--left === 0) return true
    }
    this.#hasRemovable = false
    // Reset the cursor, or one record from the far future would send all later changes to the LATE queue.
    if (this.#firstUnlogged === undefined && this.size === 0) {
      this.#cursor = QUEUE
      this.#removedBelow = QUEUE
      this.#addToTotals(0, 0)
    }
    return false
  }

  restore({ key, value, headers: given }: ChangelogRecord): void {
    const text = toLatin1(key)
    const known = this.#find(text)
    if (value !== null) {
      const format = given.findLast((header) => header.key === 'v')?.value?.[0]
      if (format !== FORMAT)
        throw new DecodeError(`the changelog of ${this.name} has the old format ${format ?? 0}: only ${FORMAT} is read`)
      this.#set(text, decode(value), known)
    } else if (known !== undefined) this.#delete(text, known)
  }

  onCleared(): void {
    this.#readTotals()
  }

  /** Also finds a change that has been released. */
  #indexed(text: string): Indexed | undefined {
    const found = this.#map.get(INDEX + text)
    return found && { entry: toLatin1(found.subarray(0, HEAD)) + text, bytes: found.readInt32BE(HEAD) }
  }

  #find(text: string): Indexed | undefined {
    const indexed = this.#indexed(text)
    return indexed !== undefined && (indexed.entry < QUEUE || indexed.entry >= this.#cursor) ? indexed : undefined
  }

  #read({ entry }: Indexed): BufferedChange {
    return decode(this.#map.get(entry) as Buffer)
  }

  #set(text: string, waiting: BufferedChange, known: Indexed | undefined): void {
    const time = longText(waiting.time)
    const head = (QUEUE + time + text < this.#cursor ? LATE : QUEUE) + time
    const bytes = estimateBytes(text, waiting)
    if (known !== undefined && known.entry !== head + text) this.#map.delete(known.entry)
    this.#map.set(head + text, encode(waiting))
    this.#map.set(INDEX + text, fromLatin1(head + intText(bytes)))
    this.#earliestTime = Math.min(this.#earliestTime, waiting.time)
    this.#addToTotals(known === undefined ? 1 : 0, bytes - (known?.bytes ?? 0))
  }

  #release(text: string, indexed: Indexed): void {
    const isLate = indexed.entry < QUEUE
    if (isLate || this.#dirty.size < DIRTY_KEYS_MAX) this.#dirty.add(text)
    else this.#firstUnlogged ??= indexed.entry
    if (isLate) this.#delete(text, indexed)
    else {
      this.#cursor = `${indexed.entry}\0`
      this.#hasRemovable = true
      this.#addToTotals(-1, -indexed.bytes)
    }
  }

  #delete(text: string, { entry, bytes }: Indexed): void {
    this.#map.delete(entry)
    this.#map.delete(INDEX + text)
    this.#addToTotals(-1, -bytes)
  }

  #addToTotals(count: number, bytes: number): void {
    this.size += count
    this.bytes += bytes
    this.#map.set(TOTALS, fromLatin1(longText(this.size) + longText(this.bytes) + this.#cursor))
  }

  #readTotals(): void {
    const totals = this.#map.get(TOTALS)
    this.size = totals === undefined ? 0 : readLong(totals, 0)
    this.bytes = totals === undefined ? 0 : readLong(totals, 8)
    this.#cursor = totals === undefined ? QUEUE : toLatin1(totals.subarray(16))
    this.#removedBelow = QUEUE
  }
}

function isSame(a: Buffer | null, b: Buffer | null): boolean {
  return a === b || (a !== null && b !== null && a.equals(b))
}

function estimateBytes(text: string, { prior, old, fresh, context }: BufferedChange): number {
  const oldSize = isSame(prior, old) ? 0 : (old?.length ?? 0)
  return 8 + text.length + (prior?.length ?? 0) + oldSize + (fresh?.length ?? 0) + sizeOfContext(context)
}

function encode({ time, prior, old, fresh, context }: BufferedChange): Buffer {
  const isOldPrior = old !== null && isSame(prior, old)
  const valueBytes = (prior?.length ?? 0) + (isOldPrior ? 0 : (old?.length ?? 0)) + (fresh?.length ?? 0)
  const writer = new FieldWriter(measureContext(context) + 3 * 4 + valueBytes + 8).context(context).sized(prior)
  if (isOldPrior) writer.int(SAME_AS_PRIOR)
  else writer.sized(old)
  return writer.sized(fresh).long(time).finish()
}

function decode(bytes: Buffer): BufferedChange {
  const reader = new FieldReader(bytes)
  const context = reader.context()
  const prior = reader.sized()
  const size = reader.int()
  const old = size === SAME_AS_PRIOR ? prior : reader.take(size)
  return { context, prior, old, fresh: reader.sized(), time: reader.long() }
}

/** Java's Arrays.hashCode of the bytes. */
function javaHashCode(text: string): number {
  let hash = 1
  for (let at = 0; at < text.length; at++) hash = (Math.imul(hash, 31) + ((text.charCodeAt(at) << 24) >> 24)) | 0
  return hash
}
