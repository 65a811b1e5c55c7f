import type { ClusterView } from './cluster-view.ts'

/**
 * Returns a function for the number of partitions by which a coordinator finds its keys. As in Apache Kafka, a running
 * broker keeps the number that it has first seen for the topic, because with another one it would look for existing
 * keys in the wrong partitions.
 */
export function coordinatorPartitionCount(
  broker: Pick<ClusterView, 'image'>,
  topicName: string,
  configuredCount: () => number
): () => number {
  let known: { readonly topicId: string; readonly count: number } | undefined
  return () => {
    const topic = broker.image.topic(topicName)
    if (topic === undefined) return configuredCount()
    if (known?.topicId !== topic.id) known = { topicId: topic.id, count: topic.partitions.size }
    return known.count
  }
}
