// The results of partitionsFor and listTopics, like Java's PartitionInfo.
import { ErrorCode } from '@odradek/protocol'
import { nameDescribePermission } from '../denials.ts'
import { errorForCode, KafkaError } from '../errors.ts'
import type { CallOptions, TopicPartition } from '../types.ts'
import type { Cluster, MetadataOptions } from './cluster.ts'
import type { ClusterMetadata, Node, TopicMetadata } from './metadata.ts'

export interface PartitionInfo extends TopicPartition {
  /** undefined while there is no leader. */
  readonly leader: Node | undefined
  /** A broker that is missing from the current metadata has no host, and its port is -1. */
  readonly replicas: readonly Node[]
  readonly inSyncReplicas: readonly Node[]
  readonly offlineReplicas: readonly Node[]
}

export function partitionInfos({ nodes }: ClusterMetadata, topic: TopicMetadata): PartitionInfo[] {
  const toNodes = (ids: readonly number[]): Node[] =>
    ids.map((id) => nodes.get(id) ?? { id, host: '', port: -1, rack: null })
  return topic.partitions.map(({ partition, leaderId, replicas, isr, offlineReplicas }) => ({
    topic: topic.name,
    partition,
    leader: nodes.get(leaderId),
    replicas: toNodes(replicas),
    inSyncReplicas: toNodes(isr),
    offlineReplicas: toNodes(offlineReplicas)
  }))
}

/**
 * The partitions of one topic or of all. A topic that does not exist is not included. Temporary errors (a topic that
 * was just created) are retried.
 */
export function fetchPartitionInfos(
  cluster: Cluster,
  topic: string | undefined,
  { allowAutoTopicCreation = false, ...options }: CallOptions & Pick<MetadataOptions, 'allowAutoTopicCreation'>
): Promise<Map<string, PartitionInfo[]>> {
  return cluster.retry(topic === undefined ? 'Listing topics' : `Finding topic ${topic}`, options, async (signal) => {
    const names = topic === undefined ? undefined : [topic]
    const metadata = await cluster.metadata(names, {
      signal,
      allowAutoTopicCreation,
      refresh: names === undefined,
      isOnce: true
    })
    const found = new Map<string, PartitionInfo[]>()
    for (const name of names ?? metadata.topics.keys()) {
      const each = metadata.topics.get(name)
      if (each === undefined || each.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) continue
      const message = `${name}: ${new KafkaError(each.errorCode).message}`
      const error = errorForCode(each.errorCode, message)
      if (error !== undefined) throw nameDescribePermission(error, name)
      found.set(name, partitionInfos(metadata, each))
    }
    return found
  })
}
