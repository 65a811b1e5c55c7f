// The processors of a streams group, which a broker of Kafka 4.4 returns when a plug-in stores them.
import { ErrorCode, type StreamsGroupDescribeResponse } from '@odradek/protocol'
import { errorForCode, type KafkaError } from '../errors.ts'

type Described = Pick<
  StreamsGroupDescribeResponse['groups'][number],
  'topologyDescription' | 'topologyDescriptionStatus'
>
type DescribedNode = NonNullable<Described['topologyDescription']>['subtopologies'][number]['nodes'][number]

const STATUSES = ['NOT_REQUESTED', 'NOT_STORED', 'ERROR', 'AVAILABLE'] as const
const NODE_TYPES = [undefined, 'source', 'processor', 'sink'] as const

interface TopologyNode {
  readonly type: 'source' | 'processor' | 'sink'
  readonly name: string
  /** The topics of a source, or the topic of a sink unless each record chooses its own. */
  readonly topics: readonly string[]
  readonly stores: readonly string[]
  readonly successors: readonly string[]
  readonly predecessors: readonly string[]
}

export interface StreamsTopologyDescription {
  readonly subtopologies: readonly { readonly id: string; readonly nodes: readonly TopologyNode[] }[]
  readonly globalStores: readonly { readonly source: TopologyNode; readonly processor: TopologyNode }[]
}

export interface DescribedTopology {
  readonly topologyDescriptionStatus: (typeof STATUSES)[number]
  /** Only with the status AVAILABLE. */
  readonly topologyDescription: StreamsTopologyDescription | undefined
}

/** Returns an error for a status or a type of node that this client does not know. */
export function readTopologyDescription(group: Described): DescribedTopology | KafkaError {
  const { topologyDescription: described } = group
  const topologyDescriptionStatus = STATUSES[group.topologyDescriptionStatus]
  if (topologyDescriptionStatus === undefined)
    return unreadable(`has the unknown status ${group.topologyDescriptionStatus}`)
  if (topologyDescriptionStatus !== 'AVAILABLE') return { topologyDescriptionStatus, topologyDescription: undefined }
  if (described === null) return unreadable('is missing')
  const pairs = described.globalStores.map(({ source, processor }) => [source, processor])
  const all = [...described.subtopologies.flatMap(({ nodes }) => nodes), ...pairs.flat()]
  const unknown = all.find(({ nodeType }) => NODE_TYPES[nodeType] === undefined)
  if (unknown !== undefined) return unreadable(`has a node of the unknown type ${unknown.nodeType}`)
  const subtopologies = described.subtopologies.map(({ subtopologyId: id, nodes }) => ({ id, nodes: linkNodes(nodes) }))
  const globalStores = pairs.map(linkNodes).map(([source, processor]) => ({ source, processor }))
  return { topologyDescriptionStatus, topologyDescription: { subtopologies, globalStores } }
}

const unreadable = (problem: string): KafkaError =>
  errorForCode(ErrorCode.UNKNOWN_SERVER_ERROR, `The topology description ${problem}.`) as KafkaError

/** Adds each node's predecessors. The response contains only the successors. */
function linkNodes(nodes: readonly DescribedNode[]): TopologyNode[] {
  const edges = nodes.flatMap(({ name: from, successors }) => successors.map((to) => ({ from, to })))
  const incoming = Map.groupBy(edges, ({ to }) => to)
  return nodes.map(({ nodeType, name, sourceTopics, sinkTopic, stores, successors }) => ({
    type: NODE_TYPES[nodeType] as TopologyNode['type'],
    name,
    topics: sinkTopic === null ? sourceTopics : [sinkTopic],
    stores,
    successors,
    predecessors: incoming.get(name)?.map(({ from }) => from) ?? []
  }))
}
