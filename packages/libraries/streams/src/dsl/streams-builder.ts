// The entry point of the DSL, which creates streams and tables from topics. `build()` returns the topology.
import type { Serde } from '@odradek/client'
import { topologyInvalid } from '../errors.ts'
import { TableSource } from '../processor/table-functions.ts'
import { type ProcessorSupplier, userSupplier } from '../processor/types.ts'
import { plainUnlessDefault, type SerdeSource } from '../serdes/serde-source.ts'
import type { StateStore, StoreBuilder } from '../state/state-store.ts'
import { Topology } from '../topology/topology.ts'
import { CogroupedKStream } from './cogrouped-stream.ts'
import { GraphNode, LogicalGraph, type Optimisation } from './graph.ts'
import { KGroupedTable } from './grouped-table.ts'
import { KStream } from './k-stream.ts'
import { type DslGraph, GlobalKTable, KTable } from './k-table.ts'
import { optimise } from './optimisation.ts'
import { type ConsumedOptions, type MaterializedOptions, materialize, merged, type ReadableTopic } from './options.ts'
import type { Part, StreamPart } from './part.ts'

/** The topics of a stream or table. Typed topics supply their own serdes. */
export type ReadFrom<K, V> = string | ReadableTopic<K, V> | readonly (string | ReadableTopic<K, V>)[] | RegExp

const optimisations: readonly Optimisation[] = [
  'reuse.ktable.source.topics',
  'merge.repartition.topics',
  'single.store.self.join'
]

class BuilderGraph extends LogicalGraph implements DslGraph {
  createStream<K, V>(stream: Omit<StreamPart<K, V>, 'graph'>): KStream<K, V> {
    return new KStream({ ...stream, graph: this })
  }

  createGroupedTable<K, V>(table: Omit<Part<K, V>, 'graph'>, name: string | undefined): KGroupedTable<K, V> {
    return new KGroupedTable({ ...table, graph: this }, name)
  }

  createCogroupedStream<K, V>(): CogroupedKStream<K, V> {
    return new CogroupedKStream()
  }
}

export interface BuildOptions {
  /**
   * `all`, `none` or some of Kafka's three optimisations, as a list or separated by commas. Changes stores and topics,
   * so do not change it for an application that has run.
   */
  readonly topologyOptimization?: string | readonly string[]
  readonly 'topology.optimization'?: string | readonly string[]
  /** Must be true: a merged repartition topic always stays behind `process` and `processValues`. */
  readonly repartitionAfterProcessors?: boolean
}

export class StreamsBuilder {
  readonly #graph = new BuilderGraph()
  #topology: Topology | undefined

  /** Reads a topic, several topics, or all topics that match a pattern, as a stream of records. */
  stream<K = Buffer, V = Buffer>(from: ReadFrom<K, V>, options: ConsumedOptions<K, V> = {}): KStream<K, V> {
    const graph = this.#graph
    const { names, pattern, key, value } = readTopics(from, options)
    const name = graph.named(options.name, 'KSTREAM-SOURCE-')
    const { offsetReset, timestampExtractor } = options
    const node = new GraphNode(
      name,
      'nothing',
      (topology) =>
        topology.addSource({ name, topics: names, pattern, key, value, offsetReset, timestampExtractor } as Parameters<
          typeof topology.addSource
        >[0]),
      { source: { topics: names, pattern, offsetReset } }
    )
    graph.add(graph.root, node)
    return new KStream({ graph, node, name, key, value, sources: new Set([name]), needsRepartition: false })
  }

  /** Reads a topic as a table of the latest value of each key. */
  table<K = Buffer, V = Buffer>(
    from: string | ReadableTopic<K, V>,
    ...options: readonly (ConsumedOptions<K, V> & MaterializedOptions<K, V>)[]
  ): KTable<K, V> {
    const graph = this.#graph
    const given = mergeTableOptions(options)
    const { names, key, value } = readTopics(from, given)
    const [topic] = names
    const materialized = materialize(graph, given, `${topic}-`, { key, value })
    const sourceName = graph.suffixed(given.name, '-source', 'KSTREAM-SOURCE-')
    const name = graph.named(given.name, 'KTABLE-SOURCE-')
    const { offsetReset, timestampExtractor } = given
    const operator = new TableSource(materialized)
    const node = new GraphNode(
      name,
      'nothing',
      (topology, _, { traits }) => {
        const source = { name: sourceName, topics: names, key, value, offsetReset, timestampExtractor }
        topology.addSource(source as Parameters<typeof topology.addSource>[0])
        topology.addProcessor(name, operator, [sourceName])
        topology.tableSources.add(name)
        for (const store of operator.stores()) {
          topology.addStore(store, [name])
          if (traits.usesSourceAsChangelog) topology.sourceChangelogs.set(store.withLoggingDisabled().name, topic)
        }
      },
      { isTableSource: true, isVersioned: materialized.isVersioned }
    )
    graph.add(graph.root, node)
    const store = materialized.isQueryable ? materialized.name : undefined
    return new KTable({
      graph,
      node,
      name,
      key: materialized.key,
      value: materialized.value,
      sources: new Set([sourceName]),
      operator,
      store
    })
  }

