// The option classes of Java's DSL, for code that is ported line by line: `Consumed.with(string(),
// json<Order>()).withName('orders')`. Each instance is a valid options object (options.ts), and its methods return
// modified copies.

import { type DurationInput, readDuration } from '@odradek/base'
import type { Serde } from '@odradek/client'
import type { StreamPartitioner, TimestampExtractor } from '../processor/types.ts'
import type { LoggingSettings } from '../state/state-store.ts'
import {
  type BytesStoreSupplier,
  chooseStore,
  customStore,
  type DslStoreSuppliers,
  type StoreSupplier
} from '../state/stores.ts'
import type { OffsetReset } from '../topology/topology-builder.ts'
import type { ConsumedBranch, KStream, PrintOptions } from './k-stream.ts'
import type {
  ConsumedOptions,
  GroupedOptions,
  JoinedOptions,
  MaterializedOptions,
  NamedOptions,
  ProducedOptions,
  RepartitionedOptions,
  StreamJoinedOptions,
  SuppressedOptions,
  TableJoinedOptions
} from './options.ts'

/** As in Java, null selects the serde of the stream or the application. */
type Given<T> = Serde<T> | null

abstract class Options {
  declare readonly name?: string

  protected with(changes: object): this {
    const given = Object.entries(changes).map(([name, value]) => [name, value ?? undefined])
    return Object.assign(Object.create(Object.getPrototypeOf(this)), this, Object.fromEntries(given))
  }

  withName(name: string): this {
    return this.with({ name })
  }
}

abstract class SerdesOptions<K, V> extends Options {
  declare readonly key?: Serde<K>
  declare readonly value?: Serde<V>

  withKeySerde(key: Given<K>): this {
    return this.with({ key })
  }

  withValueSerde(value: Given<V>): this {
    return this.with({ value })
  }
}

export class Named extends Options implements NamedOptions {
  static as<Name extends string>(name: Name): Named & { readonly name: Name } {
    return new Named().withName(name) as Named & { readonly name: Name }
  }
}

export class Consumed<K, V> extends SerdesOptions<K, V> implements ConsumedOptions<K, V> {
  static as<K, V>(name: string): Consumed<K, V> {
    return new Consumed<K, V>().withName(name)
  }

  static with<K, V>(setting: TimestampExtractor | OffsetReset): Consumed<K, V>
  static with<K, V>(
    key: Given<K>,
    value: Given<V>,
    extractor?: TimestampExtractor | null,
    offsetReset?: OffsetReset | null
  ): Consumed<K, V>
  static with<K, V>(...args: readonly unknown[]): Consumed<K, V> {
    const [key, value, timestampExtractor, offsetReset] = args
    if (args.length > 1) return new Consumed<K, V>().with({ key, value, timestampExtractor, offsetReset })
    return new Consumed<K, V>().with(typeof key === 'function' ? { timestampExtractor: key } : { offsetReset: key })
  }

  withOffsetResetPolicy(offsetReset: OffsetReset): this {
    return this.with({ offsetReset })
  }

  withTimestampExtractor(timestampExtractor: TimestampExtractor<K, V>): this {
    return this.with({ timestampExtractor })
  }
}

export class Produced<K, V> extends SerdesOptions<K, V> implements ProducedOptions<K, V> {
  static as<K, V>(name: string): Produced<K, V> {
    return new Produced<K, V>().withName(name)
  }

  static with<K, V>(key: Given<K>, value: Given<V>, partitioner?: StreamPartitioner<K, V>): Produced<K, V> {
    return new Produced<K, V>().with({ key, value, partitioner })
  }

  static keySerde<K, V>(key: Serde<K>): Produced<K, V> {
    return Produced.with<K, V>(key, null)
  }

  static valueSerde<K, V>(value: Serde<V>): Produced<K, V> {
    return Produced.with<K, V>(null, value)
  }

  static streamPartitioner<K, V>(partitioner: StreamPartitioner<K, V>): Produced<K, V> {
    return Produced.with<K, V>(null, null, partitioner)
  }

  withStreamPartitioner(partitioner: StreamPartitioner<K, V>): this {
    return this.with({ partitioner })
  }
}

export class Repartitioned<K, V> extends SerdesOptions<K, V> implements RepartitionedOptions<K, V> {
  static as<K, V>(name: string): Repartitioned<K, V> {
    return new Repartitioned<K, V>().withName(name)
  }

  static with<K, V>(key: Given<K>, value: Given<V>): Repartitioned<K, V> {
    return new Repartitioned<K, V>().with({ key, value })
  }

  static numberOfPartitions<K, V>(partitions: number): Repartitioned<K, V> {
    return new Repartitioned<K, V>().with({ partitions })
  }

  static streamPartitioner<K, V>(partitioner: StreamPartitioner<K, V>): Repartitioned<K, V> {
    return new Repartitioned<K, V>().with({ partitioner })
  }

