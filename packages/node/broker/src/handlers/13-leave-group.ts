import { LeaveGroupRequest, LeaveGroupResponse } from '@odradek/protocol'
import { GROUP, needs, READ } from '../access/access.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { groupContext } from '../groups/group-context.ts'
import { defineHandler } from '../request/handler.ts'

export const leaveGroupHandler = defineHandler<BrokerContext, LeaveGroupRequest, LeaveGroupResponse>(
  LeaveGroupRequest,
  LeaveGroupResponse,
  (broker, request, context) => broker.groups.leaveGroup(groupContext(context), request),
  { access: needs(READ, GROUP, ({ groupId }) => groupId) }
)
