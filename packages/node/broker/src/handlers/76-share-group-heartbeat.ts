// ShareGroupHeartbeat (KIP-932), where the cluster has share.version 1 or later.

import {
  ErrorCode,
  ExtensionTag,
  findTooOldRelease,
  hasExtension,
  OLDEST_MIXED_RELEASE,
  ShareGroupHeartbeatRequest,
  ShareGroupHeartbeatResponse
} from '@odradek/protocol'
import { describesTopics, GROUP, inOrder, needs, READ } from '../access/access.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { groupContext } from '../groups/group-context.ts'
import { defineHandler, type RequestContext } from '../request/handler.ts'
import { hasShareGroups, NO_SHARE_GROUPS } from '../share/share-version.ts'

const LEAVE_EPOCH = -1
/** A worker may miss two heartbeats, whose interval is very short while it has no partitions. */
const RECONNECT_MS_MIN = 10_000

export const shareGroupHeartbeatHandler = defineHandler<
  BrokerContext,
  ShareGroupHeartbeatRequest,
  ShareGroupHeartbeatResponse
>(
  ShareGroupHeartbeatRequest,
  ShareGroupHeartbeatResponse,
  (broker, request, context) =>
    hasShareGroups(broker)
      ? heartbeat(broker, request, context)
      : { errorCode: ErrorCode.UNSUPPORTED_VERSION, errorMessage: NO_SHARE_GROUPS },
  {
    access: inOrder(
      needs(READ, GROUP, ({ groupId }) => groupId),
      describesTopics(({ subscribedTopicNames }) => subscribedTopicNames)
    )
  }
)

async function heartbeat(
  broker: BrokerContext,
  request: ShareGroupHeartbeatRequest,
  context: RequestContext
): Promise<ShareGroupHeartbeatResponse> {
  const oldRelease = hasExtension(request, ExtensionTag.SHARE_WORKER) && findTooOldRelease(context.software)
  if (oldRelease) {
    const errorMessage = `This worker runs Odradek ${oldRelease}, but the brokers need ${OLDEST_MIXED_RELEASE} or later. Upgrade the worker: its jobs are kept.`
    return ShareGroupHeartbeatResponse.create({ errorCode: ErrorCode.UNSUPPORTED_VERSION, errorMessage })
  }

  const client = groupContext(context)
  const response = await broker.groups.share.heartbeat(client, request)

  const { groupId, memberId } = request
  const { errorCode, memberEpoch, heartbeatIntervalMs } = response
  const isWorker = errorCode === ErrorCode.NONE && memberEpoch > 0 && hasExtension(request, ExtensionTag.SHARE_WORKER)
  const remove = () =>
    broker.groups.share.heartbeat(
      client,
      ShareGroupHeartbeatRequest.create({ groupId, memberId, memberEpoch: LEAVE_EPOCH })
    )
  // A worker's parked jobs stay locked while it is a member, so they would otherwise wait for its session to expire.
  const worker = { reconnectTimeoutMs: Math.max(RECONNECT_MS_MIN, 2 * heartbeatIntervalMs), remove }
  broker.lostMembers.onHeartbeat(request, context, isWorker ? worker : undefined)
  return response
}
