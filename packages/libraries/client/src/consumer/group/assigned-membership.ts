// The base class for consumer groups (KIP-848) and streams groups, in which the coordinator computes the assignment.
// Heartbeats run in the background. Partitions are revoked and assigned, and listeners called, inside `poll`.

import { randomUuid } from '@odradek/base'
import { ErrorCode, type MessageCodec } from '@odradek/protocol'
import { KafkaError, toKafkaError } from '../../errors.ts'
import { BackgroundHeartbeat } from '../../group/background-heartbeat.ts'
import type { Waiter } from '../../health/waits.ts'
import { warnAsConsumer } from '../../logging.ts'
import type { Cluster } from '../../network/cluster.ts'
import { backoffMs } from '../../network/retry.ts'
import { type CallOptions, partitionKey, type TopicPartition } from '../../types.ts'
import type { ConsumerGroupMetadata } from '../types.ts'
import type { HeartbeatVerdict } from './consumer-member.ts'
import { HeartbeatLoop } from './heartbeat-loop.ts'
import type { LeaveOptions, Membership, MembershipHost, Subscription } from './membership.ts'

export interface AssignedMembershipOptions {
  readonly cluster: Cluster
  readonly groupId: string
  readonly rackId: string
  readonly maxPollIntervalMs: number
  readonly host: MembershipHost
}

/** The synchronous state of a member. `Target` is the protocol's representation of an assignment. */
interface AssignedMember<Target, TResponse> {
  target: Target | undefined
  hasLostPartitions: boolean
  readonly isMember: boolean
  readonly memberEpoch: number
  readonly committerEpoch: number
  readonly hasNews: boolean
  onResponse(response: TResponse): HeartbeatVerdict
  /** Applies the epoch and the assignment from a successful response to the heartbeat thread. */
  onBackgroundResponse(response: TResponse): void
  onResponseLost(): void
  fence(): void
}

export interface ResolvedTarget {
  readonly partitions: readonly TopicPartition[]
  /** False if some topics are unknown, because they were deleted or the metadata lags behind the coordinator. */
  readonly isComplete: boolean
}

interface HeartbeatResponse {
  readonly errorCode: number
  readonly memberEpoch: number
  readonly heartbeatIntervalMs: number
}

const FIRST_INTERVAL_MS = 5000
/** A live member hands partitions over within two heartbeats, each 5 s by default. */
const SLOW_ASSIGNMENT_MS = 12_000

export abstract class AssignedMembership<Target, TResponse extends HeartbeatResponse> implements Membership {
  /** Both types of groups commit offsets with the member's epoch. */
  readonly kind = 'consumer'
  readonly watchedTopics: readonly string[] = []
  protected abstract readonly member: AssignedMember<Target, TResponse>
  /** The name of this group type, for the error that the cluster does not support it. */
  protected abstract readonly groupsName: string
  protected readonly memberId: string
  protected readonly coordinator: { readonly coordinator: string; readonly type: 'group' }
  protected readonly beats: HeartbeatLoop
  readonly #topicsWaiter: Waiter
  readonly #options: AssignedMembershipOptions
  readonly #groupInstanceId: string | null
  #intervalMs = FIRST_INTERVAL_MS
  #failures = 0
  readonly #backgroundHeartbeat: BackgroundHeartbeat<TResponse>
  /**
   * Responses to the heartbeat thread, buffered while the event loop's own heartbeat, which may be older, is in flight.
   * An undefined entry is a lost response.
   */
  readonly #backgroundResponses: (TResponse | undefined)[] = []
  #isBeating = false
  /** A heartbeat has been sent and has no response yet, so the coordinator may already count this member. */
  #awaitsResponse = false
  /** When to warn that the first partitions have not arrived; Infinity after them, or after the warning. */
  #warnAtMs: number | undefined

