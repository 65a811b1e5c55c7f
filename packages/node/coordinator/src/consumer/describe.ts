// ConsumerGroupDescribe: epochs, members, their current and their target assignments, as of a committed offset.
import { ConsumerGroupDescribeResponse, ErrorCode, type messages } from '@odradek/protocol'
import type { GroupState } from '../group/group-state.ts'
import type { ConsumerGroup } from './consumer-group.ts'
import type { ConsumerMember, HeldPartitions, Partitions } from './member.ts'
import { chosenAssignor } from './target.ts'

export type DescribedConsumerGroup = messages.ConsumerGroupDescribeResponseDescribedGroup
type DescribedPartitions = messages.ConsumerGroupDescribeResponseAssignment

const MEMBER_TYPE_CLASSIC = 0
const MEMBER_TYPE_CONSUMER = 1

export function describeConsumerGroup(
  state: GroupState,
  groupId: string,
  committedOffset: number
): DescribedConsumerGroup {
  const group = state.groups.get(groupId, committedOffset)
  if (group?.type !== 'consumer') {
    const errorMessage =
      group === undefined ? `Group ${groupId} not found.` : `Group ${groupId} is not a consumer group.`
    return consumerGroupError(groupId, ErrorCode.GROUP_ID_NOT_FOUND, errorMessage)
  }
  const members = [...group.members.values(committedOffset)]
  return {
    ...consumerGroupError(groupId, ErrorCode.NONE, null),
    groupState: group.stateAt(committedOffset),
    groupEpoch: group.epochAt(committedOffset),
    assignmentEpoch: group.targetEpochAt(committedOffset),
    assignorName: chosenAssignor(members, state.consumerSettings(groupId).assignors),
    members: members.map((member) => describeMember(state, group, member, committedOffset))
  }
}

function describeMember(state: GroupState, group: ConsumerGroup, member: ConsumerMember, committedOffset: number) {
  return {
    memberId: member.memberId,
    instanceId: member.instanceId,
    rackId: member.rackId,
    memberEpoch: member.epoch,
    clientId: member.clientId,
    clientHost: member.clientHost,
    subscribedTopicNames: [...member.topics],
    subscribedTopicRegex: member.regex,
    assignment: withTopicNames(state, heldPartitions(member)),
    targetAssignment: withTopicNames(state, group.targetAssignment(member.memberId, committedOffset)),
    memberType: member.classic === null ? MEMBER_TYPE_CONSUMER : MEMBER_TYPE_CLASSIC
  }
}

/** A partition is listed under its member until the member has confirmed the revocation. */
function heldPartitions({ assigned, revoking }: ConsumerMember): HeldPartitions {
  const held = new Map(assigned)
  for (const [topicId, partitions] of revoking)
    held.set(topicId, new Map([...(assigned.get(topicId) ?? []), ...partitions]))
  return held
}

/** A topic that was deleted in the meantime has no name, and is omitted. */
function withTopicNames(state: GroupState, partitions: Partitions | HeldPartitions): DescribedPartitions {
  const topicPartitions: DescribedPartitions['topicPartitions'] = []
  for (const [topicId, of] of partitions)
    topicPartitions.push({
      topicId,
      topicName: state.image().topicById(topicId)?.name ?? '',
      partitions: [...of.keys()]
    })
  return { topicPartitions: topicPartitions.filter(({ topicName }) => topicName !== '') }
}

export function consumerGroupError(
  groupId: string,
  errorCode: number,
  errorMessage: string | null
): DescribedConsumerGroup {
  const [group] = ConsumerGroupDescribeResponse.create({ groups: [{ groupId, errorCode, errorMessage }] }).groups
  return group
}
