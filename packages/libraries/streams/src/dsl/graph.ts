// The logical graph of the DSL, and its name generator. Every operator consumes a number, even if it is named
// explicitly, so that the names of all nodes and topics match the Java library's for the same program. The graph is
// optimised (optimisation.ts) and then written as a physical topology, in the order in which nodes were added.
import type { StreamPartitioner } from '../processor/types.ts'
import type { SerdeSource } from '../serdes/serde-source.ts'
import type { OffsetReset } from '../topology/topology-builder.ts'
import { TopologyBuilder } from '../topology/topology-builder.ts'
import type { AggregationWindows } from './grace.ts'

/** A topic between two subtopologies, which brings records with the same key together. */
export interface Repartition {
  readonly topic: string
  readonly sinkName: string
  readonly sourceName: string
  readonly filterName: string
  readonly key: SerdeSource<unknown>
  readonly value: SerdeSource<unknown>
  readonly partitioner?: StreamPartitioner
  readonly partitions?: number
  /** True if the optimiser may merge this topic with other repartition topics. */
  readonly isMergeable: boolean
  readonly advice?: string
}

/**
 * What a node may change in the records that it forwards. `key` includes the value, and means that the records need a
 * repartition topic before they are aggregated or joined by key.
 */
export type Changes = 'nothing' | 'value' | 'key'

/** The properties of a node that optimisations use. */
export interface NodeTraits {
  /** A merged repartition topic stays behind this node. Setting it for a released operator changes topics. */
  stopsRepartition?: boolean
  /** The serde of the values that a change of the key or a merge forwards. */
  value?: SerdeSource<unknown>
  /** A repartition topic that also feeds other nodes than those it was created for. */
  isShared?: boolean
  /** A processor of the application that may change the key. */
  mayChangeKey?: boolean
  isMerge?: boolean
  /** True for a join that also accepts records without a key. */
  joinsNullKeys?: boolean
  repartition?: Repartition
  /** Records without a key are not sent to the repartition topic. */
  dropsNullKeys?: boolean
  /** Set for the source of a stream. Sources that read the same topics are merged. */
  source?: { readonly topics: readonly string[]; readonly pattern?: RegExp; readonly offsetReset?: OffsetReset }
  /** Sources of tables may use their topic as changelog. */
  isTableSource?: boolean
  usesSourceAsChangelog?: boolean
  /** The names of the two nodes that store the records of a self-join. The optimisation keeps only one of them. */
  selfJoin?: { readonly left: string; readonly right: string }
  isSelfJoin?: boolean
  /** Set for a windowed aggregation. */
  windows?: AggregationWindows
  /** Whether the node's table is versioned; undefined if the node inherits this from its parents. */
  isVersioned?: boolean
  /** The grace period of a stream-table join, for which the table's stores must keep their versions. */
  neededHistoryMs?: number
  isSuppression?: boolean
  /** Called for each parent with a versioned table. */
  onVersionedParent?: (parent: GraphNode) => void
}

export class GraphNode {
  readonly name: string
  readonly changes: Changes
  readonly traits: NodeTraits
  readonly parents = new Set<GraphNode>()
  readonly children = new Set<GraphNode>()
  readonly #write: (topology: TopologyBuilder, parents: readonly string[], node: GraphNode) => void
  /** Nodes of lower priority are written first. */
  priority = -1
  isWritten = false

  constructor(
    name: string,
    changes: Changes,
    write: (topology: TopologyBuilder, parents: readonly string[], node: GraphNode) => void,
    traits: NodeTraits = {}
  ) {
    this.name = name
    this.changes = changes
    this.#write = write
    this.traits = traits
  }

  adopt(child: GraphNode): void {
    this.children.add(child)
    child.parents.add(this)
  }

  abandon(child: GraphNode): void {
    this.children.delete(child)
    child.parents.delete(this)
  }

  write(topology: TopologyBuilder): void {
    this.#write(
      topology,
      [...this.parents].map(({ name }) => name),
      this
    )
    this.isWritten = true
  }
}

export type Optimisation = 'reuse.ktable.source.topics' | 'merge.repartition.topics' | 'single.store.self.join'

export class LogicalGraph {
  readonly root = new GraphNode('root', 'nothing', () => {})
  readonly topology = new TopologyBuilder()
  /** The nodes in creation order. */
  readonly nodes: GraphNode[] = []
  #index = 0
  #priority = 0

  nextName(prefix: string): string {
    return `${prefix}${String(this.#index++).padStart(10, '0')}`
  }

  nextStoreName(prefix: string): string {
    return this.nextName(`${prefix}STATE-STORE-`)
  }

  /** The given name, or a generated one. */
  named(name: string | undefined, prefix: string): string {
    const generated = this.nextName(prefix)
    return name ?? generated
  }

  /** The given name with a suffix, or a generated one. */
  suffixed(name: string | undefined, suffix: string, prefix: string): string {
    const generated = this.nextName(prefix)
    return name === undefined ? generated : name + suffix
  }

  add(parents: GraphNode | readonly GraphNode[], node: GraphNode): GraphNode {
    for (const parent of parents instanceof GraphNode ? [parents] : parents) {
      parent.adopt(node)
      node.priority = this.#priority++
    }
    this.nodes.push(node)
    return node
  }

  write(): void {
    const waiting = [this.root]
    while (waiting.length > 0) {
      waiting.sort((a, b) => a.priority - b.priority)
      const node = waiting.shift() as GraphNode
      // The node is written after its last parent.
      if (node.isWritten || [...node.parents].some(({ isWritten }) => !isWritten)) continue
      node.write(this.topology)
      waiting.push(...node.children)
    }
  }
}