  constructor(options: AssignedMembershipOptions, groupInstanceId: string | null, response: MessageCodec<TResponse>) {
    const onResponse = (given: TResponse | undefined): void => {
      // A coordinator whose write has timed out may still have applied the heartbeat.
      if (given?.errorCode === ErrorCode.NONE) this.#backgroundResponses.push(given)
      else if (given === undefined || new KafkaError(given.errorCode).retriable)
        this.#backgroundResponses.push(undefined)
      if (!this.#isBeating) this.#applyBackgroundResponses()
    }
    this.#backgroundHeartbeat = new BackgroundHeartbeat({ ...options, response, onResponse })
    this.#options = options
    this.#topicsWaiter = options.cluster.work.waiter({
      kind: 'metadata',
      message: `The group ${options.groupId} has assigned partitions that the cluster's metadata does not list yet`,
      isOver: () => !this.member.isMember
    })
    this.#groupInstanceId = groupInstanceId
    this.memberId = randomUuid((size) => options.cluster.world.random.bytes(size))
    this.coordinator = { coordinator: options.groupId, type: 'group' }
    this.beats = new HeartbeatLoop(options.cluster, options.groupId, (signal) => this.#beat(signal))
  }

  abstract subscribe(subscription: Subscription): void
  /** Calls `onSend` once it has a connection to the coordinator. */
  protected abstract send(signal: AbortSignal, onSend: () => void): Promise<TResponse>
  /**
   * Gives the heartbeat thread a request that lists everything the member owns, because only then does the coordinator
   * also accept the previous epoch.
   */
  protected abstract updateBackgroundHeartbeat(
    backgroundHeartbeat: BackgroundHeartbeat<TResponse>,
    intervalMs: number
  ): void
  protected abstract sendLeave(options: CallOptions, leaves?: boolean): Promise<void>
  /** Returns undefined while no part of the target can be applied. */
  protected abstract resolvePartitions(target: Target): Promise<ResolvedTarget | undefined>
  /** Records that the member now owns the target assignment, which the next heartbeat confirms. */
  protected abstract own(target: Target): void
  /** Runs after the revocation, before the new partitions are assigned. */
  protected onAssigning?(target: Target): void
  /** Called for the first of consecutive responses that require a retry. */
  protected onFirstRetry?(response: TResponse): void
  /** Called for a response that requires no retry. Returns the delay until the next heartbeat. */
  protected afterResponse?(response: TResponse, intervalMs: number): number
  protected explain?(error: KafkaError): KafkaError

  identity(): ConsumerGroupMetadata {
    const { groupId } = this.#options
    const groupInstanceId = this.#groupInstanceId
    const { committerEpoch } = this.member
    // A consumer that has not joined commits without an epoch and member id, which an empty group accepts. With them,
    // the coordinator would look up the member and fail.
    if (committerEpoch <= 0) return { groupId, groupInstanceId, memberId: '', generationId: -1 }
    return { groupId, groupInstanceId, memberId: this.memberId, generationId: committerEpoch }
  }

  rejoin(): void {
    // With this protocol only the coordinator starts a rebalance.
  }

  onMetadata(): void {
    // The coordinator watches the topics.
  }

  onFenced(error: KafkaError): void {
    if (error.errorCode === ErrorCode.STALE_MEMBER_EPOCH || error.errorCode === ErrorCode.REBALANCE_IN_PROGRESS) return
    this.member.fence()
    this.#backgroundHeartbeat.withdraw()
    this.#options.host.wake()
    this.beats.soon()
  }

  poll(): Promise<void> | undefined {
    this.beats.start()
    this.#backgroundHeartbeat.onPoll()
    if (!this.member.hasLostPartitions && this.member.target === undefined) return undefined
    return this.#reconcile()
  }

  get hasLostPartitions(): boolean {
    return this.member.hasLostPartitions
  }

  onPollTimeout(): void {
    this.beats.stop()
    this.#backgroundHeartbeat.withdraw()
    if (this.member.isMember) this.sendLeave({ timeoutMs: 5000 }).catch(() => {})
    this.member.fence()
  }

