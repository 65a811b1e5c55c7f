// What each store of the DSL is derived from, and how it can be filled. Lineage ends where a table becomes a stream.
import { assert } from '@odradek/base'
import { MergedAggregates, TableAggregate } from '../processor/aggregate.ts'
import { TableJoin, TableJoinMerge } from '../processor/joins/table-join.ts'
import { TableSuppress } from '../processor/suppress.ts'
import { TableMap, TableSource, TableTransform } from '../processor/table-functions.ts'
import { supplierStores } from '../processor/types.ts'
import { storeTraits } from './store-traits.ts'
import type { ProcessorNode, TopologyBuilder, TopologyNode } from './topology-builder.ts'

/**
 * `compute` looks rows up in the task's other stores. `regroup` and `subscribe` replay the parent's rows through an
 * internal topic. `unmatched` searches the windows of a stream join. A `buffer` is correct when empty. The rows of
 * `input` are only in a topic, those of `stream` have passed a `toTable`, those of `transformer` cannot be computed
 * without side effects, and `none` has no past.
 */
export type FillMethod =
  'compute' | 'regroup' | 'subscribe' | 'unmatched' | 'buffer' | 'input' | 'stream' | 'transformer' | 'none'

export interface Derivation {
  readonly method: FillMethod
  /** The node that fills the store, or that the rows are replayed into. */
  readonly node: ProcessorNode
  /** The internal topic of a replay. */
  readonly topic?: string
}

const LOCAL_OPERATORS = [TableMap, TableTransform, TableJoin, TableJoinMerge, TableSuppress, MergedAggregates]
const isLocal = ({ supplier }: ProcessorNode): boolean => LOCAL_OPERATORS.some((type) => supplier instanceof type)
const ownStores = ({ supplier }: ProcessorNode): string[] => supplierStores(supplier).map(({ name }) => name)

export class TableLineage {
  readonly #topology: TopologyBuilder
  readonly #nodes: readonly TopologyNode[]

  constructor(topology: TopologyBuilder) {
    this.#topology = topology
    this.#nodes = [...topology.nodes.values()]
  }

  /** In the DSL, the first processor of a store writes it. Later ones, such as joins, only read it. */
  writer(store: string): ProcessorNode {
    const writer = this.#nodes.find((node) => node.kind === 'processor' && node.stores.has(store))
    assert(writer?.kind === 'processor', 'a connected store has a processor')
    return writer
  }

  /** All stores that this one is derived from, directly or not. */
  ancestors(store: string): string[] {
    const join = this.#topology.outerJoins.get(store)
    if (join !== undefined) return Object.values(join.stores).map(({ name }) => name)
    const writer = this.writer(store)
    if (!ownStores(writer).includes(store)) return []

    const found = new Set([writer])
    for (const node of found) {
      for (const parent of this.#parentTables(node)) found.add(parent)
    }
    return [...new Set([...found].slice(1).flatMap(ownStores))]
  }

  derivation(store: string): Derivation {
    const node = this.writer(store)
    if (this.#topology.outerJoins.has(store)) return { method: 'unmatched', node }
    return ownStores(node).includes(store) ? this.#derive(node) : { method: 'none', node }
  }

  parents({ parents }: TopologyNode): ProcessorNode[] {
    return parents.map((name) => this.#topology.nodes.get(name)).filter((node) => node?.kind === 'processor')
  }

  /** The topics whose records reach the node within its task. */
  inputTopics(start: TopologyNode): string[] {
    const names = new Set([start.name])
    for (const name of names) {
      for (const parent of this.#topology.nodes.get(name)?.parents ?? []) names.add(parent)
    }
    return this.#nodes.flatMap((node) => (node.kind === 'source' && names.has(node.name) ? node.topics : []))
  }

  #derive(node: ProcessorNode): Derivation {
    const { supplier } = node
    if (supplier instanceof TableSuppress) return { method: 'buffer', node }
    if (isLocal(node)) return this.#obstacle(node) ?? { method: 'compute', node }

    const replay = this.#replay(node)
    if (replay !== undefined) return this.#obstacle(replay.node) ?? replay
    if (this.#topology.tableSources.has(node.name)) return { method: 'input', node }
    return { method: supplier instanceof TableSource ? 'stream' : 'none', node }
  }

  /** Undefined if the node's input can be read from stores. Otherwise, the derivation of what is missing. */
  #obstacle(node: ProcessorNode): Derivation | undefined {
    if (node.supplier instanceof TableTransform && node.stores.size > ownStores(node).length)
      return { method: 'transformer', node }

    for (const parent of this.parents(node)) {
      const { supplier } = parent
      // The store of such an aggregation has open windows, which are not rows of its table yet.
      if ('emitsFinal' in supplier && supplier.emitsFinal) return { method: 'none', node }
      if (ownStores(parent).length > 0 && !(supplier instanceof TableSuppress)) continue
      const obstacle = isLocal(parent) ? this.#obstacle(parent) : this.#derive(parent)
      if (obstacle !== undefined) return obstacle
    }
    return undefined
  }

  #replay(node: ProcessorNode): Derivation | undefined {
    const join = this.#topology.foreignKeyJoins.get(node.name)
    if (join !== undefined) return this.#replay(this.writer(join.subscriptions))

    const isSubscriptions = supplierStores(node.supplier).some(
      (store) => storeTraits(store)?.kind === 'foreign-key subscriptions'
    )
    if (!isSubscriptions && !(node.supplier instanceof TableAggregate)) return undefined
    const [topic] = this.inputTopics(node)
    const sink = this.#nodes.find((each) => each.kind === 'sink' && each.topic === topic)
    assert(sink !== undefined, 'an internal topic has a sink')
    return { method: isSubscriptions ? 'subscribe' : 'regroup', node: this.parents(sink)[0], topic }
  }

  #parentTables(node: ProcessorNode): ProcessorNode[] {
    if (isLocal(node)) return this.parents(node)
    const join = this.#topology.foreignKeyJoins.get(node.name)
    if (join !== undefined)
      return [this.writer(join.subscriptions), ...this.parents({ ...node, parents: [join.foreign] })]
    const replay = this.#replay(node)
    return replay === undefined ? [] : this.parents(replay.node)
  }
}
