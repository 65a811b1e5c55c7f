// The output of `describe()`. It is identical to the Java library's, because users store it in files and tools parse
// it. The order of nodes depends on how many descendants each node had when it was connected, and on the iteration
// order of Java's hash sets.
import { inspect } from 'node:util'
import { stringsInHashOrder } from '@odradek/java'
import type { NodeGroup, TopologyBuilder, TopologyNode } from './topology-builder.ts'
import { TreeOrder } from './tree-order.ts'

export interface DescribedNode {
  readonly name: string
  readonly kind: TopologyNode['kind']
  readonly predecessors: readonly string[]
  readonly successors: readonly string[]
  /** For sources: the names or the pattern. For sinks: the name; undefined when a function selects the topic. */
  readonly topics?: readonly string[] | string
  readonly topic?: string
  readonly stores?: readonly string[]
}

export interface DescribedSubtopology {
  readonly id: number
  readonly isGlobal: boolean
  readonly nodes: readonly DescribedNode[]
}

export class TopologyDescription {
  readonly subtopologies: readonly DescribedSubtopology[]

  constructor(subtopologies: readonly DescribedSubtopology[]) {
    this.subtopologies = subtopologies
  }

  toString(): string {
    return `Topologies:\n ${this.subtopologies.map(formatSubtopology).join('')}`
  }

  [inspect.custom](): string {
    return this.toString()
  }
}

export function describe(topology: TopologyBuilder): TopologyDescription {
  return new TopologyDescription(topology.groups().map(describeGroup))
}

interface Counted {
  readonly node: TopologyNode
  /** The size of the node's subtree, which grows as further nodes are connected below it. */
  size: number
  readonly predecessors: TreeOrder<Counted>
  readonly successors: TreeOrder<Counted>
}

function describeGroup({ id, nodes, isGlobal }: NodeGroup): DescribedSubtopology {
  const byName = new Map(
    nodes.map((node) => [
      node.name,
      { node, size: 1, predecessors: new TreeOrder(compare), successors: new TreeOrder(compare) }
    ])
  )
  for (const name of stringsInHashOrder(byName.keys())) {
    const counted = byName.get(name) as Counted
    for (const parent of counted.node.parents) {
      const predecessor = byName.get(parent) as Counted
      counted.predecessors.add(predecessor)
      predecessor.successors.add(counted)
      grow(predecessor, counted.size)
    }
  }
  return {
    id,
    isGlobal,
    nodes: (isGlobal ? [...byName.values()] : [...byName.values()].sort(compare)).map(describeNode)
  }
}

function grow(counted: Counted, by: number): void {
  counted.size += by
  for (const predecessor of counted.predecessors.toArray()) grow(predecessor, by)
}

function compare(a: Counted, b: Counted): number {
  return b.size - a.size || (a.node.name < b.node.name ? -1 : a.node.name > b.node.name ? 1 : 0)
}

function describeNode({ node, predecessors, successors }: Counted): DescribedNode {
  const names = (list: TreeOrder<Counted>): string[] => list.toArray().map((each) => each.node.name)
  const common = { name: node.name, kind: node.kind, predecessors: names(predecessors), successors: names(successors) }
  if (node.kind === 'source') return { ...common, topics: node.pattern?.source ?? stringsInHashOrder(node.topics) }
  if (node.kind === 'processor') return { ...common, stores: stringsInHashOrder(node.stores) }
  return { ...common, topic: typeof node.topic === 'string' ? node.topic : undefined }
}

function formatSubtopology({ id, isGlobal, nodes }: DescribedSubtopology): string {
  const lines = nodes.map((node) => `    ${nodeText(node)}\n`).join('')
  return `  Sub-topology: ${id}${isGlobal ? ' for global store (will not generate tasks)' : ''}\n${lines}${isGlobal ? '' : '\n'}`
}

function nodeText({ name, kind, topics, topic, stores, predecessors, successors }: DescribedNode): string {
  const after = `\n      --> ${successors.join(', ') || 'none'}`
  const before = `\n      <-- ${predecessors.join(', ') || 'none'}`
  if (kind === 'source')
    return `Source: ${name} (topics: ${typeof topics === 'string' ? topics : `[${topics?.join(', ')}]`})${after}`
  if (kind === 'processor') return `Processor: ${name} (stores: [${stores?.join(', ')}])${after}${before}`
  return `Sink: ${name} (${topic === undefined ? 'extractor class: function' : `topic: ${topic}`})${before}`
}
