// Classic-protocol members of a consumer group: JoinGroup, SyncGroup, Heartbeat and LeaveGroup, mapped to member
// epochs. Such a member receives a new assignment only when it rejoins, so its heartbeat responses request a rejoin
// (REBALANCE_IN_PROGRESS) whenever its assignment changes.

import {
  ErrorCode,
  type HeartbeatRequest,
  HeartbeatResponse,
  type JoinGroupRequest,
  JoinGroupResponse,
  type LeaveGroupRequest,
  LeaveGroupResponse,
  type SyncGroupRequest,
  SyncGroupResponse
} from '@odradek/protocol'
import { CONSUMER_PROTOCOL_TYPE } from '../classic/consumer-protocol.ts'
import type { GroupRequestContext } from '../group/context.ts'
import type { GroupState } from '../group/group-state.ts'
import type { GroupRecord } from '../group/records.ts'
import { clientError, DONE, type GroupResult, type GroupStep, respondWith } from '../group/result.ts'
import { isSameList } from '../group/topic-lists.ts'
import { advance } from './advance.ts'
import { cancelTimers } from './cancel-timers.ts'
import { assignmentBytes, decodeSubscription } from './classic-protocol.ts'
import type { ConsumerGroup } from './consumer-group.ts'
import { downgrade } from './downgrade.ts'
import { mayAssign, removeMembers, scheduleRejoin, scheduleSession } from './epochs.ts'
import { type Found, hasRoomFor, replaceMember } from './identity.ts'
import {
  type ClassicMetadata,
  type ConsumerMember,
  heldSince,
  holdsSame,
  isReconciled,
  MemberState,
  newMember
} from './member.ts'
import { SubscribedTopics } from './topics.ts'

type Respond<T> = (response: T) => void
type ClassicMember = ConsumerMember & { readonly classic: ClassicMetadata }

const MEMBER_ID_REQUIRED_VERSION = 4

