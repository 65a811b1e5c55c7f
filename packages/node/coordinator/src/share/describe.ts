// ShareGroupDescribe: epochs, members and their partitions, as of a committed offset.
import { ErrorCode, type messages, ShareGroupDescribeResponse } from '@odradek/protocol'
import type { GroupState } from '../group/group-state.ts'
import { listPartitions } from './share-group.ts'
import { simpleAssignor } from './simple-assignor.ts'

export type DescribedShareGroup = messages.ShareGroupDescribeResponseDescribedGroup

export function describeShareGroup(state: GroupState, groupId: string, committedOffset: number): DescribedShareGroup {
  const group = state.groups.get(groupId, committedOffset)
  if (group?.type !== 'share') {
    const errorMessage = group === undefined ? `Group ${groupId} not found.` : `Group ${groupId} is not a share group.`
    return shareGroupError(groupId, ErrorCode.GROUP_ID_NOT_FOUND, errorMessage)
  }
  const image = state.image()
  return {
    ...shareGroupError(groupId, ErrorCode.NONE, null),
    groupState: group.stateAt(committedOffset),
    groupEpoch: group.epochAt(committedOffset),
    assignmentEpoch: group.targetEpochAt(committedOffset),
    assignorName: simpleAssignor.name,
    members: Array.from(group.members.values(committedOffset), (member) => ({
      memberId: member.memberId,
      rackId: member.rackId,
      memberEpoch: member.epoch,
      clientId: member.clientId,
      clientHost: member.clientHost,
      subscribedTopicNames: [...member.topics],
      assignment: {
        topicPartitions: listPartitions(member.assigned)
          .map((topic) => ({ ...topic, topicName: image.topicById(topic.topicId)?.name ?? '' }))
          .filter(({ topicName }) => topicName !== '')
      }
    }))
  }
}

export function shareGroupError(groupId: string, errorCode: number, errorMessage: string | null): DescribedShareGroup {
  const [group] = ShareGroupDescribeResponse.create({ groups: [{ groupId, errorCode, errorMessage }] }).groups
  return group
}
