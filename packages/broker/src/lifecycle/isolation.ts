// Keeps clients away from a broker that is cut off from its cluster. It only observes the fetches that replication and
// the quorum send anyway; isolation-rules.ts has the decisions.
//
// A broker that hears the controller asks to be fenced. One that does not cannot tell whether it was replaced or is the
// last survivor; only a client can find that out. It therefore turns away only requests that it cannot serve, and
// never disturbs a read that it can answer.
//
// Silence is counted in checks, so a pause of this process counts as one check.
import { METADATA_TOPIC } from '@odradek/base'
import { isActive, type MetadataNode } from '@odradek/metadata'
import { ApiKey, DescribeQuorumRequest, DescribeQuorumResponse, type ProduceRequest } from '@odradek/protocol'
import type { TimerHandle } from '@odradek/world'
import type { ClusterView } from '../cluster/cluster-view.ts'
import { offlineReplicas } from '../cluster/endpoints.ts'
import { isNodeClientId } from '../cluster/node-client-id.ts'
import type { Partition } from '../replica/partition.ts'
import type { ReplicaFetchers } from '../replica/replica-fetchers.ts'
import type { ReplicaManager } from '../replica/replica-manager.ts'
import type { RequestContext } from '../request/handler.ts'
import {
  findBrokenLinks,
  findQuorumContacts,
  findWrittenTopic,
  needsDisconnect,
  shouldRedirect
} from './isolation-rules.ts'

interface IsolationOptions {
  readonly cluster: ClusterView
  readonly metadata: Pick<
    MetadataNode,
    'isIsolated' | 'isQuorumDown' | 'membership' | 'leaderEpoch' | 'askQuorumLeader'
  >
  readonly replicas: ReplicaManager
  readonly fetchers: Pick<ReplicaFetchers, 'all'>
  readonly onWantsFence: () => void
}

const LOGGER = 'kafka.server.BrokerLifecycleManager'
const CHECK_MS = 250
/** A follower is silent once its fetch is overdue by this long. */
const FOLLOWER_GRACE_MS = 1500
/** A consumer gets empty responses for this long before each redirect, so that it sees the end of its partitions. */
const EMPTY_FETCHES_MS = 400

export class Isolation {
  readonly #options: IsolationOptions
  /** How long the next fetch of each other active broker is overdue; negative while its last one may be waiting. */
  #silenceMs = new Map<number, number>()
  /** The connections that fetch while clients are redirected. */
  readonly #consumers = new Map<string, { readonly needsDisconnect: boolean; emptySinceMs?: number }>()
  #isolatedMs = 0
  #connectedMs = 0
  #controllerEpoch = -1
  #isRedirecting = false
  #wantsFence = false
  /** The nodes that the controller has just heard from. Each check consumes the response to the previous one. */
  #quorumContacts: readonly number[] = []
  #isAsking = false
  #timer: TimerHandle | undefined
  #isClosed = false

  constructor(options: IsolationOptions) {
    this.#options = options
  }

  get wantsFence(): boolean {
    return this.#wantsFence
  }

