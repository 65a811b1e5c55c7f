// Keeps a command from committing records that it has taken from a poll, but could not write to its output.
import { topicPartitionKey } from '@odradek/base'
import type { Consumer, TopicPartition } from '@odradek/client'

/** Seeks each partition that is still assigned back to its first record in `records`, which are in offset order. */
export function rewindTo(consumer: Consumer, records: readonly (TopicPartition & { readonly offset: number })[]): void {
  const pending = new Set(consumer.assignment().map(topicPartitionKey))
  for (const { topic, partition, offset } of records) {
    if (pending.delete(topicPartitionKey({ topic, partition }))) consumer.seek({ topic, partition }, offset)
  }
}
