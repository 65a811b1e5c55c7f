// Administrative changes to the offsets of a share group, which require the group to be empty. The group coordinator
// tracks which partitions have share state, and the share coordinator stores that state.
import { SnapshotRegistry, type Uuid, ZERO_UUID } from '@odradek/base'
import {
  type AlterShareGroupOffsetsRequest,
  AlterShareGroupOffsetsResponse,
  type DeleteShareGroupOffsetsRequest,
  DeleteShareGroupOffsetsResponse,
  ErrorCode,
  type Input,
  type messages,
  ShareGroupMetadataValue,
  ShareGroupTargetAssignmentMetadataValue
} from '@odradek/protocol'
import type { Partitions } from '../consumer/member.ts'
import type { GroupState } from '../group/group-state.ts'
import { DONE, type GroupResult, type GroupStep, respondWith } from '../group/result.ts'
import { UNSET_START_OFFSET } from './initialize.ts'
import { shareRecord } from './records.ts'
import { ShareGroup } from './share-group.ts'
import { sharedRecord, union, withoutTopics } from './shared-partitions.ts'

type AlteredTopic = Input<messages.AlterShareGroupOffsetsResponseTopic>
type DeletedOffsets = Input<messages.DeleteShareGroupOffsetsResponseTopic>

/** Apache Kafka returns the same message, and command-line tools print it. */
export const UNKNOWN_TOPIC = {
  errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  errorMessage: 'This server does not host this topic-partition.'
}
const NOT_EMPTY = { errorCode: ErrorCode.NON_EMPTY_GROUP, errorMessage: 'The group is not empty.' }

export interface NewOffsets {
  readonly response: AlterShareGroupOffsetsResponse
  readonly stateEpoch: number
  readonly offsets: ReadonlyMap<Uuid, ReadonlyMap<number, number>>
}

/** Marks the partitions as being initialized: their state is then created again at the given offsets. */
export function beginAlter(
  state: GroupState,
  { groupId, topics }: AlterShareGroupOffsetsRequest
): GroupResult<NewOffsets> {
  const stored = state.groups.get(groupId)
  const refuse = (refusal: { errorCode: number; errorMessage: string }): GroupResult<NewOffsets> =>
    respondWith({ response: AlterShareGroupOffsetsResponse.create(refusal), stateEpoch: 0, offsets: new Map() })
  if (stored !== undefined && stored.type !== 'share')
    return refuse({ errorCode: ErrorCode.GROUP_ID_NOT_FOUND, errorMessage: `Group ${groupId} is not a share group.` })
  if (stored !== undefined && !stored.isEmpty()) return refuse(NOT_EMPTY)
  const shortage = state.shortage(groupId)
  if (shortage !== undefined) return refuse(shortage)
  const group = stored ?? new ShareGroup(new SnapshotRegistry(), groupId)
  const image = state.image()
  const offsets = new Map<Uuid, Map<number, number>>()
  const responses = topics.map(({ topicName, partitions }): AlteredTopic => {
    const topic = image.topic(topicName)
    const known = new Map<number, number>()
    const results = partitions.map(({ partitionIndex, startOffset }) => {
      if (topic?.partitions.get(partitionIndex) === undefined) return { partitionIndex, ...UNKNOWN_TOPIC }
      known.set(partitionIndex, startOffset)
      return { partitionIndex }
    })
    if (topic !== undefined && known.size > 0) {
      // Without state, the other partitions of a new topic would later count as added, and start at offset 0.
      const length = group.shared.initialized.has(topic.id) ? 0 : topic.partitions.size
      const unset = Array.from({ length }, (_, partition) => [partition, UNSET_START_OFFSET] as const)
      offsets.set(topic.id, new Map([...unset, ...known]))
    }
    return { topicName, topicId: topic?.id ?? ZERO_UUID, partitions: results }
  })
  const { shared } = group
  const initializing = union(
    shared.initializing,
    new Map(Array.from(offsets, ([id, known]) => [id, new Set(known.keys())]))
  )
  const deleting = new Set([...shared.deleting].filter((id) => !offsets.has(id)))
  const response = AlterShareGroupOffsetsResponse.create({ responses })
  if (offsets.size === 0) return respondWith({ response, stateEpoch: group.epoch, offsets })

  // The new epoch fences late writes of the previous state. A new group has none, but needs its own record too.
  const epoch = stored === undefined ? group.epoch : group.epoch + 1
  const records = [
    shareRecord('group', groupId, '', ShareGroupMetadataValue.create({ epoch, metadataHash: group.metadataHash })),
    sharedRecord(groupId, { ...shared, initializing, deleting }, image)
  ]
  // As after the removal of the last member, an empty group has nothing to assign.
  if (stored !== undefined && image.hasKafka44Rules) {
    const assigned = ShareGroupTargetAssignmentMetadataValue.create({ assignmentEpoch: epoch })
    records.push(shareRecord('targetEpoch', groupId, '', assigned))
  }
  return { records, response: { response, stateEpoch: epoch, offsets } }
}

