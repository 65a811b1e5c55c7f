import { ListGroupsRequest, ListGroupsResponse } from '@odradek/protocol'
import { DESCRIBE, filterAuthorized, GROUP, unlessCluster } from '../access/access.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { groupContext } from '../groups/group-context.ts'
import { defineHandler } from '../request/handler.ts'

export const listGroupsHandler = defineHandler<BrokerContext, ListGroupsRequest, ListGroupsResponse>(
  ListGroupsRequest,
  ListGroupsResponse,
  (broker, request, context) => broker.groups.listGroups(groupContext(context), request),
  {
    access: unlessCluster(
      DESCRIBE,
      filterAuthorized('groups', ({ groupId }, gate) => gate.shows(DESCRIBE, GROUP, groupId))
    ),
    responseElements: ({ groups }) => groups.groupCount
  }
)
