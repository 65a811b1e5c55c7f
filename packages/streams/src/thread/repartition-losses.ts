// A repartition topic has no retention by default, but a cluster's policy can require one. The brokers can then delete
// records that no task has processed, during a stop or a backfill.
import type { Consumer, TopicPartition } from '@odradek/client'
import { partitionKey } from '@odradek/client/internal'

/** Returns a warning if records after a position that is out of range were deleted. `consumer` has the group's id. */
export async function findRepartitionLoss(
  consumer: Consumer,
  { offset, ...topicPartition }: TopicPartition & { readonly offset: number }
): Promise<string | undefined> {
  const key = partitionKey(topicPartition.topic, topicPartition.partition)
  const logStart = (await consumer.beginningOffsets([topicPartition])).get(key) ?? offset

  // A newer owner of the task may have processed and purged the records. It has committed before it purged.
  const committed = (await consumer.committed([topicPartition])).get(key)?.offset ?? offset
  const first = Math.max(offset, committed)
  if (first >= logStart) return undefined

  return `Results can be incomplete: the brokers deleted offsets ${first} to ${logStart - 1} of ${key} before they were processed. To recompute the results from the retained input, run kafka-streams-application-reset. To prevent further losses, give the topic a retention.ms that exceeds the age of the oldest input record, even after a stop`
}