  withNumberOfPartitions(partitions: number): this {
    return this.with({ partitions })
  }

  withStreamPartitioner(partitioner: StreamPartitioner<K, V>): this {
    return this.with({ partitioner })
  }
}

export class Grouped<K, V> extends SerdesOptions<K, V> implements GroupedOptions<K, V> {
  static as<K, V>(name: string): Grouped<K, V> {
    return new Grouped<K, V>().withName(name)
  }

  static with<K, V>(key: Given<K>, value: Given<V>): Grouped<K, V>
  static with<K, V>(name: string, key: Given<K>, value: Given<V>): Grouped<K, V>
  static with<K, V>(...args: readonly unknown[]): Grouped<K, V> {
    return new Grouped<K, V>().with({ name: args.at(-3), key: args.at(-2), value: args.at(-1) })
  }

  static keySerde<K, V>(key: Serde<K>): Grouped<K, V> {
    return Grouped.with<K, V>(key, null)
  }

  static valueSerde<K, V>(value: Serde<V>): Grouped<K, V> {
    return Grouped.with<K, V>(null, value)
  }
}

export class Materialized<K, V> extends SerdesOptions<K, V> implements MaterializedOptions<K, V> {
  static readonly StoreType = { ROCKS_DB: 'persistent', IN_MEMORY: 'memory' } as const

  static as<K, V>(store: string | StoreSupplier | BytesStoreSupplier | DslStoreSuppliers): Materialized<K, V> {
    if (typeof store === 'string') return new Materialized<K, V>().with({ store })
    const { name, storeType, retentionMs, historyMs, entriesMax } = store as StoreSupplier
    return new Materialized<K, V>().with({
      store: name,
      storeType,
      retentionMs,
      historyMs,
      entriesMax,
      storeSupplier: customStore(store)
    })
  }

  static with<K, V>(key: Given<K>, value: Given<V>): Materialized<K, V> {
    return new Materialized<K, V>().with({ key, value })
  }

  withStoreType(choice: 'persistent' | 'memory' | DslStoreSuppliers): this {
    return this.with(chooseStore(choice))
  }

  withLoggingEnabled(logging: LoggingSettings = {}): this {
    return this.with({ logging })
  }

  withLoggingDisabled(): this {
    return this.with({ logging: false })
  }

  withCachingEnabled(): this {
    return this.with({ caching: true })
  }

  withCachingDisabled(): this {
    return this.with({ caching: false })
  }

  withRetention(retentionMs: DurationInput): this {
    return this.with({ retentionMs })
  }
}

export class Joined<K, V, VOther> extends SerdesOptions<K, V> implements JoinedOptions<K, V, VOther> {
  static as<K, V, VOther>(name: string): Joined<K, V, VOther> {
    return new Joined<K, V, VOther>().withName(name)
  }

  static with<K, V, VOther>(
    key: Given<K>,
    value: Given<V>,
    otherValue: Given<VOther>,
    name?: string | null,
    graceMs?: DurationInput
  ): Joined<K, V, VOther> {
    return new Joined<K, V, VOther>().with({ key, value, otherValue, name, graceMs })
  }

  static keySerde<K, V, VOther>(key: Serde<K>): Joined<K, V, VOther> {
    return Joined.with<K, V, VOther>(key, null, null)
  }

  static valueSerde<K, V, VOther>(value: Serde<V>): Joined<K, V, VOther> {
    return Joined.with<K, V, VOther>(null, value, null)
  }

  static otherValueSerde<K, V, VOther>(otherValue: Serde<VOther>): Joined<K, V, VOther> {
    return Joined.with<K, V, VOther>(null, null, otherValue)
  }

  withOtherValueSerde(otherValue: Serde<VOther>): this {
    return this.with({ otherValue })
  }

  withGracePeriod(graceMs: DurationInput): this {
    return this.with({ graceMs })
  }
}

export class StreamJoined<K, V, VOther> extends SerdesOptions<K, V> implements StreamJoinedOptions<K, V, VOther> {
  static as<K, V, VOther>(store: string): StreamJoined<K, V, VOther> {
    return new StreamJoined<K, V, VOther>().withStoreName(store)
  }

  static with<K, V, VOther>(choice: DslStoreSuppliers): StreamJoined<K, V, VOther>
  static with<K, V, VOther>(
    thisStore: StoreSupplier | BytesStoreSupplier,
    otherStore: StoreSupplier | BytesStoreSupplier
  ): StreamJoined<K, V, VOther>
  static with<K, V, VOther>(key: Given<K>, value: Given<V>, otherValue: Given<VOther>): StreamJoined<K, V, VOther>
  static with<K, V, VOther>(...args: readonly unknown[]): StreamJoined<K, V, VOther> {
    const [key, value, otherValue] = args
    if (args.length === 1) return new StreamJoined<K, V, VOther>().withDslStoreSuppliers(key as DslStoreSuppliers)
    return new StreamJoined<K, V, VOther>().with(
      args.length === 2 ? { thisStore: key, otherStore: value } : { key, value, otherValue }
    )
  }

