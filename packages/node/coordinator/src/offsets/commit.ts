// OffsetCommit and TxnOffsetCommit: checks the sender and writes the offsets.
import type { Uuid } from '@odradek/base'
import { ZERO_UUID } from '@odradek/base'
import type {
  OffsetCommitRequest,
  OffsetCommitResponse,
  TxnOffsetCommitRequest,
  TxnOffsetCommitResponse
} from '@odradek/protocol'
import {
  ErrorCode,
  OffsetCommitResponse as OffsetCommitResponseCodec,
  TxnOffsetCommitResponse as TxnOffsetCommitResponseCodec
} from '@odradek/protocol'
import { restartSession } from '../classic/rebalance.ts'
import type { Committer, Group } from '../group/group.ts'
import type { GroupState } from '../group/group-state.ts'
import type { GroupRecord } from '../group/records.ts'
import { offsetCommitRecord } from '../group/records.ts'
import type { GroupResult } from '../group/result.ts'
import { respondWith } from '../group/result.ts'

interface TopicCommit {
  readonly name: string
  readonly topicId?: Uuid
  readonly partitions: readonly PartitionCommit[]
}

interface PartitionCommit {
  readonly partitionIndex: number
  readonly committedOffset: number
  readonly committedLeaderEpoch: number
  readonly committedMetadata: string | null
}

const NO_RETENTION = -1
/** The first version of OffsetCommit whose clients know GROUP_ID_NOT_FOUND. */
const GROUP_NOT_FOUND_VERSION = 9
/** The first version of TxnOffsetCommit with GROUP_ID_NOT_FOUND and STALE_MEMBER_EPOCH. */
const TXN_MEMBER_EPOCH_VERSION = 6

/** The caller has added the name and id of each topic, and has removed unknown topics. */
export function commitOffsets(
  state: GroupState,
  apiVersion: number,
  request: OffsetCommitRequest
): GroupResult<OffsetCommitResponse> {
  const { groupId, memberId, groupInstanceId, generationIdOrMemberEpoch: generationId } = request
  const committer: Committer = { memberId, groupInstanceId, generationId, isTransactional: false, apiVersion }

  const group = state.group(groupId)
  const groupNotFound =
    apiVersion >= GROUP_NOT_FOUND_VERSION ? ErrorCode.GROUP_ID_NOT_FOUND : ErrorCode.ILLEGAL_GENERATION
  const errorCode =
    validateCommit(group, committer, groupNotFound) ||
    checkStaleCommit(state, group, committer, request.topics) ||
    checkMemory(state, request)
  if (errorCode !== ErrorCode.NONE) return respondWith(commitError(request, errorCode))
  keepAlive(state, groupId, memberId)

  const { now } = state
  // Limits the requested time to the range of the record's field.
  const expiry = Math.min(Math.max(now + request.retentionTimeMs, 0), Number.MAX_SAFE_INTEGER)
  const expireTimestamp = request.retentionTimeMs === NO_RETENTION ? -1 : expiry

  const records: GroupRecord[] = []
  const topics = request.topics.map((topic) => ({
    name: topic.name,
    topicId: topic.topicId,
    partitions: topic.partitions.map((partition) => ({
      partitionIndex: partition.partitionIndex,
      errorCode: commit(state, records, request.groupId, topic, partition, now, expireTimestamp)
    }))
  }))
  state.metrics.offsetCommits += records.length
  return { records, response: { throttleTimeMs: 0, topics } }
}

/** The records belong to the producer's transaction, and become valid with its marker. */
export function commitTransactionalOffsets(
  state: GroupState,
  request: TxnOffsetCommitRequest,
  apiVersion: number
): GroupResult<TxnOffsetCommitResponse> {
  const expectsGeneration = apiVersion < TXN_MEMBER_EPOCH_VERSION
  const committer: Committer = {
    ...request,
    isTransactional: true,
    expectsGeneration,
    apiVersion: Number.POSITIVE_INFINITY
  }

  const group = state.group(request.groupId)
  const errorCode =
    validateCommit(group, committer, expectsGeneration ? ErrorCode.ILLEGAL_GENERATION : ErrorCode.GROUP_ID_NOT_FOUND) ||
    checkStaleCommit(state, group, committer, request.topics) ||
    checkMemory(state, request)
  if (errorCode !== ErrorCode.NONE) return respondWith(transactionalCommitError(request, errorCode))

  const { now } = state
  const records: GroupRecord[] = []
  const topics = request.topics.map((topic) => ({
    name: topic.name,
    topicId: topic.topicId,
    partitions: topic.partitions.map((partition) => ({
      partitionIndex: partition.partitionIndex,
      errorCode: commit(state, records, request.groupId, topic, partition, now, -1)
    }))
  }))
  state.metrics.offsetCommits += records.length
  return { records, response: TxnOffsetCommitResponseCodec.create({ topics }) }
}

