// Groups partitions by topic, as requests need them.
import { type Named, partitionKey, type TopicPartition, withNames } from '../types.ts'

/** Grouped by topic, in the given order. */
export function byTopic<P extends TopicPartition>(partitions: Iterable<P>): Map<string, P[]> {
  return Map.groupBy(partitions, ({ topic }) => topic)
}

/** Indexes partitions by key (`orders-0`). If a partition appears more than once, the last entry wins. */
export function keyed<P extends TopicPartition>(partitions: readonly Named<P>[]): Map<string, P> {
  return new Map(withNames<P>(partitions).map((each) => [partitionKey(each.topic, each.partition), each]))
}

/** The partitions of these keys, by topic. */
export function groupByTopic<P extends TopicPartition>(
  partitions: ReadonlyMap<string, P>,
  keys: readonly string[]
): Map<string, P[]> {
  return byTopic(keys.map((key) => partitions.get(key) as P))
}