  withDslStoreSuppliers(choice: 'persistent' | 'memory' | DslStoreSuppliers): this {
    return this.with(chooseStore(choice))
  }

  withThisStoreSupplier(thisStore: StoreSupplier | BytesStoreSupplier): this {
    return this.with({ thisStore })
  }

  withOtherStoreSupplier(otherStore: StoreSupplier | BytesStoreSupplier): this {
    return this.with({ otherStore })
  }

  withStoreName(store: string): this {
    return this.with({ store })
  }

  withOtherValueSerde(otherValue: Serde<VOther>): this {
    return this.with({ otherValue })
  }

  withLoggingEnabled(logging: LoggingSettings = {}): this {
    return this.with({ logging })
  }

  withLoggingDisabled(): this {
    return this.with({ logging: false })
  }
}

export class TableJoined<K, KOther> extends Options implements TableJoinedOptions<K, KOther> {
  static as<K, KOther>(name: string): TableJoined<K, KOther> {
    return new TableJoined<K, KOther>().withName(name)
  }

  static with<K, KOther>(
    partitioner?: StreamPartitioner<K, null>,
    otherPartitioner?: StreamPartitioner<KOther, null>
  ): TableJoined<K, KOther> {
    return new TableJoined<K, KOther>().with({ partitioner, otherPartitioner })
  }

  withPartitioner(partitioner: StreamPartitioner<K, null>): this {
    return this.with({ partitioner })
  }

  withOtherPartitioner(otherPartitioner: StreamPartitioner<KOther, null>): this {
    return this.with({ otherPartitioner })
  }
}

type Bounds = Pick<SuppressedOptions, 'maxRecords' | 'maxBytes' | 'whenFull' | 'logging'>

export class BufferConfig extends Options implements Bounds {
  declare readonly whenFull?: 'emit' | 'shutDown'

  static unbounded(): BufferConfig {
    return new BufferConfig().shutDownWhenFull()
  }

  static maxRecords(maxRecords: number): BufferConfig {
    return new BufferConfig().withMaxRecords(maxRecords)
  }

  static maxBytes(maxBytes: number): BufferConfig {
    return new BufferConfig().withMaxBytes(maxBytes)
  }

  withMaxRecords(maxRecords: number): this {
    return this.with({ maxRecords })
  }

  withMaxBytes(maxBytes: number): this {
    return this.with({ maxBytes })
  }

  withNoBound(): this {
    return this.with({ maxRecords: undefined, maxBytes: undefined })
  }

  shutDownWhenFull(): this {
    return this.with({ whenFull: 'shutDown' })
  }

  emitEarlyWhenFull(): this {
    return this.with({ whenFull: 'emit' })
  }

  withLoggingEnabled(logging: LoggingSettings = {}): this {
    return this.with({ logging })
  }

  withLoggingDisabled(): this {
    return this.with({ logging: false })
  }
}

export class Suppressed extends Options implements SuppressedOptions {
  static readonly BufferConfig = BufferConfig

  static untilWindowCloses(bounds: Bounds = {}): Suppressed & { readonly untilWindowCloses?: true } {
    return new Suppressed().with({ ...bounds, untilWindowCloses: true })
  }

  static untilTimeLimit(untilTimeLimitMs: DurationInput, bounds: Bounds = {}): Suppressed {
    return new Suppressed().with({ ...bounds, untilTimeLimitMs })
  }
}

export class Printed<K, V> extends Options implements PrintOptions<K, V> {
  static toSysOut<K, V>(): Printed<K, V> {
    return new Printed()
  }

  withLabel(label: string): this {
    return this.with({ label })
  }

  withKeyValueMapper(mapper: (key: K, value: V) => string): this {
    return this.with({ mapper })
  }
}

export const Branched = {
  as: <Name extends string>(name: Name) => ({ name }),
  withFunction: <K, V>(
    consumer: (branch: KStream<K, V>) => KStream<K, V> | null,
    name?: string
  ): ConsumedBranch<K, V> => ({
    name,
    consumer
  }),
  withConsumer: <K, V>(use: (branch: KStream<K, V>) => unknown, name?: string): ConsumedBranch<K, V> => ({
    name,
    consumer: (branch) => void use(branch)
  })
}

export const AutoOffsetReset = {
  earliest: (): OffsetReset => 'earliest',
  latest: (): OffsetReset => 'latest',
  none: (): OffsetReset => 'none',
  byDuration: (byDurationMs: DurationInput): OffsetReset => ({
    byDurationMs: readDuration('byDurationMs', byDurationMs)
  })
}

/** Java's class for a pair. */
export const KeyValue = { pair: <K, V>(key: K, value: V): [K, V] => [key, value] }
