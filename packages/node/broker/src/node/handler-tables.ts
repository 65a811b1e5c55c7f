// The APIs of each kind of listener. An API that is not in the table is not advertised, and a request for it closes the
// connection.

import type { BrokerContext } from '../context/broker-context.ts'
import type { NodeContext } from '../context/node-context.ts'
import { produceHandler } from '../handlers/00-produce.ts'
import { fetchHandler } from '../handlers/01-fetch.ts'
import { fetchMetadataLogHandler } from '../handlers/01-fetch-metadata-log.ts'
import { listOffsetsHandler } from '../handlers/02-list-offsets.ts'
import { metadataHandler } from '../handlers/03-metadata.ts'
import { offsetCommitHandler } from '../handlers/08-offset-commit.ts'
import { offsetFetchHandler } from '../handlers/09-offset-fetch.ts'
import { findCoordinatorHandler } from '../handlers/10-find-coordinator.ts'
import { joinGroupHandler } from '../handlers/11-join-group.ts'
import { heartbeatHandler } from '../handlers/12-heartbeat.ts'
import { leaveGroupHandler } from '../handlers/13-leave-group.ts'
import { syncGroupHandler } from '../handlers/14-sync-group.ts'
import { describeGroupsHandler } from '../handlers/15-describe-groups.ts'
import { listGroupsHandler } from '../handlers/16-list-groups.ts'
import { saslHandshakeHandler } from '../handlers/17-sasl-handshake.ts'
import { apiVersionsHandler } from '../handlers/18-api-versions.ts'
import { createTopicsHandler } from '../handlers/19-create-topics.ts'
import { deleteTopicsHandler } from '../handlers/20-delete-topics.ts'
import { deleteRecordsHandler } from '../handlers/21-delete-records.ts'
import { initProducerIdHandler } from '../handlers/22-init-producer-id.ts'
import { offsetForLeaderEpochHandler } from '../handlers/23-offset-for-leader-epoch.ts'
import { addPartitionsToTxnHandler } from '../handlers/24-add-partitions-to-txn.ts'
import { addOffsetsToTxnHandler } from '../handlers/25-add-offsets-to-txn.ts'
import { endTxnHandler } from '../handlers/26-end-txn.ts'
import { writeTxnMarkersHandler } from '../handlers/27-write-txn-markers.ts'
import { txnOffsetCommitHandler } from '../handlers/28-txn-offset-commit.ts'
import { describeAclsHandler } from '../handlers/29-describe-acls.ts'
import { createAclsHandler } from '../handlers/30-create-acls.ts'
import { deleteAclsHandler } from '../handlers/31-delete-acls.ts'
import { describeConfigsHandler } from '../handlers/32-describe-configs.ts'
import { alterConfigsHandler } from '../handlers/33-alter-configs.ts'
import { alterReplicaLogDirsHandler } from '../handlers/34-alter-replica-log-dirs.ts'
import { describeLogDirsHandler } from '../handlers/35-describe-log-dirs.ts'
import { saslAuthenticateHandler } from '../handlers/36-sasl-authenticate.ts'
import { createPartitionsHandler } from '../handlers/37-create-partitions.ts'
import { createDelegationTokenHandler } from '../handlers/38-create-delegation-token.ts'
import { renewDelegationTokenHandler } from '../handlers/39-renew-delegation-token.ts'
import { expireDelegationTokenHandler } from '../handlers/40-expire-delegation-token.ts'
import { describeDelegationTokenHandler } from '../handlers/41-describe-delegation-token.ts'
import { deleteGroupsHandler } from '../handlers/42-delete-groups.ts'
import { electLeadersHandler } from '../handlers/43-elect-leaders.ts'
import { incrementalAlterConfigsHandler } from '../handlers/44-incremental-alter-configs.ts'
import { alterPartitionReassignmentsHandler } from '../handlers/45-alter-partition-reassignments.ts'
import { listPartitionReassignmentsHandler } from '../handlers/46-list-partition-reassignments.ts'
import { offsetDeleteHandler } from '../handlers/47-offset-delete.ts'
import { describeClientQuotasHandler } from '../handlers/48-describe-client-quotas.ts'
import { alterClientQuotasHandler } from '../handlers/49-alter-client-quotas.ts'
import { describeUserScramCredentialsHandler } from '../handlers/50-describe-user-scram-credentials.ts'
import { alterUserScramCredentialsHandler } from '../handlers/51-alter-user-scram-credentials.ts'
import { voteHandler } from '../handlers/52-vote.ts'
import { beginQuorumEpochHandler } from '../handlers/53-begin-quorum-epoch.ts'
import { endQuorumEpochHandler } from '../handlers/54-end-quorum-epoch.ts'
import { describeOwnQuorumHandler, describeQuorumHandler } from '../handlers/55-describe-quorum.ts'
import { alterPartitionHandler } from '../handlers/56-alter-partition.ts'
import { updateFeaturesHandler } from '../handlers/57-update-features.ts'
import { envelopeHandler } from '../handlers/58-envelope.ts'
import { fetchSnapshotHandler } from '../handlers/59-fetch-snapshot.ts'
import { describeClusterHandler, describeControllersHandler } from '../handlers/60-describe-cluster.ts'
import { describeProducersHandler } from '../handlers/61-describe-producers.ts'
import { brokerRegistrationHandler } from '../handlers/62-broker-registration.ts'
import { brokerHeartbeatHandler } from '../handlers/63-broker-heartbeat.ts'
import { unregisterBrokerHandler } from '../handlers/64-unregister-broker.ts'
import { describeTransactionsHandler } from '../handlers/65-describe-transactions.ts'
import { listTransactionsHandler } from '../handlers/66-list-transactions.ts'
import { allocateProducerIdsHandler } from '../handlers/67-allocate-producer-ids.ts'
import { consumerGroupHeartbeatHandler } from '../handlers/68-consumer-group-heartbeat.ts'
import { consumerGroupDescribeHandler } from '../handlers/69-consumer-group-describe.ts'
import { controllerRegistrationHandler } from '../handlers/70-controller-registration.ts'
import { getTelemetrySubscriptionsHandler } from '../handlers/71-get-telemetry-subscriptions.ts'
import { pushTelemetryHandler } from '../handlers/72-push-telemetry.ts'
import { assignReplicasToDirsHandler } from '../handlers/73-assign-replicas-to-dirs.ts'
import { listConfigResourcesHandler } from '../handlers/74-list-config-resources.ts'
import { describeTopicPartitionsHandler } from '../handlers/75-describe-topic-partitions.ts'
import { shareGroupHeartbeatHandler } from '../handlers/76-share-group-heartbeat.ts'
import { shareGroupDescribeHandler } from '../handlers/77-share-group-describe.ts'
import { shareFetchHandler } from '../handlers/78-share-fetch.ts'
import { shareAcknowledgeHandler } from '../handlers/79-share-acknowledge.ts'
import { addOwnRaftVoterHandler, addRaftVoterHandler } from '../handlers/80-add-raft-voter.ts'
import { removeOwnRaftVoterHandler, removeRaftVoterHandler } from '../handlers/81-remove-raft-voter.ts'
import { updateRaftVoterHandler } from '../handlers/82-update-raft-voter.ts'
import { initializeShareGroupStateHandler } from '../handlers/83-initialize-share-group-state.ts'
import { readShareGroupStateHandler } from '../handlers/84-read-share-group-state.ts'
import { writeShareGroupStateHandler } from '../handlers/85-write-share-group-state.ts'
import { deleteShareGroupStateHandler } from '../handlers/86-delete-share-group-state.ts'
import { readShareGroupStateSummaryHandler } from '../handlers/87-read-share-group-state-summary.ts'
import { streamsGroupHeartbeatHandler } from '../handlers/88-streams-group-heartbeat.ts'
import { streamsGroupDescribeHandler } from '../handlers/89-streams-group-describe.ts'
import { describeShareGroupOffsetsHandler } from '../handlers/90-describe-share-group-offsets.ts'
import { alterShareGroupOffsetsHandler } from '../handlers/91-alter-share-group-offsets.ts'
import { deleteShareGroupOffsetsHandler } from '../handlers/92-delete-share-group-offsets.ts'
import { topologyDescriptionUpdateHandler } from '../handlers/93-streams-group-topology-description-update.ts'
import { unregisterControllerHandler } from '../handlers/94-unregister-controller.ts'
import { type Handler, type HandlerTable, handlerTable } from '../request/handler.ts'

