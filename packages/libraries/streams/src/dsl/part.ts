// The internal state that the DSL classes share with each other: the position of a stream or table in the graph.
import { topologyInvalid } from '../errors.ts'
import type { TableOperator, TableView } from '../processor/table.ts'
import { type ProcessorSupplier, supplierStores } from '../processor/types.ts'
import type { SerdeSource } from '../serdes/serde-source.ts'
import { type Changes, GraphNode, type LogicalGraph, type NodeTraits } from './graph.ts'

/** Internal: the property key under which a stream or table keeps its graph node. */
export const part = Symbol('part')

export interface Part<K, V> {
  readonly graph: LogicalGraph
  readonly node: GraphNode
  /** Name of the node in the physical topology that produces the records. */
  readonly name: string
  readonly key: SerdeSource<K>
  readonly value: SerdeSource<V>
  /** The source nodes that feed this node, within its subtopology. */
  readonly sources: ReadonlySet<string>
}

export interface StreamPart<K, V> extends Part<K, V> {
  /** True when keys were changed, so that records with the same key may be in several partitions. */
  readonly needsRepartition: boolean
}

export interface TablePart<K, V> extends Part<K, V> {
  readonly operator: TableOperator<K, V>
  /** The name of the store for queries. */
  readonly store: string | undefined
}

export interface GlobalPart<K, V> {
  readonly view: TableView<K, V>
  readonly store: string
}

/** A node with one processor, and the stores that it adds or uses. */
export function processorNode(
  name: string,
  changes: Changes,
  supplier: ProcessorSupplier,
  traits: NodeTraits = {},
  stores: readonly string[] = []
): GraphNode {
  return new GraphNode(
    name,
    changes,
    (topology, parents) => {
      topology.addProcessor(name, supplier, parents)
      for (const store of supplierStores(supplier)) topology.addStore(store, [name])
      topology.connect(name, stores)
      const { neededHistoryMs = 0 } = traits
      for (const store of stores) {
        const historyMs = topology.stores.get(store)?.historyMs
        if (historyMs !== undefined && historyMs < neededHistoryMs)
          throw topologyInvalid(
            `${name} has a grace of ${neededHistoryMs} ms, but ${store} keeps versions for ${historyMs} ms: raise its historyMs`
          )
      }
    },
    traits
  )
}

export function copartition(
  a: Part<never, never> | Part<unknown, unknown>,
  b: Part<never, never> | Part<unknown, unknown>
): Set<string> {
  const sources = new Set([...a.sources, ...b.sources])
  a.graph.topology.copartition(sources)
  return sources
}