  /** Starts the checks once the quorum has three voters, which `MetadataNode.isIsolated` needs. */
  onImage(): void {
    if (this.#timer === undefined && this.#options.metadata.membership.voters.length >= 3) this.#schedule()
  }

  onFollowerFetch(brokerId: number, maxWaitMs: number): void {
    if (this.#silenceMs.has(brokerId)) this.#silenceMs.set(brokerId, -Math.max(0, maxWaitMs))
  }

  get isRedirecting(): boolean {
    return this.#isRedirecting
  }

  onDisconnected(connectionId: string): void {
    this.#consumers.delete(connectionId)
  }

  /** Whether to close the connection instead of handling this write, which is therefore safe to repeat. */
  refuses({ apiKey, connectionId, clientId, software }: RequestContext, request: unknown): boolean {
    if (!this.#isRedirecting || isNodeClientId(clientId)) return false
    if (apiKey === ApiKey.PRODUCE) return this.#refusesProduce(request as ProduceRequest)
    if (apiKey === ApiKey.FETCH && !this.#consumers.has(connectionId))
      this.#consumers.set(connectionId, { needsDisconnect: needsDisconnect(software?.name) })

    const topic = findWrittenTopic(apiKey)
    if (topic === undefined || !needsDisconnect(software?.name)) return false
    if (topic === METADATA_TOPIC) return true
    const led = [...this.#options.replicas.partitions()].filter((each) => each.topic === topic && each.isLeader)
    return led.every((each) => this.isBlocked(each))
  }

  /** How to turn away a fetch, if at all. `isStuck` means that it found no records and includes a blocked partition. */
  redirectFetch(connectionId: string, isStuck: boolean): 'disconnect' | 'error' | undefined {
    const consumer = this.#consumers.get(connectionId)
    if (consumer === undefined) return undefined
    const sinceMs = consumer.emptySinceMs ?? this.#nowMs
    const isDue = isStuck && this.#nowMs - sinceMs >= EMPTY_FETCHES_MS
    consumer.emptySinceMs = isStuck && !isDue ? sinceMs : undefined
    if (!isDue) return undefined
    return consumer.needsDisconnect ? 'disconnect' : 'error'
  }

  /** Whether every write of the request would wait in vain for the in-sync replicas. */
  #refusesProduce({ acks, topicData }: ProduceRequest): boolean {
    if (acks === 0) return false
    const { replicas, cluster } = this.#options
    if (acks === 1 && cluster.config.get('odradek.acks.one.without.quorum.enable')) return false

    const wouldWait = (partition: Partition | undefined): boolean =>
      partition !== undefined && (acks === 1 ? this.#missesFollower(partition) : this.isBlocked(partition))
    return topicData.every(({ name, topicId, partitionData }) => {
      const topic = replicas.topic(name) ?? replicas.topicById(topicId)
      return partitionData.every(({ index }) => wouldWait(topic?.partitions[index]))
    })
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }

  get #nowMs(): number {
    return this.#options.cluster.world.clock.monotonicMs()
  }

  #schedule(): void {
    if (this.#isClosed) return
    this.#timer = this.#options.cluster.world.timers.schedule(CHECK_MS, () => {
      this.#countSilence()
      this.#reviewRedirect()
      this.#reviewLinks()
      this.#schedule()
    })
  }

  #countSilence(): void {
    const { image, nodeId } = this.#options.cluster
    const { isIsolated, isQuorumDown, leaderEpoch, membership } = this.#options.metadata
    const peers = [...image.brokers.values()].filter((broker) => broker.id !== nodeId && isActive(broker))
    this.#silenceMs = new Map(peers.map(({ id }) => [id, (this.#silenceMs.get(id) ?? -this.#fetchWaitMs) + CHECK_MS]))
    // Without a quorum, clients have nowhere else to go, and some exit when their last connection closes.
    this.#isolatedMs = isIsolated && !isQuorumDown ? this.#isolatedMs + CHECK_MS : 0

    // A new controller gives every broker a new session.
    const isConnected = !isIsolated && membership.voters.length >= 3 && leaderEpoch === this.#controllerEpoch
    this.#connectedMs = isConnected ? this.#connectedMs + CHECK_MS : 0
    this.#controllerEpoch = leaderEpoch
  }

  get #fetchWaitMs(): number {
    return this.#options.cluster.config.get('replica.fetch.wait.max.ms')
  }

  #isSilent(brokerId: number): boolean {
    return (this.#silenceMs.get(brokerId) ?? 0) >= FOLLOWER_GRACE_MS
  }

  #missesFollower({ isLeader, isr }: Partition): boolean {
    return isLeader && isr.some((id) => this.#isSilent(id))
  }

  /** Whether this broker leads the partition and cannot commit records to it. */
  isBlocked(partition: Partition | undefined): boolean {
    if (partition === undefined) return false
    return (partition.isLeader && partition.isUnderMinIsr) || this.#missesFollower(partition)
  }

  #reviewRedirect(): void {
    const { replicas, cluster } = this.#options
    const blocked = () => [...replicas.partitions()].filter((partition) => this.isBlocked(partition))
    const isRedirecting = shouldRedirect({
      isolatedMs: this.#isolatedMs,
      hasOtherBrokers: this.#silenceMs.size > 0,
      hearsFollower: this.#silenceMs.keys().some((id) => !this.#isSilent(id)),
      leadsBlockedPartition: () => blocked().length > 0
    })
    if (isRedirecting) {
      for (const partition of blocked()) partition.redirectWaitingWrites()
    }
    if (isRedirecting === this.#isRedirecting) return
    this.#isRedirecting = isRedirecting
    this.#consumers.clear()

    const { logger } = cluster.world
    if (!isRedirecting) {
      logger.log('INFO', LOGGER, `Broker ${cluster.nodeId} no longer redirects its clients.`)
      return
    }
    const message = `Broker ${cluster.nodeId} has lost contact with the quorum and with followers, and may have been replaced. It rejects requests that it cannot serve so that clients try other brokers. Check the other nodes and the network.`
    logger.log('WARN', LOGGER, message)
  }

