// Finds the brokers that this one cannot reach although the controller can. It probes only while replication with a peer
// is overdue or the controller asks for it, and by opening a TCP connection, which succeeds even if the peer is paused or
// waits for its disk.
//
// The controller gets the result with each heartbeat, and alone decides who is fenced. A fenced broker keeps probing,
// so its report stays current. If nobody is fenced, this broker removes the peer from its ISRs (isolation-rules.ts).
import { FAILOVER, type LinkReport, probePort } from '@odradek/metadata'
import type { ClusterView } from '../cluster/cluster-view.ts'
import type { ReplicaFetchers } from '../replica/replica-fetchers.ts'
import type { ReplicaManager } from '../replica/replica-manager.ts'
import { findDroppedFollowers } from './isolation-rules.ts'

interface LinkWatchOptions {
  readonly cluster: ClusterView
  readonly replicas: ReplicaManager
  readonly fetchers: Pick<ReplicaFetchers, 'all'>
  /** Whether the next fetch of this follower is overdue. */
  readonly isSilent: (brokerId: number) => boolean
  readonly onReportChanged: () => void
}

const LOGGER = 'kafka.server.BrokerLifecycleManager'

export class LinkWatch {
  readonly #options: LinkWatchOptions
  /** The other active brokers. */
  #peers: ReadonlySet<number> = new Set()
  /** For how long each peer that failed its last probe has been unreachable, counted in checks. */
  readonly #brokenMs = new Map<number, number>()
  /** For how much longer each peer with a late or failed probe counts as unsteady. */
  readonly #unsteadyMs = new Map<number, number>()
  /** The peers with an unanswered probe. */
  readonly #probing = new Set<number>()
  /** For how much longer the controller's request to probe all peers holds. */
  #requestedMs = 0
  #untilRoundMs = 0
  #isOverdue = false
  /** The unreachable and unsteady brokers at the last check. */
  #announced = ''

  constructor(options: LinkWatchOptions) {
    this.#options = options
  }