  async leave({ leaves, signal }: LeaveOptions): Promise<void> {
    const isMember = this.member.isMember || this.#awaitsResponse
    this.#awaitsResponse = false
    this.beats.stop()
    this.#backgroundHeartbeat.close()
    if (isMember && leaves !== false)
      await this.sendLeave({ signal }, leaves).catch((error) => {
        if (!signal.aborted) this.#log('The coordinator could not be notified that this member left', error)
      })
    this.member.fence()
    this.member.hasLostPartitions = false
  }

  /** Runs inside poll. */
  async #reconcile(): Promise<void> {
    const { host } = this.#options
    const member = this.member
    if (member.hasLostPartitions) {
      member.hasLostPartitions = false
      await host.lose(host.assigned())
    }

    if (this.#backgroundHeartbeat.ready !== undefined) await this.#backgroundHeartbeat.ready
    const target = member.target
    // If partitions were lost again, the target is left for the next poll, which reports that loss first.
    if (target === undefined || member.hasLostPartitions) return this.#topicsWaiter.end()
    member.target = undefined

    const resolved = await this.resolvePartitions(target)
    if (member.hasLostPartitions) return
    if (resolved?.isComplete === true) this.#topicsWaiter.end()
    else {
      this.#topicsWaiter.report()
      member.target ??= target
      if (resolved === undefined || member.target !== target) return
    }

    // The known part is applied at once, because the coordinator sends no new target until a revocation is confirmed.
    const wanted = new Map(resolved.partitions.map((each) => [partitionKey(each.topic, each.partition), each]))
    const revoked = host.assigned().filter(({ topic, partition }) => !wanted.has(partitionKey(topic, partition)))
    if (!resolved.isComplete && revoked.length === 0 && wanted.size === host.assigned().length) return
    if (revoked.length > 0) await host.revoke(revoked)
    if (member.hasLostPartitions) return

    const owned = new Set(host.assigned().map(({ topic, partition }) => partitionKey(topic, partition)))
    this.onAssigning?.(target)
    await host.assign([...wanted].filter(([key]) => !owned.has(key)).map(([, each]) => each))

    // The membership may have ended while the listeners ran.
    if (!member.isMember || member.hasLostPartitions) return
    this.own(target)
    this.#updateBackgroundHeartbeat()
    this.beats.soon()
  }

  /** Resolves to the delay before the next heartbeat, ms. */
  async #beat(signal: AbortSignal): Promise<number> {
    const { cluster, host } = this.#options
    const member = this.member
    this.#backgroundHeartbeat.receive()

