import { DescribeGroupsRequest, DescribeGroupsResponse } from '@odradek/protocol'
import { DESCRIBE, forEachItem, GROUP } from '../access/access.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { withOperations } from '../groups/described-groups.ts'
import { groupContext } from '../groups/group-context.ts'
import { defineHandler } from '../request/handler.ts'
import { limitRepeats } from '../request/request-limits.ts'

export const describeGroupsHandler = defineHandler<BrokerContext, DescribeGroupsRequest, DescribeGroupsResponse>(
  DescribeGroupsRequest,
  DescribeGroupsResponse,
  (broker, request, context) =>
    withOperations(
      broker,
      request,
      context,
      broker.groups.describeGroups(groupContext(context), limitRepeats(request.groups))
    ),
  {
    access: forEachItem('groups', (groupId, { gate }) => gate.codeFor(DESCRIBE, GROUP, groupId)),
    failure: (request, errorCode) => ({ groups: request.groups.map((groupId) => ({ groupId, errorCode })) }),
    responseElements: (broker, { groups }) => broker.groups.estimateDescriptions(groups)
  }
)