  #reviewLinks(): void {
    const { cluster, fetchers, replicas, onWantsFence } = this.#options
    const { nodeId, config, world } = cluster
    const sessionTimeoutMs = config.get('broker.session.timeout.ms')
    const running = fetchers.all().filter(({ fetcher }) => fetcher.size > 0)
    const overdueMs = new Map(
      running.map(({ leaderId, fetcher }) => [Number(leaderId), fetcher.unansweredMs - this.#fetchWaitMs])
    )
    const unreachable = findBrokenLinks({
      nodeId,
      sessionTimeoutMs,
      // An election is no reason for a broker that has left to return.
      connectedMs: this.#wantsFence ? Number.POSITIVE_INFINITY : this.#connectedMs,
      peers: Array.from(this.#silenceMs, ([id, silenceMs]) => ({
        id,
        asFollowerMs: silenceMs,
        asLeaderMs: overdueMs.get(id)
      })),
      neededFollowers: () => {
        const blocked = [...replicas.partitions()].filter(
          (each) => this.isBlocked(each) && each.leaderEpochAgeMs > sessionTimeoutMs
        )
        return new Set(blocked.flatMap((each) => (each.isUnderMinIsr ? this.#otherReplicas(each).online : each.isr)))
      }
    })

    const shouldLeave =
      unreachable.length > 0 && [...replicas.partitions()].every((each) => this.#canLeave(each, unreachable))
    const areAlive = unreachable.every((id) => this.#quorumContacts.includes(id))
    this.#quorumContacts = []
    this.#wantsFence &&= shouldLeave
    if (!shouldLeave || this.#wantsFence) return
    if (!areAlive) {
      if (!this.#isAsking) void this.#askQuorumContacts()
      return
    }

    this.#wantsFence = true
    const message = `Broker ${nodeId} cannot replicate with broker ${unreachable.join(' or ')}, which the controller still reaches. It asks to be fenced so that other brokers take over. Check the network between the brokers.`
    world.logger.log('WARN', LOGGER, message)
    onWantsFence()
  }

  /** The controller may have a longer session timeout than this broker, so an unfenced peer may still be dead. */
  async #askQuorumContacts(): Promise<void> {
    const codecs = { request: DescribeQuorumRequest, response: DescribeQuorumResponse }
    const request = DescribeQuorumRequest.create({
      topics: [{ topicName: METADATA_TOPIC, partitions: [{ partitionIndex: 0 }] }]
    })
    this.#isAsking = true
    const { topics } = await this.#options.metadata.askQuorumLeader(codecs, request, { apiVersion: 1 })
    this.#isAsking = false
    const quorum = topics.at(0)?.partitions.at(0)
    this.#quorumContacts =
      quorum === undefined ? [] : findQuorumContacts([...quorum.currentVoters, ...quorum.observers])
  }

  /** Whether the partition stays writable without this broker, and keeps every acknowledged record. */
  #canLeave(partition: Partition, unreachable: readonly number[]): boolean {
    // That leader has lost other followers too, so it is the one that must leave.
    if (partition.isUnderMinIsr && unreachable.includes(partition.leaderId)) return false
    const { online, hasSuccessor } = this.#otherReplicas(partition)
    return hasSuccessor && online.length >= partition.effectiveMinIsr && !partition.hasUnreplicatedAcks
  }

  #otherReplicas({ topic, partition }: Partition): { online: number[]; hasSuccessor: boolean } {
    const { cluster } = this.#options
    const state = cluster.image.partition(topic, partition)
    if (state === undefined) return { online: [], hasSuccessor: false }
    const offline = offlineReplicas(cluster, state)
    const online = state.replicas.filter((id) => this.#silenceMs.has(id) && !offline.includes(id))
    return { online, hasSuccessor: online.some((id) => state.isr.includes(id) || state.elr.includes(id)) }
  }
}