/** APIs of consumer, share and streams groups, and of the state of share groups. */
const newGroupHandlers: readonly Handler<BrokerContext>[] = [
  consumerGroupHeartbeatHandler,
  consumerGroupDescribeHandler,
  shareGroupHeartbeatHandler,
  shareGroupDescribeHandler,
  streamsGroupHeartbeatHandler,
  streamsGroupDescribeHandler,
  topologyDescriptionUpdateHandler,
  shareFetchHandler,
  shareAcknowledgeHandler,
  initializeShareGroupStateHandler,
  readShareGroupStateHandler,
  writeShareGroupStateHandler,
  deleteShareGroupStateHandler,
  readShareGroupStateSummaryHandler,
  describeShareGroupOffsetsHandler,
  alterShareGroupOffsetsHandler,
  deleteShareGroupOffsetsHandler
]

/** APIs for users and permissions, which the controller decides on both kinds of listeners. */
const securityHandlers = [
  describeAclsHandler,
  createAclsHandler,
  deleteAclsHandler,
  alterClientQuotasHandler,
  describeUserScramCredentialsHandler,
  alterUserScramCredentialsHandler,
  createDelegationTokenHandler,
  renewDelegationTokenHandler,
  expireDelegationTokenHandler,
  describeDelegationTokenHandler
]

