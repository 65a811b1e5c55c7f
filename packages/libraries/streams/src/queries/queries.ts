// Interactive queries v2 (KIP-796): a query goes to all local partitions of a store. Each partition responds
// separately, with the input offsets that it has processed.

import { LONG_MAX, type TimeInput } from '@odradek/base'
import type { Windowed } from '../dsl/windows.ts'
import { KeyValueStoreWithHeaders } from '../state/headers-store.ts'
import {
  KeyValueBase,
  type KeyValueStore,
  TimestampedKeyValueStore,
  type ValueAndTimestamp
} from '../state/key-value-store.ts'
import { plainSessions, plainValues, withoutHeaders } from '../state/plain-values.ts'
import { SessionBase } from '../state/session-store.ts'
import type { StateStore } from '../state/state-store.ts'
import { VersionedKeyValueStore, type VersionedRecord } from '../state/versioned-store.ts'
import { type ReadOnlyWindowStore, WindowBase } from '../state/window-store.ts'

/** Returned by a store that does not support the query. */
export const NO_RESULT = Symbol('the query is for stores of another kind')

export interface StoreQuery<R> {
  run(store: StateStore): R | typeof NO_RESULT
}

type Entries<K, V> = IterableIterator<[K, V]>

export abstract class OfKey<K, R> implements StoreQuery<R> {
  readonly key: K
  readonly isSkipCache: boolean

  constructor(key: K, isSkipCache = false) {
    this.key = key
    this.isSkipCache = isSkipCache
  }

  protected read(view: unknown): R {
    const store = view as Record<'get' | 'getFlushed', (key: K) => R>
    return this.isSkipCache ? store.getFlushed(this.key) : store.get(this.key)
  }

  abstract run(store: StateStore): R | typeof NO_RESULT
}

/** The value of a key; undefined without one. */
export class KeyQuery<K, V> extends OfKey<K, V | undefined> {
  static withKey<K, V = unknown>(key: K): KeyQuery<K, V> {
    return new KeyQuery(key)
  }

  /** Ignores the changes that wait in the cache. */
  skipCache(): KeyQuery<K, V> {
    return new KeyQuery(this.key, true)
  }

  run(store: StateStore): V | undefined | typeof NO_RESULT {
    return store instanceof KeyValueBase ? this.read(plainValues(store)) : NO_RESULT
  }
}

export class TimestampedKeyQuery<K, V> extends OfKey<K, ValueAndTimestamp<V> | undefined> {
  static withKey<K, V = unknown>(key: K): TimestampedKeyQuery<K, V> {
    return new TimestampedKeyQuery(key)
  }

  /** Ignores the changes that wait in the cache. */
  skipCache(): TimestampedKeyQuery<K, V> {
    return new TimestampedKeyQuery(this.key, true)
  }

  run(store: StateStore): ValueAndTimestamp<V> | undefined | typeof NO_RESULT {
    return hasTimestamps(store) ? this.read(withoutHeaders(store)) : NO_RESULT
  }
}

export interface Bounds<K> {
  readonly lower: K | undefined
  readonly upper: K | undefined
  readonly isDescending: boolean
}

/** Keys in the order of their bytes; both bounds are included. */
export class RangeQuery<K, V> implements StoreQuery<Entries<K, V>> {
  protected readonly bounds: Bounds<K>

  constructor(bounds: Bounds<K>) {
    this.bounds = bounds
  }

  static withRange<K, V = unknown>(lower: K | undefined, upper: K | undefined): RangeQuery<K, V> {
    return new RangeQuery({ lower, upper, isDescending: false })
  }

  static withLowerBound<K, V = unknown>(lower: K): RangeQuery<K, V> {
    return RangeQuery.withRange(lower, undefined)
  }

  static withUpperBound<K, V = unknown>(upper: K): RangeQuery<K, V> {
    return RangeQuery.withRange(undefined, upper)
  }

  static withNoBounds<K, V = unknown>(): RangeQuery<K, V> {
    return RangeQuery.withRange<K, V>(undefined, undefined)
  }

  withAscendingKeys(): RangeQuery<K, V> {
    return new RangeQuery({ ...this.bounds, isDescending: false })
  }

  withDescendingKeys(): RangeQuery<K, V> {
    return new RangeQuery({ ...this.bounds, isDescending: true })
  }

  run(store: StateStore): Entries<K, V> | typeof NO_RESULT {
    if (!(store instanceof KeyValueBase)) return NO_RESULT
    return queryRange(plainValues(store) as KeyValueStore<K, V>, this.bounds)
  }
}

export class TimestampedRangeQuery<K, V> implements StoreQuery<Entries<K, ValueAndTimestamp<V>>> {
  readonly #bounds: Bounds<K>

