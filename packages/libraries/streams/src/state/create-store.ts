// Builders for the stores of this package, for the DSL and for custom processors.

import type { DurationInput } from '@odradek/base'
import { rejectUnknownNames } from '@odradek/world'
import type { SerdeSource } from '../serdes/serde-source.ts'
import { KeyValueStoreWithHeaders, SessionStoreWithHeaders, WindowStoreWithHeaders } from './headers-store.ts'
import { JOIN_FORMAT } from './join/join-log.ts'
import { KeyValueStore, TimestampedKeyValueStore } from './key-value-store.ts'
import { SessionStore, type SessionStoreOptions } from './session-store.ts'
import type { LoggingSettings } from './state-store.ts'
import { type ChangelogRetention, type OpenBytesStore, StoreBuilder } from './state-store.ts'
import { VersionedKeyValueStore } from './versioned-store.ts'
import { TimestampedWindowStore, WindowStore, type WindowStoreOptions } from './window-store.ts'

/** Store of a table. */
export type TableStore<K, V> = TimestampedKeyValueStore<K, V> | VersionedKeyValueStore<K, V>

export interface NewStoreOptions<K, V> {
  readonly key?: SerdeSource<K>
  readonly value?: SerdeSource<V>
  /** Default: `persistent`. */
  readonly storeType?: 'persistent' | 'memory'
  /**
   * `false` disables the changelog, so the store cannot be restored when its task moves. An object sets the changelog
   * topic's configuration.
   */
  readonly logging?: boolean | LoggingSettings
  /**
   * Delays changes until the next commit, so that only the last one for each key goes to the changelog. Default false.
   */
  readonly caching?: boolean
  /**
   * For key-value stores: keeps at most this many keys, in memory or in the custom store, and evicts the least recently
   * used.
   */
  readonly entriesMax?: number
  /** Opens a custom store, which replaces the built-in storage. */
  readonly storeSupplier?: OpenBytesStore
}

type CommonOptions = Pick<
  NewStoreOptions<unknown, unknown>,
  'storeType' | 'logging' | 'caching' | 'entriesMax' | 'storeSupplier'
>

const storeNames = [
  'key',
  'value',
  'storeType',
  'logging',
  'caching',
  'entriesMax',
  'storeSupplier',
  'retentionMs',
  'historyMs',
  'sizeMs',
  'keepsDuplicates',
  'isByTime'
]
/** Operator options that are ignored here, because operators pass all their options on to their store. */
const operatorNames = [
  'name',
  'store',
  'stores',
  'offsetReset',
  'timestampExtractor',
  'partitioner',
  'otherPartitioner'
]

/**
 * Omits `retentionMs`, which must not reach the changelog of a store whose entries never expire, or the brokers would
 * delete those entries.
 */
function common(options: CommonOptions): CommonOptions {
  const own = Object.entries(options).filter(([name]) => !operatorNames.includes(name))
  rejectUnknownNames('A store', Object.fromEntries(own), storeNames)

  const { storeType, logging, caching, entriesMax, storeSupplier } = options
  return { storeType: entriesMax === undefined ? storeType : 'memory', logging, caching, storeSupplier }
}

function expiring(options: CommonOptions & SessionStoreOptions): CommonOptions & ChangelogRetention {
  return { ...common(options), retentionMs: options.retentionMs }
}

export function keyValueStore<K, V>(
  name: string,
  options: NewStoreOptions<K, V> = {}
): StoreBuilder<KeyValueStore<K, V>> {
  return new StoreBuilder({
    ...common(options),
    name,
    format: 'keyValue',
    build: () => new KeyValueStore(name, options)
  })
}

export function timestampedKeyValueStore<K, V>(
  name: string,
  options: NewStoreOptions<K, V> = {}
): StoreBuilder<TimestampedKeyValueStore<K, V>> {
  return new StoreBuilder({
    ...common(options),
    name,
    format: 'timestampedKeyValue',
    build: () => new TimestampedKeyValueStore(name, options)
  })
}

/** Values with the timestamp and the headers of the record that they come from (KIP-1271). */
export function keyValueStoreWithHeaders<K, V>(
  name: string,
  options: NewStoreOptions<K, V> = {}
): StoreBuilder<KeyValueStoreWithHeaders<K, V>> {
  return new StoreBuilder({
    ...common(options),
    name,
    format: 'keyValueWithHeaders',
    build: () => new KeyValueStoreWithHeaders(name, options)
  })
}

export function windowStoreWithHeaders<K, V>(
  name: string,
  options: NewStoreOptions<K, V> & WindowStoreOptions
): StoreBuilder<WindowStoreWithHeaders<K, V>> {
  return new StoreBuilder({
    ...expiring(options),
    name,
    format: 'windowWithHeaders',
    build: () => new WindowStoreWithHeaders(name, options, options)
  })
}

/** Keeps older versions of its values for `historyMs`. */
export function versionedKeyValueStore<K, V>(
  name: string,
  options: NewStoreOptions<K, V> & { readonly historyMs: DurationInput }
): StoreBuilder<VersionedKeyValueStore<K, V>> {
  return new StoreBuilder({
    ...common(options),
    historyMs: options.historyMs,
    name,
    format: 'versionedKeyValue',
    build: () => new VersionedKeyValueStore(name, options, options.historyMs)
  })
}

export function windowStore<K, V>(
  name: string,
  options: NewStoreOptions<K, V> & WindowStoreOptions
): StoreBuilder<WindowStore<K, V>> {
  return new StoreBuilder({
    ...expiring(options),
    name,
    format: 'window',
    build: () => new WindowStore(name, options, options)
  })
}

/** The store of one side of a stream-stream join. */
export function joinStore<K, V>(
  name: string,
  options: NewStoreOptions<K, V> & Pick<WindowStoreOptions, 'sizeMs' | 'retentionMs'>
): StoreBuilder<WindowStore<K, V>> {
  return new StoreBuilder({
    ...expiring(options),
    name,
    format: JOIN_FORMAT,
    build: () => new WindowStore(name, options, { ...options, keepsDuplicates: true })
  })
}

export function timestampedWindowStore<K, V>(
  name: string,
  options: NewStoreOptions<K, V> & WindowStoreOptions
): StoreBuilder<TimestampedWindowStore<K, V>> {
  return new StoreBuilder({
    ...expiring(options),
    name,
    format: 'timestampedWindow',
    build: () => new TimestampedWindowStore(name, options, options)
  })
}

export function sessionStore<K, V>(
  name: string,
  options: NewStoreOptions<K, V> & { readonly retentionMs: DurationInput; readonly isByTime?: boolean }
): StoreBuilder<SessionStore<K, V>> {
  return new StoreBuilder({
    ...expiring(options),
    name,
    format: 'session',
    build: () => new SessionStore(name, options, options)
  })
}

export function sessionStoreWithHeaders<K, V>(
  name: string,
  options: NewStoreOptions<K, V> & SessionStoreOptions
): StoreBuilder<SessionStoreWithHeaders<K, V>> {
  return new StoreBuilder({
    ...expiring(options),
    name,
    format: 'sessionWithHeaders',
    build: () => new SessionStoreWithHeaders(name, options, options)
  })
}

export function createStore<K, V>(
  name: string,
  options: NewStoreOptions<K, V> & { readonly historyMs?: DurationInput }
): StoreBuilder<TableStore<K, V>> {
  const { historyMs } = options
  return historyMs === undefined
    ? timestampedKeyValueStore(name, { ...options, caching: options.caching ?? true }).ofDsl(
        keyValueStoreWithHeaders(name, options)
      )
    : versionedKeyValueStore(name, { ...options, historyMs })
}
