// The members of classic groups that `LostMembers` watches.
import type { GroupCoordinator } from '@odradek/coordinator'
import {
  ErrorCode,
  type HeartbeatRequest,
  type JoinGroupRequest,
  LeaveGroupRequest,
  readReconnectTimeout
} from '@odradek/protocol'
import type { RequestContext } from '../request/handler.ts'
import { groupContext } from './group-context.ts'
import type { LostMembers } from './lost-members.ts'

const ACCEPTED: readonly number[] = [ErrorCode.NONE, ErrorCode.REBALANCE_IN_PROGRESS]
/** Limits the memory of a watched member. */
const IDS_LENGTH_MAX = 2000

/** Call it for each JoinGroup and Heartbeat. A request whose response has to wait counts as accepted. */
export function watchClassicMember(
  broker: { readonly groups: GroupCoordinator; readonly lostMembers: LostMembers },
  request: JoinGroupRequest | HeartbeatRequest,
  context: RequestContext,
  response: { readonly errorCode: number } | Promise<unknown>
): void {
  const { groupId, memberId, groupInstanceId } = request
  const reconnectTimeoutMs = readReconnectTimeout(request)
  if (reconnectTimeoutMs === undefined || memberId === '' || groupInstanceId !== null) return
  if (groupId.length + memberId.length > IDS_LENGTH_MAX) return
  if (!(response instanceof Promise) && !ACCEPTED.includes(response.errorCode)) return

  const client = groupContext(context)
  const members = [{ memberId, reason: 'its connection closed, and it did not reconnect' }]
  const remove = () => broker.groups.leaveGroup(client, LeaveGroupRequest.create({ groupId, members }))
  broker.lostMembers.onHeartbeat({ groupId, memberId }, context, { reconnectTimeoutMs, remove })
}
