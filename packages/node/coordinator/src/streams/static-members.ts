// Static members of streams groups. A member that leaves with epoch -2 keeps its tasks until its session expires, and
// the next member with the same instance id takes them over without a rebalance.
import { ErrorCode, type StreamsGroupHeartbeatRequest } from '@odradek/protocol'
import { heldSince, STATIC_LEAVE_EPOCH } from '../consumer/member.ts'
import type { GroupFailure } from '../group/result.ts'
import { targetValue } from './epochs.ts'
import { progressValue, type StreamsMember } from './member.ts'
import { type StreamsGroupRecord, streamsRecord } from './records.ts'
import { memberTombstones, type StreamsGroup } from './streams-group.ts'

export function instanceProblem(group: StreamsGroup, request: StreamsGroupHeartbeatRequest): GroupFailure | undefined {
  const { instanceId, memberId, memberEpoch } = request
  if (instanceId === null) return undefined
  const owner = group.staticMember(instanceId)
  if (owner === undefined) {
    const errorMessage = `The group has no member with the instance id ${instanceId}.`
    return memberEpoch === 0 ? undefined : { errorCode: ErrorCode.UNKNOWN_MEMBER_ID, errorMessage }
  }
  if (owner.memberId === memberId || (memberEpoch === 0 && owner.epoch === STATIC_LEAVE_EPOCH)) return undefined
  return {
    errorCode: memberEpoch === 0 ? ErrorCode.UNRELEASED_INSTANCE_ID : ErrorCode.FENCED_INSTANCE_ID,
    errorMessage: `The instance id ${instanceId} belongs to the member ${owner.memberId}.`
  }
}

/** The static member that has left, and whose tasks the joining member takes over. */
export function findReplaced(
  group: StreamsGroup,
  { instanceId, memberEpoch }: StreamsGroupHeartbeatRequest
): StreamsMember | undefined {
  const owner = instanceId === null || memberEpoch !== 0 ? undefined : group.staticMember(instanceId)
  return owner?.epoch === STATIC_LEAVE_EPOCH ? owner : undefined
}

export function replaceMember(
  group: StreamsGroup,
  replaced: StreamsMember,
  memberId: string
): { member: StreamsMember; records: StreamsGroupRecord[] } {
  const { groupId } = group
  const member: StreamsMember = { ...replaced, memberId, epoch: 0, previousEpoch: 0 }
  const records = [
    ...memberTombstones(groupId, replaced.memberId),
    streamsRecord('member', groupId, memberId, member.profile),
    streamsRecord('target', groupId, memberId, targetValue(group.targetAssignment(replaced.memberId))),
    streamsRecord('held', groupId, memberId, progressValue(member))
  ]
  return { member, records }
}

/** The tasks count as held since epoch 0, so that the next member may commit for them with any of its epochs. */
export function temporaryLeaveRecord({ groupId }: StreamsGroup, member: StreamsMember): StreamsGroupRecord {
  const away = { ...member, epoch: STATIC_LEAVE_EPOCH, assigned: heldSince(0, member.assigned), revoking: new Map() }
  return streamsRecord('held', groupId, member.memberId, progressValue(away))
}
