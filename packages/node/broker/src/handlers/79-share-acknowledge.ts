import {
  ErrorCode,
  ExtensionTag,
  hasExtension,
  type Input,
  ShareAcknowledgeRequest,
  ShareAcknowledgeResponse
} from '@odradek/protocol'
import { GROUP, needs, READ } from '../access/access.ts'
import { createGate } from '../access/gate.ts'
import { currentLeader, isLeaderError, leaderEndpoints } from '../cluster/current-leader.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { defineHandler, type RequestContext } from '../request/handler.ts'
import { acknowledge } from '../share/acknowledgements.ts'
import { FINAL_EPOCH, INITIAL_EPOCH } from '../share/share-sessions.ts'
import { shareSettings } from '../share/share-settings.ts'
import { hasShareGroups, NO_SHARE_GROUPS } from '../share/share-version.ts'
import { memberProblem } from './78-share-fetch.ts'

export const shareAcknowledgeHandler = defineHandler<BrokerContext, ShareAcknowledgeRequest, ShareAcknowledgeResponse>(
  ShareAcknowledgeRequest,
  ShareAcknowledgeResponse,
  handleShareAcknowledge,
  { access: needs(READ, GROUP, ({ groupId }) => groupId) }
)

async function handleShareAcknowledge(
  broker: BrokerContext,
  request: ShareAcknowledgeRequest,
  context: RequestContext
): Promise<Input<ShareAcknowledgeResponse>> {
  if (!hasShareGroups(broker)) return { errorCode: ErrorCode.UNSUPPORTED_VERSION, errorMessage: NO_SHARE_GROUPS }
  const errorMessage = memberProblem(request)
  if (errorMessage !== undefined) return { errorCode: ErrorCode.INVALID_REQUEST, errorMessage }
  const { shareSessionEpoch, topics, isRenewAck } = request
  if (shareSessionEpoch === INITIAL_EPOCH) return { errorCode: ErrorCode.INVALID_SHARE_SESSION_EPOCH }
  const { partitions } = broker.sharing
  if (hasExtension(request, ExtensionTag.SHARE_LOCKS)) {
    partitions.sessions.interrupt(request.groupId ?? '', request.memberId ?? '', shareSessionEpoch)
    return {}
  }

  const session = partitions.sessions.continue(request.groupId ?? '', request.memberId ?? '', shareSessionEpoch)
  if (typeof session === 'number') return { errorCode: session }
  // Topics are checked after the session, whose epoch advances even when all of them are refused.
  const gate = createGate(broker, context)
  const outcomes = await acknowledge(broker, session, topics, { apiVersion: context.apiVersion, isRenewAck, gate })
  if (shareSessionEpoch === FINAL_EPOCH) {
    await partitions.end(session, { isUnseen: hasExtension(request, ExtensionTag.SHARE_UNSEEN) })
  }

  const leaderIds: number[] = []
  const responses = Array.from(
    Map.groupBy(outcomes, ({ topicId }) => topicId),
    ([topicId, of]) => ({
      topicId,
      partitions: of.map(({ partition, errorCode }) => {
        const topic = isLeaderError(errorCode) ? broker.image.topicById(topicId)?.name : undefined
        const leader = topic === undefined ? undefined : currentLeader(broker, topic, partition)
        if (leader !== undefined) leaderIds.push(leader.leaderId)
        return { partitionIndex: partition, errorCode, ...(leader && { currentLeader: leader }) }
      })
    })
  )
  return {
    acquisitionLockTimeoutMs: shareSettings(broker, session.groupId).lockDurationMs,
    responses,
    nodeEndpoints: leaderEndpoints(broker, leaderIds, context)
  }
}
