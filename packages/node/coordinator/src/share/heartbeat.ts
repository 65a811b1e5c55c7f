// ShareGroupHeartbeat (KIP-932), the only request that a member sends to the coordinator. A new partition's state is
// first created at the share coordinator, and a later heartbeat assigns the partition.
import { SnapshotRegistry, type Uuid } from '@odradek/base'
import {
  ErrorCode,
  ExtensionTag,
  hasExtension,
  type ShareGroupHeartbeatRequest,
  ShareGroupHeartbeatResponse,
  ShareGroupMetadataValue,
  ShareGroupTargetAssignmentMemberValue,
  ShareGroupTargetAssignmentMetadataValue
} from '@odradek/protocol'
import { holdsSame, type Partitions } from '../consumer/member.ts'
import { SubscribedTopics } from '../consumer/topics.ts'
import type { GroupRequestContext } from '../group/context.ts'
import { type GroupState, sessionTimer } from '../group/group-state.ts'
import type { GroupRecord } from '../group/records.ts'
import { DONE, type GroupFailure, type GroupResult, type GroupStep, invalid, respondWith } from '../group/result.ts'
import { isSameList } from '../group/topic-lists.ts'
import { initializePartitions, isInitializing, missingPartitions, noteSubscribedTopics } from './initialize.ts'
import { shareRecord } from './records.ts'
import {
  heldRecord,
  listPartitions,
  memberRecord,
  memberTombstones,
  newShareMember,
  ShareGroup,
  type ShareMember
} from './share-group.ts'
import { simpleAssignor } from './simple-assignor.ts'
import { assignToWorker, workerIntervalMs } from './workers.ts'

type Request = ShareGroupHeartbeatRequest
type Response = ShareGroupHeartbeatResponse

const LEAVE_EPOCH = -1

export function shareGroupHeartbeat(
  state: GroupState,
  context: GroupRequestContext,
  request: Request
): GroupResult<Response> {
  const problem = requestProblem(request)
  if (problem !== undefined) return respondWith(refusedShare(problem))
  const { groupId, memberId, memberEpoch } = request
  const stored = state.groups.get(groupId)
  const isJoining = memberEpoch === 0
  if (stored?.type !== 'share' && (stored !== undefined || !isJoining)) {
    const errorMessage =
      stored === undefined ? `Share group ${groupId} not found.` : `Group ${groupId} is not a share group.`
    return respondWith(refusedShare({ errorCode: ErrorCode.GROUP_ID_NOT_FOUND, errorMessage }))
  }
  const group = stored ?? new ShareGroup(new SnapshotRegistry(), groupId)
  const member = group.members.get(memberId)
  const refusal = memberProblem(state, group, member, request)
  if (refusal !== undefined) return respondWith(refusedShare(refusal))
  if (memberEpoch !== LEAVE_EPOCH) return beat(state, group, member ?? newShareMember(memberId), { context, request })
  state.log('INFO', groupId, `member ${JSON.stringify(memberId)} left`)
  const response = ShareGroupHeartbeatResponse.create({ memberId, memberEpoch })
  return { ...removeMember(state, group, memberId), response }
}

export function refusedShare({ errorCode, errorMessage }: GroupFailure): Response {
  return ShareGroupHeartbeatResponse.create({ errorCode, errorMessage })
}

function requestProblem({
  groupId,
  memberId,
  memberEpoch,
  rackId,
  subscribedTopicNames
}: Request): GroupFailure | undefined {
  if (memberId.trim() === '') return invalid("MemberId can't be empty.")
  if (groupId.trim() === '') return invalid("GroupId can't be empty.")
  if (rackId?.trim() === '') return invalid("RackId can't be empty.")
  if (memberEpoch < LEAVE_EPOCH) return invalid('MemberEpoch is invalid.')
  if (memberEpoch === 0 && !subscribedTopicNames?.length)
    return invalid('SubscribedTopicNames must be set in first request.')
  return undefined
}

