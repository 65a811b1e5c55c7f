// StreamsGroupHeartbeat (KIP-1071), where the cluster has streams.version 1 or later. It also creates the internal
// topics of the application.
import { resolveGroupConfig } from '@odradek/config'
import type { StreamsHeartbeat } from '@odradek/coordinator'
import { CONFIG_RESOURCE_GROUP, topicNameProblem } from '@odradek/metadata'
import {
  ErrorCode,
  type Input,
  readReconnectTimeout,
  StreamsGroupHeartbeatRequest,
  StreamsGroupHeartbeatResponse
} from '@odradek/protocol'
import { CLUSTER_NAME } from '@odradek/security'
import { CLUSTER, CREATE, describesTopics, GROUP, inOrder, needs, READ, TOPIC } from '../access/access.ts'
import { createGate } from '../access/gate.ts'
import { isInternalTopic } from '../cluster/internal-topics.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { groupContext } from '../groups/group-context.ts'
import { defineHandler, type RequestContext } from '../request/handler.ts'

type Request = StreamsGroupHeartbeatRequest
type Response = Input<StreamsGroupHeartbeatResponse>

const LEAVE_EPOCH = -1
const MISSING_INTERNAL_TOPICS = 3
const TASK_OFFSETS_VERSION = 1
const REPORTED_NAMES_MAX = 3

export const streamsGroupHeartbeatHandler = defineHandler<BrokerContext, Request, StreamsGroupHeartbeatResponse>(
  StreamsGroupHeartbeatRequest,
  StreamsGroupHeartbeatResponse,
  handleStreamsGroupHeartbeat,
  {
    access: inOrder(
      needs(READ, GROUP, ({ groupId }) => groupId),
      describesTopics(topologyTopics)
    )
  }
)

function handleStreamsGroupHeartbeat(
  broker: BrokerContext,
  request: Request,
  context: RequestContext
): Response | Promise<Response> {
  if (!hasStreamsGroups(broker)) {
    const errorMessage =
      'Streams groups need streams.version 1 (kafka-features) and streams in group.coordinator.rebalance.protocols.'
    return { errorCode: ErrorCode.UNSUPPORTED_VERSION, errorMessage }
  }
  const errorMessage = topicProblem(request)
  if (errorMessage !== undefined) return { errorCode: ErrorCode.STREAMS_INVALID_TOPOLOGY, errorMessage }
  const response = broker.groups.streamsGroupHeartbeat(groupContext(context), request)
  const respond = (result: StreamsHeartbeat): Response => {
    if (result.response.errorCode === ErrorCode.NONE) watchMember(broker, request, context)
    const hasSettings = context.apiVersion >= TASK_OFFSETS_VERSION && result.response.errorCode === ErrorCode.NONE
    return { ...withTopics(broker, result, context), ...(hasSettings && taskOffsetSettings(broker, request.groupId)) }
  }
  return response instanceof Promise ? response.then(respond) : respond(response)
}

/** A static member, or a group with its own session timeout, keeps its wait. */
function watchMember(broker: BrokerContext, request: Request, context: RequestContext): void {
  const { groupId, memberId, memberEpoch, instanceId } = request
  const reconnectTimeoutMs = readReconnectTimeout(request)
  if (reconnectTimeoutMs === undefined) return

  const hasOwnTimeout = broker.image.configs(CONFIG_RESOURCE_GROUP, groupId).has('streams.session.timeout.ms')
  const isWatched = memberEpoch >= 0 && instanceId === null && !hasOwnTimeout
  const client = groupContext(context)
  const leave = { groupId, memberId, memberEpoch: LEAVE_EPOCH }
  const remove = () => broker.groups.streamsGroupHeartbeat(client, StreamsGroupHeartbeatRequest.create(leave))
  broker.lostMembers.onHeartbeat(request, context, isWatched ? { reconnectTimeoutMs, remove } : undefined)
}

function taskOffsetSettings({ image, config }: BrokerContext, groupId: string): Response {
  const own = image.configs(CONFIG_RESOURCE_GROUP, groupId)
  return {
    taskOffsetIntervalMs: resolveGroupConfig(config, own, 'streams.task.offset.interval.ms'),
    acceptableRecoveryLagOffsets: resolveGroupConfig(config, own, 'streams.acceptable.recovery.lag')
  }
}

export function hasStreamsGroups({ image, config }: Pick<BrokerContext, 'image' | 'config'>): boolean {
  return (
    (image.featureLevels.get('streams.version') ?? 0) > 0 &&
    config.get('group.coordinator.rebalance.protocols').includes('streams')
  )
}

/** All topics in the application's topology. */
function topologyTopics({ topology }: Request): string[] {
  return (topology?.subtopologies ?? []).flatMap(
    ({ sourceTopics, repartitionSinkTopics, repartitionSourceTopics, stateChangelogTopics }) => [
      ...sourceTopics,
      ...repartitionSinkTopics,
      ...[...repartitionSourceTopics, ...stateChangelogTopics].map(({ name }) => name)
    ]
  )
}

/**
 * An application reads and writes its own topics only: names that no topic can have, or that the brokers use
 * themselves, are refused.
 */
function topicProblem(request: Request): string | undefined {
  for (const name of topologyTopics(request)) {
    if (isInternalTopic(name)) return `A topology cannot use ${name}, which belongs to the brokers.`
    if (topicNameProblem(name) !== undefined) return `${JSON.stringify(name)} is not a valid topic name.`
  }
  return undefined
}

function withTopics(
  broker: BrokerContext,
  { response, newTopics }: StreamsHeartbeat,
  context: RequestContext
): Response {
  if (newTopics.length === 0) return response
  const problem =
    creationProblem(broker, newTopics, context) ??
    broker.streamsTopics.begin(newTopics, 2 * response.heartbeatIntervalMs, context)
  if (problem === undefined) return response
  const status = response.status?.map((each) =>
    each.statusCode === MISSING_INTERNAL_TOPICS
      ? { ...each, statusDetail: `${each.statusDetail}; they cannot be created: ${problem}` }
      : each
  )
  return { ...response, status }
}

/** Creates internal topics with the identity of the member that needs them. */
function creationProblem(
  broker: BrokerContext,
  topics: StreamsHeartbeat['newTopics'],
  context: RequestContext
): string | undefined {
  const gate = createGate(broker, context)
  if (gate === undefined || gate.shows(CREATE, CLUSTER, CLUSTER_NAME)) return undefined
  const refused = topics.flatMap(({ name = '' }) => (gate.shows(CREATE, TOPIC, name) ? [] : [name]))
  return refused.length === 0
    ? undefined
    : `the client is not authorized to create ${refused.slice(0, REPORTED_NAMES_MAX).join(', ')}`
}
