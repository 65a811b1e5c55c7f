// Passes what a consumer knows about its offsets to a transactional producer. It is keyed by the group metadata, which
// is the only object that an application passes between the two.
import type { Uuid } from '@odradek/base'
import type { TopicPartition } from './types.ts'

/** Returns the generation with which to repeat a rejected commit, or undefined if the rejection stands. */
export type Renewal = (partitions: readonly TopicPartition[], rejectedGenerationId: number) => number | undefined

interface MetadataSource {
  /** A recreated topic has the same name, but another id. */
  readonly findTopicId: (partition: TopicPartition) => Uuid | undefined
  readonly renew: Renewal
}

/** Keyed by the object that a consumer's `groupMetadata()` returns. */
export const metadataSources = new WeakMap<object, MetadataSource>()

/** Returns the topic ids by topic name. Empty if the application has created or copied the group metadata itself. */
export function findReadTopicIds(group: object, partitions: readonly TopicPartition[]): Map<string, Uuid> {
  const ids = new Map<string, Uuid>()
  for (const partition of partitions) {
    const id = metadataSources.get(group)?.findTopicId(partition)
    if (id !== undefined) ids.set(partition.topic, id)
  }
  return ids
}
