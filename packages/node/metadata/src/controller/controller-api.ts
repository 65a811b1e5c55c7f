// The requests that the controller serves, each with its handler and with the response that refuses the whole request.

import type * as protocol from '@odradek/protocol'
import {
  AllocateProducerIdsResponse,
  AlterPartitionResponse,
  AssignReplicasToDirsResponse,
  BrokerHeartbeatResponse,
  BrokerRegistrationResponse,
  ControllerRegistrationResponse,
  ListPartitionReassignmentsResponse,
  UnregisterBrokerResponse,
  UnregisterControllerResponse
} from '@odradek/protocol'
import { createAcls, deleteAcls, refusedCreations, refusedDeletionsOfAcls } from './acls.ts'
import type { ApiError } from './api-error.ts'
import { alterClientQuotas, refusedQuotas } from './client-quotas.ts'
import { brokerHeartbeat, registerBroker, registerController, unregisterBroker } from './cluster-control.ts'
import { alterConfigs, incrementalAlterConfigs } from './configs.ts'
import { type ControllerOutcome, type ControllerResult, type ControllerState, isRefused } from './controller-state.ts'
import {
  createDelegationToken,
  expireDelegationToken,
  refusedRenewal,
  refusedToken,
  renewDelegationToken,
  type Signed
} from './delegation-tokens.ts'
import { electLeaders, refusedElections } from './elections.ts'
import { refusedFeatures, updateFeatures } from './feature-control.ts'
import { alterPartition, assignReplicasToDirs } from './isr.ts'
import { allocateProducerIds } from './producer-ids.ts'
import { alterPartitionReassignments, listPartitionReassignments, refusedReassignments } from './reassignments.ts'
import { alterScramUsers, refusedScramUsers } from './scram-users.ts'
import {
  createPartitions,
  createTopics,
  deleteTopics,
  refusedDeletions,
  refusedPartitions,
  refusedTopics
} from './topics.ts'
import { unregisterController } from './unregister-controller.ts'

interface Call<Request, Response> {
  readonly request: Request
  readonly response: Response
}

export interface ControllerCalls {
  readonly registerBroker: Call<protocol.BrokerRegistrationRequest, protocol.BrokerRegistrationResponse>
  readonly unregisterBroker: Call<protocol.UnregisterBrokerRequest, protocol.UnregisterBrokerResponse>
  readonly brokerHeartbeat: Call<protocol.BrokerHeartbeatRequest, protocol.BrokerHeartbeatResponse>
  readonly registerController: Call<protocol.ControllerRegistrationRequest, protocol.ControllerRegistrationResponse>
  readonly unregisterController: Call<protocol.UnregisterControllerRequest, protocol.UnregisterControllerResponse>
  readonly createTopics: Call<protocol.CreateTopicsRequest, protocol.CreateTopicsResponse>
  readonly deleteTopics: Call<protocol.DeleteTopicsRequest, protocol.DeleteTopicsResponse>
  readonly createPartitions: Call<protocol.CreatePartitionsRequest, protocol.CreatePartitionsResponse>
  readonly incrementalAlterConfigs: Call<
    protocol.IncrementalAlterConfigsRequest,
    protocol.IncrementalAlterConfigsResponse
  >
  readonly alterConfigs: Call<protocol.AlterConfigsRequest, protocol.AlterConfigsResponse>
  readonly alterPartition: Call<protocol.AlterPartitionRequest, protocol.AlterPartitionResponse>
  readonly assignReplicasToDirs: Call<protocol.AssignReplicasToDirsRequest, protocol.AssignReplicasToDirsResponse>
  readonly electLeaders: Call<protocol.ElectLeadersRequest, protocol.ElectLeadersResponse>
  readonly alterPartitionReassignments: Call<
    protocol.AlterPartitionReassignmentsRequest,
    protocol.AlterPartitionReassignmentsResponse
  >
  readonly listPartitionReassignments: Call<
    protocol.ListPartitionReassignmentsRequest,
    protocol.ListPartitionReassignmentsResponse
  >
  readonly updateFeatures: Call<protocol.UpdateFeaturesRequest, protocol.UpdateFeaturesResponse>
  readonly createAcls: Call<protocol.CreateAclsRequest, protocol.CreateAclsResponse>
  readonly deleteAcls: Call<protocol.DeleteAclsRequest, protocol.DeleteAclsResponse>
  readonly alterClientQuotas: Call<protocol.AlterClientQuotasRequest, protocol.AlterClientQuotasResponse>
  readonly alterUserScramCredentials: Call<
    protocol.AlterUserScramCredentialsRequest,
    protocol.AlterUserScramCredentialsResponse
  >
  readonly createDelegationToken: Call<
    Signed<protocol.CreateDelegationTokenRequest>,
    protocol.CreateDelegationTokenResponse
  >
  readonly renewDelegationToken: Call<
    Signed<protocol.RenewDelegationTokenRequest>,
    protocol.RenewDelegationTokenResponse
  >
  readonly expireDelegationToken: Call<
    Signed<protocol.ExpireDelegationTokenRequest>,
    protocol.ExpireDelegationTokenResponse
  >
  readonly allocateProducerIds: Call<protocol.AllocateProducerIdsRequest, protocol.AllocateProducerIdsResponse>
}

