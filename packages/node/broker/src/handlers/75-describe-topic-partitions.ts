// DescribeTopicPartitions (KIP-966): topics in the order of their names, page by page.

import { countWhile } from '@odradek/base'
import type { MetadataImage, PartitionRegistration, TopicImage } from '@odradek/metadata'
import { topicNameProblem } from '@odradek/metadata'
import {
  DescribeTopicPartitionsRequest,
  DescribeTopicPartitionsResponse,
  ErrorCode,
  type Input
} from '@odradek/protocol'
import { byHandler, DESCRIBE, TOPIC } from '../access/access.ts'
import { authorizedOperations, createGate, type Gate, OPERATIONS_NOT_ASKED } from '../access/gate.ts'
import { advertisedEndpoint, offlineReplicas } from '../cluster/endpoints.ts'
import { isInternalTopic } from '../cluster/internal-topics.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { defineHandler, type RequestContext } from '../request/handler.ts'

type DescribeTopicPartitionsResponsePartition = DescribeTopicPartitionsResponse['topics'][number]['partitions'][number]
type Topic = Input<DescribeTopicPartitionsResponse['topics'][number]>

type Response = Input<DescribeTopicPartitionsResponse>

const NO_LEADER = -1
/** Missing topics do not count towards the page size, and each costs eight authorization checks for its operations. */
const MISSING_WITH_OPERATIONS_MAX = 1_000

/** All pages share one sorted list, until a topic is created or deleted. */
const sortedNames = new WeakMap<MetadataImage['topicIds'], readonly string[]>()

export const describeTopicPartitionsHandler = defineHandler<
  BrokerContext,
  DescribeTopicPartitionsRequest,
  DescribeTopicPartitionsResponse
>(DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse, handleDescribe, {
  access: byHandler,
  failure: (request, errorCode) => ({ topics: request.topics.map(({ name }) => ({ errorCode, name, partitions: [] })) })
})

function handleDescribe(
  broker: BrokerContext,
  request: DescribeTopicPartitionsRequest,
  context: RequestContext
): Response {
  const { cursor } = request
  if (cursor !== null && isCursorWrong(request, cursor)) {
    return {
      topics: request.topics.map(({ name }) => ({ errorCode: ErrorCode.INVALID_REQUEST, name, partitions: [] }))
    }
  }
  let room = Math.max(
    1,
    Math.min(request.responsePartitionLimit, broker.config.get('max.request.partition.size.limit'))
  )
  const topics: Topic[] = []
  const gate = createGate(broker, context)
  let missing = 0
  for (const name of wantedNames(broker, request)) {
    if (gate !== undefined && isHidden(gate, request, name)) {
      if (request.topics.length > 0) topics.push(refusedTopic(name))
      continue
    }
    const image = broker.image.topic(name)
    if (image === undefined) {
      const hasOperations = missing++ < MISSING_WITH_OPERATIONS_MAX
      topics.push(
        unknownTopic(name, hasOperations ? authorizedOperations(broker, context, TOPIC, name) : OPERATIONS_NOT_ASKED)
      )
      continue
    }
    if (room === 0) return { topics, nextCursor: { topicName: name, partitionIndex: 0 } }
    const first = cursor !== null && cursor.topicName === name ? cursor.partitionIndex : 0
    const end = Math.min(image.partitions.size, first + room)
    topics.push(describeTopic(broker, context, image, { first, end }))
    room -= Math.max(0, end - first)
    if (end < image.partitions.size) return { topics, nextCursor: { topicName: name, partitionIndex: end } }
  }
  return { topics, nextCursor: null }
}

/** The topic of a cursor must be one of the requested topics. */
function isCursorWrong(
  { topics }: DescribeTopicPartitionsRequest,
  cursor: { topicName: string; partitionIndex: number }
): boolean {
  return cursor.partitionIndex < 0 || (topics.length > 0 && !topics.some(({ name }) => name === cursor.topicName))
}

/** Returns the sorted topic names, starting at the cursor's topic. A request without names selects all topics. */
function* wantedNames({ image }: BrokerContext, { topics, cursor }: DescribeTopicPartitionsRequest): Generator<string> {
  const names = topics.length > 0 ? [...new Set(topics.map(({ name }) => name))].sort() : allNames(image)
  const start = cursor?.topicName ?? ''
  const first = countWhile(names.length, (at) => names[at] < start)
  for (let index = first; index < names.length; index++) yield names[index]
}

function allNames({ topicIds }: MetadataImage): readonly string[] {
  const names = sortedNames.get(topicIds) ?? [...topicIds.keys()].sort()
  sortedNames.set(topicIds, names)
  return names
}

/** A request for all topics omits topics that the client may not describe. */
function isHidden(gate: Gate, { topics }: DescribeTopicPartitionsRequest, name: string): boolean {
  return topics.length > 0 ? gate.codeFor(DESCRIBE, TOPIC, name) !== ErrorCode.NONE : !gate.shows(DESCRIBE, TOPIC, name)
}

function refusedTopic(name: string): Topic {
  return { errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED, name, isInternal: false, partitions: [] }
}

function unknownTopic(name: string, topicAuthorizedOperations: number): Topic {
  const errorCode =
    topicNameProblem(name) === undefined ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : ErrorCode.INVALID_TOPIC_EXCEPTION
  return {
    errorCode,
    name,
    isInternal: isInternalTopic(name),
    partitions: [],
    topicAuthorizedOperations
  }
}

function describeTopic(
  broker: BrokerContext,
  context: RequestContext,
  topic: TopicImage,
  range: { first: number; end: number }
): Topic {
  const partitions: Input<DescribeTopicPartitionsResponsePartition>[] = []
  for (let index = range.first; index < range.end; index++) {
    const partition = topic.partitions.get(index)
    if (partition !== undefined) partitions.push(describePartition(broker, context, index, partition))
  }
  return {
    errorCode: ErrorCode.NONE,
    name: topic.name,
    topicId: topic.id,
    isInternal: isInternalTopic(topic.name),
    partitions,
    topicAuthorizedOperations: authorizedOperations(broker, context, TOPIC, topic.name)
  }
}

function describePartition(
  broker: BrokerContext,
  context: RequestContext,
  partitionIndex: number,
  partition: PartitionRegistration
): Input<DescribeTopicPartitionsResponsePartition> {
  const { brokers } = broker.image
  const leader = brokers.get(partition.leader)
  const isLed = leader !== undefined && !leader.fenced && advertisedEndpoint(broker, leader, context) !== undefined
  return {
    errorCode: ErrorCode.NONE,
    partitionIndex,
    leaderId: isLed ? partition.leader : NO_LEADER,
    leaderEpoch: partition.leaderEpoch,
    replicaNodes: partition.replicas,
    isrNodes: partition.isr,
    eligibleLeaderReplicas: partition.elr,
    lastKnownElr: partition.lastKnownElr,
    offlineReplicas: offlineReplicas(broker, partition)
  }
}
