// Interactive queries that return records with their headers (KIP-1356). Only stores that keep headers support them.

import { LONG_MAX, type TimeInput } from '@odradek/base'
import type { RecordHeader } from '@odradek/protocol'
import type { Windowed } from '../dsl/windows.ts'
import {
  type AggregationWithHeaders,
  KeyValueStoreWithHeaders,
  SessionStoreWithHeaders,
  type ValueTimestampHeaders,
  WindowStoreWithHeaders
} from '../state/headers-store.ts'
import type { StateStore } from '../state/state-store.ts'
import { type Bounds, NO_RESULT, OfKey, queryRange, type StoreQuery } from './queries.ts'

/** An entry of a store, with the timestamp and the headers that were stored with its value. */
export interface ReadOnlyRecord<K, V> {
  readonly key: K
  readonly value: V
  readonly timestamp: number
  readonly headers: readonly RecordHeader[]
}

type Records<K, V> = IterableIterator<ReadOnlyRecord<K, V>>

function* toRecords<K, V>(entries: Iterable<[K, ValueTimestampHeaders<V>]>): Records<K, V> {
  for (const [key, stored] of entries) yield { key, ...stored }
}

/** A session stores no timestamp, so its record has the session's end. */
function* toSessionRecords<K, V>(entries: Iterable<[Windowed<K>, AggregationWithHeaders<V>]>): Records<Windowed<K>, V> {
  for (const [key, { aggregation, headers }] of entries) {
    yield { key, value: aggregation, timestamp: key.window.end, headers }
  }
}

/** The record of a key; undefined without one. */
export class TimestampedKeyWithHeadersQuery<K, V> extends OfKey<K, ReadOnlyRecord<K, V> | undefined> {
  static withKey<K, V = unknown>(key: K): TimestampedKeyWithHeadersQuery<K, V> {
    return new TimestampedKeyWithHeadersQuery(key)
  }

  /** Ignores the changes that wait in the cache. */
  skipCache(): TimestampedKeyWithHeadersQuery<K, V> {
    return new TimestampedKeyWithHeadersQuery(this.key, true)
  }

  run(store: StateStore): ReadOnlyRecord<K, V> | undefined | typeof NO_RESULT {
    if (!(store instanceof KeyValueStoreWithHeaders)) return NO_RESULT

    const stored: ValueTimestampHeaders<V> | undefined = this.read(store)
    return stored && { key: this.key, ...stored }
  }
}

/** Keys in the order of their bytes; both bounds are included. */
export class TimestampedRangeWithHeadersQuery<K, V> implements StoreQuery<Records<K, V>> {
  readonly #bounds: Bounds<K>

  constructor(bounds: Bounds<K>) {
    this.#bounds = bounds
  }

  static withRange<K, V = unknown>(lower: K | undefined, upper: K | undefined): TimestampedRangeWithHeadersQuery<K, V> {
    return new TimestampedRangeWithHeadersQuery({ lower, upper, isDescending: false })
  }

  static withLowerBound<K, V = unknown>(lower: K): TimestampedRangeWithHeadersQuery<K, V> {
    return TimestampedRangeWithHeadersQuery.withRange(lower, undefined)
  }

  static withUpperBound<K, V = unknown>(upper: K): TimestampedRangeWithHeadersQuery<K, V> {
    return TimestampedRangeWithHeadersQuery.withRange(undefined, upper)
  }

  static withNoBounds<K, V = unknown>(): TimestampedRangeWithHeadersQuery<K, V> {
    return TimestampedRangeWithHeadersQuery.withRange<K, V>(undefined, undefined)
  }

  withAscendingKeys(): TimestampedRangeWithHeadersQuery<K, V> {
    return new TimestampedRangeWithHeadersQuery({ ...this.#bounds, isDescending: false })
  }

  withDescendingKeys(): TimestampedRangeWithHeadersQuery<K, V> {
    return new TimestampedRangeWithHeadersQuery({ ...this.#bounds, isDescending: true })
  }

  run(store: StateStore): Records<K, V> | typeof NO_RESULT {
    if (!(store instanceof KeyValueStoreWithHeaders)) return NO_RESULT
    return toRecords(queryRange(store as KeyValueStoreWithHeaders<K, V>, this.#bounds))
  }
}

/** The windows of a key that start within a time range. */
export class TimestampedWindowKeyWithHeadersQuery<K, V> implements StoreQuery<Records<Windowed<K>, V>> {
  readonly #key: K
  readonly #from: TimeInput
  readonly #to: TimeInput

  constructor(key: K, from: TimeInput, to: TimeInput) {
    this.#key = key
    this.#from = from
    this.#to = to
  }

  static withKeyAndWindowStartRange<K, V = unknown>(
    key: K,
    from: TimeInput,
    to: TimeInput
  ): TimestampedWindowKeyWithHeadersQuery<K, V> {
    return new TimestampedWindowKeyWithHeadersQuery(key, from, to)
  }

  run(store: StateStore): Records<Windowed<K>, V> | typeof NO_RESULT {
    if (!(store instanceof WindowStoreWithHeaders)) return NO_RESULT

    const windows = store as WindowStoreWithHeaders<K, V>
    const entries = Iterator.from(windows.fetch(this.#key, this.#from, this.#to))
    return toRecords(entries.map(([start, stored]) => [windows.windowAt(this.#key, start), stored]))
  }
}

/** The sessions of a key, or the windows of all keys that start within a time range. */
export class TimestampedWindowRangeWithHeadersQuery<K, V> implements StoreQuery<Records<Windowed<K>, V>> {
  readonly #key: K | undefined
  readonly #from: TimeInput
  readonly #to: TimeInput

  constructor(key: K | undefined, from: TimeInput, to: TimeInput) {
    this.#key = key
    this.#from = from
    this.#to = to
  }

  static withKey<K, V = unknown>(key: K): TimestampedWindowRangeWithHeadersQuery<K, V> {
    return new TimestampedWindowRangeWithHeadersQuery<K, V>(key, 0, LONG_MAX)
  }

  static withWindowStartRange<K, V = unknown>(
    from: TimeInput,
    to: TimeInput
  ): TimestampedWindowRangeWithHeadersQuery<K, V> {
    return new TimestampedWindowRangeWithHeadersQuery<K, V>(undefined, from, to)
  }

  run(store: StateStore): Records<Windowed<K>, V> | typeof NO_RESULT {
    if (this.#key !== undefined) {
      if (!(store instanceof SessionStoreWithHeaders)) return NO_RESULT
      return toSessionRecords((store as SessionStoreWithHeaders<K, V>).fetch(this.#key))
    }

    if (!(store instanceof WindowStoreWithHeaders)) return NO_RESULT
    return toRecords((store as WindowStoreWithHeaders<K, V>).fetchAll(this.#from, this.#to))
  }
}