function memberProblem(
  state: GroupState,
  group: ShareGroup,
  member: ShareMember | undefined,
  { memberId, memberEpoch }: Request
): GroupFailure | undefined {
  const { membersMax } = state.config.share
  if (member === undefined) {
    const hasRoom = group.members.size < membersMax
    if (hasRoom && memberEpoch === 0) return undefined
    if (hasRoom || memberEpoch === LEAVE_EPOCH)
      return { errorCode: ErrorCode.UNKNOWN_MEMBER_ID, errorMessage: `The group has no member ${memberId}.` }
    const errorMessage = `The share group has reached its maximum capacity of ${membersMax} members.`
    return { errorCode: ErrorCode.GROUP_MAX_SIZE_REACHED, errorMessage }
  }
  if (memberEpoch <= 0 || memberEpoch === member.epoch || memberEpoch === member.previousEpoch) return undefined
  const errorMessage = `The member ${memberId} sent epoch ${memberEpoch}, but has epoch ${member.epoch}: it must rejoin.`
  return { errorCode: ErrorCode.FENCED_MEMBER_EPOCH, errorMessage }
}

function beat(
  state: GroupState,
  group: ShareGroup,
  before: ShareMember,
  { context, request }: { readonly context: GroupRequestContext; readonly request: Request }
): GroupResult<Response> {
  const { groupId } = group
  const { memberId, memberEpoch } = request
  const records: GroupRecord[] = []

  const subscribed = subscribe(before, context, request)
  const shortage = subscribed === before ? undefined : state.shortage(request.groupId)
  if (shortage !== undefined) return respondWith(refusedShare(shortage))
  const isNew = !group.members.has(memberId)
  if (isNew || subscribed !== before) records.push(memberRecord(groupId, subscribed))

  const topics = new SubscribedTopics(state, group)
  const { epoch, targetEpoch, target, missing } = advanceGroup(state, group, topics, { before, subscribed, records })

  const isWorker = hasExtension(request, ExtensionTag.SHARE_WORKER)
  const reconciled = reconcile(subscribed, targetEpoch, target, topics)
  const member = isWorker ? assignToWorker(group, reconciled, topics) : reconciled
  if (member !== subscribed) records.push(heldRecord(groupId, member))
  scheduleSession(state, groupId, memberId)

  // A member that sends its previous epoch has missed a response, and gets the full assignment. The member cannot
  // detect this itself if a heartbeat that it had abandoned arrived late.
  const isFull = memberEpoch === 0 || memberEpoch !== before.epoch || request.subscribedTopicNames !== null
  const response = ShareGroupHeartbeatResponse.create({
    memberId,
    memberEpoch: member.epoch,
    heartbeatIntervalMs: isWorker
      ? workerIntervalMs(state, group, member)
      : state.shareSettings(groupId).heartbeatIntervalMs,
    assignment:
      isFull || !holdsSame(before.assigned, member.assigned)
        ? { topicPartitions: listPartitions(member.assigned) }
        : null
  })

  const initialize = initializePartitions(state, group, topics.image, { missing, epoch, records })
  return { records, response, onAppended: (errorCode) => (errorCode === ErrorCode.NONE ? initialize?.() : undefined) }
}

/** Returns the same object when the request changes nothing. A field that is null in the request stays unchanged. */
function subscribe(member: ShareMember, { clientId, clientHost }: GroupRequestContext, request: Request): ShareMember {
  const topics =
    request.subscribedTopicNames === null ? member.topics : [...new Set(request.subscribedTopicNames)].sort()
  const rackId = request.rackId ?? member.rackId
  const isSame =
    clientId === member.clientId &&
    clientHost === member.clientHost &&
    rackId === member.rackId &&
    isSameList(topics, member.topics)
  return isSame ? member : { ...member, clientId, clientHost, rackId, topics }
}

