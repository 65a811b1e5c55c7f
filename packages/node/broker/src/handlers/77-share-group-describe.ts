import { ErrorCode, ShareGroupDescribeRequest, ShareGroupDescribeResponse } from '@odradek/protocol'
import { DESCRIBE, filterGroupsByAssignedTopics, forEachItem, GROUP, inOrder } from '../access/access.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { refusedGroups, withOperations } from '../groups/described-groups.ts'
import { defineHandler } from '../request/handler.ts'
import { limitRepeats } from '../request/request-limits.ts'
import { hasShareGroups } from '../share/share-version.ts'

export const shareGroupDescribeHandler = defineHandler<
  BrokerContext,
  ShareGroupDescribeRequest,
  ShareGroupDescribeResponse
>(
  ShareGroupDescribeRequest,
  ShareGroupDescribeResponse,
  (broker, request, context) =>
    hasShareGroups(broker)
      ? withOperations(broker, request, context, broker.groups.share.describe(limitRepeats(request.groupIds)))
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
