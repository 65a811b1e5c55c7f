// A truncate is in one partition. Its timestamp places it among the records of the others, unless one of them has the
// same.

import type { Consumer, TopicPartition } from '@odradek/client'

/**
 * For a reader that merges all `partitions` of the topic by time. The broker is asked, so a restart gives the same
 * result.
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
