// Passes what a consumer knows about its offsets to a transactional producer. It is keyed by the group metadata, which
// is the only object that an application passes between the two.
import type { Uuid } from '@odradek/base'
import type { TopicPartition } from './types.ts'

/** Returns the generation with which to repeat a rejected commit, or undefined if the rejection stands. */
export type Renewal = (partitions: readonly TopicPartition[], rejectedGenerationId: number) => number | undefined

type Offset = TopicPartition & { readonly offset: number }

interface MetadataSource {
  readonly assignment: {
    /** A recreated topic has the same name, but another id. */
    findTopicId(offset: Offset): Uuid | undefined
    settle(offsets: readonly Offset[]): void
  }
  readonly renew: Renewal
  readonly starts: { writeNote(topic: string): string }
}

/** Keyed by the object that a consumer's `groupMetadata()` returns. */
export const metadataSources = new WeakMap<object, MetadataSource>()

/** Returns each offset's topic name and id. Empty if the application has created or copied the group metadata itself. */
export function findReadTopicIds(group: object, offsets: readonly Offset[]): [string, Uuid][] {
  return offsets.flatMap((each): [string, Uuid][] => {
    const id = metadataSources.get(group)?.assignment.findTopicId(each)
    return id === undefined ? [] : [[each.topic, id]]
  })
}
