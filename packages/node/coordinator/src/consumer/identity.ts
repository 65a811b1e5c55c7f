// Finds the member that sent a heartbeat, and validates its member id, instance id and epoch.

import { ErrorCode } from '@odradek/protocol'
import type { GroupState } from '../group/group-state.ts'
import type { GroupFailure } from '../group/result.ts'
import type { ConsumerGroup } from './consumer-group.ts'
import {
  type ConsumerMember,
  type HeldPartitions,
  newMember,
  type Partitions,
  progressValue,
  STATIC_LEAVE_EPOCH,
  subscriptionValue
} from './member.ts'
import { type ConsumerGroupRecord, consumerRecord } from './records.ts'
import { targetRecord } from './target.ts'

export interface Identity {
  readonly memberId: string
  readonly memberEpoch: number
  readonly instanceId: string | null
  readonly owned: Partitions | undefined
}

export interface Found {
  readonly member: ConsumerMember
  /** The records that replace the member that previously had the instance id. */
  readonly records: readonly ConsumerGroupRecord[]
  /** The member id that previously had the instance id. */
  readonly replaced: string | undefined
}

const NOTHING: readonly ConsumerGroupRecord[] = []

export function findMember(group: ConsumerGroup, identity: Identity): Found | GroupFailure {
  const { memberId, memberEpoch } = identity
  const member = group.members.get(memberId)
  if (member === undefined)
    return memberEpoch === 0 ? found(newMember(memberId)) : unknown(`The group has no member ${memberId}.`)
  return epochProblem(member, identity) ?? found(member)
}

export function findStaticMember(group: ConsumerGroup, identity: Identity): Found | GroupFailure {
  const { memberId, memberEpoch, instanceId } = identity
  const member = group.staticMember(instanceId as string)
  if (member === undefined)
    return memberEpoch === 0 ? found(newMember(memberId)) : unknown(`The group has no instance ${instanceId}.`)
  if (memberEpoch !== 0) {
    if (member.memberId === memberId) return epochProblem(member, identity) ?? found(member)
    return {
      errorCode: ErrorCode.FENCED_INSTANCE_ID,
      errorMessage: `The instance ${instanceId} belongs to the member ${member.memberId} now.`
    }
  }
  if (member.memberId === memberId && member.epoch !== STATIC_LEAVE_EPOCH) return found(member)
  // A classic member never announces a temporary leave.
  if (member.epoch !== STATIC_LEAVE_EPOCH && member.classic === null) {
    const errorMessage = `The instance ${instanceId} is in use by the member ${member.memberId}, which has to leave first.`
    return { errorCode: ErrorCode.UNRELEASED_INSTANCE_ID, errorMessage }
  }
  return replaceMember(group, member, memberId)
}

/** The static member continues with another member id and its previous state. */
export function replaceMember(group: ConsumerGroup, before: ConsumerMember, memberId: string): Found {
  const { groupId } = group
  const member: ConsumerMember = { ...before, memberId, epoch: 0, previousEpoch: 0 }
  const records = [
    ...memberTombstones(groupId, before.memberId),
    consumerRecord('member', groupId, memberId, subscriptionValue(member)),
    targetRecord(groupId, memberId, group.targetAssignment(before.memberId)),
    consumerRecord('held', groupId, memberId, progressValue(member))
  ]
  return { member, records, replaced: before.memberId }
}

/** The records that remove a member from its group. */
export function memberTombstones(groupId: string, memberId: string): ConsumerGroupRecord[] {
  return [
    consumerRecord('held', groupId, memberId, null),
    consumerRecord('target', groupId, memberId, null),
    consumerRecord('member', groupId, memberId, null)
  ]
}

/**
 * A member may rejoin with epoch 0 at any time. Its previous epoch is also accepted if it owns no partitions outside
 * its assignment, because the response with the new epoch may have been lost.
 */
function epochProblem(member: ConsumerMember, { memberEpoch, owned }: Identity): GroupFailure | undefined {
  if (memberEpoch === 0 || memberEpoch === member.epoch) return undefined
  // A delayed heartbeat must not revive a static member that has left, because that would block its successor.
  const isPrevious = memberEpoch === member.previousEpoch && member.epoch !== STATIC_LEAVE_EPOCH
  if (isPrevious && owned !== undefined && holdsAll(member.assigned, owned)) return undefined
  const errorMessage = `The member ${member.memberId} sent epoch ${memberEpoch}, but has epoch ${member.epoch}: it must give up its partitions and rejoin.`
  return { errorCode: ErrorCode.FENCED_MEMBER_EPOCH, errorMessage }
}

function holdsAll(held: HeldPartitions, owned: Partitions): boolean {
  for (const [topicId, partitions] of owned) {
    for (const partition of partitions) {
      if (held.get(topicId)?.has(partition) !== true) return false
    }
  }
  return true
}

function found(member: ConsumerMember): Found {
  return { member, records: NOTHING, replaced: undefined }
}

function unknown(errorMessage: string): GroupFailure {
  return { errorCode: ErrorCode.UNKNOWN_MEMBER_ID, errorMessage }
}

/**
 * From Kafka 4.4 on, a returning static member replaces its previous incarnation, so it can also rejoin a full group.
 */
export function hasRoomFor(
  state: GroupState,
  group: ConsumerGroup,
  { memberId, instanceId }: { memberId: string; instanceId: string | null }
): boolean {
  if (group.members.size < state.config.consumer.membersMax || group.members.has(memberId)) return true
  return instanceId !== null && group.staticMember(instanceId) !== undefined && state.image().hasKafka44Rules
}