interface Change {
  /** The members after the change. */
  readonly members: readonly ShareMember[]
  /** The change adds its records here. */
  readonly records: GroupRecord[]
}

const NOTHING_MISSING: Partitions = new Map()

/** Begins a new epoch if the group has changed, computes its target assignment, and finds partitions without state. */
function advanceGroup(
  state: GroupState,
  group: ShareGroup,
  topics: SubscribedTopics,
  { before, subscribed, records }: Pick<Change, 'records'> & Record<'before' | 'subscribed', ShareMember>
): { epoch: number; targetEpoch: number; target: Partitions; missing: Partitions } {
  const { memberId } = subscribed
  // Most heartbeats return here, so their cost depends neither on the other members nor on their topics.
  if (records.length === 0 && state.metadataCache.isSettled(group.revision, topics.image)) {
    const { epoch, targetEpoch } = group
    return { epoch, targetEpoch, target: group.targetAssignment(memberId), missing: NOTHING_MISSING }
  }

  const members = [...group.members.values()].filter((other) => other.memberId !== memberId)
  members.push(subscribed)
  const hasNewTopics = !isSameList(subscribed.topics, before.topics)
  if (hasNewTopics || !state.shareFirstTopics.has(group.groupId)) noteSubscribedTopics(state, group, topics, subscribed)
  const epoch = beginEpoch(state, group, topics, { members, hasNewTopics, records })
  const { targetEpoch, target } = assign(state, group, topics, { members, member: subscribed, epoch, records })
  // Only one initialization runs at a time, so a later heartbeat finds the partitions that are still missing.
  if (isInitializing(state, group)) return { epoch, targetEpoch, target, missing: NOTHING_MISSING }

  const missing = missingPartitions(state, group, topics, members)
  if (records.length === 0 && epoch === targetEpoch && missing.size === 0)
    state.metadataCache.noteSettled(group.revision, topics.image)
  return { epoch, targetEpoch, target, missing }
}

function beginEpoch(
  state: GroupState,
  group: ShareGroup,
  topics: SubscribedTopics,
  { members, hasNewTopics, records }: Change & { readonly hasNewTopics: boolean }
): number {
  const metadataHash = topics.hash(members)
  const isChanged = hasNewTopics || metadataHash !== group.metadataHash || isAssignmentPending(group, members, topics)
  const epoch = isChanged ? group.epoch + 1 : group.epoch
  if (isChanged) {
    records.push(groupRecord(group.groupId, epoch, metadataHash))
    state.metrics.rebalances.share++
  }
  return epoch
}

/** True when partitions were initialized after the last assignment. */
function isAssignmentPending(group: ShareGroup, members: readonly ShareMember[], topics: SubscribedTopics): boolean {
  const { initialized } = group.shared
  if (group.targetEpoch < group.epoch || initialized.size === 0 || group.members.size === 0) return false
  const names = topics.union(members)
  const assigned = new Map<Uuid, Set<number>>()
  for (const target of group.targets.values()) {
    for (const [topicId, partitions] of target) {
      const of = assigned.get(topicId) ?? new Set()
      for (const partition of partitions) of.add(partition)
      assigned.set(topicId, of)
    }
  }
  for (const [topicId, partitions] of initialized) {
    const name = topics.image.topicById(topicId)?.name
    if (name !== undefined && names.has(name) && (assigned.get(topicId)?.size ?? 0) < partitions.size) return true
  }
  return false
}

