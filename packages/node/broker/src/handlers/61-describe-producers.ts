import { topicNameProblem } from '@odradek/metadata'
import {
  DescribeProducersRequest,
  DescribeProducersResponse,
  ErrorCode,
  errorByCode,
  type Input
} from '@odradek/protocol'
import { forEachItem, READ, TOPIC } from '../access/access.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { missingTopicCode } from '../replica/topic-lookup.ts'
import { defineHandler } from '../request/handler.ts'
import { limitRepeatedPartitions } from '../request/request-limits.ts'

type DescribeProducersResponsePartitionResponse = DescribeProducersResponse['topics'][number]['partitions'][number]

export const describeProducersHandler = defineHandler<
  BrokerContext,
  DescribeProducersRequest,
  DescribeProducersResponse
>(
  DescribeProducersRequest,
  DescribeProducersResponse,
  (broker, request) => {
    limitRepeatedPartitions(request.topics)
    return {
      topics: request.topics.map(({ name, partitionIndexes }) => ({
        name,
        partitions: partitionIndexes.map((index) => describe(broker, name, index))
      }))
    }
  },
  {
    access: forEachItem('topics', ({ name }, { gate }) => gate.codeFor(READ, TOPIC, name)),
    failure: (request, errorCode) => ({
      topics: request.topics.map(({ name, partitionIndexes }) => ({
        name,
        partitions: partitionIndexes.map((index) => failed(index, errorCode))
      }))
    })
  }
)

function describe(
  broker: BrokerContext,
  topic: string,
  partitionIndex: number
): Input<DescribeProducersResponsePartitionResponse> {
  const partition = broker.replicas.get(topic, partitionIndex)
  if (partition === undefined) return missing(broker, topic, partitionIndex)
  const errorCode = partition.checkLeaderEpoch(-1)
  if (errorCode !== ErrorCode.NONE) return { ...failed(partitionIndex, errorCode), errorMessage: null }
  const activeProducers = partition.log.activeProducers().map((entry) => ({
    producerId: entry.producerId,
    producerEpoch: entry.producerEpoch,
    lastSequence: entry.batches.at(-1)?.lastSequence ?? -1,
    lastTimestamp: entry.lastTimestamp,
    coordinatorEpoch: entry.coordinatorEpoch,
    currentTxnStartOffset: entry.currentTxnFirstOffset
  }))
  return { partitionIndex, errorCode: ErrorCode.NONE, activeProducers }
}

function missing(
  broker: BrokerContext,
  topic: string,
  partitionIndex: number
): Input<DescribeProducersResponsePartitionResponse> {
  const problem = topicNameProblem(topic)
  if (problem !== undefined)
    return { ...failed(partitionIndex, ErrorCode.INVALID_TOPIC_EXCEPTION), errorMessage: problem }
  const response = failed(partitionIndex, missingTopicCode(broker, topic, partitionIndex))
  // errors of partitions of an existing topic have no message
  return broker.image.topic(topic) === undefined ? response : { ...response, errorMessage: null }
}

function failed(partitionIndex: number, errorCode: number): Input<DescribeProducersResponsePartitionResponse> {
  return { partitionIndex, errorCode, errorMessage: errorByCode(errorCode).message, activeProducers: [] }
}
