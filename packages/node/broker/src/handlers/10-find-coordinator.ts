// FindCoordinator: returns the coordinator of a group, a transactional id or a share partition. Its internal topic is
// created on demand.

import { isUuid } from '@odradek/base'
import {
  CoordinatorType,
  ErrorCode,
  errorByCode,
  FindCoordinatorRequest,
  FindCoordinatorResponse,
  type Input
} from '@odradek/protocol'
import { CLUSTER_NAME } from '@odradek/security'
import { CLUSTER, CLUSTER_ACTION, DESCRIBE, forEachItem, GROUP, TRANSACTIONAL_ID, whole } from '../access/access.ts'
import type { Gate } from '../access/gate.ts'
import { advertisedEndpoint } from '../cluster/endpoints.ts'
import { GROUP_METADATA_TOPIC, SHARE_STATE_TOPIC, TRANSACTION_STATE_TOPIC } from '../cluster/internal-topics.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { unlessMetadataHangs } from '../lifecycle/stale-metadata.ts'
import { defineHandler, type RequestContext } from '../request/handler.ts'

type FindCoordinatorResponseCoordinator = FindCoordinatorResponse['coordinators'][number]

type Coordinator = Input<FindCoordinatorResponseCoordinator> & { errorCode: number }

const BATCHED_VERSION = 4
const SHARE_VERSION = 6

export const findCoordinatorHandler = defineHandler<BrokerContext, FindCoordinatorRequest, FindCoordinatorResponse>(
  FindCoordinatorRequest,
  FindCoordinatorResponse,
  unlessMetadataHangs<BrokerContext, FindCoordinatorRequest, FindCoordinatorResponse>(handleFindCoordinator),
  {
    access: (request, asked) =>
      asked.context.apiVersion >= BATCHED_VERSION
        ? forEachItem<BrokerContext, FindCoordinatorRequest, Input<FindCoordinatorResponse>, 'coordinatorKeys'>(
            'coordinatorKeys',
            (key, { gate }) => authorizeKey(gate, request.keyType, key)
          )(request, asked)
        : whole<BrokerContext, FindCoordinatorRequest, Input<FindCoordinatorResponse>>(({ keyType, key }, { gate }) =>
            authorizeKey(gate, keyType, key)
          )(request, asked),
    failure: (request, errorCode, context) =>
      respond(
        context,
        coordinatorKeys(request, context).map((key) => failed(key, errorCode))
      )
  }
)

function authorizeKey(gate: Gate, keyType: number, key: string): number {
  switch (keyType) {
    case CoordinatorType.GROUP:
      return gate.codeFor(DESCRIBE, GROUP, key)
    case CoordinatorType.TRANSACTION:
      return gate.codeFor(DESCRIBE, TRANSACTIONAL_ID, key)
    case CoordinatorType.SHARE:
      return gate.codeFor(CLUSTER_ACTION, CLUSTER, CLUSTER_NAME)
    default:
      return ErrorCode.NONE
  }
}

async function handleFindCoordinator(
  broker: BrokerContext,
  request: FindCoordinatorRequest,
  context: RequestContext
): Promise<Input<FindCoordinatorResponse>> {
  const found: Coordinator[] = []
  for (const key of coordinatorKeys(request, context)) found.push(await find(broker, request.keyType, key, context))
  return respond(context, found)
}

function coordinatorKeys(request: FindCoordinatorRequest, context: RequestContext): readonly string[] {
  return context.apiVersion >= BATCHED_VERSION ? request.coordinatorKeys : [request.key]
}

async function find(
  broker: BrokerContext,
  keyType: number,
  key: string,
  context: RequestContext
): Promise<Coordinator> {
  switch (keyType) {
    case CoordinatorType.GROUP:
      return findLeader(broker, { key, topic: GROUP_METADATA_TOPIC, context }, broker.groups)
    case CoordinatorType.TRANSACTION:
      return findLeader(broker, { key, topic: TRANSACTION_STATE_TOPIC, context }, broker.transactions.coordinator)
    case CoordinatorType.SHARE:
      if (context.apiVersion < SHARE_VERSION || !isShareKey(key)) return failed(key, ErrorCode.INVALID_REQUEST)
      return findLeader(broker, { key, topic: SHARE_STATE_TOPIC, context }, broker.sharing.coordinator)
    default:
      return { ...failed(key, ErrorCode.INVALID_REQUEST), errorMessage: errorByCode(ErrorCode.INVALID_REQUEST).message }
  }
}

async function findLeader(
  broker: BrokerContext,
  { key, topic, context }: { key: string; topic: string; context: RequestContext },
  coordinator: { partitionFor(key: string): number }
): Promise<Coordinator> {
  if (broker.image.topic(topic) === undefined) {
    const errors = broker.topicCreation.create([topic])
    await context.withoutPermit(errors)
    if ((await errors).size > 0) return failed(key, ErrorCode.COORDINATOR_NOT_AVAILABLE)
  }
  const partition = broker.image.partition(topic, coordinator.partitionFor(key))
  const leader = partition === undefined ? undefined : broker.image.brokers.get(partition.leader)
  const endpoint = leader === undefined || leader.fenced ? undefined : advertisedEndpoint(broker, leader, context)
  if (endpoint === undefined) return failed(key, ErrorCode.COORDINATOR_NOT_AVAILABLE)
  const { nodeId, host, port } = endpoint
  return { key, nodeId, host, port, errorCode: ErrorCode.NONE, errorMessage: '' }
}

/** The key of a share group's partition consists of group, topic id and partition. */
function isShareKey(key: string): boolean {
  const match = /^(.+):([^:]+):(\d{1,9})$/.exec(key)
  return match !== null && isUuid(match[2])
}

function failed(key: string, errorCode: number): Coordinator {
  return { key, nodeId: -1, host: '', port: -1, errorCode, errorMessage: '' }
}

function respond(context: RequestContext, coordinators: readonly Coordinator[]): Input<FindCoordinatorResponse> {
  if (context.apiVersion >= BATCHED_VERSION) return { coordinators }
  const [{ errorCode, nodeId, host, port, errorMessage: ownMessage }] = coordinators
  // in these versions success has a message too ("NONE")
  const errorMessage = errorCode === ErrorCode.NONE ? 'NONE' : ownMessage || errorByCode(errorCode).message
  return { errorCode, errorMessage, nodeId, host, port }
}