  constructor(bounds: Bounds<K>) {
    this.#bounds = bounds
  }

  static withRange<K, V = unknown>(lower: K | undefined, upper: K | undefined): TimestampedRangeQuery<K, V> {
    return new TimestampedRangeQuery({ lower, upper, isDescending: false })
  }

  static withLowerBound<K, V = unknown>(lower: K): TimestampedRangeQuery<K, V> {
    return TimestampedRangeQuery.withRange(lower, undefined)
  }

  static withUpperBound<K, V = unknown>(upper: K): TimestampedRangeQuery<K, V> {
    return TimestampedRangeQuery.withRange(undefined, upper)
  }

  static withNoBounds<K, V = unknown>(): TimestampedRangeQuery<K, V> {
    return TimestampedRangeQuery.withRange<K, V>(undefined, undefined)
  }

  withAscendingKeys(): TimestampedRangeQuery<K, V> {
    return new TimestampedRangeQuery({ ...this.#bounds, isDescending: false })
  }

  withDescendingKeys(): TimestampedRangeQuery<K, V> {
    return new TimestampedRangeQuery({ ...this.#bounds, isDescending: true })
  }

  run(store: StateStore): Entries<K, ValueAndTimestamp<V>> | typeof NO_RESULT {
    return hasTimestamps(store)
      ? queryRange(withoutHeaders(store) as TimestampedKeyValueStore<K, V>, this.#bounds)
      : NO_RESULT
  }
}

export function queryRange<K, V>(
  store: Pick<KeyValueStore<K, V>, 'range' | 'reverseRange'>,
  { lower, upper, isDescending }: Bounds<K>
): Entries<K, V> {
  return isDescending ? store.reverseRange(lower, upper) : store.range(lower, upper)
}

/** The windows of a key that start within a time range. */
export class WindowKeyQuery<K, V> implements StoreQuery<IterableIterator<[start: number, value: V]>> {
  readonly #key: K
  readonly #from: TimeInput
  readonly #to: TimeInput

  constructor(key: K, from: TimeInput, to: TimeInput) {
    this.#key = key
    this.#from = from
    this.#to = to
  }

  static withKeyAndWindowStartRange<K, V = unknown>(key: K, from: TimeInput, to: TimeInput): WindowKeyQuery<K, V> {
    return new WindowKeyQuery(key, from, to)
  }

  run(store: StateStore): IterableIterator<[start: number, value: V]> | typeof NO_RESULT {
    if (!(store instanceof WindowBase)) return NO_RESULT
    return (plainValues(store) as ReadOnlyWindowStore<K, V>).fetch(this.#key, this.#from, this.#to)
  }
}

/** The sessions of a key, or the windows of all keys that start within a time range. */
export class WindowRangeQuery<K, V> implements StoreQuery<Entries<Windowed<K>, V>> {
  readonly #key: K | undefined
  readonly #from: TimeInput
  readonly #to: TimeInput

  constructor(key: K | undefined, from: TimeInput, to: TimeInput) {
    this.#key = key
    this.#from = from
    this.#to = to
  }

  static withKey<K, V = unknown>(key: K): WindowRangeQuery<K, V> {
    return new WindowRangeQuery<K, V>(key, 0, LONG_MAX)
  }

  static withWindowStartRange<K, V = unknown>(from: TimeInput, to: TimeInput): WindowRangeQuery<K, V> {
    return new WindowRangeQuery<K, V>(undefined, from, to)
  }

  run(store: StateStore): Entries<Windowed<K>, V> | typeof NO_RESULT {
    if (this.#key !== undefined)
      return store instanceof SessionBase ? plainSessions<K, V>(store).fetch(this.#key) : NO_RESULT
    return store instanceof WindowBase
      ? (plainValues(store) as ReadOnlyWindowStore<K, V>).fetchAll(this.#from, this.#to)
      : NO_RESULT
  }
}

function hasTimestamps(store: StateStore): boolean {
  return store instanceof TimestampedKeyValueStore || store instanceof KeyValueStoreWithHeaders
}

/** The latest version of a key, or the one that was valid at a time. */
export class VersionedKeyQuery<K, V> implements StoreQuery<VersionedRecord<V> | undefined> {
  readonly #key: K
  readonly #asOf: TimeInput | undefined

  constructor(key: K, asOf?: TimeInput) {
    this.#key = key
    this.#asOf = asOf
  }

  static withKey<K, V = unknown>(key: K): VersionedKeyQuery<K, V> {
    return new VersionedKeyQuery(key)
  }

  asOf(timestamp: TimeInput): VersionedKeyQuery<K, V> {
    return new VersionedKeyQuery(this.#key, timestamp)
  }

  run(store: StateStore): VersionedRecord<V> | undefined | typeof NO_RESULT {
    return store instanceof VersionedKeyValueStore
      ? (store as VersionedKeyValueStore<K, V>).get(this.#key, this.#asOf)
      : NO_RESULT
  }
}

/** The versions of a key that were valid within a time range, the latest first. */
export class MultiVersionedKeyQuery<K, V> implements StoreQuery<IterableIterator<VersionedRecord<V>>> {
  readonly #key: K
  readonly #range: VersionRange

  constructor(key: K, range: VersionRange = { from: 0, to: Number.MAX_SAFE_INTEGER, isAscending: false }) {
    this.#key = key
    this.#range = range
  }

  static withKey<K, V = unknown>(key: K): MultiVersionedKeyQuery<K, V> {
    return new MultiVersionedKeyQuery(key)
  }

  fromTime(from: TimeInput): MultiVersionedKeyQuery<K, V> {
    return new MultiVersionedKeyQuery(this.#key, { ...this.#range, from })
  }

  toTime(to: TimeInput): MultiVersionedKeyQuery<K, V> {
    return new MultiVersionedKeyQuery(this.#key, { ...this.#range, to })
  }

  withDescendingTimestamps(): MultiVersionedKeyQuery<K, V> {
    return new MultiVersionedKeyQuery(this.#key, { ...this.#range, isAscending: false })
  }

  withAscendingTimestamps(): MultiVersionedKeyQuery<K, V> {
    return new MultiVersionedKeyQuery(this.#key, { ...this.#range, isAscending: true })
  }

  run(store: StateStore): IterableIterator<VersionedRecord<V>> | typeof NO_RESULT {
    return store instanceof VersionedKeyValueStore
      ? (store as VersionedKeyValueStore<K, V>).versions(this.#key, this.#range)
      : NO_RESULT
  }
}

/** The offset of the last input record that a store has seen, by topic and partition. */
export type Position = ReadonlyMap<string, ReadonlyMap<number, number>>

export interface StoreQueryRequest<R> {
  readonly store: string
  readonly query: StoreQuery<R>
  /** Default: all local partitions. */
  readonly partitions?: Iterable<number>
  /** Standby partitions fail with NOT_ACTIVE. Default false. */
  readonly requireActive?: boolean
  /** Partitions that have not reached this position fail with NOT_UP_TO_BOUND. */
  readonly position?: Position
  /** Each queried store adds `executionInfo` to its response. Default false. */
  readonly executionInfoEnabled?: boolean
}

/** Creates requests with Java's builder API. */
export const StateQueryRequest = {
  inStore: (store: string) => ({
    withQuery: <R>(query: StoreQuery<R>): StateQueryBuilder<R> => new StateQueryBuilder({ store, query })
  })
}

export class StateQueryBuilder<R> implements StoreQueryRequest<R> {
  declare readonly store: string
  declare readonly query: StoreQuery<R>

  constructor(request: StoreQueryRequest<R>) {
    Object.assign(this, request)
  }

  withPartitions(partitions: Iterable<number>): StateQueryBuilder<R> {
    return new StateQueryBuilder({ ...this, partitions })
  }

  withAllPartitions(): StateQueryBuilder<R> {
    return new StateQueryBuilder({ ...this, partitions: undefined })
  }

  withPositionBound(position: Position): StateQueryBuilder<R> {
    return new StateQueryBuilder({ ...this, position })
  }

  enableExecutionInfo(): StateQueryBuilder<R> {
    return new StateQueryBuilder({ ...this, executionInfoEnabled: true })
  }

  requireActiveTask(): StateQueryBuilder<R> {
    return new StateQueryBuilder({ ...this, requireActive: true })
  }
}

export type FailureReason = 'UNKNOWN_QUERY_TYPE' | 'NOT_ACTIVE' | 'NOT_UP_TO_BOUND' | 'NOT_PRESENT' | 'STORE_EXCEPTION'

export type QueryResult<R> = { readonly executionInfo?: readonly string[] } & (
  | { readonly isSuccess: true; readonly result: R; readonly position: Position }
  | { readonly isSuccess: false; readonly failureReason: FailureReason; readonly failureMessage: string }
)

export interface StateQueryResult<R> {
  readonly partitionResults: ReadonlyMap<number, QueryResult<R>>
  /**
   * The result of the only partition that has one, or undefined if none has, as for a missing key. Throws if several
   * partitions have a result.
   */
  readonly onlyPartitionResult: R | undefined
  /** Pass this position to later queries that must reflect at least the same records. */
  readonly position: Position
}

type VersionRange = Parameters<VersionedKeyValueStore<unknown, unknown>['versions']>[1]
