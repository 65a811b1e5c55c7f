// The partitions of a share group that have state at the share coordinator. A partition is assigned only once its state
// exists. `deleting` lists the topics whose state is being deleted, so that a failed deletion can be retried.
import type { Uuid } from '@odradek/base'
import type { MetadataImage } from '@odradek/metadata'
import { ShareGroupStatePartitionMetadataValue } from '@odradek/protocol'
import type { Partitions } from '../consumer/member.ts'
import { type ShareGroupRecord, shareRecord } from './records.ts'

export interface SharedPartitions {
  readonly initializing: Partitions
  readonly initialized: Partitions
  readonly deleting: ReadonlySet<Uuid>
}

export const NO_SHARED_PARTITIONS: SharedPartitions = {
  initializing: new Map(),
  initialized: new Map(),
  deleting: new Set()
}

export function sharedFrom(value: ShareGroupStatePartitionMetadataValue): SharedPartitions {
  const byId = (topics: readonly { topicId: Uuid; partitions: readonly number[] }[]): Partitions =>
    new Map(topics.map(({ topicId, partitions }) => [topicId, new Set(partitions)]))
  return {
    initializing: byId(value.initializingTopics),
    initialized: byId(value.initializedTopics),
    deleting: new Set(value.deletingTopics.map(({ topicId }) => topicId))
  }
}

export function sharedRecord(groupId: string, shared: SharedPartitions, image: MetadataImage): ShareGroupRecord {
  const topicName = (topicId: Uuid): string => image.topicById(topicId)?.name ?? '<UNKNOWN>'
  const listed = (partitions: Partitions) =>
    Array.from(partitions, ([topicId, of]) => ({ topicId, topicName: topicName(topicId), partitions: [...of] }))
  const value = ShareGroupStatePartitionMetadataValue.create({
    initializingTopics: listed(shared.initializing),
    initializedTopics: listed(shared.initialized),
    deletingTopics: Array.from(shared.deleting, (topicId) => ({ topicId, topicName: topicName(topicId) }))
  })
  return shareRecord('partitions', groupId, '', value)
}

export function union(a: Partitions, b: Partitions): Partitions {
  const both = new Map(a)
  for (const [topicId, partitions] of b) both.set(topicId, new Set([...(both.get(topicId) ?? []), ...partitions]))
  return both
}

export function without(a: Partitions, b: Partitions): Partitions {
  const rest = new Map<Uuid, ReadonlySet<number>>()
  for (const [topicId, partitions] of a) {
    const left = new Set([...partitions].filter((partition) => b.get(topicId)?.has(partition) !== true))
    if (left.size > 0) rest.set(topicId, left)
  }
  return rest
}

export function withoutTopics(partitions: Partitions, topicIds: ReadonlySet<Uuid>): Partitions {
  return new Map([...partitions].filter(([topicId]) => !topicIds.has(topicId)))
}
