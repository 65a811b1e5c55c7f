// Membership in a share group (KIP-932): heartbeats run in the background. A new assignment applies immediately,
// because partitions are shared and nothing has to be revoked first.
import { randomUuid, type Uuid } from '@odradek/base'
import {
  ErrorCode,
  ExtensionTag,
  extensionField,
  ShareGroupHeartbeatRequest,
  ShareGroupHeartbeatResponse
} from '@odradek/protocol'
import { ConsumerMember, type TopicIdPartitions } from '../consumer/group/consumer-member.ts'
import { HeartbeatLoop } from '../consumer/group/heartbeat-loop.ts'
import { KafkaError, toKafkaError } from '../errors.ts'
import type { Cluster } from '../network/cluster.ts'
import { backoffMs } from '../network/retry.ts'
import type { CallOptions } from '../types.ts'

export interface ShareMembershipOptions {
  readonly cluster: Cluster
  readonly groupId: string
  readonly rackId: string
  /** True during a run or stream. */
  readonly isWorker: () => boolean
  readonly onAssignment: (assigned: readonly TopicIdPartitions[]) => void
  readonly onError: (error: KafkaError) => void
}

const LEAVE_EPOCH = -1
const FIRST_INTERVAL_MS = 5000
/** The first pause of a worker without partitions. Apache Kafka assigns them with a later heartbeat. */
const UNASSIGNED_PAUSE_MS = 50

export class ShareMembership {
  readonly memberId: string
  readonly #options: ShareMembershipOptions
  readonly #target: { readonly coordinator: string; readonly type: 'group' }
  readonly #member = new ConsumerMember()
  readonly #beats: HeartbeatLoop
  #intervalMs = FIRST_INTERVAL_MS
  #failures = 0
  #hasPartitions = false
  #topicIds: readonly Uuid[] = []
  #unassignedBeats = 0

  constructor(options: ShareMembershipOptions) {
    this.#options = options
    this.memberId = randomUuid((size) => options.cluster.world.random.bytes(size))
    this.#target = { coordinator: options.groupId, type: 'group' }
    this.#beats = new HeartbeatLoop(options.cluster, options.groupId, (signal) => this.#beat(signal))
  }

  subscribe(topics: readonly string[]): void {
    this.#member.subscribe(topics, undefined)
    this.#hasPartitions = false
    this.#unassignedBeats = 0
    this.#beats.soon()
  }

  /** Joins the group, or continues the membership. */
  start(): void {
    this.#beats.start()
  }

  /** Idempotent. */
  async leave(options: CallOptions): Promise<void> {
    const { isMember } = this.#member
    this.#beats.stop()
    this.#member.fence()
    this.#options.onAssignment([])
    if (!isMember) return
    const { cluster, groupId } = this.#options
    const body = { groupId, memberId: this.memberId, memberEpoch: LEAVE_EPOCH }
    await cluster.call(this.#target, ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse, body, options)
  }

  /** Resolves to the delay before the next heartbeat, ms. */
  async #beat(signal: AbortSignal): Promise<number> {
    const { cluster, onAssignment } = this.#options
    const member = this.#member
    try {
      const response = await this.#send(signal)
      if (signal.aborted) return 0
      if (response.heartbeatIntervalMs > 0) this.#intervalMs = response.heartbeatIntervalMs
      const verdict = member.onResponse(response)
      if (response.errorCode !== ErrorCode.NONE) cluster.noticeError(this.#target, new KafkaError(response.errorCode))
      if (verdict.kind === 'fatal') this.#fail(verdict.error)
      if (verdict.kind === 'fenced') {
        onAssignment([])
        return 0
      }
      if (verdict.kind === 'retry') return this.#backoff(new KafkaError(response.errorCode))
      if (!(await this.#publish(signal))) return this.#backoff(new KafkaError(ErrorCode.UNKNOWN_TOPIC_ID))
      this.#failures = 0
      this.#beats.waiter.end()
      return member.hasNews ? 0 : this.#nextPauseMs()
    } catch (error) {
      if (signal.aborted) return 0
      const failure = toKafkaError(error)
      if (failure.fatal) this.#fail(failure)
      member.onResponseLost()
      return this.#backoff(failure)
    }
  }

  #nextPauseMs(): number {
    if (this.#hasPartitions || !this.#options.isWorker()) return this.#intervalMs
    return Math.min(this.#intervalMs, UNASSIGNED_PAUSE_MS * 1.5 ** this.#unassignedBeats++)
  }

  /** False while the names of the topics are unknown. */
  async #publish(signal: AbortSignal): Promise<boolean> {
    const { cluster, onAssignment } = this.#options
    const { target } = this.#member
    const bounds = { signal, timeoutMs: cluster.requestTimeoutMs }
    if (target === undefined) {
      // A broker with stale metadata can make the client forget an assigned topic, which is then not fetched.
      cluster.metadataOfIds(this.#topicIds, bounds).catch(() => {})
      return true
    }

    const ids = target.map(({ topicId }) => topicId)
    this.#topicIds = ids
    await cluster.metadataOfIds(ids, bounds)
    if (signal.aborted || this.#member.target !== target || ids.some((id) => cluster.topicName(id) === undefined))
      return false
    this.#member.target = undefined
    this.#hasPartitions = target.length > 0
    onAssignment(target)
    return true
  }

  #send(signal: AbortSignal): Promise<ShareGroupHeartbeatResponse> {
    const { cluster, groupId, rackId } = this.#options
    const { isFull, memberEpoch, subscribedTopicNames } = this.#member.next()
    const body = {
      groupId,
      memberId: this.memberId,
      memberEpoch,
      rackId: isFull && rackId !== '' ? rackId : null,
      subscribedTopicNames,
      unknownTaggedFields: this.#options.isWorker() ? [extensionField(ExtensionTag.SHARE_WORKER)] : undefined
    }
    return cluster.attempt(this.#target, ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse, body, { signal })
  }

  #backoff(error: KafkaError): number {
    const { cluster } = this.#options
    if (this.#beats.isActive) this.#beats.waiter.report(error)
    return backoffMs(cluster.backoff, this.#failures++, cluster.world)
  }

  #fail(error: KafkaError): void {
    this.#beats.stop()
    this.#options.onError(error)
  }
}
