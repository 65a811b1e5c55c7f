// The cached cluster metadata as an immutable value, and the functions that merge Metadata responses into it.
//
// A partition's leader epoch never decreases while its topic id stays the same, so a broker with stale metadata cannot
// overwrite newer information. A recreated topic has a new id, and the old topic's metadata is dropped.
import { type Uuid, ZERO_UUID } from '@odradek/base'
import { ErrorCode, type MetadataResponse } from '@odradek/protocol'

export interface Node {
  readonly id: number
  readonly host: string
  readonly port: number
  readonly rack: string | null
}

export interface PartitionMetadata {
  readonly partition: number
  readonly errorCode: number
  /** -1 without a leader. */
  readonly leaderId: number
  /** -1 when the broker does not report it. */
  readonly leaderEpoch: number
  readonly replicas: readonly number[]
  readonly isr: readonly number[]
  readonly offlineReplicas: readonly number[]
}

export interface TopicMetadata {
  readonly name: string
  /** undefined when the broker does not report it. */
  readonly topicId: Uuid | undefined
  readonly errorCode: number
  readonly isInternal: boolean
  /** The partitions, sorted by index. A broker may omit some. */
  readonly partitions: readonly PartitionMetadata[]
  /** Monotonic ms. */
  readonly fetchedAtMs: number
}

export interface ClusterMetadata {
  readonly clusterId: string | null
  /** -1 without a controller. */
  readonly controllerId: number
  readonly nodes: ReadonlyMap<number, Node>
  readonly topics: ReadonlyMap<string, TopicMetadata>
  /** Monotonic ms; -Infinity before the first response. */
  readonly nodesFetchedAtMs: number
  /** The last request for all topics, monotonic ms; -Infinity before the first one. */
  readonly allTopicsFetchedAtMs: number
}

export const emptyMetadata: ClusterMetadata = {
  clusterId: null,
  controllerId: -1,
  nodes: new Map(),
  topics: new Map(),
  nodesFetchedAtMs: -Infinity,
  allTopicsFetchedAtMs: -Infinity
}

export function toNodes(brokers: MetadataResponse['brokers']): ReadonlyMap<number, Node> {
  return new Map(brokers.map(({ nodeId, host, port, rack }) => [nodeId, { id: nodeId, host, port, rack }]))
}

export function mergeMetadata(
  known: ClusterMetadata,
  response: MetadataResponse,
  asked: { isAll: boolean; now: number }
): ClusterMetadata {
  const topics = new Map(asked.isAll ? [] : known.topics)
  for (const topic of response.topics) {
    const name = topic.name ?? nameOfId(known, topic.topicId)
    if (name === undefined) continue
    topics.set(name, mergeTopic(known.topics.get(name), { ...topic, name }, asked.now))
  }
  return {
    clusterId: response.clusterId ?? known.clusterId,
    controllerId: response.controllerId,
    nodes: toNodes(response.brokers),
    topics,
    nodesFetchedAtMs: asked.now,
    allTopicsFetchedAtMs: asked.isAll ? asked.now : known.allTopicsFetchedAtMs
  }
}

function nameOfId(known: ClusterMetadata, id: Uuid): string | undefined {
  for (const topic of known.topics.values()) {
    if (topic.topicId === id) return topic.name
  }
  return undefined
}

function mergeTopic(
  old: TopicMetadata | undefined,
  topic: MetadataResponse['topics'][number] & { name: string },
  now: number
): TopicMetadata {
  const topicId = topic.topicId === ZERO_UUID ? undefined : topic.topicId
  const isSame = old !== undefined && old.topicId === topicId
  const known = new Map(isSame ? old.partitions.map((each) => [each.partition, each]) : [])
  const partitions = topic.partitions.map((each): PartitionMetadata => {
    const partition: PartitionMetadata = {
      partition: each.partitionIndex,
      errorCode: each.errorCode,
      leaderId: each.leaderId,
      leaderEpoch: each.leaderEpoch,
      replicas: each.replicaNodes,
      isr: each.isrNodes,
      offlineReplicas: each.offlineReplicas
    }
    const before = known.get(partition.partition)
    return before !== undefined && isOlder(partition, before) ? before : partition
  })
  partitions.sort((a, b) => a.partition - b.partition)
  const { name, errorCode, isInternal } = topic
  return { name, topicId, errorCode, isInternal, partitions: partitions.filter(isValidPartition), fetchedAtMs: now }
}

/** True if the partition index is not negative and not a duplicate. */
function isValidPartition({ partition }: PartitionMetadata, at: number, all: readonly PartitionMetadata[]): boolean {
  return partition >= 0 && all[at - 1]?.partition !== partition
}

function isOlder(next: PartitionMetadata, before: PartitionMetadata): boolean {
  return next.leaderEpoch >= 0 && before.leaderEpoch >= 0 && next.leaderEpoch < before.leaderEpoch
}

export interface LeaderHint {
  readonly topic: string
  readonly partition: number
  readonly leaderId: number
  readonly leaderEpoch: number
}

/**
 * Applies new leaders in the responses to Produce and Fetch (KIP-951). Older information and unknown partitions change
 * nothing.
 */
export function withLeaders(
  known: ClusterMetadata,
  hints: readonly LeaderHint[],
  nodes: readonly Node[]
): ClusterMetadata {
  const topics = new Map(known.topics)
  for (const [topic, own] of Map.groupBy(hints, ({ topic }) => topic)) {
    const old = topics.get(topic)
    if (old === undefined) continue
    const newest = new Map(own.toSorted((a, b) => a.leaderEpoch - b.leaderEpoch).map((hint) => [hint.partition, hint]))
    const partitions = old.partitions.map((each) => {
      const hint = newest.get(each.partition)
      if (hint === undefined || hint.leaderEpoch <= each.leaderEpoch) return each
      return { ...each, leaderId: hint.leaderId, leaderEpoch: hint.leaderEpoch, errorCode: ErrorCode.NONE }
    })
    topics.set(topic, { ...old, partitions })
  }
  return { ...known, topics, nodes: new Map([...known.nodes, ...nodes.map((node): [number, Node] => [node.id, node])]) }
}
