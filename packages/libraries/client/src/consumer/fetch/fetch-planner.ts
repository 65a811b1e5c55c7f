// Decides which partitions are fetched from each broker. It keeps each broker's partitions between fetches, and
// examines only those that may have changed, so a fetch costs the same however many partitions are idle.
//
// Invariant: a partition is in `#unrouted` or in its broker's `due` set unless that broker's entry for it is current.
// The owner calls `onChange` after a change of anything that `plan` reads from a PartitionState. New metadata and the
// end of a replica recommendation make all partitions due. A broker's entries change only while it has no fetch in
// flight, so they also describe that fetch.
import { type Uuid, ZERO_UUID } from '@odradek/base'
import { FetchSession, type SessionPartition, type SessionRequest } from '@odradek/transport'
import type { Cluster } from '../../network/cluster.ts'
import type { PartitionState } from './partition-state.ts'

export interface PlannerOptions {
  readonly cluster: Cluster
  readonly maxWaitMs: number
  readonly partitionMaxBytes: number
  readonly states: () => Iterable<PartitionState>
  /** Called when the cached metadata of a topic is stale. */
  readonly refresh: (topic: string) => void
}

export interface FetchEntry extends SessionPartition {
  readonly state: PartitionState
  readonly fetchVersion: number
  /** The broker's `responseCount` when the entry was made. */
  readonly responsesBefore: number
}

/** The fetches from one broker. */
export class NodeFetch {
  readonly session = new FetchSession()
  readonly due = new Set<PartitionState>()
  isBusy = false
  failures = 0
  /** The number of consecutive empty responses that the broker returned without waiting. */
  idleResponses = 0
  retryAtMs = 0
  #entries = new Map<string, FetchEntry>()
  /** The keys whose entries have changed since the last request, with the order of their partitions. */
  readonly #renewed = new Map<string, number>()
  #usesTopicIds = false
  #topicNames: ReadonlyMap<Uuid, string> = new Map()
  #responseCount = 0
  /** The time of the last request that has got its response. */
  #confirmedAtMs = Number.NEGATIVE_INFINITY

  /** By partition key. */
  get entries(): ReadonlyMap<string, FetchEntry> {
    return this.#entries
  }

