// ConsumerGroupHeartbeat (KIP-848), the only request that a member sends. It joins the group, keeps the session alive,
// changes the subscription, confirms revoked partitions, and returns the new assignment.
//
// A heartbeat takes at most four steps, in this order (advance.ts): store the member, start an epoch if subscriptions
// or their topics have changed, compute the target assignment of that epoch, and move the member one step towards it.

import { randomUuid, SnapshotRegistry, type Uuid } from '@odradek/base'
import {
  type ConsumerGroupHeartbeatRequest,
  ConsumerGroupHeartbeatResponse,
  ErrorCode,
  type Input
} from '@odradek/protocol'
import type { GroupRequestContext } from '../group/context.ts'
import type { GroupState } from '../group/group-state.ts'
import type { GroupRecord } from '../group/records.ts'
import { type GroupFailure, type GroupResult, invalid, respondWith } from '../group/result.ts'
import { isSameList } from '../group/topic-lists.ts'
import { regexProblem } from '../re2.ts'
import { advance } from './advance.ts'
import { cancelTimers } from './cancel-timers.ts'
import { ConsumerGroup } from './consumer-group.ts'
import { removeMembers, scheduleSession } from './epochs.ts'
import { type Found, findMember, findStaticMember, hasRoomFor } from './identity.ts'
import type { ConsumerMember, HeldPartitions, Partitions } from './member.ts'
import { heldSince, holdsSame, LEAVE_EPOCH, progressValue, STATIC_LEAVE_EPOCH } from './member.ts'
import { consumerRecord } from './records.ts'
import { assignorNames } from './target.ts'
import { upgrade } from './upgrade.ts'

type Request = ConsumerGroupHeartbeatRequest
type Response = ConsumerGroupHeartbeatResponse

/** From this version on, the client generates its member id (KIP-1082). */
const OWN_MEMBER_ID_VERSION = 1

export function consumerGroupHeartbeat(
  state: GroupState,
  context: GroupRequestContext,
  request: Request
): GroupResult<Response> {
  const problem = requestProblem(request, context, assignorNames(state.config.consumer.assignors))
  if (problem !== undefined) return respondWith(refused(problem))
  return request.memberEpoch < 0 ? leave(state, request) : joinOrRenew(state, context, request)
}

export function refused({ errorCode, errorMessage }: GroupFailure): Response {
  return ConsumerGroupHeartbeatResponse.create({ errorCode, errorMessage })
}

function requestProblem(
  request: Request,
  { apiVersion }: GroupRequestContext,
  assignors: readonly string[]
): GroupFailure | undefined {
  const { groupId, memberId, memberEpoch, instanceId, rackId, serverAssignor, subscribedTopicRegex: regex } = request
  if (groupId.trim() === '') return invalid('The group id is empty.')
  if (instanceId?.trim() === '') return invalid('The instance id is empty; a dynamic member sends none.')
  if (rackId?.trim() === '') return invalid('The rack id is empty.')
  if (memberEpoch < STATIC_LEAVE_EPOCH) return invalid(`${memberEpoch} is not a member epoch.`)

  const needsMemberId = memberEpoch !== 0 || apiVersion >= OWN_MEMBER_ID_VERSION
  if (needsMemberId && memberId.trim() === '') return invalid('The member id is empty.')
  if (memberEpoch === STATIC_LEAVE_EPOCH && instanceId === null) {
    return invalid('Only a static member can leave temporarily, and it must send its instance id.')
  }

  if (memberEpoch === 0) {
    if (request.rebalanceTimeoutMs === -1) return invalid('A joining member must send its rebalance timeout.')
    if (request.topicPartitions === null || request.topicPartitions.length > 0) {
      return invalid('A joining member cannot own partitions.')
    }
    if (request.subscribedTopicNames === null && regex === null) {
      return invalid('A joining member must subscribe to topics or to an expression.')
    }
  }

  if (serverAssignor !== null && !assignors.includes(serverAssignor)) {
    const errorMessage = `There is no assignor ${serverAssignor}; group.consumer.assignors has ${assignors.join(', ')}.`
    return { errorCode: ErrorCode.UNSUPPORTED_ASSIGNOR, errorMessage }
  }

  const problem = regex === null || regex === '' ? undefined : regexProblem(regex)
  if (problem === undefined) return undefined
  return {
    errorCode: ErrorCode.INVALID_REGULAR_EXPRESSION,
    errorMessage: `The expression ${regex} cannot be used: ${problem}.`
  }
}

