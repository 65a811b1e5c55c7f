// OffsetFetch: a group's committed offsets, for the given partitions or for all partitions.
import type { Uuid } from '@odradek/base'
import { ZERO_UUID } from '@odradek/base'
import { ErrorCode } from '@odradek/protocol'
import type { GroupState } from '../group/group-state.ts'
import type {
  OffsetFetchRequestGroup,
  OffsetFetchResponseGroup,
  OffsetFetchResponsePartition,
  OffsetFetchResponseTopic
} from '../types.ts'
import type { CommittedOffset } from './offset-store.ts'
import { offsetKey } from './offset-store.ts'

const NO_OFFSET = -1
const NO_LEADER_EPOCH = -1

/** Before this version, errors of a group are reported for each partition. */
const TOP_LEVEL_ERROR_VERSION = 2

/**
 * Reads the state as of `committedOffset`. If that is undefined (`require_stable`), reads the latest state and flags
 * the partitions with an open transaction. Topics are identified by name.
 */
export function fetchOffsets(
  state: GroupState,
  request: OffsetFetchRequestGroup,
  committedOffset: number | undefined
): OffsetFetchResponseGroup {
  const { groupId, topics } = request
  const stored = state.groups.get(groupId, committedOffset)
  if (stored !== undefined && request.memberId !== null) {
    const errorCode =
      state.group(groupId, committedOffset)?.checkFetch(request.memberId, request.memberEpoch) ?? ErrorCode.NONE
    if (errorCode !== ErrorCode.NONE) return { groupId, topics: [], errorCode }
  }

  if (topics === null) return { groupId, topics: fetchAll(state, groupId, committedOffset), errorCode: ErrorCode.NONE }
  const isOfPresentTopic = presentTopicFilter(state)
  const offsets = stored === undefined ? undefined : state.offsets.ofGroup(groupId, committedOffset)
  return {
    groupId,
    errorCode: ErrorCode.NONE,
    topics: topics.map(({ name, topicId, partitionIndexes }) => ({
      name,
      topicId,
      partitions: partitionIndexes.map((partition) => {
        if (committedOffset === undefined && state.offsets.isUnstable(groupId, name, partition))
          return unstable(partition)

        const committed = offsets?.get(offsetKey(name, partition), committedOffset)
        return committed !== undefined && isOfTopic(committed, topicId) && isOfPresentTopic(committed)
          ? found(committed)
          : missing(partition, ErrorCode.NONE)
      })
    }))
  }
}

export function fetchError(
  request: OffsetFetchRequestGroup,
  errorCode: number,
  apiVersion: number
): OffsetFetchResponseGroup {
  if (apiVersion >= TOP_LEVEL_ERROR_VERSION) return { groupId: request.groupId, topics: [], errorCode }
  const topics = (request.topics ?? []).map(({ name, topicId, partitionIndexes }) => ({
    name,
    topicId,
    partitions: partitionIndexes.map((partition) => missing(partition, errorCode))
  }))
  return { groupId: request.groupId, topics, errorCode }
}

function fetchAll(state: GroupState, groupId: string, committedOffset: number | undefined): OffsetFetchResponseTopic[] {
  const isOfPresentTopic = presentTopicFilter(state)
  const byTopic = new Map<string, OffsetFetchResponsePartition[]>()
  for (const committed of state.offsets.ofGroup(groupId, committedOffset)?.values(committedOffset) ?? []) {
    const { topic, partition } = committed
    const isUnstable = committedOffset === undefined && state.offsets.isUnstable(groupId, topic, partition)
    if (!isUnstable && !isOfPresentTopic(committed)) continue

    const partitions = byTopic.get(topic)
    const entry = isUnstable ? unstable(partition) : found(committed)
    if (partitions === undefined) byTopic.set(topic, [entry])
    else partitions.push(entry)
  }
  return Array.from(byTopic, ([name, partitions]) => ({ name, topicId: ZERO_UUID, partitions }))
}

/** A recreated topic starts without offsets. */
function isOfTopic(committed: CommittedOffset, topicId: Uuid): boolean {
  return committed.topicId === topicId || committed.topicId === ZERO_UUID || topicId === ZERO_UUID
}

/**
 * A deleted topic keeps its offsets if their coordinator was loading at the time. Those offsets do not apply to a new
 * topic with the same name.
 */
export function presentTopicFilter(state: GroupState): (committed: CommittedOffset) => boolean {
  const { topicIds } = state.image()
  // The offsets of a topic are usually adjacent.
  let topic: string | undefined
  let topicId = ZERO_UUID
  return (committed) => {
    if (committed.topic !== topic) topicId = topicIds.get(committed.topic) ?? ZERO_UUID
    topic = committed.topic
    return isOfTopic(committed, topicId)
  }
}

function found({ partition, offset, leaderEpoch, metadata }: CommittedOffset): OffsetFetchResponsePartition {
  return {
    partitionIndex: partition,
    committedOffset: offset,
    committedLeaderEpoch: leaderEpoch,
    metadata,
    errorCode: ErrorCode.NONE
  }
}

function missing(partition: number, errorCode: number): OffsetFetchResponsePartition {
  return {
    partitionIndex: partition,
    committedOffset: NO_OFFSET,
    committedLeaderEpoch: NO_LEADER_EPOCH,
    metadata: '',
    errorCode
  }
}

function unstable(partition: number): OffsetFetchResponsePartition {
  return missing(partition, ErrorCode.UNSTABLE_OFFSET_COMMIT)
}
