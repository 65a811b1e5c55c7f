// The lag of share groups in topics with delayed delivery. Kafka's lag is a difference of offsets, but here a delayed
// record takes up to three offsets before it is due, so the partition's leader counts the unfinished records instead.
import type { CountedLag } from '@odradek/coordinator'
import { CONFIG_RESOURCE_TOPIC } from '@odradek/metadata'
import {
  BacklogQuery,
  BacklogReport,
  ErrorCode,
  ExtensionTag,
  extensionField,
  ListOffsetsRequest,
  ListOffsetsResponse,
  ListOffsetsTimestamp,
  readExtension
} from '@odradek/protocol'
import { BrokerPeers } from '../../cluster/broker-peers.ts'
import type { ClusterView } from '../../cluster/cluster-view.ts'
import { nodeClientId } from '../../cluster/node-client-id.ts'
import type { Partition } from '../../replica/partition.ts'
import type { ReplicaManager } from '../../replica/replica-manager.ts'
import type { Backlogs } from './backlogs.ts'

interface Sources {
  readonly cluster: ClusterView
  readonly replicas: ReplicaManager
  readonly backlogs: Backlogs
}

interface LagKey {
  readonly groupId: string
  readonly topic: string
  readonly partition: number
}

const RECENT_GROUPS_MAX = 1000

export class ShareLags {
  readonly #sources: Sources
  /**
   * Separate connections, because a leader may read the group's state before it responds. On a shared connection, two
   * brokers that ask each other would block those reads.
   */
  readonly #peers: BrokerPeers
  readonly #recent = new WeakMap<Partition, Map<string, { lag: number; isCounting: boolean }>>()

  constructor(sources: Sources) {
    this.#sources = sources
    this.#peers = new BrokerPeers(sources.cluster, nodeClientId(sources.cluster.nodeId, 'share-groups'))
  }

  async count(key: LagKey): Promise<CountedLag> {
    const configs = this.#sources.cluster.image.configs(CONFIG_RESOURCE_TOPIC, key.topic)
    if (!configs.has('odradek.deliver.at.enable')) return 'uncounted'

    try {
      // A deletion of records interrupts a count, so it gets a second attempt.
      const lag = await this.#askLeader(key)
      return lag === 'unavailable' ? await this.#askLeader(key) : lag
    } catch {
      return 'unavailable'
    }
  }

  /** For callers that cannot wait: returns the previous count, or NaN, and starts the next one. */
  sample(
    groupId: string,
    replica: Partition,
    count = (): Promise<CountedLag | undefined> =>
      this.count({ groupId, topic: replica.topic, partition: replica.partition })
  ): number {
    let groups = this.#recent.get(replica)
    if (groups === undefined || groups.size > RECENT_GROUPS_MAX) groups = new Map()
    const recent = groups.get(groupId) ?? { lag: Number.NaN, isCounting: false }
    this.#recent.set(replica, groups.set(groupId, recent))

    if (!recent.isCounting) {
      recent.isCounting = true
      void count().then((lag) => {
        recent.lag = typeof lag === 'number' ? lag : Number.NaN
        recent.isCounting = false
      })
    }
    return recent.lag
  }

  close(): void {
    this.#peers.close()
  }

  async #askLeader({ groupId, topic, partition }: LagKey): Promise<CountedLag> {
    const { cluster, replicas, backlogs } = this.#sources
    const query = { groupId, limit: 0, isQueue: false, isLagOnly: true }

    const local = replicas.get(topic, partition)
    if (local?.isLeader === true) {
      const betweenSlices = cluster.world.scheduler.slices('offset lookups')
      const report = await backlogs.describe(local, { ...query, bytesMax: 0, pause: async () => betweenSlices() })
      return report === undefined ? 'unavailable' : report.waiting + report.acquired
    }

    const peer = this.#peers.get(cluster.image.partition(topic, partition)?.leader ?? -1)
    if (peer === undefined) return 'unavailable'
    const unknownTaggedFields = [extensionField(ExtensionTag.BACKLOG, BacklogQuery.encode(query, 0))]
    const partitions = [{ partitionIndex: partition, timestamp: ListOffsetsTimestamp.LATEST, unknownTaggedFields }]
    const body = { replicaId: -1, topics: [{ name: topic, partitions }] }
    const [response] = (await peer.request(ListOffsetsRequest, ListOffsetsResponse, body)).topics[0].partitions

    const data = readExtension(response, ExtensionTag.BACKLOG)
    if (data === undefined) return response.errorCode === ErrorCode.OFFSET_NOT_AVAILABLE ? 'unavailable' : 'uncounted'
    const { waiting, acquired } = BacklogReport.decode(Buffer.from(data), 0)
    return waiting + acquired
  }
}