function joinOrRenew(state: GroupState, context: GroupRequestContext, request: Request): GroupResult<Response> {
  const { groupId, memberEpoch } = request
  const isJoining = memberEpoch === 0
  const opened = openGroup(state, groupId, isJoining)
  if ('errorCode' in opened) return respondWith(refused(opened))

  const { group } = opened
  const { membersMax } = state.config.consumer
  if (!hasRoomFor(state, group, request)) {
    const errorMessage = `The group has as many members as group.consumer.max.size allows (${membersMax}).`
    return respondWith(refused({ errorCode: ErrorCode.GROUP_MAX_SIZE_REACHED, errorMessage }))
  }

  const memberId =
    request.memberId === '' ? randomUuid((size) => state.environment.randomBytes(size)) : request.memberId
  const identity = {
    memberId,
    memberEpoch,
    instanceId: request.instanceId,
    owned: toPartitions(request.topicPartitions)
  }
  const found: Found | GroupFailure =
    request.instanceId === null ? findMember(group, identity) : findStaticMember(group, identity)
  if ('errorCode' in found) return respondWith(refused(found))

  const before = found.member
  const subscribed = subscribe(before, context, request)
  const shortage = subscribed === before ? undefined : state.shortage(request.groupId)
  if (shortage !== undefined) return respondWith(refused(shortage))

  opened.onAccepted?.()
  const records: GroupRecord[] = [...opened.records, ...found.records]
  const member = advance(state, group, {
    before,
    subscribed,
    replaces: found.replaced,
    owned: identity.owned,
    maySee: context.maySee,
    records
  })
  scheduleSession(state, groupId, member)

  // The response includes the assignment if it has changed, or if the member sent a full request because it lost its
  // state.
  const hasSubscription = request.subscribedTopicNames !== null || request.subscribedTopicRegex !== null
  const isFull = isJoining || (request.rebalanceTimeoutMs !== -1 && hasSubscription && request.topicPartitions !== null)
  const response = ConsumerGroupHeartbeatResponse.create({
    memberId,
    memberEpoch: member.epoch,
    heartbeatIntervalMs: state.consumerSettings(groupId).heartbeatIntervalMs,
    assignment:
      isFull || !holdsSame(before.assigned, member.assigned)
        ? { topicPartitions: toTopicPartitions(member.assigned) }
        : null
  })
  return { records, response }
}

function leave(state: GroupState, request: Request): GroupResult<Response> {
  const { groupId, memberId, memberEpoch, instanceId } = request
  const opened = openGroup(state, groupId, false)
  if ('errorCode' in opened) return respondWith(refused(opened))
  const { group } = opened

  const member = instanceId === null ? group.members.get(memberId) : group.staticMember(instanceId)
  if (member === undefined) {
    const errorMessage = `The group has no member ${instanceId ?? memberId}.`
    return respondWith(refused({ errorCode: ErrorCode.UNKNOWN_MEMBER_ID, errorMessage }))
  }
  if (member.memberId !== memberId) {
    const errorMessage = `The instance ${instanceId} belongs to the member ${member.memberId} now.`
    return respondWith(refused({ errorCode: ErrorCode.FENCED_INSTANCE_ID, errorMessage }))
  }

  const response = ConsumerGroupHeartbeatResponse.create({ memberId, memberEpoch })
  if (memberEpoch === LEAVE_EPOCH) {
    state.log('INFO', groupId, `member ${JSON.stringify(memberId)} left`)
    return { ...removeMembers(state, group, [member]), response }
  }

  // The partitions stay assigned for the session timeout, because the static member is expected to return. Its
  // successor starts at epoch 0, and may commit offsets for these partitions with any epoch.
  const away = progressValue({
    ...member,
    assigned: heldSince(0, member.assigned),
    epoch: STATIC_LEAVE_EPOCH,
    revoking: new Map()
  })
  state.log('INFO', groupId, `static member ${JSON.stringify(instanceId)} left for a while`)
  cancelTimers(state, groupId, memberId, { keepSession: true })
  return { records: [consumerRecord('held', groupId, memberId, away)], response }
}

