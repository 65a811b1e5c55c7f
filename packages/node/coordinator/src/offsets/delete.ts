// Deletes committed offsets on request: OffsetDelete, DeleteGroups, and the deletion of topics.
import type { Uuid } from '@odradek/base'
import { ZERO_UUID } from '@odradek/base'
import type { OffsetDeleteRequest, OffsetDeleteResponse } from '@odradek/protocol'
import { ErrorCode, OffsetDeleteResponse as OffsetDeleteResponseCodec } from '@odradek/protocol'
import type { GroupState } from '../group/group-state.ts'
import type { GroupRecord } from '../group/records.ts'
import { offsetTombstone } from '../group/records.ts'
import type { GroupResult } from '../group/result.ts'
import { respondWith } from '../group/result.ts'
import { SLICE_OFFSETS } from './offset-store.ts'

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

/** The response is the error code. */
export function deleteGroup(state: GroupState, groupId: string): GroupResult<number> {
  const group = state.group(groupId)
  const errorCode = group?.checkDeletion() ?? ErrorCode.GROUP_ID_NOT_FOUND
  if (group === undefined || errorCode !== ErrorCode.NONE) return respondWith(errorCode)
  const offsets = offsetTombstones(state, groupId)
  state.metrics.offsetDeletions += offsets.length
  return { records: [...offsets, ...group.remove()], response: errorCode }
}

/** Deletes some offsets of a group that is being deleted. The response is the error code. */
export function deleteOffsetsOfGroup(state: GroupState, groupId: string, keys: readonly string[]): GroupResult<number> {
  // Another coordinator may have admitted members since the previous slice.
  const errorCode = state.group(groupId)?.checkDeletion() ?? ErrorCode.NONE
  if (errorCode !== ErrorCode.NONE) return respondWith(errorCode)
  const offsets = state.offsets.ofGroup(groupId)
  const records = keys
    .flatMap((key) => offsets?.get(key) ?? [])
    .map(({ topic, partition }) => offsetTombstone(groupId, topic, partition))
  state.metrics.offsetDeletions += records.length
  return { records, response: errorCode, isSplittable: true }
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

/** The offsets that one group has for a deleted topic. */
export interface OffsetsOfTopic extends DeletedTopic {
  readonly groupId: string
}

export function findOffsetsOfTopics(state: GroupState, topics: readonly DeletedTopic[]): OffsetsOfTopic[] {
  const pending = Map.groupBy(state.offsets.pendingCommits(), ({ topic }) => topic)
  return topics.flatMap(({ name, topicId }) => {
    const groupIds = [...state.offsets.groupIds(name), ...(pending.get(name) ?? []).map(({ groupId }) => groupId)]
    return Array.from(new Set(groupIds), (groupId) => ({ name, topicId, groupId }))
  })
}

/**
 * Takes one slice from `remaining`, and returns its tombstones. The offsets of a deleted topic would be invalid for a
 * new topic with the same name.
 */
export function deleteOffsetsOfTopics(state: GroupState, remaining: OffsetsOfTopic[]): GroupRecord[] {
  const records: GroupRecord[] = []
  for (let visited = 0; visited < SLICE_OFFSETS;) {
    const next = remaining.pop()
    if (next === undefined) break
    const { groupId, name, topicId } = next
    const offsets = [...state.offsets.ofTopic(groupId, name), ...state.offsets.pendingOfTopic(groupId, name)]
    const deleted = offsets.filter((each) => each.topicId === ZERO_UUID || each.topicId === topicId)
    for (const partition of new Set(deleted.map((each) => each.partition)))
      records.push(offsetTombstone(groupId, name, partition))
    visited += 1 + offsets.length
  }
  return records
}
