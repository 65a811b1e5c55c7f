// This broker's part in transactions: it coordinates those in its partitions of `__transaction_state`, and ensures that
// the partitions that it leads only accept records of a known transaction.

import type { GroupCoordinator } from '@odradek/coordinator'
import { TransactionCoordinator } from '@odradek/coordinator'
import { firstId, imageGeneration } from '@odradek/metadata'
import { BrokerPeers } from '../cluster/broker-peers.ts'
import type { ClusterView } from '../cluster/cluster-view.ts'
import { coordinatorPartitionCount } from '../cluster/coordinator-partitions.ts'
import { TRANSACTION_STATE_TOPIC } from '../cluster/internal-topics.ts'
import { nodeClientId } from '../cluster/node-client-id.ts'
import { ReplicatedLog } from '../groups/replicated-log.ts'
import type { ProducerIds } from '../produce/producer-ids.ts'
import type { ReplicaManager } from '../replica/replica-manager.ts'
import { MarkerSender } from './marker-sender.ts'
import { transactionConfigFrom } from './transaction-config.ts'
import { TransactionVerification } from './verification.ts'
import { writeMarker } from './write-marker.ts'

interface TransactionsOptions {
  readonly mayBeReplaced?: () => boolean
  readonly cluster: ClusterView
  readonly replicas: ReplicaManager
  readonly groups: GroupCoordinator
  readonly producerIds: ProducerIds
}

const TRANSACTION_VERSION = 'transaction.version'

export class Transactions {
  readonly coordinator: TransactionCoordinator
  readonly verification: TransactionVerification
  readonly markers: MarkerSender
  readonly #peers: BrokerPeers
  /** A verification can wait for the markers of the transaction before, so they must not share a connection. */
  readonly #markerPeers: BrokerPeers

  constructor({ cluster, replicas, groups, producerIds, mayBeReplaced }: TransactionsOptions) {
    const { world, config } = cluster
    this.#peers = new BrokerPeers(cluster, nodeClientId(cluster.nodeId, 'transactions'))
    this.#markerPeers = new BrokerPeers(cluster, nodeClientId(cluster.nodeId, 'markers'))
    this.markers = new MarkerSender(cluster, this.#markerPeers, (marker, topic, partition) =>
      writeMarker({ world, image: cluster.image, replicas, groups, transactions: this }, marker, topic, partition)
    )

    this.coordinator = new TransactionCoordinator({
      world,
      config: transactionConfigFrom(config),
      log: new ReplicatedLog({ world, replicas, topic: TRANSACTION_STATE_TOPIC }),
      partitions: coordinatorPartitionCount(cluster, TRANSACTION_STATE_TOPIC, () =>
        config.get('transaction.state.log.num.partitions')
      ),
      nextProducerId: () => producerIds.next(),
      producerIdMin: () => firstId(imageGeneration(cluster.image)),
      transactionVersion: () => cluster.image.featureLevels.get(TRANSACTION_VERSION) ?? 0,
      markers: this.markers,
      mayBeReplaced
    })

    this.verification = new TransactionVerification(cluster, this.#peers, this.coordinator)
  }

  close(): void {
    this.coordinator.close()
    this.#peers.close()
    this.#markerPeers.close()
  }
}
