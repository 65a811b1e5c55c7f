import type { HeartbeatRequest, HeartbeatResponse } from '@odradek/protocol'
import { ErrorCode, HeartbeatResponse as HeartbeatResponseCodec } from '@odradek/protocol'
import { classicHeartbeat } from '../consumer/classic-members.ts'
import type { GroupState } from '../group/group-state.ts'
import type { GroupResult } from '../group/result.ts'
import { respondWith } from '../group/result.ts'
import { restartSession } from './rebalance.ts'

export function heartbeat(state: GroupState, request: HeartbeatRequest): GroupResult<HeartbeatResponse> {
  const stored = state.groups.get(request.groupId)
  if (stored?.type === 'consumer') return classicHeartbeat(state, stored, request)
  return respondWith(HeartbeatResponseCodec.create({ errorCode: check(state, request) }))
}

function check(state: GroupState, request: HeartbeatRequest): number {
  const group = state.classicGroup(request.groupId)
  if (group === undefined) return ErrorCode.UNKNOWN_MEMBER_ID
  const errorCode = group.validateMember(request.memberId, request.groupInstanceId)
  const member = group.members.get(request.memberId)
  if (errorCode !== ErrorCode.NONE || member === undefined) return errorCode
  if (!group.acceptsGeneration(request.memberId, request.generationId)) return ErrorCode.ILLEGAL_GENERATION
  if (group.state === 'Empty') return ErrorCode.UNKNOWN_MEMBER_ID
  restartSession(state, group, member)
  return group.state === 'PreparingRebalance' ? ErrorCode.REBALANCE_IN_PROGRESS : ErrorCode.NONE
}
