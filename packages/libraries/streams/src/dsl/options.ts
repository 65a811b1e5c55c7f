// The options of the DSL's methods, as plain objects. Java's Consumed, Produced, Named, … (java-names.ts) create such
// objects too, for code that is ported line by line. A method that takes two such objects in Java also accepts two
// here.

import type { DurationInput } from '@odradek/base'
import type { Deserializer, Serde, Serializer, TopicCreation } from '@odradek/client'
import type { StreamPartitioner, TimestampExtractor } from '../processor/types.ts'
import type { SerdeSource } from '../serdes/serde-source.ts'
import { createStore, type TableStore } from '../state/create-store.ts'
import type { LoggingSettings, OpenBytesStore, StoreBuilder } from '../state/state-store.ts'
import type { BytesStoreSupplier, StoreSupplier } from '../state/stores.ts'
import type { OffsetReset } from '../topology/topology-builder.ts'
import type { LogicalGraph } from './graph.ts'

export interface NamedOptions {
  /** Name of the node in the topology, and prefix of the names of its topics and stores. Default: a generated name. */
  readonly name?: string
}

export interface SerdeOptions<K, V> {
  /** Default: the stream's current serde, or the application's default serde. */
  readonly key?: Serde<K>
  readonly value?: Serde<V>
}

export interface ConsumedOptions<K, V> extends NamedOptions, SerdeOptions<K, V> {
  /** The starting position without committed offsets. Default: `auto.offset.reset` of the application. */
  readonly offsetReset?: OffsetReset
  readonly timestampExtractor?: TimestampExtractor<NoInfer<K>, NoInfer<V>>
}

export interface ProducedOptions<K, V> extends NamedOptions, SerdeOptions<K, V> {
  readonly partitioner?: StreamPartitioner<K, V>
}

export interface RepartitionedOptions<K, V> extends ProducedOptions<K, V> {
  /** Default: as many as the source topics have. */
  readonly partitions?: number
}

/** `name` is also part of the name of the repartition topic, if there is one. */
export interface GroupedOptions<K, V> extends NamedOptions, SerdeOptions<K, V> {}

export interface StoreOptions {
  /** The store name for interactive queries. Default: a generated name. */
  readonly store?: string
  /** `memory` keeps the store in memory even if `state.dir` is set. Default: `persistent`. */
  readonly storeType?: 'persistent' | 'memory'
  /**
   * `false` disables the changelog, so the store cannot be restored when its task moves. An object sets the changelog
   * topic's configuration.
   */
  readonly logging?: boolean | LoggingSettings
  /**
   * Caches changes until the next commit, or until `statestore.cache.max.bytes` is reached, and forwards only the
   * latest change of each key. Default true for tables that are not versioned and for windows that emit on every
   * update.
   */
  readonly caching?: boolean
}

export interface MaterializedOptions<K, V> extends StoreOptions, SerdeOptions<K, V> {
  /** The retention of windows and sessions, in ms. Other tables refuse it. Default: until they close. */
  readonly retentionMs?: DurationInput
  /** Creates a versioned store with this history retention, in ms. */
  readonly historyMs?: DurationInput
  /** Creates an in-memory LRU store with at most this many keys. */
  readonly entriesMax?: number
  /**
   * Opens a custom store for each task, which replaces the built-in storage. It receives `{ name, taskId }` and returns
   * a `BytesStore`, for any kind of store. With `onWindowClose`, the store also holds an index under keys that begin
   * with byte 255. With `entriesMax`, all its keys are read at startup.
   */
  readonly storeSupplier?: OpenBytesStore
}

export interface StreamJoinedOptions<K, V, VOther> extends NamedOptions, StoreOptions, SerdeOptions<K, V> {
  readonly otherValue?: Serde<VOther>
  /** Opens a custom store for each of the join's stores that is not configured by `thisStore` or `otherStore`. */
  readonly storeSupplier?: OpenBytesStore
  /** The name and type of the store of each side, in place of `store` and `storeType`. */
  readonly thisStore?: Pick<StoreSupplier, 'name' | 'storeType' | 'retentionMs'> | BytesStoreSupplier
  readonly otherStore?: Pick<StoreSupplier, 'name' | 'storeType' | 'retentionMs'> | BytesStoreSupplier
}

export interface JoinedOptions<K, V, VOther> extends NamedOptions, SerdeOptions<K, V> {
  readonly otherValue?: Serde<VOther>
  /**
   * The grace period: stream records are buffered this long, so that out-of-order table updates are applied first. The
   * table needs `historyMs`.
   */
  readonly graceMs?: DurationInput
}

export interface TableJoinedOptions<K, KOther> extends NamedOptions {
  readonly partitioner?: StreamPartitioner<K, null>
  readonly otherPartitioner?: StreamPartitioner<KOther, null>
}

export interface SuppressedOptions extends NamedOptions {
  /** Buffers changes until their window closes, and emits only the final result. */
  readonly untilWindowCloses?: boolean
  /** Buffers each key's changes for this many ms, and emits only the latest one. */
  readonly untilTimeLimitMs?: DurationInput
  readonly maxRecords?: number
  readonly maxBytes?: number
  /** What to do when the buffer is full. Default: `emit`, and `shutDown` with untilWindowCloses. */
  readonly whenFull?: 'emit' | 'shutDown'
  readonly logging?: boolean | LoggingSettings
}

/** The members of a typed topic that are needed to read it. */
export interface ReadableTopic<K, V> {
  readonly name: string
  readonly key: Deserializer<K>
  readonly value: Deserializer<V>
}

export interface WritableTopic<K, V> {
  readonly name: string
  readonly key: Serializer<K>
  readonly value: Serializer<V>
  readonly config?: TopicCreation | undefined
}

/** Merges option objects, because Java has separate ones for `Named` and `Materialized`. */
export function merged<T extends object>(options: readonly (T | undefined)[]): T {
  const all: Record<string, unknown> = {}
  // A null value, as in Java's `Materialized.with(null, serde)`, does not override the other objects.
  for (const [name, value] of options.flatMap((each) => Object.entries(each ?? {}))) all[name] = value ?? all[name]
  return all as T
}

const ofStores = [
  'store',
  'storeType',
  'logging',
  'caching',
  'key',
  'value',
  'retentionMs',
  'historyMs',
  'entriesMax',
  'storeSupplier'
]

/** Whether the options describe a store. */
export function hasStoreOptions(options: object): boolean {
  return ofStores.some((name) => name in options)
}

/** The resolved store options of a table: the store's name, whether the user chose that name, and the store's type. */
export interface Materialization<K = unknown, V = unknown> {
  readonly name: string
  readonly isQueryable: boolean
  readonly key: SerdeSource<K>
  readonly value: SerdeSource<V>
  readonly isVersioned: boolean
  readonly store: StoreBuilder<TableStore<K, V>>
}

/** Generates a name when none is given. */
export function materialize<K, V>(
  graph: LogicalGraph,
  options: MaterializedOptions<K, V>,
  prefix: string,
  serdes: { readonly key?: SerdeSource<K>; readonly value?: SerdeSource<V> } = {}
): Materialization<K, V> {
  const name = options.store ?? graph.nextStoreName(prefix)
  const key = options.key ?? serdes.key
  const value = options.value ?? serdes.value
  return {
    name,
    isQueryable: options.store !== undefined,
    key,
    value,
    isVersioned: options.historyMs !== undefined,
    store: createStore<K, V>(name, { ...options, key, value })
  }
}
