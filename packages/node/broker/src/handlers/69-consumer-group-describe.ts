import { ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, ErrorCode } from '@odradek/protocol'
import { DESCRIBE, filterGroupsByAssignedTopics, forEachItem, GROUP, inOrder } from '../access/access.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { refusedGroups, withOperations } from '../groups/described-groups.ts'
import { defineHandler } from '../request/handler.ts'
import { limitRepeats } from '../request/request-limits.ts'
import { hasConsumerGroups } from './68-consumer-group-heartbeat.ts'

export const consumerGroupDescribeHandler = defineHandler<
  BrokerContext,
  ConsumerGroupDescribeRequest,
  ConsumerGroupDescribeResponse
>(
  ConsumerGroupDescribeRequest,
  ConsumerGroupDescribeResponse,
  (broker, request, context) =>
    hasConsumerGroups(broker)
      ? withOperations(broker, request, context, broker.groups.describeConsumerGroups(limitRepeats(request.groupIds)))
      : refusedGroups(request, ErrorCode.UNSUPPORTED_VERSION),
  {
    access: inOrder(
      forEachItem('groupIds', (groupId, { gate }) => gate.codeFor(DESCRIBE, GROUP, groupId)),
      filterGroupsByAssignedTopics()
    ),
    failure: refusedGroups,
    responseElements: ({ groups }, { groupIds }) => groups.estimateDescriptions(groupIds)
  }
)