/** Finds the group, or creates it for a joining member. `records` remove or convert an earlier group with this id. */
function openGroup(
  state: GroupState,
  groupId: string,
  isJoining: boolean
):
  | { readonly group: ConsumerGroup; readonly records: readonly GroupRecord[]; readonly onAccepted?: () => void }
  | GroupFailure {
  const stored = state.groups.get(groupId)
  if (stored?.type === 'consumer') return { group: stored, records: [] }

  if (stored === undefined && isJoining) {
    return { group: new ConsumerGroup(new SnapshotRegistry(), groupId), records: [] }
  }
  if (stored?.type === 'classic' && isJoining) {
    const view = state.group(groupId)
    if (view?.checkDeletion() === ErrorCode.NONE) {
      return { group: new ConsumerGroup(new SnapshotRegistry(), groupId), records: view.remove() }
    }
    const upgraded = upgrade(state, groupId)
    if (typeof upgraded !== 'string') return upgraded
    const errorMessage = `The classic group ${groupId} cannot become a consumer group: ${upgraded}.`
    return { errorCode: ErrorCode.GROUP_ID_NOT_FOUND, errorMessage }
  }

  const errorMessage =
    stored === undefined ? `There is no group ${groupId}.` : `The group ${groupId} is a ${stored.type} group.`
  return { errorCode: ErrorCode.GROUP_ID_NOT_FOUND, errorMessage }
}

/** The member with the request's fields; a null field stays as it is. Returns the same object if nothing changes. */
function subscribe(
  member: ConsumerMember,
  { clientId, clientHost }: GroupRequestContext,
  request: Request
): ConsumerMember {
  const next: ConsumerMember = {
    ...member,
    clientId,
    clientHost,
    instanceId: request.instanceId ?? member.instanceId,
    rackId: request.rackId ?? member.rackId,
    rebalanceTimeoutMs: request.rebalanceTimeoutMs === -1 ? member.rebalanceTimeoutMs : request.rebalanceTimeoutMs,
    assignor: request.serverAssignor ?? member.assignor,
    topics: request.subscribedTopicNames === null ? member.topics : [...new Set(request.subscribedTopicNames)].sort(),
    regex: request.subscribedTopicRegex ?? member.regex,
    classic: null
  }

  const isSame =
    next.clientId === member.clientId &&
    next.clientHost === member.clientHost &&
    next.instanceId === member.instanceId &&
    next.rackId === member.rackId &&
    next.rebalanceTimeoutMs === member.rebalanceTimeoutMs &&
    next.assignor === member.assignor &&
    next.regex === member.regex &&
    member.classic === null &&
    isSameList(next.topics, member.topics)
  return isSame ? member : next
}

function toPartitions(topics: Request['topicPartitions']): Partitions | undefined {
  return topics === null
    ? undefined
    : new Map(topics.map(({ topicId, partitions }): [Uuid, Set<number>] => [topicId, new Set(partitions)]))
}

function toTopicPartitions(held: HeldPartitions): Input<NonNullable<Response['assignment']>>['topicPartitions'] {
  return Array.from(held, ([topicId, partitions]) => ({ topicId, partitions: [...partitions.keys()] }))
}
