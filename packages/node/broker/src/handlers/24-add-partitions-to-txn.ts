// AddPartitionsToTxn: sent by producers up to version 3, and by brokers from version 4 on, for several transactions at
// once and also only to verify them (KIP-890). A partition that does not exist fails its whole transaction.

import { AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, ErrorCode, type Input } from '@odradek/protocol'
import {
  type AccessContext,
  type Verdict as AccessVerdict,
  CLUSTER_ACTION,
  needsCluster,
  TOPIC,
  TRANSACTIONAL_ID,
  WRITE
} from '../access/access.ts'
import { isInternalTopic } from '../cluster/internal-topics.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { defineHandler, type RequestContext } from '../request/handler.ts'
import { fencedCode } from '../transactions/fenced-code.ts'

type Transaction = AddPartitionsToTxnRequest['transactions'][number]
type Topic = Transaction['topics'][number]
type TopicResult = Input<AddPartitionsToTxnResponse['resultsByTopicV3AndBelow'][number]>
type Verdict = (topic: string, partition: number) => number

const BATCHED_VERSION = 4
/** The first version whose clients know PRODUCER_FENCED. */
const FENCED_VERSION = 2
/** The transaction.version from which brokers add partitions for producers. */
const IMPLICIT_ADD_VERSION = 2

export const addPartitionsToTxnHandler = defineHandler<
  BrokerContext,
  AddPartitionsToTxnRequest,
  AddPartitionsToTxnResponse
>(AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, handleAddPartitionsToTxn, {
  access: accessTransaction,
  failure: (request, errorCode, { apiVersion }) =>
    apiVersion >= BATCHED_VERSION
      ? { errorCode }
      : { resultsByTopicV3AndBelow: topicResults(request.v3AndBelowTopics, () => errorCode) }
})

/** One refused partition fails all of them. */
function accessTransaction(
  request: AddPartitionsToTxnRequest,
  asked: AccessContext<BrokerContext>
): AccessVerdict<AddPartitionsToTxnRequest, Input<AddPartitionsToTxnResponse>> | undefined {
  const { gate, context } = asked
  if (context.apiVersion >= BATCHED_VERSION)
    return needsCluster<BrokerContext, AddPartitionsToTxnRequest, Input<AddPartitionsToTxnResponse>>(CLUSTER_ACTION)(
      request,
      asked
    )
  const errorCode = gate.codeFor(WRITE, TRANSACTIONAL_ID, request.v3AndBelowTransactionalId)
  if (errorCode !== ErrorCode.NONE) return { rest: undefined, refused: [{ request, errorCode }] }
  const codes = new Map(request.v3AndBelowTopics.map(({ name }) => [name, gate.codeFor(WRITE, TOPIC, name)]))
  if (codes.values().every((code) => code === ErrorCode.NONE)) return undefined
  const response = {
    resultsByTopicV3AndBelow: topicResults(
      request.v3AndBelowTopics,
      (topic) => codes.get(topic) || ErrorCode.OPERATION_NOT_ATTEMPTED
    )
  }
  return {
    rest: undefined,
    refused: [{ request, errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED, response }]
  }
}

async function handleAddPartitionsToTxn(
  broker: BrokerContext,
  request: AddPartitionsToTxnRequest,
  context: RequestContext
): Promise<Input<AddPartitionsToTxnResponse>> {
  if (context.apiVersion >= BATCHED_VERSION) {
    const resultsByTransaction = request.transactions.map(async (transaction) => ({
      transactionalId: transaction.transactionalId,
      topicResults: topicResults(transaction.topics, await handleTransaction(broker, transaction, context))
    }))
    return { errorCode: ErrorCode.NONE, resultsByTransaction: await Promise.all(resultsByTransaction) }
  }

  // A marker would otherwise reach the log of a coordinator. Offsets join a transaction by AddOffsetsToTxn.
  if (request.v3AndBelowTopics.some(({ name }) => isInternalTopic(name))) {
    const authorizeTopic = (topic: string): number =>
      isInternalTopic(topic) ? ErrorCode.TOPIC_AUTHORIZATION_FAILED : ErrorCode.OPERATION_NOT_ATTEMPTED
    return { resultsByTopicV3AndBelow: topicResults(request.v3AndBelowTopics, authorizeTopic) }
  }

  const transaction = {
    transactionalId: request.v3AndBelowTransactionalId,
    producerId: request.v3AndBelowProducerId,
    producerEpoch: request.v3AndBelowProducerEpoch,
    verifyOnly: false,
    topics: request.v3AndBelowTopics
  }
  return {
    resultsByTopicV3AndBelow: topicResults(transaction.topics, await handleTransaction(broker, transaction, context))
  }
}

async function handleTransaction(
  broker: BrokerContext,
  transaction: Transaction,
  context: RequestContext
): Promise<Verdict> {
  const { transactionalId, producerId, producerEpoch, verifyOnly, topics } = transaction
  const exists: (topic: string, partition: number) => boolean = (topic, partition) =>
    broker.image.partition(topic, partition) !== undefined
  const isWhole = topics.every(({ name, partitions }) => partitions.every((partition) => exists(name, partition)))
  if (!isWhole)
    return (topic, partition) =>
      exists(topic, partition) ? ErrorCode.OPERATION_NOT_ATTEMPTED : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  const byName = Map.groupBy(topics, ({ name }) => name)
  const partitions = new Map(
    Array.from(byName, ([name, entries]) => [name, entries.flatMap((entry) => entry.partitions)])
  )
  const clientVersion = context.apiVersion >= BATCHED_VERSION ? IMPLICIT_ADD_VERSION : 0
  const write = { transactionalId, producerId, producerEpoch, partitions, clientVersion }
  const { coordinator } = broker.transactions
  if (verifyOnly) return coordinator.verifyPartitions(context, write)
  const errorCode = fencedCode(await coordinator.addPartitions(context, write), context.apiVersion >= FENCED_VERSION)
  return () => errorCode
}

function topicResults(topics: readonly Topic[], verdict: Verdict): TopicResult[] {
  return topics.map(({ name, partitions }) => ({
    name,
    resultsByPartition: partitions.map((partitionIndex) => ({
      partitionIndex,
      partitionErrorCode: verdict(name, partitionIndex)
    }))
  }))
}
