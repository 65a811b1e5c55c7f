// LeaveGroup for one or several members. It is sent by the members themselves, or by an administrator who identifies
// static members by their instance id.
import type { LeaveGroupRequest, LeaveGroupResponse } from '@odradek/protocol'
import { ErrorCode, LeaveGroupResponse as LeaveGroupResponseCodec } from '@odradek/protocol'
import { leaveConsumerGroup } from '../consumer/classic-members.ts'
import type { GroupState } from '../group/group-state.ts'
import { sessionTimer } from '../group/group-state.ts'
import type { GroupResult, GroupStep } from '../group/result.ts'
import { DONE, respondWith } from '../group/result.ts'
import type { LeavingMember } from '../types.ts'
import type { ClassicGroup } from './classic-group.ts'
import { completeJoinIfAllJoined, evictMember, rebalanceOrCompleteJoin } from './rebalance.ts'

export function leaveGroup(state: GroupState, request: LeaveGroupRequest): GroupResult<LeaveGroupResponse> {
  const stored = state.groups.get(request.groupId)
  if (stored?.type === 'consumer') return leaveConsumerGroup(state, stored, request)
  const group = state.classicGroup(request.groupId)
  if (group === undefined) return respondWith(response(request, () => ErrorCode.UNKNOWN_MEMBER_ID))
  let hasLeft = false
  const result = response(request, (identity) => {
    const errorCode = leave(state, group, identity)
    hasLeft ||= errorCode === ErrorCode.NONE
    return errorCode
  })
  const step = hasLeft ? rebalanceAfterLeave(state, group) : DONE
  if (step.records.length === 0) state.deactivateIfIdle(group)
  return { ...step, response: result }
}

function rebalanceAfterLeave(state: GroupState, group: ClassicGroup): GroupStep {
  switch (group.state) {
    case 'Stable':
    case 'CompletingRebalance':
      return rebalanceOrCompleteJoin(state, group, 'members left')
    case 'PreparingRebalance':
      return completeJoinIfAllJoined(state, group)
    default:
      return DONE
  }
}

function leave(state: GroupState, group: ClassicGroup, identity: LeavingMember): number {
  const { groupInstanceId } = identity
  const memberId =
    identity.memberId === '' && groupInstanceId !== null ? group.staticMemberId(groupInstanceId) : identity.memberId
  if (memberId === undefined || memberId === '') return ErrorCode.UNKNOWN_MEMBER_ID
  if (!group.pendingJoins.has(memberId)) {
    const errorCode = group.validateMember(memberId, groupInstanceId)
    if (errorCode !== ErrorCode.NONE) return errorCode
  }

  state.environment.timers.cancel(sessionTimer(group.groupId, memberId))
  const member = group.members.get(memberId)
  if (member === undefined) group.removeMember(memberId)
  else evictMember(group, member)

  state.log(
    'INFO',
    group.groupId,
    `member ${JSON.stringify(memberId)} left; client reason: ${JSON.stringify(identity.reason ?? 'not provided')}`
  )
  return ErrorCode.NONE
}

function response(request: LeaveGroupRequest, errorCodeOf: (identity: LeavingMember) => number): LeaveGroupResponse {
  return LeaveGroupResponseCodec.create({
    members: request.members.map((identity) => ({
      memberId: identity.memberId,
      groupInstanceId: identity.groupInstanceId,
      errorCode: errorCodeOf(identity)
    }))
  })
}
