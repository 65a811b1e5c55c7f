import { DeleteGroupsRequest, DeleteGroupsResponse } from '@odradek/protocol'
import { DELETE, forEachItem, GROUP } from '../access/access.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { groupContext } from '../groups/group-context.ts'
import { defineHandler } from '../request/handler.ts'

export const deleteGroupsHandler = defineHandler<BrokerContext, DeleteGroupsRequest, DeleteGroupsResponse>(
  DeleteGroupsRequest,
  DeleteGroupsResponse,
  async (broker, request, context) => ({
    results: await broker.groups.deleteGroups(groupContext(context), request.groupsNames)
  }),
  {
    access: forEachItem('groupsNames', (groupId, { gate }) => gate.codeFor(DELETE, GROUP, groupId)),
    failure: (request, errorCode) => ({ results: request.groupsNames.map((groupId) => ({ groupId, errorCode })) })
  }
)
