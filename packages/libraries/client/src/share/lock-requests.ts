// A worker's pending lock requests (protocol/src/queues/share-locks.ts). Each request is routed to its partition's current
// leader, and is retried until it has a result or times out. The fetcher sends them as part of its fetches.
import {
  decodeLockResults,
  ExtensionTag,
  extensionField,
  LOCK_REQUESTS_MAX,
  type LockRequest,
  LockResult,
  readExtension,
  ShareAcknowledgeRequest,
  ShareAcknowledgeResponse,
  type ShareFetchResponse
} from '@odradek/protocol'
import type { Cluster } from '../network/cluster.ts'
import type { PartitionLocation, SharePartition } from './share-partition.ts'

interface LockRequestsOptions {
  readonly cluster: Cluster
  readonly groupId: string
  readonly memberId: string
  readonly wake: () => void
  readonly refresh: (topic: string) => void
  readonly openPartition: (location: PartitionLocation) => SharePartition
}

export interface Grant {
  /** The partition at the leader that has granted the lock. */
  readonly partition: SharePartition
  readonly deliveryCount: number
  readonly isCancelled: boolean
}

interface Submission extends LockRequest, PartitionLocation {
  /** True if the request may interrupt a waiting fetch. */
  readonly isUrgent: boolean
  readonly timeoutMs: number
}

interface Pending extends Submission {
  readonly deadlineMs: number
  readonly resolve: (grant: Grant | undefined) => void
}

interface Selection {
  readonly nodeId: number
  readonly sentMs: number
  readonly requests: readonly Pending[]
}

export class LockRequests {
  /** The minimum by which the broker's clock is ahead, or behind if negative, as of the last response. */
  clockLeadMs: number | undefined
  readonly #options: LockRequestsOptions
  readonly #pending = new Set<Pending>()

  constructor(options: LockRequestsOptions) {
    this.#options = options
  }

  /** Resolves to undefined if this member does not hold the lock afterwards, or no leader has responded in time. */
  submit(submission: Submission): Promise<Grant | undefined> {
    const deadlineMs = this.#options.cluster.world.clock.monotonicMs() + submission.timeoutMs
    this.#options.wake()
    return new Promise((resolve) => this.#pending.add({ ...submission, deadlineMs, resolve }))
  }

  /** Expires overdue requests, and returns the leaders of the others. */
  route(): Map<number, { readonly isUrgent: boolean }> {
    const nowMs = this.#options.cluster.world.clock.monotonicMs()
    const leaders = new Map<number, Pending>()
    for (const request of this.#pending) {
      const nodeId = this.#findLeader(request)
      if (nowMs >= request.deadlineMs) this.#resolve(request, undefined)
      else if (request.isUrgent || !leaders.has(nodeId)) leaders.set(nodeId, request)
    }
    return leaders
  }

  /** The requests for the next fetch from a leader. They stay pending, in case that fetch fails. */
  select(nodeId: number): Selection {
    const own = this.#pending.values().filter((request) => this.#findLeader(request) === nodeId)
    return { nodeId, sentMs: this.#options.cluster.world.clock.now(), requests: [...own.take(LOCK_REQUESTS_MAX)] }
  }

  /** False if some requests have to be repeated. */
  onResponse({ nodeId, sentMs, requests }: Selection, response: ShareFetchResponse): boolean {
    const { cluster, refresh, openPartition } = this.#options
    const { nowMs, results = [] } = decodeLockResults(readExtension(response, ExtensionTag.SHARE_LOCKS)) ?? {}
    if (nowMs !== undefined) {
      this.clockLeadMs = nowMs < sentMs ? nowMs - sentMs : Math.max(0, nowMs - cluster.world.clock.now())
    }

    const areCancelled = readExtension(response, ExtensionTag.CANCELLED_JOBS)
    const outdatedTopics = new Set<string>()
    for (const [index, request] of requests.entries()) {
      const { topic, topicId, partition } = request
      const result = results.at(index) ?? LockResult.NOT_HELD
      if (result === LockResult.TRY_AGAIN) outdatedTopics.add(topic)
      else if (result === LockResult.NOT_HELD) this.#resolve(request, undefined)
      else
        this.#resolve(request, {
          partition: openPartition({ nodeId, topic, topicId, partition }),
          deliveryCount: result,
          isCancelled: areCancelled?.[index] === 1
        })
    }
    for (const topic of outdatedTopics) refresh(topic)
    return outdatedTopics.size === 0
  }

  /** Asks a leader, on another connection, to respond to a waiting fetch now. */
  async interruptFetch({ nodeId, epoch }: Record<'nodeId' | 'epoch', number>, signal: AbortSignal): Promise<void> {
    const { cluster, groupId, memberId } = this.#options
    const unknownTaggedFields = [extensionField(ExtensionTag.SHARE_LOCKS)]
    const body = { groupId, memberId, shareSessionEpoch: epoch, unknownTaggedFields }
    try {
      const connection = await cluster.connection(nodeId, { signal, purpose: 'coordinator' })
      const version = connection.versionFor(ShareAcknowledgeRequest)
      await connection.send(ShareAcknowledgeRequest, ShareAcknowledgeResponse, body, { version, signal })
    } catch {
      // The fetch still returns at its own deadline.
    }
  }

  cancelAll(): void {
    for (const request of this.#pending) this.#resolve(request, undefined)
  }

  /**
   * Falls back to the previous leader if none is known, because that broker can report whether the topic was deleted.
   */
  #findLeader({ topic, partition, nodeId }: Pending): number {
    return this.#options.cluster.findLeader(topic, partition)?.nodeId ?? nodeId
  }

  #resolve(request: Pending, grant: Grant | undefined): void {
    this.#pending.delete(request)
    request.resolve(grant)
  }
}
