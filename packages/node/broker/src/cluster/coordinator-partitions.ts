import type { ClusterView } from './cluster-view.ts'

/**
 * Returns a getter for the partition count that a coordinator uses to map keys to partitions. As in Apache Kafka, a
 * running broker keeps the first count that it saw for the topic, because a different count would map existing keys to
 * the wrong partitions.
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
