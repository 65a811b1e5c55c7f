// Keeps clients away from a broker that is cut off from its cluster. It only observes the fetches that replication and
// the quorum send anyway; isolation-rules.ts has the decisions.
//
// A broker that hears the controller reports its broken links (link-watch.ts). One that does not cannot tell whether it
// was replaced or is the last survivor; only a client can find that out. It therefore turns away only requests that it
// cannot serve, and never disturbs a read that it can answer.

import { METADATA_TOPIC } from '@odradek/base'
import { FAILOVER, isActive, type MetadataNode } from '@odradek/metadata'
import { ApiKey, type ProduceRequest } from '@odradek/protocol'
import type { TimerHandle } from '@odradek/world'
import type { ClusterView } from '../cluster/cluster-view.ts'
import { isNodeClientId } from '../cluster/node-client-id.ts'
import type { Partition } from '../replica/partition.ts'
import type { ReplicaFetchers } from '../replica/replica-fetchers.ts'
import type { ReplicaManager } from '../replica/replica-manager.ts'
import type { RequestContext } from '../request/handler.ts'
import type { BrokerLifecycle } from './broker-lifecycle.ts'
import { findWrittenTopic, needsDisconnect, shouldRedirect } from './isolation-rules.ts'
import { LinkWatch } from './link-watch.ts'
import type { MetadataApplier } from './metadata-applier.ts'

interface IsolationOptions {
  readonly cluster: ClusterView
  readonly metadata: Pick<
    MetadataNode,
    'isIsolated' | 'isQuorumDown' | 'quorumSilenceMs' | 'membership' | 'whenCaughtUp'
  >
  readonly replicas: ReplicaManager
  readonly fetchers: Pick<ReplicaFetchers, 'all'>
  readonly applier: Pick<MetadataApplier, 'whenApplied'>
  readonly lifecycle: Pick<BrokerLifecycle, 'heartbeatSoon'>
}

const LOGGER = 'kafka.server.BrokerLifecycleManager'

export class Isolation {
  readonly links: LinkWatch
  readonly #options: IsolationOptions
  /** How long the next fetch of each other active broker is overdue; negative while its last one may be waiting. */
  #silenceMs = new Map<number, number>()
  /** The connections that fetch while clients are redirected. */
  readonly #consumers = new Map<string, { readonly needsDisconnect: boolean; emptySinceMs?: number }>()
  #isolatedMs = 0
  #sinceReturnMs = Number.POSITIVE_INFINITY
  #isRedirecting = false
  #isConfirming = false
  #timer: TimerHandle | undefined
  #isClosed = false

  constructor(options: IsolationOptions) {
    const { cluster, replicas, fetchers, lifecycle } = options
    const onReportChanged = (): void => lifecycle.heartbeatSoon()
    this.#options = options
    this.links = new LinkWatch({ cluster, replicas, fetchers, onReportChanged, isSilent: (id) => this.#isSilent(id) })
  }

  /** Starts the checks once there are other brokers, or the three voters that `MetadataNode.isIsolated` needs. */
  onImage(): void {
    const { cluster, metadata } = this.#options
    const hasPeers = cluster.image.brokers.size > 1 || metadata.membership.voters.length >= 3
    if (this.#timer === undefined && hasPeers) this.#schedule()
  }

  onFollowerFetch(brokerId: number, maxWaitMs: number): void {
    if (this.#isSilent(brokerId)) this.#sinceReturnMs = 0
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
    const isDue = isStuck && this.#nowMs - sinceMs >= FAILOVER.emptyFetchesMs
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
    this.#timer = this.#options.cluster.world.timers.schedule(FAILOVER.checkMs, () => {
      this.#countSilence()
      this.#reviewRedirect()
      this.links.check(new Set(this.#watchesLinks ? this.#silenceMs.keys() : []))
      if (this.#options.replicas.hasUnconfirmedWrites) void this.#confirmWrites()
      this.#schedule()
    })
  }

  /** Probes that fail while the quorum is silent too say nothing about links. A fenced broker keeps its report. */
  get #watchesLinks(): boolean {
    const { cluster, metadata } = this.#options
    const isOffline =
      metadata.quorumSilenceMs >= FAILOVER.offlineMs && isActive(cluster.image.brokers.get(cluster.nodeId))
    return !isOffline && cluster.config.get('odradek.failover.rules.enable')
  }

  #countSilence(): void {
    const { image, nodeId } = this.#options.cluster
    const { isIsolated, isQuorumDown } = this.#options.metadata
    const peers = [...image.brokers.values()].filter((broker) => broker.id !== nodeId && isActive(broker))
    this.#silenceMs = new Map(
      peers.map(({ id }) => [id, (this.#silenceMs.get(id) ?? -this.#fetchWaitMs) + FAILOVER.checkMs])
    )
    this.#sinceReturnMs += FAILOVER.checkMs
    // Without a quorum, clients have nowhere else to go, and some exit when their last connection closes.
    this.#isolatedMs = isIsolated && !isQuorumDown ? this.#isolatedMs + FAILOVER.checkMs : 0
  }

  get #fetchWaitMs(): number {
    return this.#options.cluster.config.get('replica.fetch.wait.max.ms')
  }

  #isSilent(brokerId: number): boolean {
    return (this.#silenceMs.get(brokerId) ?? 0) >= FAILOVER.graceMs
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
      sinceReturnMs: this.#sinceReturnMs,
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

  /**
   * Releases the acks=1 writes that arrived without a quorum, once this broker has applied everything that the quorum
   * has committed since. The writes of a partition that it has lost meanwhile have failed by then.
   */
  async #confirmWrites(): Promise<void> {
    const { metadata, replicas, applier } = this.#options
    if (this.#isConfirming || metadata.isIsolated) return
    this.#isConfirming = true
    const release = replicas.collectUnconfirmedWrites()
    if (await metadata.whenCaughtUp(FAILOVER.confirmTimeoutMs)) {
      await applier.whenApplied()
      release()
    }
    this.#isConfirming = false
  }
}
