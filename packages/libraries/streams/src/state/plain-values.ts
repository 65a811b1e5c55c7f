// Views that hide the timestamps or headers of a store's values, and expose either plain values or values with
// timestamps.
import { storeUnavailable } from '../errors.ts'
import { KeyValueStoreWithHeaders, SessionStoreWithHeaders, WindowStoreWithHeaders } from './headers-store.ts'
import { TimestampedKeyValueStore } from './key-value-store.ts'
import type { SessionStore } from './session-store.ts'
import type { StateStore } from './state-store.ts'
import { TimestampedWindowStore } from './window-store.ts'

export type Methods = Record<string, (...args: unknown[]) => unknown>

/** The queries of all kinds of stores that return values. */
export const queryMethods = [
  'get',
  'range',
  'reverseRange',
  'all',
  'reverseAll',
  'prefixScan',
  'fetch',
  'backwardFetch',
  'fetchAll',
  'backwardFetchAll',
  'backwardAll',
  'fetchSession',
  'findSessions',
  'backwardFindSessions'
] as const

/** Whether the call returns one value. Other queries return pairs. */
export function isLookup(store: StateStore, method: string, args: readonly unknown[]): boolean {
  return (
    method === 'get' || method === 'fetchSession' || (method === 'fetch' && args.length === 2 && 'fetchAll' in store)
  )
}

interface Stored {
  readonly value?: unknown
  readonly timestamp?: number
  readonly aggregation?: unknown
}

interface Conversion {
  readonly read: (stored: Stored) => unknown
  readonly write: (value: unknown) => Stored
}

const ofValues: Conversion = { read: ({ value }) => value, write: (value) => ({ value, timestamp: -1 }) }
const ofTimestamps: Conversion = {
  read: ({ value, timestamp }) => ({ value, timestamp }),
  write: (value) => value as Stored
}
const ofSessions: Conversion = { read: ({ aggregation }) => aggregation, write: (aggregation) => ({ aggregation }) }

function view(store: StateStore, { read, write }: Conversion): unknown {
  const plain = store as unknown as Methods
  const one = (stored: unknown): unknown => stored && read(stored)
  function* pairs(entries: unknown): IterableIterator<unknown> {
    for (const [key, stored] of entries as Iterable<[unknown, Stored]>) yield [key, read(stored)]
  }
  const methods: Methods = {
    approximateNumEntries: () => plain.approximateNumEntries(),
    put: (key, value, ...rest) => plain.put(key, value === null || value === undefined ? null : write(value), ...rest),
    getFlushed: (key) => one(plain.getFlushed(key)),
    delete: (key) => one(plain.delete(key)),
    remove: (key) => plain.remove(key),
    listen: (listener) =>
      plain.listen((key: unknown, after: unknown, before: unknown) =>
        (listener as Methods[string])(key, one(after), one(before))
      )
  }
  for (const name of [...queryMethods, 'endingWithin'])
    methods[name] = (...args) => (isLookup(store, name, args) ? one : pairs)(plain[name](...args))
  return methods
}

export function hasHeaders(store: StateStore): boolean {
  return (
    store instanceof KeyValueStoreWithHeaders ||
    store instanceof WindowStoreWithHeaders ||
    store instanceof SessionStoreWithHeaders
  )
}

/** Stores without additional data are returned unchanged. */
export function plainValues(store: StateStore): unknown {
  if (store instanceof SessionStoreWithHeaders) return view(store, ofSessions)
  return hasHeaders(store) || store instanceof TimestampedKeyValueStore || store instanceof TimestampedWindowStore
    ? view(store, ofValues)
    : store
}

export function plainSessions<K, V>(store: StateStore): SessionStore<K, V> {
  return plainValues(store) as SessionStore<K, V>
}

export function withHeaders(store: StateStore): StateStore {
  if (!hasHeaders(store))
    throw storeUnavailable(`${store.name} has no headers: set dsl.store.format to HEADERS, or create it with headers`)
  return store
}

export function withoutHeaders(store: StateStore): unknown {
  return hasHeaders(store) ? view(store, ofTimestamps) : store
}
