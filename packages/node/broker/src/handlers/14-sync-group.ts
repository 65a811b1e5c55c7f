import { SyncGroupRequest, SyncGroupResponse } from '@odradek/protocol'
import { GROUP, needs, READ } from '../access/access.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { groupContext } from '../groups/group-context.ts'
import { park } from '../groups/parked-response.ts'
import { defineHandler } from '../request/handler.ts'

export const syncGroupHandler = defineHandler<BrokerContext, SyncGroupRequest, SyncGroupResponse>(
  SyncGroupRequest,
  SyncGroupResponse,
  (broker, request, context) => {
    broker.topicCreation.onSyncGroup(context.connectionId)
    return park(context, request, broker.groups.syncGroup(groupContext(context), request))
  },
  { access: needs(READ, GROUP, ({ groupId }) => groupId) }
)
