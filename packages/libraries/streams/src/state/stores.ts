// Java's `Stores`, for code that is ported line by line. A supplier holds a store's name and options, and the builders
// come from create-store.ts.

import { type DurationInput, readDuration } from '@odradek/base'
import type { Serde } from '@odradek/client'
import { topologyInvalid } from '../errors.ts'
import {
  keyValueStore,
  keyValueStoreWithHeaders,
  sessionStore,
  sessionStoreWithHeaders,
  timestampedKeyValueStore,
  timestampedWindowStore,
  versionedKeyValueStore,
  windowStore,
  windowStoreWithHeaders
} from './create-store.ts'
import type { OpenBytesStore } from './state-store.ts'
import type { WindowStoreOptions } from './window-store.ts'

export interface StoreSupplier {
  readonly name: string
  readonly storeType: 'persistent' | 'memory'
  readonly retentionMs?: DurationInput
  readonly historyMs?: DurationInput
  readonly entriesMax?: number
}

/** The supplier of a custom store. */
export interface BytesStoreSupplier extends Partial<Omit<StoreSupplier, 'entriesMax'>> {
  readonly name: string
  readonly get: OpenBytesStore
}

export function customStore(supplier: object | undefined): OpenBytesStore | undefined {
  return (supplier as Partial<BytesStoreSupplier> | undefined)?.get?.bind(supplier)
}

/** Selects the type of the stores that the DSL creates: built-in or custom. */
export type DslStoreSuppliers = Pick<StoreSupplier, 'storeType'> | Pick<BytesStoreSupplier, 'get'>

export const BuiltInDslStoreSuppliers = {
  ROCKS_DB: { storeType: 'persistent' },
  IN_MEMORY: { storeType: 'memory' }
} as const

/** Converts a supplier or a store type to the equivalent store options. */
export function chooseStore(given: DslStoreSuppliers | StoreSupplier['storeType']): {
  readonly storeType?: StoreSupplier['storeType']
  readonly storeSupplier?: OpenBytesStore
} {
  if (typeof given === 'string') return { storeType: given }
  return { storeType: (given as Partial<StoreSupplier>).storeType, storeSupplier: customStore(given) }
}

type OfWindows = StoreSupplier & WindowStoreOptions
type OfSessions = StoreSupplier & { readonly retentionMs: DurationInput }
type OfVersions = StoreSupplier & { readonly historyMs: DurationInput }

function suppliers(storeType: StoreSupplier['storeType']) {
  return {
    keyValue: (name: string): StoreSupplier => ({ name, storeType }),
    session: (name: string, retentionMs: DurationInput): OfSessions => ({ name, storeType, retentionMs }),
    window(name: string, retention: DurationInput, size: DurationInput, keepsDuplicates: boolean): OfWindows {
      const retentionMs = readDuration('retentionMs', retention)
      const sizeMs = readDuration('sizeMs', size)
      if (!(retentionMs >= sizeMs))
        throw topologyInvalid(`Store ${name} keeps its windows for ${retentionMs} ms, but they last ${sizeMs} ms`)
      return { name, storeType, retentionMs, sizeMs, keepsDuplicates }
    }
  }
}

const onDisk = suppliers('persistent')
const inMemory = suppliers('memory')

type Given<T> = Serde<T> | null

function withSerdes<S extends object, K, V>(supplier: S, key: Given<K>, value: Given<V>) {
  return { ...supplier, key: key ?? undefined, value: value ?? undefined, storeSupplier: customStore(supplier) }
}

export const Stores = {
  persistentKeyValueStore: onDisk.keyValue,
  persistentTimestampedKeyValueStore: onDisk.keyValue,
  persistentTimestampedKeyValueStoreWithHeaders: onDisk.keyValue,
  persistentVersionedKeyValueStore: (name: string, historyMs: DurationInput): OfVersions => ({
    ...onDisk.keyValue(name),
    historyMs
  }),
  persistentWindowStore: onDisk.window,
  persistentTimestampedWindowStore: onDisk.window,
  persistentTimestampedWindowStoreWithHeaders: onDisk.window,
  persistentSessionStore: onDisk.session,
  persistentSessionStoreWithHeaders: onDisk.session,
  inMemoryKeyValueStore: inMemory.keyValue,
  inMemoryWindowStore: inMemory.window,
  inMemorySessionStore: inMemory.session,
  lruMap: (name: string, entriesMax: number): StoreSupplier => ({ ...inMemory.keyValue(name), entriesMax }),

  keyValueStoreBuilder: <K, V>(from: StoreSupplier | BytesStoreSupplier, key: Given<K>, value: Given<V>) =>
    keyValueStore<K, V>(from.name, withSerdes(from, key, value)),
  timestampedKeyValueStoreBuilder: <K, V>(from: StoreSupplier | BytesStoreSupplier, key: Given<K>, value: Given<V>) =>
    timestampedKeyValueStore<K, V>(from.name, withSerdes(from, key, value)),
  timestampedKeyValueStoreWithHeadersBuilder: <K, V>(
    from: StoreSupplier | BytesStoreSupplier,
    key: Given<K>,
    value: Given<V>
  ) => keyValueStoreWithHeaders<K, V>(from.name, withSerdes(from, key, value)),
  versionedKeyValueStoreBuilder: <K, V>(from: OfVersions, key: Given<K>, value: Given<V>) =>
    versionedKeyValueStore<K, V>(from.name, withSerdes(from, key, value)),
  windowStoreBuilder: <K, V>(from: OfWindows, key: Given<K>, value: Given<V>) =>
    windowStore<K, V>(from.name, withSerdes(from, key, value)),
  timestampedWindowStoreBuilder: <K, V>(from: OfWindows, key: Given<K>, value: Given<V>) =>
    timestampedWindowStore<K, V>(from.name, withSerdes(from, key, value)),
  timestampedWindowStoreWithHeadersBuilder: <K, V>(from: OfWindows, key: Given<K>, value: Given<V>) =>
    windowStoreWithHeaders<K, V>(from.name, withSerdes(from, key, value)),
  sessionStoreBuilder: <K, V>(from: OfSessions, key: Given<K>, value: Given<V>) =>
    sessionStore<K, V>(from.name, withSerdes(from, key, value)),
  sessionStoreWithHeadersBuilder: <K, V>(from: OfSessions, key: Given<K>, value: Given<V>) =>
    sessionStoreWithHeaders<K, V>(from.name, withSerdes(from, key, value))
}
