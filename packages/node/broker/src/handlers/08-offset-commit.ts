// OffsetCommit: topics are identified by name, or by id since version 10. This handler rejects unknown topics and
// partitions, and passes the rest to the group coordinator.

import { ErrorCode, OffsetCommitRequest, OffsetCommitResponse } from '@odradek/protocol'
import { forEachItem, GROUP, inOrder, needs, READ, topicCode } from '../access/access.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { groupContext } from '../groups/group-context.ts'
import { mergeTopics, splitKnown } from '../groups/known-partitions.ts'
import { defineHandler, type RequestContext } from '../request/handler.ts'

type Response = Pick<OffsetCommitResponse, 'topics'>
type RequestTopic = OffsetCommitRequest['topics'][number]
type ResponseTopic = OffsetCommitResponse['topics'][number]

const TOPIC_IDS_VERSION = 10

export const offsetCommitHandler = defineHandler<BrokerContext, OffsetCommitRequest, OffsetCommitResponse>(
  OffsetCommitRequest,
  OffsetCommitResponse,
  handleOffsetCommit,
  {
    access: inOrder(
      needs(READ, GROUP, ({ groupId }) => groupId),
      forEachItem('topics', topicCode(READ, TOPIC_IDS_VERSION))
    ),
    failure: (request, errorCode) => ({ topics: request.topics.map((topic) => failed(topic, errorCode)) })
  }
)

function handleOffsetCommit(
  broker: BrokerContext,
  request: OffsetCommitRequest,
  context: RequestContext
): Response | Promise<Response> {
  const usesTopicIds = context.apiVersion >= TOPIC_IDS_VERSION

  const known: RequestTopic[] = []
  const refused: ResponseTopic[] = []
  for (const topic of request.topics) {
    const image = usesTopicIds ? broker.image.topicById(topic.topicId) : broker.image.topic(topic.name)
    if (image === undefined) {
      refused.push(failed(topic, usesTopicIds ? ErrorCode.UNKNOWN_TOPIC_ID : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION))
      continue
    }

    const { name, id: topicId } = image
    const partitions = splitKnown(image, topic.partitions)
    if (partitions.known.length > 0) known.push({ name, topicId, partitions: partitions.known })
    if (partitions.unknown.length > 0)
      refused.push(failed({ name, topicId, partitions: partitions.unknown }, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION))
  }
  if (known.length === 0) return { topics: refused }

  const response = broker.groups.commitOffsets(groupContext(context), { ...request, topics: known })
  if (refused.length === 0) return response

  const merge = ({ topics }: OffsetCommitResponse): Response => ({
    topics: mergeTopics(refused, topics, (topic) => (usesTopicIds ? topic.topicId : topic.name))
  })
  return response instanceof Promise ? response.then(merge) : merge(response)
}

function failed({ name, topicId, partitions }: RequestTopic, errorCode: number): ResponseTopic {
  return { name, topicId, partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })) }
}
