// The errors for partitions that are not on this broker.

import type { MetadataImage, TopicImage } from '@odradek/metadata'
import { ErrorCode } from '@odradek/protocol'
import type { ReplicaManager } from '../replica/replica-manager.ts'

export interface LocalReplicas {
  readonly image: MetadataImage
  readonly replicas: ReplicaManager
}

/** The error for a missing topic that was given by name. */
export function missingTopicCode(broker: LocalReplicas, name: string, partition: number): number {
  const topic = broker.image.topic(name)
  return topic === undefined ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : missingPartitionCode(broker, topic, partition)
}

/** The error for a partition that this broker does not have, although its topic is in the metadata. */
export function missingPartitionCode(broker: LocalReplicas, topic: TopicImage, partition: number): number {
  if (topic.partitions.get(partition) === undefined) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  return broker.replicas.missingCode(topic.name, partition)
}
