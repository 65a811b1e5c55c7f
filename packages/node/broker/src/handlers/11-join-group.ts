import { JoinGroupRequest, JoinGroupResponse } from '@odradek/protocol'
import { GROUP, needs, READ } from '../access/access.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { groupContext } from '../groups/group-context.ts'
import { park } from '../groups/parked-response.ts'
import { defineHandler } from '../request/handler.ts'

export const joinGroupHandler = defineHandler<BrokerContext, JoinGroupRequest, JoinGroupResponse>(
  JoinGroupRequest,
  JoinGroupResponse,
  (broker, request, context) => {
    broker.topicCreation.onJoinGroup(context.connectionId)
    return park(context, request, broker.groups.joinGroup(groupContext(context), request))
  },
  { access: needs(READ, GROUP, ({ groupId }) => groupId) }
)