function assign(
  state: GroupState,
  group: ShareGroup,
  topics: SubscribedTopics,
  { members, member, epoch, records }: Change & { readonly member: ShareMember; readonly epoch: number }
): { targetEpoch: number; target: Partitions } {
  const { groupId } = group
  const isEarly = state.assignmentAgeMs(group) < state.shareSettings(groupId).assignmentIntervalMs
  if (epoch === group.targetEpoch || isEarly)
    return { targetEpoch: group.targetEpoch, target: group.targetAssignment(member.memberId) }

  const { initialized } = group.shared
  const topicIds = topics.subscribedIds(members)
  const assignment = simpleAssignor.assign({
    members: members.map((each, index) => ({
      memberId: each.memberId,
      instanceId: null,
      topicIds: topicIds[index],
      current: group.targetAssignment(each.memberId)
    })),
    partitionCount: (topicId) => topics.image.topicById(topicId)?.partitions.size ?? 0,
    isAssignable: (topicId, partition) => initialized.get(topicId)?.has(partition) === true
  })

  for (const { memberId } of members) {
    const target = assignment.get(memberId) ?? new Map()
    if (group.targets.has(memberId) && holdsSame(target, group.targetAssignment(memberId))) continue
    const value = ShareGroupTargetAssignmentMemberValue.create({ topicPartitions: listPartitions(target) })
    records.push(shareRecord('target', groupId, memberId, value))
  }

  const value = ShareGroupTargetAssignmentMetadataValue.create({
    assignmentEpoch: epoch,
    assignmentTimestamp: state.now
  })
  records.push(shareRecord('targetEpoch', groupId, '', value))
  return { targetEpoch: epoch, target: assignment.get(member.memberId) ?? new Map() }
}

/** A member gets its new assignment immediately, because several members may read the same partitions. */
function reconcile(
  member: ShareMember,
  targetEpoch: number,
  target: Partitions,
  topics: SubscribedTopics
): ShareMember {
  if (member.epoch !== targetEpoch)
    return { ...member, epoch: targetEpoch, previousEpoch: member.epoch, assigned: target }
  const assigned = new Map([...member.assigned].filter(([topicId]) => topics.isSubscribed(member, topicId)))
  return assigned.size === member.assigned.size ? member : { ...member, assigned }
}

// ---- removal of members

function groupRecord(groupId: string, epoch: number, metadataHash: bigint): GroupRecord {
  return shareRecord('group', groupId, '', ShareGroupMetadataValue.create({ epoch, metadataHash }))
}

/** The member's session continues until its removal is written, because the append may fail. */
function removeMember(state: GroupState, group: ShareGroup, memberId: string): GroupStep {
  const { groupId } = group
  const others = [...group.members.values()].filter((member) => member.memberId !== memberId)
  const metadataHash = new SubscribedTopics(state, group).hash(others)
  const records = [...memberTombstones(groupId, memberId), groupRecord(groupId, group.epoch + 1, metadataHash)]
  if (others.length === 0) state.shareFirstTopics.delete(groupId)
  // An empty group has nothing to assign, and its next member does not wait for the assignment interval.
  if (others.length === 0 && state.image().hasKafka44Rules) {
    const assigned = ShareGroupTargetAssignmentMetadataValue.create({ assignmentEpoch: group.epoch + 1 })
    records.push(shareRecord('targetEpoch', groupId, '', assigned))
  }
  return {
    records,
    response: undefined,
    onAppended: (errorCode) => {
      if (errorCode !== ErrorCode.NONE) scheduleSession(state, groupId, memberId)
      else if (!state.hasMember(groupId, memberId)) state.environment.timers.cancel(sessionTimer(groupId, memberId))
    }
  }
}

export function scheduleSession(state: GroupState, groupId: string, memberId: string): void {
  state.environment.timers.schedule(
    sessionTimer(groupId, memberId),
    state.shareSettings(groupId).sessionTimeoutMs,
    () => {
      const group = state.groups.get(groupId)
      // The append of the group's first member may have failed.
      if (group?.type !== 'share' || group.members.size === 0) state.shareFirstTopics.delete(groupId)
      if (group?.type !== 'share' || !group.members.has(memberId)) return DONE
      state.log('INFO', groupId, `member ${JSON.stringify(memberId)} is removed: its session ended`)
      return removeMember(state, group, memberId)
    }
  )
}
