// Metadata: brokers, and topics with their leaders; creates missing topics where the broker and the client allow it.
import { ZERO_UUID } from '@odradek/base'
import { type TopicImage, topicNameProblem } from '@odradek/metadata'
import { ErrorCode, type Input, MetadataRequest, MetadataResponse } from '@odradek/protocol'
import { CLUSTER_NAME } from '@odradek/security'
import type { Steps } from '@odradek/world'
import { type AccessContext, CLUSTER, CREATE, DESCRIBE, forEachItem, TOPIC, type Verdict } from '../access/access.ts'
import { authorizedClusterOperations, authorizedOperations, createGate, OPERATIONS_NOT_ASKED } from '../access/gate.ts'
import { aliveBrokers } from '../cluster/endpoints.ts'
import { isInternalTopic } from '../cluster/internal-topics.ts'
import { type TopicDescription as Topic, TopicDescriptions } from '../cluster/topic-descriptions.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { unlessMetadataHangs } from '../lifecycle/stale-metadata.ts'
import { defineHandler, type RequestContext } from '../request/handler.ts'
import { buildResponse, SLICE_ITEMS } from '../request/sliced-requests.ts'

type MetadataRequestTopic = NonNullable<MetadataRequest['topics']>[number]
type Response = Input<MetadataResponse>

/** The first version in which requests may name topics only by id. */
const BY_ID_VERSION = 12
/** The first version whose requests say whether topics may be created; older clients always expect it. */
const AUTO_CREATION_VERSION = 4

export const metadataHandler = defineHandler<BrokerContext, MetadataRequest, MetadataResponse>(
  MetadataRequest,
  MetadataResponse,
  unlessMetadataHangs<BrokerContext, MetadataRequest, MetadataResponse>(handleMetadata),
  {
    access: accessMetadata,
    responseElements: countDescribed,
    failure: (request, errorCode, context) => ({
      topics: (request.topics ?? []).map((topic) => unknownTopic(topic, errorCode, context)),
      errorCode
    })
  }
)

/** A request with names gets an error for topics that the client may not describe. See also `visibleTopics`. */
function accessMetadata(
  request: MetadataRequest,
  asked: AccessContext<BrokerContext>
): Verdict<MetadataRequest, Response> | undefined {
  const { gate, node, context } = asked
  if (isForAll(request, context)) return undefined
  const needsCreate = mayAutoCreate(node, request, context) && !gate.shows(CREATE, CLUSTER, CLUSTER_NAME)
  const isNew = (name: string | null): boolean =>
    name !== null && node.image.topic(name) === undefined && topicNameProblem(name) === undefined
  const verdict = forEachItem<BrokerContext, MetadataRequest, Response, 'topics'>('topics', ({ name, topicId }) => {
    const errorCode = gate.codeFor(DESCRIBE, TOPIC, topicId === ZERO_UUID ? name : node.image.topicById(topicId)?.name)
    if (errorCode !== ErrorCode.NONE || !needsCreate || !isNew(name)) return errorCode
    return gate.codeFor(CREATE, TOPIC, name)
  })(request, asked)
  if (verdict === undefined || verdict.rest !== undefined) return verdict
  // every client may see the brokers; in version 0 an empty list means all topics
  return { ...verdict, rest: { ...request, topics: [] }, filter: (response) => ({ ...response, topics: [] }) }
}

/** A request for all topics omits those that the client may not describe. */
function visibleTopics(broker: BrokerContext, context: RequestContext): TopicImage[] {
  const gate = createGate(broker, context)
  return broker.image.topicsById.valuesWhere(({ name }) => gate?.shows(DESCRIBE, TOPIC, name) ?? true)
}

function countDescribed({ image }: BrokerContext, request: MetadataRequest, apiVersion: number): number {
  if (isForAll(request, { apiVersion })) return image.partitionCount
  let count = 0
  for (const { name, topicId } of request.topics ?? [])
    count += (topicId === ZERO_UUID ? image.topic(name ?? '') : image.topicById(topicId))?.partitions.size ?? 0
  return count
}

function isForAll({ topics }: MetadataRequest, { apiVersion }: { readonly apiVersion: number }): boolean {
  return topics === null || (apiVersion === 0 && topics.length === 0)
}

