import { HeartbeatRequest, HeartbeatResponse } from '@odradek/protocol'
import { GROUP, needs, READ } from '../access/access.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { watchClassicMember } from '../groups/classic-watch.ts'
import { groupContext } from '../groups/group-context.ts'
import { defineHandler } from '../request/handler.ts'

export const heartbeatHandler = defineHandler<BrokerContext, HeartbeatRequest, HeartbeatResponse>(
  HeartbeatRequest,
  HeartbeatResponse,
  (broker, request, context) => {
    const response = broker.groups.heartbeat(groupContext(context), request)
    watchClassicMember(broker, request, context, response)
    return response
  },
  { access: needs(READ, GROUP, ({ groupId }) => groupId) }
)