    this.#isBeating = true
    try {
      const response = await this.send(signal, () => {
        this.#awaitsResponse = true
      })
      if (signal.aborted) return 0
      if (response.heartbeatIntervalMs > 0) this.#intervalMs = response.heartbeatIntervalMs

      const verdict = this.#onResponse(response)
      if (response.errorCode !== ErrorCode.NONE) {
        const error = new KafkaError(response.errorCode)
        cluster.noticeError(this.coordinator, error)
        if (verdict.kind === 'retry') this.#reportWait(error)
      }
      if (member.target !== undefined || member.hasLostPartitions) host.wake()

      if (verdict.kind === 'fatal') this.fail(this.explain?.(verdict.error) ?? verdict.error)
      if (verdict.kind === 'fenced') return 0
      if (verdict.kind === 'retry' && this.#failures === 0) this.onFirstRetry?.(response)
      if (verdict.kind === 'retry') return backoffMs(cluster.backoff, this.#failures++, cluster.world)

      this.#failures = 0
      this.beats.waiter.end()
      this.beats.instanceIdWaiter.end()
      this.#watchFirstAssignment()
      const intervalMs = this.afterResponse?.(response, this.#intervalMs) ?? this.#intervalMs
      return member.hasNews && member.target === undefined ? 0 : intervalMs
    } catch (error) {
      if (signal.aborted) return 0
      const failure = toKafkaError(error)
      if (failure.fatal) this.fail(failure)
      else this.#reportWait(failure)
      member.onResponseLost()
      return backoffMs(cluster.backoff, this.#failures++, cluster.world)
    } finally {
      this.#isBeating = false
      this.#awaitsResponse = false
      this.#applyBackgroundResponses()
      this.#updateBackgroundHeartbeat()
    }
  }

  #reportWait(error: KafkaError): void {
    const { waiter, instanceIdWaiter } = this.beats
    const [current, other] =
      error.code === 'UNRELEASED_INSTANCE_ID' ? [instanceIdWaiter, waiter] : [waiter, instanceIdWaiter]
    other.end()
    current.report(error)
  }

  #watchFirstAssignment(): void {
    const { cluster, groupId, host } = this.#options
    const nowMs = cluster.world.clock.monotonicMs()
    this.#warnAtMs ??= nowMs + SLOW_ASSIGNMENT_MS
    if (nowMs < this.#warnAtMs || this.member.target !== undefined) return

    this.#warnAtMs = Infinity
    if (host.assigned().length > 0) return
    const message = `The group ${groupId} has given this member no partitions: its topics are missing, or other members have all of them. A member that ended without close() keeps its partitions until its session times out (45 s by default)`
    warnAsConsumer(cluster, message)
  }

  /**
   * Applies the responses to the event loop and to the heartbeat thread in epoch order, because the coordinator sends
   * each change only once.
   */
  #onResponse(response: TResponse): HeartbeatVerdict {
    const member = this.member
    const others = this.#backgroundResponses
    this.#backgroundHeartbeat.receive()
    const isOvertaken =
      this.#backgroundHeartbeat.isSending ||
      others.some((other) => other === undefined || other.memberEpoch > member.memberEpoch)
    if (response.errorCode === ErrorCode.FENCED_MEMBER_EPOCH && isOvertaken) return { kind: 'retry' }

    const laterAt = others.findIndex((other) => other === undefined || other.memberEpoch >= response.memberEpoch)
    this.#applyBackgroundResponses(laterAt < 0 ? others.length : laterAt)
    const before = member.target
    const verdict = member.onResponse(response)
    const own = member.target
    this.#applyBackgroundResponses()

    // Two assignments with the same epoch cannot be ordered, so the coordinator must resend the latest one. The
    // heartbeat thread's assignment may have arrived already, or may still be in flight.
    const isReplaced = member.target !== own && member.memberEpoch === response.memberEpoch
    if (own !== before && (isReplaced || this.#backgroundHeartbeat.isSending)) member.onResponseLost()
    return verdict
  }

  #applyBackgroundResponses(count = this.#backgroundResponses.length): void {
    const member = this.member
    if (count === 0) return
    for (const response of this.#backgroundResponses.splice(0, count)) {
      if (!member.isMember) continue
      if (response === undefined) member.onResponseLost()
      else member.onBackgroundResponse(response)
    }
    if (member.target !== undefined) this.#options.host.wake()
  }

  #updateBackgroundHeartbeat(): void {
    if (this.member.isMember && this.beats.isActive)
      this.updateBackgroundHeartbeat(this.#backgroundHeartbeat, this.#intervalMs)
    else this.#backgroundHeartbeat.withdraw()
  }

  protected fail(error: KafkaError): void {
    this.beats.stop()
    this.#backgroundHeartbeat.withdraw()
    const isOld = error.errorCode === ErrorCode.UNSUPPORTED_VERSION
    const message = `${error.message}. The cluster has no ${this.groupsName}: set group.protocol=classic`
    this.#options.host.fail(isOld ? new KafkaError(ErrorCode.UNSUPPORTED_VERSION, { message, cause: error }) : error)
  }

  #log(message: string, error: unknown): void {
    warnAsConsumer(this.#options.cluster, message, error)
  }
}
