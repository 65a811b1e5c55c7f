import { JoinGroupRequest, JoinGroupResponse } from '@odradek/protocol'
import { GROUP, needs, READ } from '../access/access.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { watchClassicMember } from '../groups/classic-watch.ts'
import { groupContext } from '../groups/group-context.ts'
import { park } from '../groups/parked-response.ts'
import { defineHandler } from '../request/handler.ts'

export const joinGroupHandler = defineHandler<BrokerContext, JoinGroupRequest, JoinGroupResponse>(
  JoinGroupRequest,
  JoinGroupResponse,
  (broker, request, context) => {
    broker.topicCreation.onJoinGroup(context.connectionId)
    const response = broker.groups.joinGroup(groupContext(context), request)
    watchClassicMember(broker, request, context, response)
    return park(context, request, response)
  },
  { access: needs(READ, GROUP, ({ groupId }) => groupId) }
)
