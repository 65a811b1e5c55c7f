// Passes the topic ids of a consumer's offsets to a producer, because a recreated topic has the same name. They are
// keyed by the group metadata, which is the only object that an application passes between the two.
import type { Uuid } from '@odradek/base'
import type { TopicPartition } from './types.ts'

/** Keyed by the object that a consumer's `groupMetadata()` returns. */
export const readTopicIds = new WeakMap<object, (partition: TopicPartition) => Uuid | undefined>()

/** Returns the topic ids by topic name. Empty if the application has created or copied the group metadata itself. */
export function findReadTopicIds(group: object, partitions: readonly TopicPartition[]): Map<string, Uuid> {
  const ids = new Map<string, Uuid>()
  for (const partition of partitions) {
    const id = readTopicIds.get(group)?.(partition)
    if (id !== undefined) ids.set(partition.topic, id)
  }
  return ids
}