  get unreachable(): readonly number[] {
    return [...this.#brokenMs.keys()]
  }

  /** Called for each heartbeat. */
  report(): LinkReport | undefined {
    if (this.#brokenMs.size === 0 && this.#unsteadyMs.size === 0) return undefined
    const hasUnreplicatedAcks = [...this.#options.replicas.partitions()].some((each) => each.hasUnreplicatedAcks)
    const unsteady = [...this.#unsteadyMs.keys()]
    return { unreachable: this.unreachable, unsteady, brokenMs: this.#longestMs, hasUnreplicatedAcks }
  }

  /** The controller repeats its request with each heartbeat. */
  probeAllSoon(): void {
    this.#requestedMs = FAILOVER.probeAllHeartbeats * this.#options.cluster.config.get('broker.heartbeat.interval.ms')
  }

  get #longestMs(): number {
    return Math.max(0, ...this.#brokenMs.values())
  }

  check(peers: ReadonlySet<number>): void {
    const { cluster, isSilent, onReportChanged } = this.#options
    const sessionTimeoutMs = cluster.config.get('broker.session.timeout.ms')
    this.#peers = peers
    for (const [id, brokenMs] of this.#brokenMs) {
      // A peer that fetches can still connect to this broker, or its link has just recovered.
      if (peers.has(id)) this.#brokenMs.set(id, isSilent(id) ? brokenMs + FAILOVER.checkMs : 0)
      else this.#brokenMs.delete(id)
    }

    for (const [id, unsteadyMs] of this.#unsteadyMs) {
      if (peers.has(id) && unsteadyMs > FAILOVER.checkMs) this.#unsteadyMs.set(id, unsteadyMs - FAILOVER.checkMs)
      else this.#unsteadyMs.delete(id)
    }

    this.#requestedMs = Math.max(0, this.#requestedMs - FAILOVER.checkMs)
    this.#untilRoundMs -= FAILOVER.checkMs
    if (this.#untilRoundMs <= 0) this.#startRound(sessionTimeoutMs)

    const isOverdue = this.#longestMs >= sessionTimeoutMs
    const announced = `${this.unreachable} ${[...this.#unsteadyMs.keys()]}`.trim()
    if (isOverdue && !this.#isOverdue) this.#warn()
    if (isOverdue !== this.#isOverdue || announced !== this.#announced) onReportChanged()
    this.#isOverdue = isOverdue
    this.#announced = announced

    const overdue = this.#listBroken(sessionTimeoutMs + FAILOVER.linkFencingMs)
    if (isOverdue && overdue.length > 0) this.#shrinkIsrs(overdue)
  }

  #startRound(sessionTimeoutMs: number): void {
    this.#untilRoundMs = FAILOVER.linkRoundMs
    for (const id of this.#peers) {
      const [isLate, hasFailed] = [this.#probing.has(id), this.#brokenMs.has(id)]
      // One lost packet fails one probe, so only a second one in a row is remembered for long.
      if (isLate && hasFailed) this.#unsteadyMs.set(id, sessionTimeoutMs)
      else if (isLate || hasFailed)
        this.#unsteadyMs.set(id, Math.max(this.#unsteadyMs.get(id) ?? 0, FAILOVER.linkRoundMs + FAILOVER.checkMs))
    }

    const probesAll = this.#requestedMs > 0 || this.#brokenMs.size > 0
    const targets = probesAll ? this.#peers : this.#findSuspects()
    for (const id of targets.difference(this.#probing)) void this.#probe(id)
  }

  async #probe(id: number): Promise<void> {
    const { world, image, config } = this.#options.cluster
    const endpoint = image.brokers.get(id)?.listeners.get(config.interBrokerListenerName)
    this.#probing.add(id)
    const outcome = endpoint === undefined ? 'failed' : await probePort(world, endpoint)
    this.#probing.delete(id)

    if (outcome !== 'silent' && outcome !== 'refused') this.#brokenMs.delete(id)
    else if (this.#peers.has(id)) this.#brokenMs.set(id, this.#brokenMs.get(id) ?? FAILOVER.firstLinkProbeMs)
  }

  /** The peers that leave a fetch unanswered, and the followers that a partition waits for in vain. */
  #findSuspects(): Set<number> {
    const { cluster, replicas, fetchers, isSilent } = this.#options
    const suspects = new Set<number>()
    const overdueMs = cluster.config.get('replica.fetch.wait.max.ms') + FAILOVER.graceMs
    for (const { leaderId, fetcher } of fetchers.all()) {
      if (fetcher.size > 0 && fetcher.unansweredMs >= overdueMs) suspects.add(Number(leaderId))
    }

    const silent = new Set(this.#peers.values().filter(isSilent))
    for (const partition of silent.size === 0 ? [] : replicas.partitions()) {
      if (!partition.isLeader || partition.leaderEpochAgeMs < FAILOVER.graceMs) continue
      for (const id of partition.replicas.filter((id) => silent.has(id))) suspects.add(id)
    }
    return suspects.intersection(this.#peers)
  }

  #warn(): void {
    const { nodeId, world } = this.#options.cluster
    const ids = [...this.#brokenMs.keys()].join(' or ')
    const message = `Broker ${nodeId} cannot connect to broker ${ids}, which is not fenced. Check the network between the brokers.`
    world.logger.log('WARN', LOGGER, message)
  }

  #listBroken(minMs: number): number[] {
    return [...this.#brokenMs].flatMap(([id, ms]) => (ms >= minMs ? id : []))
  }

  #shrinkIsrs(overdue: readonly number[]): void {
    const reach = { unreachable: this.#listBroken(FAILOVER.checkMs), overdue, peerCount: this.#peers.size }
    for (const partition of this.#options.replicas.partitions()) {
      if (!partition.isLeader || !partition.isr.some((id) => overdue.includes(id))) continue
      const { isr, effectiveMinIsr: minIsr, log } = partition
      const behind = isr.filter((id) => (partition.replicaProgress(id)?.endOffset ?? Infinity) < log.ackOffset)
      const dropped = findDroppedFollowers({ isr, minIsr, behind }, reach)
      if (dropped.length > 0) partition.shrinkIsr(dropped, `broker ${dropped.join(' and ')} cannot be reached`)
    }
  }
}
