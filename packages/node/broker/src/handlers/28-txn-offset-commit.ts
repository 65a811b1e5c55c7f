// TxnOffsetCommit: offsets that become valid for the group when the producer's transaction is committed. The
// transaction must contain the group's partition: from version 5 on this broker adds it; before that AddOffsetsToTxn
// adds it, and this broker checks it.

import { ErrorCode, type Input, TxnOffsetCommitRequest, TxnOffsetCommitResponse } from '@odradek/protocol'
import { forEachItem, GROUP, inOrder, needs, READ, TRANSACTIONAL_ID, topicCode, WRITE } from '../access/access.ts'
import { GROUP_METADATA_TOPIC } from '../cluster/internal-topics.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { groupContext } from '../groups/group-context.ts'
import { mergeTopics, splitKnown } from '../groups/known-partitions.ts'
import { defineHandler, type RequestContext } from '../request/handler.ts'

type Response = Input<TxnOffsetCommitResponse>
type RequestTopic = TxnOffsetCommitRequest['topics'][number]
type ResponseTopic = TxnOffsetCommitResponse['topics'][number]

const TOPIC_IDS_VERSION = 6
const IMPLICIT_ADD_VERSION = 5
/** The first version whose clients know TRANSACTION_ABORTABLE. */
const ABORTABLE_VERSION = 4
/** The first version whose clients retry while a coordinator is loading. */
const LOADING_VERSION = 2

export const txnOffsetCommitHandler = defineHandler<BrokerContext, TxnOffsetCommitRequest, TxnOffsetCommitResponse>(
  TxnOffsetCommitRequest,
  TxnOffsetCommitResponse,
  handleTxnOffsetCommit,
  {
    access: inOrder(
      needs(WRITE, TRANSACTIONAL_ID, ({ transactionalId }) => transactionalId),
      needs(READ, GROUP, ({ groupId }) => groupId),
      forEachItem('topics', topicCode(READ, TOPIC_IDS_VERSION))
    ),
    failure: (request, errorCode) => ({ topics: request.topics.map((topic) => failed(topic, errorCode)) })
  }
)

async function handleTxnOffsetCommit(
  broker: BrokerContext,
  request: TxnOffsetCommitRequest,
  context: RequestContext
): Promise<Response> {
  const known: RequestTopic[] = []
  const refused: ResponseTopic[] = []
  const usesTopicIds = context.apiVersion >= TOPIC_IDS_VERSION
  for (const sent of request.topics) {
    const image = usesTopicIds ? broker.image.topicById(sent.topicId) : broker.image.topic(sent.name)
    if (image === undefined) {
      refused.push(failed(sent, usesTopicIds ? ErrorCode.UNKNOWN_TOPIC_ID : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION))
      continue
    }
    const topic = { ...sent, name: image.name }
    const partitions = splitKnown(image, topic.partitions)
    if (partitions.known.length > 0) known.push({ ...topic, partitions: partitions.known })
    if (partitions.unknown.length > 0)
      refused.push(failed({ ...topic, partitions: partitions.unknown }, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION))
  }
  if (known.length === 0) return { topics: refused }
  const responses = await commit(broker, { ...request, topics: known }, context)
  return { topics: mergeTopics(refused, responses, (topic) => (usesTopicIds ? topic.topicId : topic.name)) }
}

async function commit(
  broker: BrokerContext,
  request: TxnOffsetCommitRequest,
  context: RequestContext
): Promise<ResponseTopic[]> {
  const refuse = (errorCode: number) =>
    request.topics.map((topic) => failed(topic, clientCode(errorCode, context.apiVersion)))
  const { verification } = broker.transactions
  const { transactionalId, producerId, producerEpoch, groupId } = request
  const partition = broker.replicas.get(GROUP_METADATA_TOPIC, broker.groups.partitionFor(groupId))
  if (partition?.isLeader !== true) return refuse(ErrorCode.NOT_COORDINATOR)

  // The group's partition must be in the transaction. Newer clients leave it to this request to add it.
  const adds = context.apiVersion >= IMPLICIT_ADD_VERSION
  if (verification.isNeeded(partition, { producerId, producerEpoch, adds })) {
    const guard = verification.begin(partition, { producerId, producerEpoch, adds }, 0)
    const wanted = {
      transactionalId,
      producerId,
      producerEpoch,
      partitions: [partition],
      clientVersion: adds ? 2 : 0,
      adds
    }

    const verdict = await verification.verify(wanted, context)
    const errorCode = verdict(partition.topic, partition.partition) || verification.checkGuard(guard)
    verification.end(guard)
    if (errorCode !== ErrorCode.NONE) return refuse(errorCode)
    if (context.isAbandoned === true) return refuse(ErrorCode.INVALID_TXN_STATE)
  }

  const { topics } = await broker.groups.commitTransactionalOffsets(groupContext(context), request)
  if (context.apiVersion >= LOADING_VERSION) return topics
  return topics.map((topic) => ({
    ...topic,
    partitions: topic.partitions.map((response) => ({
      ...response,
      errorCode: clientCode(response.errorCode, context.apiVersion)
    }))
  }))
}

function clientCode(errorCode: number, apiVersion: number): number {
  switch (errorCode) {
    case ErrorCode.PRODUCER_FENCED:
      return ErrorCode.INVALID_PRODUCER_EPOCH
    case ErrorCode.TRANSACTION_ABORTABLE:
      return apiVersion >= ABORTABLE_VERSION ? errorCode : ErrorCode.INVALID_TXN_STATE
    case ErrorCode.NETWORK_EXCEPTION:
    case ErrorCode.COORDINATOR_LOAD_IN_PROGRESS:
      return apiVersion >= LOADING_VERSION
        ? ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
        : ErrorCode.COORDINATOR_NOT_AVAILABLE
    default:
      return errorCode
  }
}

function failed({ name, topicId, partitions }: RequestTopic, errorCode: number): ResponseTopic {
  return { name, topicId, partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })) }
}
