// SyncGroup: the leader sends the assignments, and the other members wait for their own assignment.
import type { SyncGroupRequest, SyncGroupResponse } from '@odradek/protocol'
import { ErrorCode, SyncGroupResponse as SyncGroupResponseCodec } from '@odradek/protocol'
import { syncConsumerGroup } from '../consumer/classic-members.ts'
import type { GroupState } from '../group/group-state.ts'
import { syncTimer } from '../group/group-state.ts'
import { groupMetadataRecord } from '../group/records.ts'
import type { GroupStep } from '../group/result.ts'
import { clientError, DONE } from '../group/result.ts'
import type { ClassicGroup, ClassicMember } from './classic-group.ts'
import { distributeAssignments, rebalanceOrCompleteJoin, resetAssignments } from './rebalance.ts'

type Respond = (response: SyncGroupResponse) => void

export function syncGroup(state: GroupState, request: SyncGroupRequest, respond: Respond): GroupStep {
  const stored = state.groups.get(request.groupId)
  if (stored?.type === 'consumer') return syncConsumerGroup(state, stored, request, respond)

  const group = state.classicGroup(request.groupId)
  const errorCode = group === undefined ? ErrorCode.UNKNOWN_MEMBER_ID : validate(group, request)
  const member = group?.members.get(request.memberId)
  if (errorCode !== ErrorCode.NONE || group === undefined || member === undefined) {
    respond(SyncGroupResponseCodec.create({ errorCode }))
    return DONE
  }

  group.pendingSyncs.delete(member.memberId)
  if (group.pendingSyncs.size === 0) state.environment.timers.cancel(syncTimer(group.groupId))

  if (group.state === 'Stable') {
    const { assignment } = member
    respond(
      SyncGroupResponseCodec.create({
        protocolType: group.protocolType ?? null,
        protocolName: group.protocolName ?? null,
        assignment
      })
    )
    return DONE
  }

  // Respond to an earlier request that is still parked. The client has timed out and sent this request instead.
  group.completeSync(member, { errorCode: ErrorCode.REBALANCE_IN_PROGRESS })
  member.awaitingSync = respond
  return group.isLeader(member.memberId) ? acceptAssignments(state, group, member, request) : DONE
}

function validate(group: ClassicGroup, request: SyncGroupRequest): number {
  const errorCode = group.validateMember(request.memberId, request.groupInstanceId)
  if (errorCode !== ErrorCode.NONE) return errorCode
  if (!group.acceptsGeneration(request.memberId, request.generationId)) return ErrorCode.ILLEGAL_GENERATION
  // A member whose protocol differs from the group's would misread the assignment (KIP-559).
  if (isOther(request.protocolType, group.protocolType) || isOther(request.protocolName, group.protocolName)) {
    return ErrorCode.INCONSISTENT_GROUP_PROTOCOL
  }
  return group.state === 'PreparingRebalance' ? ErrorCode.REBALANCE_IN_PROGRESS : ErrorCode.NONE
}

function isOther(ofMember: string | null, ofGroup: string | undefined): boolean {
  return ofMember !== null && ofGroup !== undefined && ofMember !== ofGroup
}

/**
 * Writes the leader's assignments to the log, then distributes them. Members that the leader omitted get an empty
 * assignment.
 */
function acceptAssignments(
  state: GroupState,
  group: ClassicGroup,
  leader: ClassicMember,
  request: SyncGroupRequest
): GroupStep {
  // Only the assignments of current members are copied, because only those are bounded by the record's size limit.
  const given = request.assignments.filter(({ memberId }) => group.members.has(memberId))
  const assignments = new Map(given.map(({ memberId, assignment }) => [memberId, Buffer.from(assignment)]))

  const { generationId } = group
  return {
    records: [groupMetadataRecord(group.groupId, group.toRecordValue(assignments))],
    response: undefined,
    onAppended: (appendError) => {
      // If members joined or left during the write, another rebalance has started.
      const isSameRebalance =
        state.isCurrent(group) && group.state === 'CompletingRebalance' && group.generationId === generationId
      if (!isSameRebalance) return

      if (appendError === ErrorCode.NONE) {
        distributeAssignments(state, group, assignments)
        return
      }

      resetAssignments(state, group, clientError(appendError))
      // The group has members but none has joined, so this step writes nothing.
      rebalanceOrCompleteJoin(state, group, `the assignments of leader ${leader.memberId} could not be stored`)
    }
  }
}