export function brokerHandlers(): HandlerTable<BrokerContext> {
  return createHandlerTable<BrokerContext>([
    saslHandshakeHandler,
    saslAuthenticateHandler,
    produceHandler,
    fetchHandler,
    listOffsetsHandler,
    metadataHandler,
    offsetCommitHandler,
    offsetFetchHandler,
    findCoordinatorHandler,
    joinGroupHandler,
    heartbeatHandler,
    leaveGroupHandler,
    syncGroupHandler,
    describeGroupsHandler,
    listGroupsHandler,
    deleteRecordsHandler,
    initProducerIdHandler,
    offsetForLeaderEpochHandler,
    addPartitionsToTxnHandler,
    addOffsetsToTxnHandler,
    endTxnHandler,
    writeTxnMarkersHandler,
    txnOffsetCommitHandler,
    deleteGroupsHandler,
    offsetDeleteHandler,
    describeClusterHandler,
    describeProducersHandler,
    describeTransactionsHandler,
    listTransactionsHandler,
    describeTopicPartitionsHandler,
    createTopicsHandler,
    deleteTopicsHandler,
    describeConfigsHandler,
    alterConfigsHandler,
    alterReplicaLogDirsHandler,
    describeLogDirsHandler,
    createPartitionsHandler,
    electLeadersHandler,
    incrementalAlterConfigsHandler,
    alterPartitionReassignmentsHandler,
    listPartitionReassignmentsHandler,
    describeQuorumHandler,
    addRaftVoterHandler,
    removeRaftVoterHandler,
    updateFeaturesHandler,
    unregisterBrokerHandler,
    unregisterControllerHandler,
    ...securityHandlers,
    describeClientQuotasHandler,
    ...newGroupHandlers,
    getTelemetrySubscriptionsHandler,
    pushTelemetryHandler,
    listConfigResourcesHandler
  ])
}

export function controllerHandlers(): HandlerTable<NodeContext> {
  const handlers = [
    saslHandshakeHandler,
    saslAuthenticateHandler,
    fetchMetadataLogHandler,
    voteHandler,
    beginQuorumEpochHandler,
    endQuorumEpochHandler,
    fetchSnapshotHandler,
    describeControllersHandler,
    brokerRegistrationHandler,
    brokerHeartbeatHandler,
    controllerRegistrationHandler,
    alterPartitionHandler,
    allocateProducerIdsHandler,
    assignReplicasToDirsHandler,
    createTopicsHandler,
    deleteTopicsHandler,
    createPartitionsHandler,
    describeConfigsHandler,
    alterConfigsHandler,
    incrementalAlterConfigsHandler,
    electLeadersHandler,
    alterPartitionReassignmentsHandler,
    listPartitionReassignmentsHandler,
    describeOwnQuorumHandler,
    addOwnRaftVoterHandler,
    removeOwnRaftVoterHandler,
    updateRaftVoterHandler,
    updateFeaturesHandler,
    unregisterBrokerHandler,
    unregisterControllerHandler,
    ...securityHandlers
  ]
  return createHandlerTable(handlers, [envelopeHandler])
}

/** `aware` are the handlers that need the table itself. */
function createHandlerTable<B extends NodeContext>(
  handlers: readonly Handler<B>[],
  aware: readonly ((table: () => HandlerTable<B>) => Handler<B>)[] = []
): HandlerTable<B> {
  let table: HandlerTable<B> = new Map()
  const all = [...handlers, ...[apiVersionsHandler, ...aware].map((make) => make(() => table))]
  table = handlerTable(all.sort((a, b) => a.api.key - b.api.key))
  return table
}
