import {
  DeleteShareGroupOffsetsRequest,
  DeleteShareGroupOffsetsResponse,
  ErrorCode,
  errorByCode
} from '@odradek/protocol'
import { DELETE, forEachItem, GROUP, inOrder, needs, READ, TOPIC } from '../access/access.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { defineHandler } from '../request/handler.ts'
import { hasShareGroups, NO_SHARE_GROUPS } from '../share/share-version.ts'

export const deleteShareGroupOffsetsHandler = defineHandler<
  BrokerContext,
  DeleteShareGroupOffsetsRequest,
  DeleteShareGroupOffsetsResponse
>(
  DeleteShareGroupOffsetsRequest,
  DeleteShareGroupOffsetsResponse,
  (broker, request) =>
    hasShareGroups(broker)
      ? broker.groups.share.deleteOffsets(request)
      : { errorCode: ErrorCode.UNSUPPORTED_VERSION, errorMessage: NO_SHARE_GROUPS },
  {
    access: inOrder(
      needs(DELETE, GROUP, ({ groupId }) => groupId),
      forEachItem(
        'topics',
        ({ topicName }, { gate }) => gate.codeFor(READ, TOPIC, topicName),
        ({ topics }, errorCode) => ({
          responses: topics.map(({ topicName }) => ({
            topicName,
            errorCode,
            errorMessage: errorByCode(errorCode).message
          }))
        })
      )
    )
  }
)