  /** Reads a topic as a global table, which is fully replicated to every instance. */
  globalTable<K = Buffer, V = Buffer>(
    from: string | ReadableTopic<K, V>,
    ...options: readonly (ConsumedOptions<K, V> & MaterializedOptions<K, V>)[]
  ): GlobalKTable<K, V> {
    const graph = this.#graph
    const given = mergeTableOptions(options)
    const { names, key, value } = readTopics(from, given)
    const materialized = { ...materialize(graph, given, `${names[0]}-`, { key, value }), isQueryable: true }
    if (materialized.isVersioned) throw topologyInvalid('A global table has no versions: leave out historyMs')
    const sourceName = graph.suffixed(given.name, '-source', 'KSTREAM-SOURCE-')
    const name = graph.named(given.name, 'KTABLE-SOURCE-')
    const operator = new TableSource(materialized)
    const source = { name: sourceName, topics: names, key, value, timestampExtractor: given.timestampExtractor }
    const node = new GraphNode(name, 'nothing', (topology) =>
      topology.addGlobalStore(materialized.store, source as Parameters<typeof topology.addSource>[0], name, operator)
    )
    graph.add(graph.root, node)
    return new GlobalKTable({ view: operator.view(), store: materialized.name })
  }

  /** Adds a state store, which processors can connect to by its name. */
  addStateStore(builder: StoreBuilder): this {
    this.#graph.add(this.#graph.root, new GraphNode(builder.name, 'nothing', (topology) => topology.addStore(builder)))
    return this
  }

  /** Adds a store that every instance fills from all partitions of the topic, using the processor from `supplier`. */
  addGlobalStore<K = Buffer, V = Buffer>(
    builder: StoreBuilder<StateStore>,
    from: string | ReadableTopic<K, V>,
    supplier: ProcessorSupplier<K, V>,
    options: ConsumedOptions<K, V> = {}
  ): this {
    const { names, key, value } = readTopics(from, options)
    const sourceName = this.#graph.suffixed(options.name, '-source', 'KSTREAM-SOURCE-')
    const name = this.#graph.named(options.name, 'KTABLE-SOURCE-')
    const source = { name: sourceName, topics: names, key, value, timestampExtractor: options.timestampExtractor }
    const node = new GraphNode(builder.name, 'nothing', (topology) =>
      topology.addGlobalStore(builder, source as Parameters<typeof topology.addSource>[0], name, userSupplier(supplier))
    )
    this.#graph.add(this.#graph.root, node)
    return this
  }

  /** Returns the same topology on every call; later additions are not part of it. */
  build(options: BuildOptions = {}): Topology {
    if (this.#topology === undefined) {
      const requested = options.topologyOptimization ?? options['topology.optimization'] ?? 'none'
      if (options.repartitionAfterProcessors === false)
        throw topologyInvalid(
          'repartitionAfterProcessors cannot be false, because records would be partitioned by an outdated key: remove it'
        )
      optimise(this.#graph, readOptimisations(requested))
      this.#graph.write()
      this.#topology = new Topology(this.#graph.topology)
    }
    return this.#topology
  }
}

/**
 * As in Java, the serdes of `Consumed` override the serdes of a later `Materialized`, because a table's store holds the
 * same bytes as its topic.
 */
function mergeTableOptions<T extends ConsumedOptions<K, V>, K, V>(options: readonly T[]): T {
  const { key, value } = merged(options.toReversed())
  return { ...merged(options), key, value }
}

interface Read<K, V> {
  readonly names: readonly string[]
  readonly pattern: RegExp | undefined
  readonly key: SerdeSource<K>
  readonly value: SerdeSource<V>
}

function readTopics<K, V>(from: ReadFrom<K, V>, options: ConsumedOptions<K, V>): Read<K, V> {
  const pattern = from instanceof RegExp ? from : undefined
  const topics = from instanceof RegExp ? [] : Array.isArray(from) ? from : [from]
  const names = topics.map((topic) => (typeof topic === 'string' ? topic : (topic as ReadableTopic<K, V>).name))
  const typed = topics.find((topic) => typeof topic === 'object') as ReadableTopic<K, V> | undefined
  return {
    names,
    pattern,
    key: options.key ?? (typed?.key as Serde<K> | undefined) ?? plainUnlessDefault('key'),
    value: options.value ?? (typed?.value as Serde<V> | undefined) ?? plainUnlessDefault('value')
  }
}

function readOptimisations(given: string | readonly string[]): Set<Optimisation> {
  const names = typeof given === 'string' ? given.split(',').map((name) => name.trim()) : given
  if (names.includes('all')) return new Set(optimisations)
  const unknown = names.find((name) => name !== 'none' && !optimisations.includes(name as Optimisation))
  if (unknown !== undefined)
    throw topologyInvalid(`topology.optimization: "${unknown}" is not one of all, none, ${optimisations.join(', ')}`)
  return new Set(names.filter((name): name is Optimisation => name !== 'none'))
}
