// A truncate is written to one partition. Its timestamp orders it against the other partitions, unless one of their
// records has the same timestamp.

import type { Consumer, TopicPartition } from '@odradek/client'

/**
 * For a reader that merges all `partitions` of the topic by timestamp. It queries the broker, so the result is the same
 * after a restart.
 */
export async function hasOwnTimestamp(
  consumer: Pick<Consumer, 'offsetsForTimes'>,
  { topic, partition, timestamp }: TopicPartition & { readonly timestamp: number | null },
  partitions: readonly TopicPartition[]
): Promise<boolean> {
  if (timestamp === null || timestamp < 0) return false

  const others = partitions.filter((other) => other.partition !== partition)
  const found = await consumer.offsetsForTimes(
    others.map((other) => ({ topic, partition: other.partition, timestamp }))
  )
  return found.values().every((next) => next?.timestamp !== timestamp)
}
