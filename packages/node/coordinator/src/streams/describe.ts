// StreamsGroupDescribe: epochs, topology, members, their current and their target tasks, as of a committed offset.
import {
  ErrorCode,
  type messages,
  StreamsGroupDescribeResponse,
  type StreamsGroupTopologyValue
} from '@odradek/protocol'
import type { HeldPartitions, Partitions } from '../consumer/member.ts'
import type { GroupState } from '../group/group-state.ts'
import type { StreamsMember } from './member.ts'
import type { TaskOffsetReport } from './task-offsets.ts'
import { listTasks } from './tasks.ts'
import { type ConfiguredTopology, configureTopology } from './topology.ts'

export type DescribedStreamsGroup = messages.StreamsGroupDescribeResponseDescribedGroup
type TopicInfo = StreamsGroupTopologyValue['subtopologies'][number]['stateChangelogTopics'][number]

export function describeStreamsGroup(
  state: GroupState,
  groupId: string,
  committedOffset: number
): DescribedStreamsGroup {
  const group = state.groups.get(groupId, committedOffset)
  if (group?.type !== 'streams') {
    const errorMessage =
      group === undefined ? `Group ${groupId} not found.` : `Group ${groupId} is not a streams group.`
    return streamsGroupError(groupId, ErrorCode.GROUP_ID_NOT_FOUND, errorMessage)
  }
  const topology = group.topologyAt(committedOffset)
  const members = Array.from(group.members.values(committedOffset), (member) =>
    describeMember(
      member,
      group.targetAssignment(member.memberId, committedOffset),
      state.streams.taskOffsets.get(groupId, member.memberId)
    )
  )
  return {
    ...streamsGroupError(groupId, ErrorCode.NONE, null),
    groupState: group.stateAt(committedOffset),
    groupEpoch: group.epochAt(committedOffset),
    assignmentEpoch: group.targetEpochAt(committedOffset),
    topology: topology === undefined ? null : describeTopology(topology, configureTopology(topology, state.image())),
    members
  }
}

export function streamsGroupError(
  groupId: string,
  errorCode: number,
  errorMessage: string | null
): DescribedStreamsGroup {
  const [group] = StreamsGroupDescribeResponse.create({ groups: [{ groupId, errorCode, errorMessage }] }).groups
  return group
}

/**
 * Internal topics with their actual partitions, if the topology is ready; otherwise as the application configured them.
 */
function describeTopology(
  { epoch, subtopologies }: StreamsGroupTopologyValue,
  { problem, partitionCount }: ConfiguredTopology
): DescribedStreamsGroup['topology'] {
  const topicInfos = (topics: readonly TopicInfo[]) =>
    topics
      .map((topic) => ({ ...topic, partitions: problem === undefined ? partitionCount(topic.name) : topic.partitions }))
      .sort((a, b) => (a.name < b.name ? -1 : 1))
  const described = subtopologies.map((subtopology) => ({
    subtopologyId: subtopology.subtopologyId,
    sourceTopics: [...subtopology.sourceTopics].sort(),
    repartitionSinkTopics: [...subtopology.repartitionSinkTopics].sort(),
    stateChangelogTopics: topicInfos(subtopology.stateChangelogTopics),
    repartitionSourceTopics: topicInfos(subtopology.repartitionSourceTopics)
  }))
  return { epoch, subtopologies: described.sort((a, b) => (a.subtopologyId < b.subtopologyId ? -1 : 1)) }
}

function describeMember(
  { memberId, epoch, profile, assigned }: StreamsMember,
  target: Partitions,
  { taskOffsets, taskEndOffsets }: TaskOffsetReport
): DescribedStreamsGroup['members'][number] {
  return {
    memberId,
    memberEpoch: epoch,
    instanceId: profile.instanceId,
    rackId: profile.rackId,
    clientId: profile.clientId,
    clientHost: profile.clientHost,
    topologyEpoch: profile.topologyEpoch,
    processId: profile.processId,
    userEndpoint: profile.userEndpoint,
    clientTags: profile.clientTags,
    taskOffsets: [...taskOffsets],
    taskEndOffsets: [...taskEndOffsets],
    assignment: describeTasks(assigned),
    targetAssignment: describeTasks(target),
    isClassic: false
  }
}

export function describeTasks(
  tasks: Partitions | HeldPartitions
): DescribedStreamsGroup['members'][number]['assignment'] {
  return {
    activeTasks: listTasks(tasks, 'active'),
    standbyTasks: listTasks(tasks, 'standby'),
    warmupTasks: listTasks(tasks, 'warmup')
  }
}