function handleMetadata(
  broker: BrokerContext,
  request: MetadataRequest,
  context: RequestContext
): Response | Promise<Response> {
  const { topics } = request
  const { apiVersion } = context
  if (
    topics !== null &&
    apiVersion < BY_ID_VERSION &&
    topics.some(({ name, topicId }) => name === null || topicId !== ZERO_UUID)
  ) {
    return { topics: topics.map((topic) => unknownTopic(topic, ErrorCode.INVALID_REQUEST, context)) }
  }
  if (topics === null || isForAll(request, context))
    return respond(broker, request, context, visibleTopics(broker, context))
  const found = requested(broker, topics, context)
  // the creation is not awaited: a client that deletes a topic and requests it again expects that it no longer exists
  const names = mayAutoCreate(broker, request, context) ? found.filter(isMissing).map(({ name }) => name as string) : []
  broker.topicCreation.begin(names, context)
  const created = broker.topicCreation.awaitedBy(context.connectionId, names)
  if (created === undefined) return respond(broker, request, context, found)
  return context
    .withoutPermit(created)
    .then(() => respond(broker, request, context, requested(broker, topics, context)))
}

function mayAutoCreate(broker: BrokerContext, request: MetadataRequest, { apiVersion }: RequestContext): boolean {
  const isWanted = apiVersion < AUTO_CREATION_VERSION || request.allowAutoTopicCreation
  return isWanted && broker.config.get('auto.create.topics.enable')
}

/** True for a valid name that no topic has. */
function isMissing(topic: TopicImage | Topic): boolean {
  return !isImage(topic) && topic.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
}

function requested(
  broker: BrokerContext,
  topics: readonly MetadataRequestTopic[],
  context: RequestContext
): (TopicImage | Topic)[] {
  const seen = new Set<string>()
  const found: (TopicImage | Topic)[] = []
  for (const topic of topics) {
    const isById = topic.topicId !== ZERO_UUID
    const key = isById ? topic.topicId : (topic.name ?? '')
    if (seen.has(key)) continue
    seen.add(key)
    const image = isById ? broker.image.topicById(topic.topicId) : broker.image.topic(key)
    found.push(image ?? unknownTopic(topic, isById ? ErrorCode.UNKNOWN_TOPIC_ID : codeOfUnknown(key), context))
  }
  return found
}

function codeOfUnknown(name: string): number {
  return topicNameProblem(name) === undefined ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : ErrorCode.INVALID_TOPIC_EXCEPTION
}

function unknownTopic(topic: MetadataRequestTopic, errorCode: number, context: RequestContext): Topic {
  const name = topic.name ?? (context.apiVersion >= BY_ID_VERSION ? null : '')
  return {
    errorCode,
    name,
    topicId: topic.topicId,
    isInternal: name !== null && isInternalTopic(name),
    partitions: [],
    topicAuthorizedOperations: OPERATIONS_NOT_ASKED
  }
}

function respond(
  broker: BrokerContext,
  request: MetadataRequest,
  context: RequestContext,
  topics: readonly (TopicImage | Topic)[]
): Response | Promise<Response> {
  const descriptions = new TopicDescriptions(broker, context)
  const describe = (topic: TopicImage): Topic => {
    const description = descriptions.describe(topic)
    if (!request.includeTopicAuthorizedOperations) return description
    return { ...description, topicAuthorizedOperations: authorizedOperations(broker, context, TOPIC, topic.name) }
  }

  const response: Response = {
    brokers: aliveBrokers(broker, context),
    clusterId: broker.clusterId,
    controllerId: broker.controllerId()
  }
  const isAsked = context.apiVersion >= 8 && context.apiVersion <= 10 && request.includeClusterAuthorizedOperations
  if (isAsked) response.clusterAuthorizedOperations = authorizedClusterOperations(broker, context)
  return buildResponse(broker.world, context, withTopics(response, topics, describe))
}

function* withTopics(
  response: Response,
  topics: readonly (TopicImage | Topic)[],
  describe: (topic: TopicImage) => Topic
): Steps<Response> {
  const described: Topic[] = []
  let elements = 0
  for (const topic of topics) {
    described.push(isImage(topic) ? describe(topic) : topic)
    elements += isImage(topic) ? topic.partitions.size : 1
    if (elements < SLICE_ITEMS) continue
    elements = 0
    yield
  }
  response.topics = described
  return response
}

function isImage(topic: TopicImage | Topic): topic is TopicImage {
  return 'id' in topic
}
