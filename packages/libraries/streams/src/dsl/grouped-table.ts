// A table grouped by another key. A change subtracts the old value from its group and adds the new value to its new
// group, which may be in another partition.
import { type Aggregation, TableAggregate } from '../processor/aggregate.ts'
import { changeSerdeSource } from '../serdes/change.ts'
import type { SerdeSource } from '../serdes/serde-source.ts'
import { GraphNode } from './graph.ts'
import { type AggregateOptions, type Aggregator, aggregation, longs } from './grouped-stream.ts'
import { type InDslGraph, KTable } from './k-table.ts'
import { materialize, merged } from './options.ts'
import { type Part, part, processorNode } from './part.ts'
import { failOnInvalidTimestamp } from './repartition.ts'

const PREFIX = 'KTABLE-AGGREGATE-'

export class KGroupedTable<K, V> {
  readonly [part]: Part<K, V> & InDslGraph
  readonly #groupName: string | undefined
  #repartition: GraphNode | undefined

  constructor(own: Part<K, V> & InDslGraph, name: string | undefined) {
    this[part] = own
    this.#groupName = name
  }

  /** Counts the rows of each group. */
  count(...options: readonly AggregateOptions<K, number>[]): KTable<K, number> {
    const counting: Aggregation<K, V, number> = { initialize: () => 0, add: (_key, _value, count) => (count ?? 0) + 1 }
    return this.#aggregate(PREFIX, counting, (_key, _value, count) => count - 1, merged(options), longs)
  }

  /** Combines the values of each group. `adder` adds a row's new value, and `subtractor` removes its old one. */
  reduce(
    adder: (aggregate: V, value: V) => V,
    subtractor: (aggregate: V, value: V) => V,
    ...options: readonly AggregateOptions<K, V>[]
  ): KTable<K, V> {
    const reduction: Aggregation<K, V, V> = {
      initialize: () => null,
      add: (_, value, old) => (old === null ? value : adder(old, value))
    }
    return this.#aggregate(
      'KTABLE-REDUCE-',
      reduction,
      (_, value, old) => subtractor(old, value),
      merged(options),
      this[part].value
    )
  }

  /** Like `reduce`, but starts with the result of `initializer`, which can have another type. */
  aggregate<VOut>(
    initializer: () => VOut,
    adder: Aggregator<K, V, VOut>,
    subtractor: Aggregator<K, V, VOut>,
    ...options: readonly AggregateOptions<K, VOut>[]
  ): KTable<K, VOut> {
    return this.#aggregate(PREFIX, aggregation(initializer, adder), subtractor, merged(options), undefined)
  }

  #aggregate<VOut>(
    prefix: string,
    what: Aggregation<K, V, VOut>,
    subtract: Aggregator<K, V, VOut>,
    options: AggregateOptions<K, VOut>,
    value: SerdeSource<VOut>
  ): KTable<K, VOut> {
    const { graph, node: parent, key } = this[part]
    const materialized = materialize(graph, options, PREFIX, { key, value })
    const sinkName = graph.suffixed(options.name, '-sink', 'KSTREAM-SINK-')
    const sourceName = graph.suffixed(options.name, '-source', 'KSTREAM-SOURCE-')
    const name = graph.named(options.name, prefix)
    const topic = `${this.#groupName ?? materialized.name}-repartition`
    if (this.#repartition === undefined || this.#groupName === undefined)
      this.#repartition = this.#repartitionNode({ sinkName, sourceName, topic })
    graph.add(parent, this.#repartition)
    const operator = new TableAggregate(materialized, what, subtract)
    const node = graph.add(
      this.#repartition,
      processorNode(name, 'value', operator, { isVersioned: materialized.isVersioned })
    )
    const store = materialized.isQueryable ? materialized.name : undefined
    const sources = new Set([this.#repartition.name])
    return new KTable({ graph, node, name, key: materialized.key, value: materialized.value, sources, operator, store })
  }

  #repartitionNode({
    sinkName,
    sourceName,
    topic
  }: {
    readonly sinkName: string
    readonly sourceName: string
    readonly topic: string
  }): GraphNode {
    const key = this[part].key as SerdeSource<unknown>
    const value = changeSerdeSource(this[part].value) as SerdeSource<unknown>
    return new GraphNode(sourceName, 'nothing', (topology, parents) => {
      topology.addInternalTopic(topic)
      topology.addSink({ name: sinkName, topic, key, value, parents })
      topology.addSource({ name: sourceName, topics: [topic], key, value, timestampExtractor: failOnInvalidTimestamp })
    })
  }
}
