// Several grouped streams that are aggregated into one table.
import { MergedAggregates, StreamAggregate } from '../processor/aggregate.ts'
import type { TableOperator } from '../processor/table.ts'
import type { SerdeSource } from '../serdes/serde-source.ts'
import { sessionWindowedSource } from '../serdes/windowed.ts'
import type { NodeTraits } from './graph.ts'
import {
  type AggregateOptions,
  type Aggregator,
  aggregation,
  type KGroupedStream,
  materializeWindows,
  sessionAggregate,
  windowAggregate,
  windowedKeySerde
} from './grouped-stream.ts'
import { type DslGraph, type InDslGraph, KTable } from './k-table.ts'
import { materialize, merged } from './options.ts'
import { part, processorNode } from './part.ts'
import { type FixedWindows, SessionWindows, type SlidingWindows, type Windowed } from './windows.ts'

type Groups<K, VOut> = Map<KGroupedStream<K, never>, Aggregator<K, never, VOut>>

const PREFIX = 'COGROUPKSTREAM-AGGREGATE-'

interface Result<KOut, VOut> {
  readonly store: string
  readonly isQueryable: boolean
  readonly key: SerdeSource<KOut>
  readonly value: SerdeSource<VOut>
  readonly traits: NodeTraits
}

export class CogroupedKStream<K, VOut> {
  readonly #groups: Groups<K, VOut> = new Map()

  cogroup<V>(group: KGroupedStream<K, V>, aggregator: Aggregator<K, V, VOut>): this {
    this.#groups.set(group as unknown as KGroupedStream<K, never>, aggregator as Aggregator<K, never, VOut>)
    return this
  }

