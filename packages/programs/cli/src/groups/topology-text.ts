// The text of a stored topology description, in the format of Kafka Streams' `Topology.describe()`.
import type { StreamsTopologyDescription } from '@odradek/client'

type TopologyNode = StreamsTopologyDescription['subtopologies'][number]['nodes'][number]

const sorted = (names: readonly string[]): string => [...new Set(names)].sort().join(', ')

function nodeText(node: TopologyNode): string {
  const successors = `      --> ${sorted(node.successors) || 'none'}\n`
  const predecessors = `      <-- ${sorted(node.predecessors) || 'none'}\n`
  switch (node.type) {
    case 'source':
      return `    Source: ${node.name} (topics: [${sorted(node.topics)}])\n${successors}`
    case 'processor':
      return `    Processor: ${node.name} (stores: [${sorted(node.stores)}])\n${successors}${predecessors}`
    case 'sink':
      return `    Sink: ${node.name} (topic: ${node.topics[0] ?? null})\n${predecessors}`
  }
}

export function topologyText({ subtopologies, globalStores }: StreamsTopologyDescription): string {
  const section = (title: string, nodes: readonly TopologyNode[]): string =>
    `   Sub-topology: ${title}\n${nodes.map(nodeText).join('')}\n`
  return [
    'Topologies:\n',
    ...subtopologies.map(({ id, nodes }) => section(id, nodes)),
    ...globalStores.map(({ source, processor }, index) =>
      section(`${subtopologies.length + index} for global store (will not generate tasks)`, [source, processor])
    )
  ].join('')
}