export interface LeavingOffsets {
  readonly refusal: { readonly errorCode: number; readonly errorMessage: string } | undefined
  readonly responses: DeletedOffsets[]
  readonly partitions: Partitions
}

/** Marks the topics as being deleted. Marked topics are deleted again when the request is repeated. */
export function beginDeletion(
  state: GroupState,
  { groupId, topics }: DeleteShareGroupOffsetsRequest
): GroupResult<LeavingOffsets> {
  const group = state.groups.get(groupId)
  const refuse = (refusal: NonNullable<LeavingOffsets['refusal']>): GroupResult<LeavingOffsets> =>
    respondWith({ refusal, responses: [], partitions: new Map() })
  if (group?.type !== 'share') {
    const errorMessage = group === undefined ? `Group ${groupId} not found.` : `Group ${groupId} is not a share group.`
    return refuse({ errorCode: ErrorCode.GROUP_ID_NOT_FOUND, errorMessage })
  }
  if (!group.isEmpty()) return refuse(NOT_EMPTY)
  const image = state.image()
  const { shared } = group
  const responses: DeletedOffsets[] = []
  const leaving = new Map<Uuid, ReadonlySet<number>>()
  for (const { topicName } of topics) {
    const topic = image.topic(topicName)
    const partitions =
      topic !== undefined && shared.deleting.has(topic.id)
        ? new Set(Array.from({ length: topic.partitions.size }, (_, partition) => partition))
        : topic && shared.initialized.get(topic.id)
    if (topic === undefined) responses.push({ topicName, ...UNKNOWN_TOPIC })
    else if (partitions === undefined)
      responses.push({
        topicName,
        topicId: topic.id,
        ...UNKNOWN_TOPIC,
        errorMessage: 'There is no offset information to delete.'
      })
    else leaving.set(topic.id, partitions)
  }
  const response = { refusal: undefined, responses, partitions: leaving }
  if (leaving.size === 0) return respondWith(response)
  const ids = new Set(leaving.keys())
  const next = {
    ...shared,
    initialized: withoutTopics(shared.initialized, ids),
    deleting: new Set([...shared.deleting, ...ids])
  }
  return { records: [sharedRecord(groupId, next, image)], response }
}

export function deletionRefused(refusal: {
  errorCode: number
  errorMessage: string | null
}): DeleteShareGroupOffsetsResponse {
  return DeleteShareGroupOffsetsResponse.create(refusal)
}

/** Records that the share state of these topics has been deleted. */
export function recordDeleted(state: GroupState, groupId: string, topicIds: ReadonlySet<Uuid>): GroupStep {
  const group = state.groups.get(groupId)
  if (group?.type !== 'share' || topicIds.size === 0) return DONE
  const deleting = new Set([...group.shared.deleting].filter((id) => !topicIds.has(id)))
  return { records: [sharedRecord(groupId, { ...group.shared, deleting }, state.image())], response: undefined }
}

/**
 * Marks the group's topics as being deleted, and returns all partitions that may have state at the share coordinator.
 */
export function beginGroupDeletion(state: GroupState, groupId: string): GroupResult<Partitions> {
  const group = state.groups.get(groupId)
  if (group?.type !== 'share' || !group.isEmpty()) return respondWith(new Map())
  const image = state.image()
  const { initialized, initializing, deleting } = group.shared
  const leftOver = Array.from(deleting, (id): [Uuid, ReadonlySet<number>] => {
    const count = image.topicById(id)?.partitions.size ?? 0
    return [id, new Set(Array.from({ length: count }, (_, partition) => partition))]
  })
  const partitions = union(union(initialized, initializing), new Map(leftOver.filter(([, of]) => of.size > 0)))
  if (partitions.size === 0) return respondWith(partitions)
  const next = { initializing: new Map(), initialized: new Map(), deleting: new Set(partitions.keys()) }
  return { records: [sharedRecord(groupId, next, image)], response: partitions }
}

/** Removes deleted topics from the partition metadata of all share groups. */
export function forgetTopics(state: GroupState, topicIds: ReadonlySet<Uuid>): GroupStep {
  const image = state.image()
  const records = []
  for (const [groupId, group] of state.groups.entries()) {
    if (group.type !== 'share') continue
    const { initialized, initializing, deleting } = group.shared
    const isTouched = [...topicIds].some((id) => initialized.has(id) || initializing.has(id) || deleting.has(id))
    if (!isTouched) continue
    const next = {
      initialized: withoutTopics(initialized, topicIds),
      initializing: withoutTopics(initializing, topicIds),
      deleting: new Set([...deleting].filter((id) => !topicIds.has(id)))
    }
    records.push(sharedRecord(groupId, next, image))
  }
  return { records, response: undefined, isSplittable: true }
}
