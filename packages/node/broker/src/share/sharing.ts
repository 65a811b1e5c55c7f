// This broker's part in share groups: it coordinates the state in its partitions of `__share_group_state`, and delivers
// records of the partitions that it leads.

import { ShareCoordinator } from '@odradek/coordinator'
import { ErrorCode, ListOffsetsRequest, ListOffsetsResponse } from '@odradek/protocol'
import { BrokerPeers } from '../cluster/broker-peers.ts'
import type { ClusterView } from '../cluster/cluster-view.ts'
import { coordinatorPartitionCount } from '../cluster/coordinator-partitions.ts'
import { SHARE_STATE_TOPIC } from '../cluster/internal-topics.ts'
import { nodeClientId } from '../cluster/node-client-id.ts'
import type { TopicCreation } from '../cluster/topic-creation.ts'
import { ReplicatedLog } from '../groups/replicated-log.ts'
import type { ReplicaManager } from '../replica/replica-manager.ts'
import { DeadLetters } from './dead-letters.ts'
import { shareConfigFrom } from './share-config.ts'
import { SharePartitions } from './share-partitions.ts'
import { ShareStateClient } from './share-state-client.ts'

interface SharingOptions {
  readonly cluster: ClusterView
  readonly replicas: ReplicaManager
  readonly topicCreation: Pick<TopicCreation, 'create'>
}

const LATEST = -1

export class Sharing {
  readonly coordinator: ShareCoordinator
  /** The state of the groups, on this or another coordinator. */
  readonly state: ShareStateClient
  readonly partitions: SharePartitions
  readonly deadLetters: DeadLetters
  readonly #cluster: ClusterView
  readonly #replicas: ReplicaManager
  readonly #peers: BrokerPeers

  constructor({ cluster, replicas, topicCreation }: SharingOptions) {
    const { world, config } = cluster
    this.#cluster = cluster
    this.#replicas = replicas
    this.#peers = new BrokerPeers(cluster, nodeClientId(cluster.nodeId, 'share-groups'))
    this.coordinator = new ShareCoordinator({
      world,
      config: shareConfigFrom(config),
      log: new ReplicatedLog({ world, replicas, topic: SHARE_STATE_TOPIC }),
      partitions: coordinatorPartitionCount(cluster, SHARE_STATE_TOPIC, () =>
        config.get('share.coordinator.state.topic.num.partitions')
      ),
      image: () => cluster.image,
      deleteBefore: (partition, offset) => {
        const log = replicas.get(SHARE_STATE_TOPIC, partition)?.log
        if (log === undefined || offset <= log.logStartOffset) return
        // A power loss must not keep the deletion and lose the newer snapshots. The next round repeats a failed one.
        log.flush().then(
          () => log.isClosed || log.advanceLogStartOffset(offset),
          () => undefined
        )
      }
    })
    this.state = new ShareStateClient({ cluster, topicCreation, coordinator: this.coordinator, peers: this.#peers })
    this.deadLetters = new DeadLetters(cluster, this.#peers, topicCreation)
    this.partitions = new SharePartitions({ cluster, replicas, store: this.state, deadLetters: this.deadLetters })
  }

  /** The end of the readable records. */
  async endOffset(topic: string, partition: number): Promise<{ errorCode: number; offset: number }> {
    const { image } = this.#cluster
    const local = this.#replicas.get(topic, partition)
    if (local?.isLeader === true) return { errorCode: local.errorCode, offset: local.highWatermark }
    const peer = this.#peers.get(image.partition(topic, partition)?.leader ?? -1)
    if (peer === undefined) return { errorCode: ErrorCode.LEADER_NOT_AVAILABLE, offset: -1 }
    const body = {
      replicaId: -1,
      topics: [{ name: topic, partitions: [{ partitionIndex: partition, timestamp: LATEST }] }]
    }
    try {
      const response = await peer.request(ListOffsetsRequest, ListOffsetsResponse, body)
      return response.topics[0].partitions[0]
    } catch {
      return { errorCode: ErrorCode.LEADER_NOT_AVAILABLE, offset: -1 }
    }
  }

  close(): void {
    this.partitions.close()
    this.coordinator.close()
    this.#peers.close()
  }
}
