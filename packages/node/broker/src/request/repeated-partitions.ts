// Deduplicates requests that list a partition more than once. As in Apache Kafka, the last entry wins, and the response
// has one entry for the partition.

/** Access to the topics and partitions of one type of request. */
export interface PartitionAccessors<T, P> {
  readonly topicName: (topic: T) => string
  readonly topicPartitions: (topic: T) => readonly P[]
  readonly partitionIndex: (partition: P) => number
  readonly withPartitions: (topic: T, partitions: P[]) => T
}

/**
 * The topics with each partition once: its last entry, at the position of its first. Requests without repetitions are
 * returned unchanged.
 */
export function dedupePartitions<T, P>(topics: readonly T[], named: PartitionAccessors<T, P>): readonly T[] {
  if (topics.length > 1 && new Set(topics.map(named.topicName)).size < topics.length) return merged(topics, named)
  for (const topic of topics) {
    if (!areIndexesDistinct(named.topicPartitions(topic), named.partitionIndex)) return merged(topics, named)
  }
  return topics
}

/**
 * Like `dedupePartitions`, but does not merge a topic's entries, because a fetch is served in the order of its
 * partitions (KIP-74).
 */
export function dedupePartitionsInOrder<T, P>(topics: readonly T[], named: PartitionAccessors<T, P>): readonly T[] {
  const distinct = dedupePartitions(topics, named)
  if (distinct === topics) return topics

  const { topicName, topicPartitions, partitionIndex, withPartitions } = named
  const byIndex = (topic: T) =>
    new Map(topicPartitions(topic).map((partition) => [partitionIndex(partition), partition]))
  const unplaced = new Map(distinct.map((topic) => [topicName(topic), byIndex(topic)]))

  return topics.map((topic) => {
    const entries = unplaced.get(topicName(topic))
    const partitions: P[] = []
    for (const index of topicPartitions(topic).map(partitionIndex)) {
      const last = entries?.get(index)
      if (last !== undefined) partitions.push(last)
      entries?.delete(index)
    }
    return withPartitions(topic, partitions)
  })
}

function merged<T, P>(topics: readonly T[], named: PartitionAccessors<T, P>): T[] {
  const { topicName, topicPartitions, partitionIndex, withPartitions } = named
  const byName = new Map<string, { topic: T; partitions: Map<number, P> }>()
  for (const topic of topics) {
    const known = byName.get(topicName(topic)) ?? { topic, partitions: new Map<number, P>() }
    byName.set(topicName(topic), known)
    for (const partition of topicPartitions(topic)) known.partitions.set(partitionIndex(partition), partition)
  }
  return Array.from(byName.values(), ({ topic, partitions }) => withPartitions(topic, [...partitions.values()]))
}

function areIndexesDistinct<P>(partitions: readonly P[], indexOf: (partition: P) => number): boolean {
  let last = -1
  for (const partition of partitions) {
    const index = indexOf(partition)
    if (index <= last) return new Set(partitions.map(indexOf)).size === partitions.length
    last = index
  }
  return true
}
