import {
  AlterShareGroupOffsetsRequest,
  AlterShareGroupOffsetsResponse,
  ErrorCode,
  errorByCode
} from '@odradek/protocol'
import { forEachItem, GROUP, inOrder, needs, READ, TOPIC } from '../access/access.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { defineHandler } from '../request/handler.ts'
import { hasShareGroups, NO_SHARE_GROUPS } from '../share/share-version.ts'

export const alterShareGroupOffsetsHandler = defineHandler<
  BrokerContext,
  AlterShareGroupOffsetsRequest,
  AlterShareGroupOffsetsResponse
>(
  AlterShareGroupOffsetsRequest,
  AlterShareGroupOffsetsResponse,
  (broker, request, context) =>
    hasShareGroups(broker)
      ? broker.groups.share.alterOffsets(request, context.identity)
      : { errorCode: ErrorCode.UNSUPPORTED_VERSION, errorMessage: NO_SHARE_GROUPS },
  {
    access: inOrder(
      needs(READ, GROUP, ({ groupId }) => groupId),
      forEachItem(
        'topics',
        ({ topicName }, { gate }) => gate.codeFor(READ, TOPIC, topicName),
        ({ topics }, errorCode) => ({
          responses: topics.map(({ topicName, partitions }) => ({
            topicName,
            partitions: partitions.map(({ partitionIndex }) => ({
              partitionIndex,
              errorCode,
              errorMessage: errorByCode(errorCode).message
            }))
          }))
        })
      )
    )
  }
)