  add(state: PartitionState, { cluster, partitionMaxBytes }: PlannerOptions): void {
    const { topic, partition, fetchOffset, fetchVersion } = state
    state.endSeenAtMs = this.endSeenAtMs(state)
    // A partition that was revoked and assigned again is still in the session, but its new state has no end offset.
    if (state.highWatermark < 0) this.session.requireReport(state.key)
    this.#entries.set(state.key, {
      topic,
      topicId: cluster.topicId(topic),
      partition,
      currentLeaderEpoch: cluster.findLeader(topic, partition)?.leaderEpoch ?? -1,
      fetchOffset,
      partitionMaxBytes,
      state,
      fetchVersion,
      responsesBefore: this.#responseCount
    })
    this.#renewed.set(state.key, state.order)
  }

  remove(state: PartitionState): void {
    if (this.#entries.get(state.key)?.state !== state) return
    state.endSeenAtMs = this.endSeenAtMs(state)
    this.#entries.delete(state.key)
    this.#renewed.set(state.key, state.order)
  }

  /** Lists partitions in the order of the assignment. */
  nextRequest(): SessionRequest {
    const renewed = [...this.#renewed].sort(([, a], [, b]) => a - b).map(([key]) => key)
    this.#renewed.clear()
    const hasTopicId = (key: string): boolean => {
      const entry = this.#entries.get(key)
      return entry === undefined || (entry.topicId !== undefined && entry.topicId !== ZERO_UUID)
    }
    if (this.session.isOpen && this.#usesTopicIds && renewed.every(hasTopicId))
      return this.session.next(this.#entries, new Set(renewed))

    this.#entries = new Map([...this.#entries].sort(([, a], [, b]) => a.state.order - b.state.order))
    const request = this.session.next(this.#entries)
    this.#usesTopicIds = request.usesTopicIds
    return request
  }

  /** The names of the session's topics. They are listed again only if one of these ids is new. */
  topicNames(topicIds: readonly Uuid[]): ReadonlyMap<Uuid, string> {
    if (!topicIds.every((topicId) => this.#topicNames.has(topicId))) this.#topicNames = this.session.topicNames()
    return this.#topicNames
  }

  /** A response confirms the end offsets of all entries, because a fetch session omits only unchanged partitions. */
  confirm(requestedAtMs: number): void {
    this.#responseCount++
    this.#confirmedAtMs = requestedAtMs
  }

  endSeenAtMs(state: PartitionState): number {
    const entry = this.#entries.get(state.key)
    const isConfirmed =
      entry?.state === state && entry.fetchVersion === state.fetchVersion && entry.responsesBefore < this.#responseCount
    return isConfirmed ? this.#confirmedAtMs : state.endSeenAtMs
  }
}

export interface FetchPlan {
  readonly nodeId: number
  readonly node: NodeFetch
  readonly maxWaitMs: number
}

const SHORTEST_WAIT_MS = 2
/** The maximum fetch wait while a position is being validated on the same broker, so that its partition joins soon. */
const VALIDATION_WAIT_MS = 50

export class FetchPlanner {
  readonly nodes = new Map<number, NodeFetch>()
  readonly #options: PlannerOptions
  /** The partitions whose broker has to be determined. Those without a leader or in a backoff stay here. */
  readonly #unrouted = new Set<PartitionState>()
  readonly #routes = new Map<PartitionState, NodeFetch>()
  #metadata: Cluster['current'] | undefined
  /** The earliest end of a replica recommendation that is in use. */
  #reviewAtMs = Number.POSITIVE_INFINITY

  constructor(options: PlannerOptions) {
    this.#options = options
  }

  onChange(state: PartitionState): void {
    this.#unrouted.add(state)
  }

  /** The time of the last fetch that confirmed the partition's end offsets. */
  endSeenAtMs(state: PartitionState): number {
    return this.#routes.get(state)?.endSeenAtMs(state) ?? state.endSeenAtMs
  }

  /** The next fetch from each broker that has partitions to fetch and no fetch in flight. */
  plan(now: number): FetchPlan[] {
    const { cluster, states } = this.#options
    if (cluster.current !== this.#metadata || now >= this.#reviewAtMs) {
      this.#metadata = cluster.current
      this.#reviewAtMs = Number.POSITIVE_INFINITY
      for (const state of states()) this.#unrouted.add(state)
    }
    for (const state of this.#unrouted) this.#route(state, now)

    const plans: FetchPlan[] = []
    for (const [nodeId, node] of this.nodes) {
      if (node.isBusy || node.retryAtMs > now) continue
      const maxWaitMs = this.#renew(node, now)
      if (node.entries.size > 0) plans.push({ nodeId, node, maxWaitMs })
    }
    return plans
  }

  #route(state: PartitionState, now: number): void {
    const { cluster, refresh } = this.#options
    this.#routes.get(state)?.due.add(state)
    this.#routes.delete(state)
    if (state.isGone || !(state.canFetch || state.isPaused || state.phase === 'validating')) {
      this.#unrouted.delete(state)
      return
    }
    if (state.retryAtMs > now) return

    const leader = cluster.findLeader(state.topic, state.partition)
    if (leader === undefined) {
      if (!this.#isLeftOut(state)) refresh(state.topic)
      return
    }

    const nodeId = this.#readReplica(state, leader.nodeId, now)
    const node = this.nodes.get(nodeId) ?? new NodeFetch()
    this.nodes.set(nodeId, node)
    this.#routes.set(state, node)
    node.due.add(state)
    this.#unrouted.delete(state)
  }

  /**
   * Updates the entries of the broker's due partitions, and returns the maximum wait of its next fetch.
   *
   * A partition that is paused or has a full buffer is omitted, and stays due. It cannot be fetched again until the
   * fetch for the other partitions returns, and those may have no records. That fetch therefore has a short maximum
   * wait at first, which grows with the time that the reader has spent on the omitted partition's last records.
   */
  #renew(node: NodeFetch, now: number): number {
    let { maxWaitMs } = this.#options
    for (const state of node.due) {
      const isHere = this.#routes.get(state) === node
      if (isHere && this.#isLeftOut(state)) {
        const shortWaitMs = Math.max(SHORTEST_WAIT_MS, Math.floor((now - state.arrivedAtMs) / 2))
        maxWaitMs = Math.min(maxWaitMs, state.phase === 'validating' ? VALIDATION_WAIT_MS : shortWaitMs)
        node.remove(state)
        continue
      }
      if (isHere) node.add(state, this.#options)
      else node.remove(state)
      node.due.delete(state)
    }
    return maxWaitMs
  }

  #isLeftOut(state: PartitionState): boolean {
    return state.phase === 'validating' || state.isPaused || state.bufferedBytes >= this.#options.partitionMaxBytes
  }

  /**
   * The follower that the leader recommended (KIP-392), while the recommendation is recent and the follower available.
   */
  #readReplica(state: PartitionState, leaderId: number, now: number): number {
    if (state.preferredReplica < 0) return leaderId

    const { cluster } = this.#options
    const { topic, partition, preferredReplica, preferredUntilMs } = state
    const isOffline = cluster.findPartition(topic, partition)?.offlineReplicas.includes(preferredReplica)
    const isAvailable = cluster.current.nodes.has(preferredReplica) && !isOffline
    if (isAvailable && now < preferredUntilMs) {
      this.#reviewAtMs = Math.min(this.#reviewAtMs, preferredUntilMs)
      return preferredReplica
    }

    state.preferredReplica = -1
    return leaderId
  }
}
