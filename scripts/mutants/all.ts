import { awsMutants } from './by-package/aws.ts'
import { backupMutants } from './by-package/backup.ts'
import { baseMutants } from './by-package/base.ts'
import { brokerMutants } from './by-package/broker.ts'
import { brokerAccessMutants } from './by-package/broker-access.ts'
import { brokerDeliveryMutants } from './by-package/broker-delivery.ts'
import { brokerFetchMutants } from './by-package/broker-fetch.ts'
import { brokerHandlersMutants } from './by-package/broker-handlers.ts'
import { brokerLifecycleMutants } from './by-package/broker-lifecycle.ts'
import { brokerRemoteMutants } from './by-package/broker-remote.ts'
import { brokerReplicaMutants } from './by-package/broker-replica.ts'
import { brokerShareMutants } from './by-package/broker-share.ts'
import { cliMutants } from './by-package/cli.ts'
import { clientMutants } from './by-package/client.ts'
import { clientConsumerMutants } from './by-package/client-consumer.ts'
import { clientFailuresMutants } from './by-package/client-failures.ts'
import { clientShareMutants } from './by-package/client-share.ts'
import { configMutants } from './by-package/config.ts'
import { connectMutants } from './by-package/connect.ts'
import { connectPostgresMutants } from './by-package/connect-postgres.ts'
import { connectorsMutants } from './by-package/connectors.ts'
import { consoleMutants } from './by-package/console.ts'
import { coordinatorMutants } from './by-package/coordinator.ts'
import { embeddedMutants } from './by-package/embedded.ts'
import { icebergMutants } from './by-package/iceberg.ts'
import { kafkajsMutants } from './by-package/kafkajs.ts'
import { metadataMutants } from './by-package/metadata.ts'
import { mirrorMutants } from './by-package/mirror.ts'
import { odradekMutants } from './by-package/odradek.ts'
import { operationsMutants } from './by-package/operations.ts'
import { outboxMutants } from './by-package/outbox.ts'
import { protocolMutants } from './by-package/protocol.ts'
import { queueMutants } from './by-package/queue.ts'
import { raftMutants } from './by-package/raft.ts'
import { registryServerMutants } from './by-package/registry-server.ts'
import { restServerMutants } from './by-package/rest-server.ts'
import { schemaRegistryMutants } from './by-package/schema-registry.ts'
import { securityMutants } from './by-package/security.ts'
import { serverMutants } from './by-package/server.ts'
import { storageMutants } from './by-package/storage.ts'
import { storageDamageMutants } from './by-package/storage-damage.ts'
import { storageJournalMutants } from './by-package/storage-journal.ts'
import { storageLogMutants } from './by-package/storage-log.ts'
import { storageManagerMutants } from './by-package/storage-manager.ts'
import { streamsMutants } from './by-package/streams.ts'
import { streamsEventTimeMutants } from './by-package/streams-event-time.ts'
import { streamsJoinMutants } from './by-package/streams-join.ts'
import { streamsRetentionMutants } from './by-package/streams-retention.ts'
import { streamsThreadMutants } from './by-package/streams-thread.ts'
import { transportMutants } from './by-package/transport.ts'
import { worldMutants } from './by-package/world.ts'
import type { Mutant } from './mutant.ts'

export const allMutants: readonly Mutant[] = [
  ...awsMutants,
  ...backupMutants,
  ...baseMutants,
  ...brokerAccessMutants,
  ...brokerDeliveryMutants,
  ...brokerFetchMutants,
  ...brokerHandlersMutants,
  ...brokerLifecycleMutants,
  ...brokerRemoteMutants,
  ...brokerReplicaMutants,
  ...brokerShareMutants,
  ...brokerMutants,
  ...cliMutants,
  ...clientConsumerMutants,
  ...clientFailuresMutants,
  ...clientShareMutants,
  ...clientMutants,
  ...configMutants,
  ...connectMutants,
  ...connectorsMutants,
  ...consoleMutants,
  ...coordinatorMutants,
  ...embeddedMutants,
  ...icebergMutants,
  ...kafkajsMutants,
  ...metadataMutants,
  ...mirrorMutants,
  ...odradekMutants,
  ...operationsMutants,
  ...outboxMutants,
  ...connectPostgresMutants,
  ...protocolMutants,
  ...queueMutants,
  ...raftMutants,
  ...registryServerMutants,
  ...restServerMutants,
  ...schemaRegistryMutants,
  ...securityMutants,
  ...serverMutants,
  ...storageDamageMutants,
  ...storageJournalMutants,
  ...storageLogMutants,
  ...storageManagerMutants,
  ...storageMutants,
  ...streamsEventTimeMutants,
  ...streamsJoinMutants,
  ...streamsRetentionMutants,
  ...streamsThreadMutants,
  ...streamsMutants,
  ...transportMutants,
  ...worldMutants
]
