// Finds the brokers that this one cannot reach although the controller can. It probes only while replication with a peer
// is overdue or the controller asks for it, and by opening a TCP connection, which succeeds even if the peer is paused or
// waits for its disk.
//
// The controller gets the result with each heartbeat, and alone decides who is fenced. A fenced broker keeps probing,
// so its report stays current. If nobody is fenced, this broker removes the peer from its ISRs (isolation-rules.ts).
import { type LinkReport, probePort } from '@odradek/metadata'
import type { ClusterView } from '../cluster/cluster-view.ts'
import type { ReplicaFetchers } from '../replica/replica-fetchers.ts'
import type { ReplicaManager } from '../replica/replica-manager.ts'
import { CHECK_MS, findDroppedFollowers, GRACE_MS } from './isolation-rules.ts'

interface LinkWatchOptions {
  readonly cluster: ClusterView
  readonly replicas: ReplicaManager
  readonly fetchers: Pick<ReplicaFetchers, 'all'>
  /** Whether the next fetch of this follower is overdue. */
  readonly isSilent: (brokerId: number) => boolean
  readonly onReportChanged: () => void
}

const LOGGER = 'kafka.server.BrokerLifecycleManager'
/** A link has been broken for this long when its first probe times out. */
const FIRST_PROBE_MS = GRACE_MS + 1000
const SUSPECTS_PAUSE_MS = 500
const ALL_PEERS_PAUSE_MS = 2000
/** The time that the controller gets to fence one end of a link, before the leaders shrink their ISRs. */
const FENCING_MS = 2500

export class LinkWatch {
  readonly #options: LinkWatchOptions
  /** The other active brokers. */
  #peers: ReadonlySet<number> = new Set()
  /** For how long each peer that failed its last probe has been unreachable, counted in checks. */
  #brokenMs = new Map<number, number>()
  #isProbeRequested = false
  /** Only the result for all peers is reported, because the controller takes an unlisted link to be working. */
  #hasProbedAll = false
  #untilProbeMs = 0
  #isOverdue = false
  /** The unreachable brokers at the last check. */
  #announced = ''

  constructor(options: LinkWatchOptions) {
    this.#options = options
  }

  get unreachable(): readonly number[] {
    return this.#hasProbedAll ? [...this.#brokenMs.keys()] : []
  }

  /** Called for each heartbeat. */
  report(): LinkReport | undefined {
    const { unreachable } = this
    if (unreachable.length === 0) return undefined
    const hasUnreplicatedAcks = [...this.#options.replicas.partitions()].some((each) => each.hasUnreplicatedAcks)
    return { unreachable, brokenMs: this.#longestMs, hasUnreplicatedAcks }
  }

  probeAllSoon(): void {
    this.#isProbeRequested = true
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
      if (peers.has(id)) this.#brokenMs.set(id, isSilent(id) ? brokenMs + CHECK_MS : 0)
      else this.#brokenMs.delete(id)
    }

    this.#untilProbeMs -= CHECK_MS
    if (this.#untilProbeMs <= 0) void this.#probe({ probesAll: this.#isProbeRequested || this.#brokenMs.size > 0 })

    const isOverdue = this.#hasProbedAll && this.#longestMs >= sessionTimeoutMs
    const announced = this.unreachable.join()
    if (isOverdue && !this.#isOverdue) this.#warn()
    if (isOverdue !== this.#isOverdue || announced !== this.#announced) onReportChanged()
    this.#isOverdue = isOverdue
    this.#announced = announced

    const overdue = this.#listBroken(sessionTimeoutMs + FENCING_MS)
    if (isOverdue && overdue.length > 0) this.#shrinkIsrs(overdue)
  }

  async #probe({ probesAll }: { probesAll: boolean }): Promise<void> {
    const { world, image, config } = this.#options.cluster
    const targets = [...(probesAll ? this.#peers : this.#findSuspects())]
    this.#isProbeRequested = false
    this.#untilProbeMs = Number.POSITIVE_INFINITY
    const outcomes = await Promise.all(
      targets.map((id) => {
        const endpoint = image.brokers.get(id)?.listeners.get(config.interBrokerListenerName)
        return endpoint === undefined ? 'failed' : probePort(world, endpoint)
      })
    )

    const broken = targets.filter((_, index) => outcomes[index] === 'silent' || outcomes[index] === 'refused')
    this.#brokenMs = new Map(broken.map((id) => [id, this.#brokenMs.get(id) ?? FIRST_PROBE_MS]))
    this.#hasProbedAll = probesAll
    this.#untilProbeMs = probesAll ? ALL_PEERS_PAUSE_MS : SUSPECTS_PAUSE_MS
  }

  /** The peers that leave a fetch unanswered, and the followers that a partition waits for in vain. */
  #findSuspects(): Set<number> {
    const { cluster, replicas, fetchers, isSilent } = this.#options
    const suspects = new Set<number>()
    const overdueMs = cluster.config.get('replica.fetch.wait.max.ms') + GRACE_MS
    for (const { leaderId, fetcher } of fetchers.all()) {
      if (fetcher.size > 0 && fetcher.unansweredMs >= overdueMs) suspects.add(Number(leaderId))
    }

    const silent = new Set(this.#peers.values().filter(isSilent))
    for (const partition of silent.size === 0 ? [] : replicas.partitions()) {
      if (!partition.isLeader || partition.leaderEpochAgeMs < GRACE_MS) continue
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
    const reach = { unreachable: this.#listBroken(CHECK_MS), overdue, peerCount: this.#peers.size }
    for (const partition of this.#options.replicas.partitions()) {
      if (!partition.isLeader || !partition.isr.some((id) => overdue.includes(id))) continue
      const { isr, effectiveMinIsr: minIsr, log } = partition
      const behind = isr.filter((id) => (partition.replicaProgress(id)?.endOffset ?? Infinity) < log.ackOffset)
      const dropped = findDroppedFollowers({ isr, minIsr, behind }, reach)
      if (dropped.length > 0) partition.shrinkIsr(dropped, `broker ${dropped.join(' and ')} cannot be reached`)
    }
  }
}
