// The public topology, created by StreamsBuilder or node by node.

import type { Serde } from '@odradek/client'
import { topologyInvalid } from '../errors.ts'
import type {
  ProcessorSupplier,
  StreamPartitioner,
  TimestampExtractor,
  TopicNameExtractor
} from '../processor/types.ts'
import { supplierStores, userSupplier } from '../processor/types.ts'
import type { StoreBuilder } from '../state/state-store.ts'
import { describe, type TopologyDescription } from './describe.ts'
import { type OffsetReset, TopologyBuilder } from './topology-builder.ts'

export interface SourceOptions<K, V> {
  /** Default: the serde of the application. */
  readonly key?: Serde<K>
  readonly value?: Serde<V>
  readonly timestampExtractor?: TimestampExtractor<NoInfer<K>, NoInfer<V>>
  readonly offsetReset?: OffsetReset
}

export interface SinkOptions<K, V> {
  readonly key?: Serde<K>
  readonly value?: Serde<V>
  readonly partitioner?: StreamPartitioner<K, V>
}

/** The topic that fills a store. `source` and `processor` are the names of the two nodes. */
export interface StoreFeed<K, V> extends Omit<SourceOptions<K, V>, 'offsetReset'> {
  readonly source: string
  readonly topic: string
  readonly processor: string
  readonly supplier: ProcessorSupplier<K, V>
}

type Parents = string | readonly string[]

export class Topology {
  /** Internal: the physical topology from which tasks are created. */
  readonly builder: TopologyBuilder

  constructor(builder = new TopologyBuilder()) {
    this.builder = builder
  }

  /** Adds a node that reads the given topics. */
  addSource<K, V>(name: string, topics: Parents | RegExp, options: SourceOptions<K, V> = {}): this {
    const isPattern = topics instanceof RegExp
    const names = isPattern ? [] : typeof topics === 'string' ? [topics] : topics
    this.builder.addSource({ ...options, name, topics: names, pattern: isPattern ? topics : undefined } as Parameters<
      TopologyBuilder['addSource']
    >[0])
    return this
  }

  /** Adds a node that processes the records of `parents`, with the stores that `supplier` declares. */
  addProcessor<KIn, VIn, KOut, VOut>(
    name: string,
    supplier: ProcessorSupplier<KIn, VIn, KOut, VOut>,
    parents: Parents
  ): this {
    this.builder.addProcessor(name, userSupplier(supplier), list(parents))
    for (const store of supplierStores(supplier)) this.builder.addStore(store, [name])
    return this
  }

  /** Adds a node that writes the records of `parents` to a topic. */
  addSink<K, V>(
    name: string,
    topic: string | TopicNameExtractor<K, V>,
    parents: Parents,
    options: SinkOptions<K, V> = {}
  ): this {
    this.builder.addSink({ ...options, name, topic, parents: list(parents) } as Parameters<
      TopologyBuilder['addSink']
    >[0])
    return this
  }

  /** Adds a store for the given processors. */
  addStateStore(builder: StoreBuilder, processors: Parents = []): this {
    this.builder.addStore(builder, list(processors))
    return this
  }

  /** Adds a store that every instance fills from all partitions of the topic. */
  addGlobalStore<K, V>(builder: StoreBuilder, feed: StoreFeed<K, V>): this {
    const { source, topic, processor, supplier, ...options } = feed
    const node = { ...options, name: source, topics: [topic] } as Parameters<TopologyBuilder['addSource']>[0]
    this.builder.addGlobalStore(builder, node, processor, userSupplier(supplier))
    return this
  }

  /**
   * Adds a store that uses another application's topic as its changelog. The store is restored from the topic's raw
   * bytes, without calling the processor.
   */
  addReadOnlyStateStore<K, V>(builder: StoreBuilder, feed: StoreFeed<K, V>): this {
    const { source, topic, processor, supplier, ...options } = feed
    this.addSource(source, topic, { ...options, offsetReset: 'earliest' })
    this.addProcessor(processor, supplier, source).addStateStore(builder.withLoggingDisabled(), processor)
    this.builder.sourceChangelogs.set(builder.name, topic)
    return this
  }

  connectProcessorAndStateStores(processor: string, stores: Parents): this {
    this.builder.connect(processor, list(stores))
    return this
  }

  /** Lets a renamed store keep the changelog, and therefore the state, that it had as `previousStore`. */
  reuseChangelog({ store, previousStore }: { readonly store: string; readonly previousStore: string }): this {
    if (this.builder.stores.get(store)?.changelog === undefined)
      throw topologyInvalid(`There is no store named ${store} with a changelog: topology.describe() lists the stores`)
    if (!previousStore) throw topologyInvalid(`reuseChangelog() needs the previous name of ${store} in previousStore`)
    this.builder.previousStoreNames.set(store, previousStore)
    return this
  }

  /** Describes the topology. It prints in the same format as in Java: `console.log(topology.describe())`. */
  describe(): TopologyDescription {
    return describe(this.builder)
  }
}

function list(names: Parents): readonly string[] {
  return typeof names === 'string' ? [names] : names
}