  aggregate(initializer: () => VOut, ...options: readonly AggregateOptions<K, VOut>[]): KTable<K, VOut> {
    const given = merged(options)
    const materialized = materialize(sharedGraph(this.#groups), given, PREFIX, { key: sharedKeySerde(this.#groups) })
    const { name: store, isQueryable, key, value, isVersioned } = materialized
    return join(
      this.#groups,
      given.name,
      { store, isQueryable, key, value, traits: { isVersioned } },
      (aggregator) => new StreamAggregate(materialized, aggregation(initializer, aggregator))
    )
  }

  windowedBy(windows: SessionWindows): SessionWindowedCogroupedKStream<K, VOut>
  windowedBy(windows: FixedWindows | SlidingWindows): TimeWindowedCogroupedKStream<K, VOut>
  windowedBy(
    windows: FixedWindows | SlidingWindows | SessionWindows
  ): TimeWindowedCogroupedKStream<K, VOut> | SessionWindowedCogroupedKStream<K, VOut> {
    return windows instanceof SessionWindows
      ? new SessionWindowedCogroupedKStream(this.#groups, windows)
      : new TimeWindowedCogroupedKStream(this.#groups, windows)
  }
}

export class TimeWindowedCogroupedKStream<K, VOut> {
  readonly #groups: Groups<K, VOut>
  readonly #windows: FixedWindows | SlidingWindows

  constructor(groups: Groups<K, VOut>, windows: FixedWindows | SlidingWindows) {
    this.#groups = groups
    this.#windows = windows
  }

  aggregate(initializer: () => VOut, ...options: readonly AggregateOptions<K, VOut>[]): KTable<Windowed<K>, VOut> {
    const given = merged(options)
    const windows = this.#windows
    const own = { graph: sharedGraph(this.#groups), key: sharedKeySerde(this.#groups) }
    const materialized = materializeWindows(own, given, PREFIX, { windows })
    const key = windowedKeySerde(windows, materialized.key)
    const { name: store, isQueryable, value } = materialized
    let first: TableOperator<Windowed<K>, VOut> | undefined
    return join(this.#groups, given.name, { store, isQueryable, key, value, traits: { windows } }, (aggregator) => {
      const operator = windowAggregate(
        windows,
        { ...aggregation(initializer, aggregator), isCogrouped: true },
        materialized
      )
      first ??= operator
      return shared(operator, first)
    })
  }
}

export class SessionWindowedCogroupedKStream<K, VOut> {
  readonly #groups: Groups<K, VOut>
  readonly #windows: SessionWindows

  constructor(groups: Groups<K, VOut>, windows: SessionWindows) {
    this.#groups = groups
    this.#windows = windows
  }

  aggregate(
    initializer: () => VOut,
    merger: (key: K, a: VOut, b: VOut) => VOut,
    ...options: readonly AggregateOptions<K, VOut>[]
  ): KTable<Windowed<K>, VOut> {
    const given = merged(options)
    const own = { graph: sharedGraph(this.#groups), key: sharedKeySerde(this.#groups) }
    const materialized = materializeWindows(own, given, PREFIX, { windows: this.#windows })
    const { name: store, isQueryable, value } = materialized
    const key = sessionWindowedSource(materialized.key)
    const merge = merger as (key: K, a: VOut | null, b: VOut) => VOut
    let first: TableOperator<Windowed<K>, VOut> | undefined
    const traits = { windows: this.#windows }
    return join(this.#groups, given.name, { store, isQueryable, key, value, traits }, (aggregator) => {
      const operator = sessionAggregate(this.#windows, { ...aggregation(initializer, aggregator), merge }, materialized)
      first ??= operator
      return shared(operator, first)
    })
  }
}

/** All cogrouped aggregations write to the store of the first one. */
function shared<K, V>(operator: TableOperator<K, V>, first: TableOperator<K, V>): TableOperator<K, V> {
  const stores = first.stores()
  return {
    get: () => operator.get(),
    stores: () => stores,
    view: () => first.view(),
    sendOldValues: (force) => operator.sendOldValues(force)
  }
}

function sharedGraph(groups: ReadonlyMap<{ readonly [part]: InDslGraph }, unknown>): DslGraph {
  const [first] = groups.keys()
  return first[part].graph
}

function sharedKeySerde<K>(
  groups: ReadonlyMap<{ readonly [part]: { readonly key: SerdeSource<K> } }, unknown>
): SerdeSource<K> {
  for (const group of groups.keys()) {
    if (group[part].key !== undefined) return group[part].key
  }
  return undefined
}

function join<K, KOut, VOut>(
  groups: Groups<K, VOut>,
  name: string | undefined,
  { store, isQueryable, key, value, traits }: Result<KOut, VOut>,
  operatorOf: (aggregator: Aggregator<K, never, VOut>) => TableOperator<KOut, VOut>
): KTable<KOut, VOut> {
  const graph = sharedGraph(groups)
  // A repartition topic without a name is named after the store, so each further one needs a suffix.
  const unnamed = [...groups.keys()].filter((group) => group[part].needsRepartition && group.groupName === undefined)
  const places = [...groups.keys()].map((group) => {
    const index = unnamed.indexOf(group)
    return group.meet(index > 0 ? `${store}-${index}` : store)
  })
  const sources = new Set(places.flatMap((place) => [...place.sources]))
  graph.topology.copartition(sources)
  const operators: TableOperator<KOut, VOut>[] = []
  const nodes = [...groups.values()].map((aggregator, index) => {
    const operator = operatorOf(aggregator)
    operators.push(operator)
    const own = graph.suffixed(name, `-cogroup-agg-${index}`, PREFIX)
    return graph.add(places[index].node, processorNode(own, 'value', operator, traits))
  })
  const operator = new MergedAggregates(operators)
  const node = graph.add(
    nodes,
    processorNode(graph.suffixed(name, '-cogroup-merge', 'COGROUPKSTREAM-MERGE-'), 'nothing', operator)
  )
  return new KTable({
    graph,
    node,
    name: node.name,
    key,
    value,
    sources,
    operator,
    store: isQueryable ? store : undefined
  })
}