export type ControllerApi = keyof ControllerCalls
export type ControllerRequest<K extends ControllerApi> = ControllerCalls[K]['request']
export type ControllerResponse<K extends ControllerApi> = ControllerCalls[K]['response']

/**
 * The APIs whose timeout Apache Kafka checks. It does not start a request that arrives after its deadline, but finishes
 * any request that it has started.
 */
export const apisWithDeadline: ReadonlySet<ControllerApi> = new Set<ControllerApi>([
  'createTopics',
  'createPartitions',
  'deleteTopics',
  'electLeaders',
  'alterPartitionReassignments'
])

interface Handler<Request, Response> {
  handle(state: ControllerState, request: Request): ControllerOutcome<Response>
  refuse(request: Request, error: ApiError): Response
}

const code = ({ errorCode }: ApiError): { errorCode: number } => ({ errorCode })

const refusedConfigs = (
  request: { readonly resources: readonly { readonly resourceType: number; readonly resourceName: string }[] },
  error: ApiError
): protocol.IncrementalAlterConfigsResponse => ({
  throttleTimeMs: 0,
  responses: request.resources.map(({ resourceType, resourceName }) => ({ ...error, resourceType, resourceName }))
})

const handlers: { readonly [K in ControllerApi]: Handler<ControllerRequest<K>, ControllerResponse<K>> } = {
  registerBroker: { handle: registerBroker, refuse: (_, error) => BrokerRegistrationResponse.create(code(error)) },
  unregisterBroker: { handle: unregisterBroker, refuse: (_, error) => UnregisterBrokerResponse.create(error) },
  brokerHeartbeat: { handle: brokerHeartbeat, refuse: (_, error) => BrokerHeartbeatResponse.create(code(error)) },
  registerController: {
    handle: registerController,
    refuse: (_, error) => ControllerRegistrationResponse.create(error)
  },
  unregisterController: {
    handle: unregisterController,
    refuse: (_, error) => UnregisterControllerResponse.create(error)
  },
  createTopics: { handle: createTopics, refuse: refusedTopics },
  deleteTopics: { handle: deleteTopics, refuse: refusedDeletions },
  createPartitions: { handle: createPartitions, refuse: refusedPartitions },
  incrementalAlterConfigs: { handle: incrementalAlterConfigs, refuse: refusedConfigs },
  alterConfigs: { handle: alterConfigs, refuse: refusedConfigs },
  alterPartition: { handle: alterPartition, refuse: (_, error) => AlterPartitionResponse.create(code(error)) },
  assignReplicasToDirs: {
    handle: assignReplicasToDirs,
    refuse: (_, error) => AssignReplicasToDirsResponse.create(code(error))
  },
  electLeaders: { handle: electLeaders, refuse: refusedElections },
  alterPartitionReassignments: { handle: alterPartitionReassignments, refuse: refusedReassignments },
  listPartitionReassignments: {
    handle: listPartitionReassignments,
    refuse: (_, error) => ListPartitionReassignmentsResponse.create(error)
  },
  updateFeatures: { handle: updateFeatures, refuse: refusedFeatures },
  createAcls: { handle: createAcls, refuse: refusedCreations },
  deleteAcls: { handle: deleteAcls, refuse: refusedDeletionsOfAcls },
  alterClientQuotas: { handle: alterClientQuotas, refuse: refusedQuotas },
  alterUserScramCredentials: { handle: alterScramUsers, refuse: refusedScramUsers },
  createDelegationToken: { handle: createDelegationToken, refuse: refusedToken },
  renewDelegationToken: { handle: renewDelegationToken, refuse: refusedRenewal },
  expireDelegationToken: { handle: expireDelegationToken, refuse: refusedRenewal },
  allocateProducerIds: {
    handle: allocateProducerIds,
    refuse: (_, error) => AllocateProducerIdsResponse.create(code(error))
  }
}

/** The records that a request needs and its response; a refused request is a response without records. */
export function handleControllerRequest<K extends ControllerApi>(
  state: ControllerState,
  api: K,
  request: ControllerRequest<K>
): ControllerResult<ControllerResponse<K>> {
  const handler: Handler<ControllerRequest<K>, ControllerResponse<K>> = handlers[api]
  const outcome = handler.handle(state, request)
  return isRefused(outcome) ? { records: [], response: handler.refuse(request, outcome) } : outcome
}

/** The response to a failed request. */
export function refuseControllerRequest<K extends ControllerApi>(
  api: K,
  request: ControllerRequest<K>,
  error: ApiError
): ControllerResponse<K> {
  const handler: Handler<ControllerRequest<K>, ControllerResponse<K>> = handlers[api]
  return handler.refuse(request, error)
}
