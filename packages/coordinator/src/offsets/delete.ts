// Deletes committed offsets on request: OffsetDelete, DeleteGroups, and the deletion of topics.
import type { Uuid } from '@odradek/base'
import { ZERO_UUID } from '@odradek/base'
import type { OffsetDeleteRequest, OffsetDeleteResponse } from '@odradek/protocol'
import { ErrorCode, OffsetDeleteResponse as OffsetDeleteResponseCodec } from '@odradek/protocol'
import type { GroupState } from '../group/group-state.ts'
import type { GroupRecord } from '../group/records.ts'
import { offsetTombstone } from '../group/records.ts'
import type { GroupResult, GroupStep } from '../group/result.ts'
import { respondWith } from '../group/result.ts'
import type { DeletableGroupResult } from '../types.ts'

export function deleteOffsets(state: GroupState, request: OffsetDeleteRequest): GroupResult<OffsetDeleteResponse> {
  const { groupId } = request
  const group = state.group(groupId)
  const errorCode = group?.checkOffsetDeletion() ?? ErrorCode.GROUP_ID_NOT_FOUND
  if (group === undefined || errorCode !== ErrorCode.NONE)
    return respondWith(OffsetDeleteResponseCodec.create({ errorCode }))
  const records: GroupRecord[] = []
  const topics = request.topics.map(({ name, partitions }) => {
    const isSubscribed = group.isSubscribedTo(name)
    for (const { partitionIndex } of isSubscribed ? [] : partitions) {
      const exists =
        state.offsets.get(groupId, name, partitionIndex) !== undefined ||
        state.offsets.isUnstable(groupId, name, partitionIndex)
      if (exists) records.push(offsetTombstone(groupId, name, partitionIndex))
    }
    const partitionError = isSubscribed ? ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC : ErrorCode.NONE
    return { name, partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode: partitionError })) }
  })
  state.metrics.offsetDeletions += records.length
  return { records, response: OffsetDeleteResponseCodec.create({ topics }) }
}

export function deleteGroups(state: GroupState, groupIds: readonly string[]): GroupResult<DeletableGroupResult[]> {
  const records: GroupRecord[] = []
  const results = [...new Set(groupIds)].map((groupId) => {
    const group = state.group(groupId)
    const errorCode = group?.checkDeletion() ?? ErrorCode.GROUP_ID_NOT_FOUND
    if (group !== undefined && errorCode === ErrorCode.NONE) {
      const offsets = offsetTombstones(state, groupId)
      state.metrics.offsetDeletions += offsets.length
      records.push(...offsets, ...group.remove())
    }
    return { groupId, errorCode }
  })
  return { records, response: results }
}

function offsetTombstones(state: GroupState, groupId: string): GroupRecord[] {
  const committed = [...(state.offsets.ofGroup(groupId)?.values() ?? [])]
  const pending = state.offsets
    .unstablePartitions(groupId)
    .filter(({ topic, partition }) => state.offsets.get(groupId, topic, partition) === undefined)
  return [...committed, ...pending].map(({ topic, partition }) => offsetTombstone(groupId, topic, partition))
}

export interface DeletedTopic {
  readonly topicId: Uuid
  readonly name: string
}

/** Deletes the offsets of deleted topics, because they would be invalid for a new topic with the same name. */
export function onTopicsDeleted(state: GroupState, topics: readonly DeletedTopic[]): GroupStep {
  const idByName = new Map(topics.map(({ name, topicId }) => [name, topicId]))
  const records = new Map<string, GroupRecord>()
  const remove = (
    groupId: string,
    { topic, partition, topicId }: { topic: string; partition: number; topicId: Uuid }
  ): void => {
    const deletedId = idByName.get(topic)
    if (deletedId === undefined || (topicId !== ZERO_UUID && topicId !== deletedId)) return
    records.set(`${partition}:${topic.length}:${topic}${groupId}`, offsetTombstone(groupId, topic, partition))
  }
  for (const [groupId, offsets] of state.offsets.groups()) {
    for (const committed of offsets.values()) remove(groupId, committed)
  }
  for (const pending of state.offsets.pendingCommits()) remove(pending.groupId, pending)
  return { records: [...records.values()], response: undefined, isSplittable: true }
}