export function joinConsumerGroup(
  state: GroupState,
  group: ConsumerGroup,
  context: GroupRequestContext,
  request: JoinGroupRequest,
  reply: Respond<JoinGroupResponse>
): GroupStep {
  const refuse = (errorCode: number, memberId = ''): GroupStep => {
    reply(JoinGroupResponse.create({ errorCode, memberId, protocolName: null }))
    return DONE
  }
  const { canUpgrade, canDowngrade } = state.config.consumer
  if (!hasRoomFor(state, group, { memberId: request.memberId, instanceId: request.groupInstanceId }))
    return refuse(ErrorCode.GROUP_MAX_SIZE_REACHED)
  // The migration policy `disabled` allows no mixed groups.
  if (!canUpgrade && !canDowngrade) return refuse(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
  if (request.protocolType !== CONSUMER_PROTOCOL_TYPE || !sharesProtocolWithOthers(group, request))
    return refuse(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)

  const memberId =
    request.memberId === '' ? state.newMemberId(request.groupInstanceId ?? context.clientId) : request.memberId
  if (request.memberId === '' && request.groupInstanceId === null && context.apiVersion >= MEMBER_ID_REQUIRED_VERSION)
    return refuse(ErrorCode.MEMBER_ID_REQUIRED, memberId)
  const found = findJoining(group, memberId, request)
  if (typeof found === 'number') return refuse(found)

  const protocols = request.protocols.map(({ name, metadata }) => ({ name, metadata: Buffer.from(metadata) }))
  const subscription = decodeSubscription(protocols[0].metadata, state.image())
  if (subscription === undefined) return refuse(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
  const shortage = group.members.has(found.replaced ?? memberId) ? undefined : state.shortage(request.groupId)
  if (shortage !== undefined) return refuse(shortage.errorCode, request.memberId)
  const before = found.member
  const subscribed: ConsumerMember = {
    ...before,
    instanceId: request.groupInstanceId,
    rackId: subscription.rackId ?? before.rackId,
    clientId: context.clientId,
    clientHost: context.clientHost,
    topics: isSameList(subscription.topics, before.topics) ? before.topics : subscription.topics,
    regex: '',
    rebalanceTimeoutMs: request.rebalanceTimeoutMs,
    classic: { sessionTimeoutMs: request.sessionTimeoutMs, supportedProtocols: protocols }
  }
  const records: GroupRecord[] = [...found.records]
  const downgraded =
    found.replaced !== undefined && before.classic === null
      ? replaceLastConsumer(state, group, found, subscribed)
      : undefined
  const member =
    downgraded?.member ??
    advance(state, group, { before, subscribed, replaces: found.replaced, owned: subscription.owned, records })
  return {
    records: downgraded?.records ?? records,
    response: undefined,
    onAppended: (errorCode) => {
      downgraded?.onAppended?.(errorCode)
      if (errorCode !== ErrorCode.NONE) {
        refuse(clientError(errorCode), memberId)
        return
      }
      if (downgraded === undefined) {
        cancelTimers(state, group.groupId, memberId, { keepSession: true })
        scheduleSession(state, group.groupId, member)
        scheduleRejoin(state, group.groupId, member)
      }
      const { name: protocolName } = protocols[0]
      reply(
        JoinGroupResponse.create({
          memberId,
          generationId: member.epoch,
          protocolType: CONSUMER_PROTOCOL_TYPE,
          protocolName
        })
      )
    }
  }
}

/**
 * Handles a static member that rejoins with the classic protocol. If it was the last member that used the consumer
 * protocol, the group is downgraded to a classic group, without a rebalance if all members have their final partitions.
 */
function replaceLastConsumer(
  state: GroupState,
  group: ConsumerGroup,
  found: Found,
  subscribed: ConsumerMember
): (GroupStep & { readonly member: ConsumerMember }) | undefined {
  const { member: before, replaced = '' } = found
  const others = [...group.members.values()].filter(({ memberId }) => memberId !== replaced)
  const isSettled =
    group.epoch === group.targetEpoch &&
    before.regex === '' &&
    subscribed.topics === before.topics &&
    holdsSame(before.assigned, heldSince(0, group.targetAssignment(replaced))) &&
    others.every((other) => isReconciled(other, group.epoch))
  const member = isSettled ? { ...subscribed, epoch: group.epoch } : subscribed
  const step = downgrade(state, group, [...others, member], { needsRebalance: !isSettled })
  return step && { ...step, member }
}

/** True if the member shares a protocol with all classic members, so that the group can be downgraded later. */
function sharesProtocolWithOthers(group: ConsumerGroup, { protocols }: JoinGroupRequest): boolean {
  const others = [...group.members.values()].flatMap((member) => member.classic ?? [])
  return protocols.some(({ name }) =>
    others.every(({ supportedProtocols }) => supportedProtocols.some((other) => other.name === name))
  )
}

function findJoining(
  group: ConsumerGroup,
  memberId: string,
  { groupInstanceId, memberId: asked }: JoinGroupRequest
): Found | number {
  const member = groupInstanceId === null ? group.members.get(memberId) : group.staticMember(groupInstanceId)
  if (member === undefined && groupInstanceId !== null && asked !== '') return ErrorCode.UNKNOWN_MEMBER_ID
  if (member === undefined) return { member: newMember(memberId), records: [], replaced: undefined }
  if (member.memberId === memberId) return { member, records: [], replaced: undefined }
  return asked === '' ? replaceMember(group, member, memberId) : ErrorCode.FENCED_INSTANCE_ID
}

export function syncConsumerGroup(
  state: GroupState,
  group: ConsumerGroup,
  request: SyncGroupRequest,
  reply: Respond<SyncGroupResponse>
): GroupStep {
  const member = findClassic(group, request)
  const errorCode = typeof member === 'number' ? member : syncProblem(group, member, request)
  if (typeof member === 'number' || errorCode !== ErrorCode.NONE) {
    reply(SyncGroupResponse.create({ errorCode }))
    return DONE
  }
  scheduleSession(state, group.groupId, member)
  cancelTimers(state, group.groupId, member.memberId, { keepSession: true })
  // The assignment may be in a record that is not committed yet.
  const respond = (appendError: number): void =>
    reply(
      appendError === ErrorCode.NONE
        ? SyncGroupResponse.create({
            protocolType: CONSUMER_PROTOCOL_TYPE,
            protocolName: member.classic.supportedProtocols[0].name,
            assignment: assignmentBytes(member.assigned, member.classic, state.image())
          })
        : SyncGroupResponse.create({ errorCode: clientError(appendError) })
    )
  return { records: [], response: undefined, onAppended: respond }
}

function syncProblem(
  group: ConsumerGroup,
  member: ClassicMember,
  { generationId, protocolType, protocolName }: SyncGroupRequest
): number {
  if (generationId !== member.epoch) return ErrorCode.ILLEGAL_GENERATION
  const isOther = protocolName !== null && protocolName !== member.classic.supportedProtocols[0].name
  if (isOther || (protocolType !== null && protocolType !== CONSUMER_PROTOCOL_TYPE))
    return ErrorCode.INCONSISTENT_GROUP_PROTOCOL
  // A member that is revoking partitions always rejoins afterwards.
  const isBehind = group.targetEpoch > member.epoch && member.state !== MemberState.UNREVOKED_PARTITIONS
  return isBehind ? ErrorCode.REBALANCE_IN_PROGRESS : ErrorCode.NONE
}

export function classicHeartbeat(
  state: GroupState,
  group: ConsumerGroup,
  request: HeartbeatRequest
): GroupResult<HeartbeatResponse> {
  const member = findClassic(group, request)
  if (typeof member === 'number') return respondWith(HeartbeatResponse.create({ errorCode: member }))
  if (request.generationId !== member.epoch)
    return respondWith(HeartbeatResponse.create({ errorCode: ErrorCode.ILLEGAL_GENERATION }))
  scheduleSession(state, group.groupId, member)
  if (!needsRejoin(state, group, member)) return respondWith(HeartbeatResponse.create())
  scheduleRejoin(state, group.groupId, member)
  return respondWith(HeartbeatResponse.create({ errorCode: ErrorCode.REBALANCE_IN_PROGRESS }))
}

/**
 * True when there is a newer epoch, when the group's topics have changed, when the member has to give up partitions, or
 * when partitions for it have become free.
 */
function needsRejoin(state: GroupState, group: ConsumerGroup, member: ConsumerMember): boolean {
  // A JoinGroup within the assignment interval would only return the same epoch again.
  const nextEpoch = mayAssign(state, group) ? group.epoch : group.targetEpoch
  if (member.epoch < nextEpoch || member.state === MemberState.UNREVOKED_PARTITIONS) return true
  if (hasChangedTopics(state, group)) return true
  if (member.state !== MemberState.UNRELEASED_PARTITIONS) return false
  for (const [topicId, partitions] of group.targetAssignment(member.memberId)) {
    for (const partition of partitions) {
      if (group.isHeldByOther(member.memberId, topicId, partition)) return false
    }
  }
  return true
}

/** Classic members of a consumer group have no leader that watches the metadata. Their JoinGroup starts the new epoch. */
function hasChangedTopics(state: GroupState, group: ConsumerGroup): boolean {
  const image = state.image()
  if (state.metadataCache.isCurrent(group, image)) return false
  const topics = new SubscribedTopics(state, group, (regex) => group.regexes.get(regex)?.topics)
  if (topics.hash(group.members.values()) !== group.metadataHash) return true
  state.metadataCache.note(group, image, group)
  return false
}

/** Handles LeaveGroup for members of both protocols, because administrators remove any member with this request. */
export function leaveConsumerGroup(
  state: GroupState,
  group: ConsumerGroup,
  request: LeaveGroupRequest
): GroupResult<LeaveGroupResponse> {
  const leaving = new Set<ConsumerMember>()
  const members = request.members.map(({ memberId, groupInstanceId }) => {
    const member = groupInstanceId === null ? group.members.get(memberId) : group.staticMember(groupInstanceId)
    const isFenced = member !== undefined && memberId !== '' && member.memberId !== memberId
    if (isFenced) return { memberId, groupInstanceId, errorCode: ErrorCode.FENCED_INSTANCE_ID }
    if (member === undefined) return { memberId, groupInstanceId, errorCode: ErrorCode.UNKNOWN_MEMBER_ID }
    leaving.add(member)
    return { memberId, groupInstanceId, errorCode: ErrorCode.NONE }
  })
  const response = LeaveGroupResponse.create({ members })
  return leaving.size === 0 ? respondWith(response) : { ...removeMembers(state, group, [...leaving]), response }
}

function findClassic(
  group: ConsumerGroup,
  { memberId, groupInstanceId }: { readonly memberId: string; readonly groupInstanceId: string | null }
): ClassicMember | number {
  const member = groupInstanceId === null ? group.members.get(memberId) : group.staticMember(groupInstanceId)
  if (member === undefined) return ErrorCode.UNKNOWN_MEMBER_ID
  if (member.memberId !== memberId) return ErrorCode.FENCED_INSTANCE_ID
  return member.classic === null ? ErrorCode.UNKNOWN_MEMBER_ID : (member as ClassicMember)
}
