import { ErrorCode, type Input, StreamsGroupDescribeRequest, StreamsGroupDescribeResponse } from '@odradek/protocol'
import { DESCRIBE, filterAuthorizedGroups, forEachItem, GROUP, inOrder } from '../access/access.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { refusedGroups, withOperations } from '../groups/described-groups.ts'
import { defineHandler } from '../request/handler.ts'
import { limitRepeats } from '../request/request-limits.ts'
import { hasStreamsGroups } from './88-streams-group-heartbeat.ts'

export const streamsGroupDescribeHandler = defineHandler<
  BrokerContext,
  StreamsGroupDescribeRequest,
  StreamsGroupDescribeResponse
>(
  StreamsGroupDescribeRequest,
  StreamsGroupDescribeResponse,
  (broker, request, context) =>
    hasStreamsGroups(broker)
      ? withOperations(broker, request, context, describeGroups(broker, request))
      : refusedGroups(request, ErrorCode.UNSUPPORTED_VERSION),
  {
    access: inOrder(
      forEachItem('groupIds', (groupId, { gate }) => gate.codeFor(DESCRIBE, GROUP, groupId)),
      filterAuthorizedGroups(topologyTopics)
    ),
    failure: refusedGroups,
    responseElements: ({ groups }, { groupIds }) => groups.estimateDescriptions(groupIds)
  }
)

/** The status of a requested topology description. Storing a description requires a Java plugin. */
const NOT_STORED = 1

function describeGroups(broker: BrokerContext, { groupIds, includeTopologyDescription }: StreamsGroupDescribeRequest) {
  const groups = broker.groups.describeStreamsGroups(limitRepeats(groupIds))
  const topologyDescriptionStatus = includeTopologyDescription ? NOT_STORED : 0
  return groups.map((group) =>
    group.errorCode === ErrorCode.NONE ? { ...group, assignorName: 'sticky', topologyDescriptionStatus } : group
  )
}

type DescribedGroup = NonNullable<Input<StreamsGroupDescribeResponse>['groups']>[number]

function topologyTopics({ topology }: DescribedGroup): string[] {
  return (topology?.subtopologies ?? []).flatMap((subtopology) => [
    ...(subtopology.sourceTopics ?? []),
    ...(subtopology.repartitionSinkTopics ?? []),
    ...[...(subtopology.repartitionSourceTopics ?? []), ...(subtopology.stateChangelogTopics ?? [])].map(
      ({ name = '' }) => name
    )
  ])
}