export function commitError(request: OffsetCommitRequest, errorCode: number): OffsetCommitResponse {
  return OffsetCommitResponseCodec.create({ topics: failedTopics(request, errorCode) })
}

export function transactionalCommitError(request: TxnOffsetCommitRequest, errorCode: number): TxnOffsetCommitResponse {
  return TxnOffsetCommitResponseCodec.create({ topics: failedTopics(request, errorCode) })
}

function failedTopics(request: OffsetCommitRequest | TxnOffsetCommitRequest, errorCode: number) {
  return request.topics.map(({ name, topicId, partitions }) => ({
    name,
    topicId,
    partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode }))
  }))
}

/**
 * Returns NONE, or the error for the whole commit. A commit from a non-member creates the group if it does not exist.
 */
function validateCommit(group: Group | undefined, committer: Committer, groupNotFound: number): number {
  if (group !== undefined) return group.checkCommit(committer)
  return committer.generationId < 0 ? ErrorCode.NONE : groupNotFound
}

/** Rejects the whole commit if it contains any partition that the member did not own in its epoch. */
function checkStaleCommit(
  state: GroupState,
  group: Group | undefined,
  committer: Committer,
  topics: readonly TopicCommit[]
): number {
  if (group?.checkPartitionCommit === undefined) return ErrorCode.NONE
  for (const { name, topicId: sentId = ZERO_UUID, partitions } of topics) {
    const topicId = sentId === ZERO_UUID ? (state.image().topicIds.get(name) ?? ZERO_UUID) : sentId
    for (const partition of partitions) {
      const errorCode = group.checkPartitionCommit(committer, topicId, partition.partitionIndex)
      if (errorCode !== ErrorCode.NONE && !isTooLarge(state, partition)) return errorCode
    }
  }
  return ErrorCode.NONE
}

/** A commit that only replaces existing offsets needs no memory, and is always accepted. */
function checkMemory(
  state: GroupState,
  { groupId, topics }: { groupId: string; topics: readonly TopicCommit[] }
): number {
  const grows = topics.some(({ name, partitions }) =>
    partitions.some(({ partitionIndex, committedMetadata }) => {
      const before = state.offsets.get(groupId, name, partitionIndex)
      return before === undefined || (committedMetadata?.length ?? 0) > before.metadata.length
    })
  )
  return !grows || state.hasRoomFor(groupId) ? ErrorCode.NONE : ErrorCode.COORDINATOR_NOT_AVAILABLE
}

function isTooLarge(state: GroupState, { committedMetadata }: PartitionCommit): boolean {
  return committedMetadata !== null && committedMetadata.length > state.config.offsetMetadataMax
}

/** A member's commit counts as a heartbeat. */
function keepAlive(state: GroupState, groupId: string, memberId: string): void {
  const group = state.activeGroup(groupId)
  const member = group?.members.get(memberId)
  if (group === undefined || member === undefined) return
  if (group.state === 'Stable' || group.state === 'PreparingRebalance') restartSession(state, group, member)
}

function commit(
  state: GroupState,
  records: GroupRecord[],
  groupId: string,
  topic: { name: string; topicId: Uuid },
  partition: PartitionCommit,
  now: number,
  expireTimestamp: number
): number {
  const metadata = partition.committedMetadata ?? ''
  if (isTooLarge(state, partition)) return ErrorCode.OFFSET_METADATA_TOO_LARGE
  // The record version with an expiration time has no leader epoch or topic id.
  const isExpiring = expireTimestamp !== -1
  records.push(
    offsetCommitRecord(groupId, topic.name, partition.partitionIndex, {
      offset: partition.committedOffset,
      leaderEpoch: isExpiring ? -1 : partition.committedLeaderEpoch,
      metadata,
      commitTimestamp: now,
      expireTimestamp,
      topicId: isExpiring ? ZERO_UUID : topic.topicId
    })
  )
  return ErrorCode.NONE
}
