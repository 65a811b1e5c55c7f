// Sends the requests of the consumer group protocol (KIP-848), and resolves the assigned topic ids to names.

import type { Uuid } from '@odradek/base'
import { ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, ErrorCode } from '@odradek/protocol'
import { toKafkaError } from '../../errors.ts'
import type { BackgroundHeartbeat } from '../../group/background-heartbeat.ts'
import { warnAsConsumer } from '../../logging.ts'
import type { CallOptions, TopicPartition } from '../../types.ts'
import { AssignedMembership, type AssignedMembershipOptions, type ResolvedTarget } from './assigned-membership.ts'
import { ConsumerMember, type TopicIdPartitions } from './consumer-member.ts'
import type { Subscription } from './membership.ts'

export interface ConsumerMembershipOptions extends AssignedMembershipOptions {
  readonly groupInstanceId: string | null
  readonly serverAssignor: string | null
}

const LEAVE_EPOCH = -1
const STATIC_LEAVE_EPOCH = -2

export class ConsumerMembership extends AssignedMembership<
  readonly TopicIdPartitions[],
  ConsumerGroupHeartbeatResponse
> {
  protected readonly member = new ConsumerMember()
  protected readonly groupsName = 'groups of the consumer protocol'
  readonly #options: ConsumerMembershipOptions
  /** The names of the topics of the last target, which stay known when the metadata loses them. */
  #topicNames = new Map<Uuid, string>()

  constructor(options: ConsumerMembershipOptions) {
    super(options, options.groupInstanceId, ConsumerGroupHeartbeatResponse)
    this.#options = options
  }

  subscribe({ topics, regex }: Subscription): void {
    this.member.subscribe(topics, regex)
    this.beats.soon()
  }

  protected own(target: readonly TopicIdPartitions[]): void {
    this.member.own(target.filter(({ topicId }) => this.#topicNames.has(topicId)))
  }

  protected async resolvePartitions(target: readonly TopicIdPartitions[]): Promise<ResolvedTarget | undefined> {
    const { cluster } = this.#options
    const ids = target.map(({ topicId }) => topicId)
    try {
      const unknown = ids.filter((id) => !this.#topicNames.has(id))
      await cluster.metadataOfIds(unknown, { signal: this.beats.signal, timeoutMs: cluster.requestTimeoutMs })
    } catch (error) {
      // The names arrive with later metadata; the next heartbeat then wakes poll.
      if (this.beats.signal.aborted || toKafkaError(error).retriable) return undefined
      this.member.target ??= target
      throw error
    }

    const names = new Map<Uuid, string>()
    const partitions: TopicPartition[] = []
    for (const { topicId, partitions: list } of target) {
      const topic = this.#topicNames.get(topicId) ?? cluster.topicName(topicId)
      if (topic === undefined) continue
      names.set(topicId, topic)
      for (const partition of list) partitions.push({ topic, partition })
    }
    this.#topicNames = names
    return { partitions, isComplete: ids.every((id) => names.has(id)) }
  }

  /**
   * Waits if the instance id is in use, as it is after a restart until the previous session expires. The Java client
   * fails here instead.
   */
  protected override onFirstRetry({ errorCode, errorMessage }: ConsumerGroupHeartbeatResponse): void {
    if (errorCode !== ErrorCode.UNRELEASED_INSTANCE_ID) return
    const text = `This member waits until its group.instance.id is free: ${errorMessage}`
    warnAsConsumer(this.#options.cluster, text)
  }

  protected send(signal: AbortSignal, onSend: () => void): Promise<ConsumerGroupHeartbeatResponse> {
    const { cluster, groupId, groupInstanceId, rackId, serverAssignor, maxPollIntervalMs } = this.#options
    const { isFull, ...changes } = this.member.next()
    const body = {
      groupId,
      memberId: this.memberId,
      instanceId: groupInstanceId,
      rackId: isFull && rackId !== '' ? rackId : null,
      rebalanceTimeoutMs: isFull ? maxPollIntervalMs : -1,
      serverAssignor: isFull ? serverAssignor : null,
      ...changes
    }
    // Version 1 is needed for member ids that the client generates, and for regex subscriptions.
    return cluster.attempt(
      this.coordinator,
      ConsumerGroupHeartbeatRequest,
      ConsumerGroupHeartbeatResponse,
      (version) => {
        onSend()
        return version === 0 ? { ...body, subscribedTopicRegex: undefined, memberId: this.memberId } : body
      },
      { signal }
    )
  }

  protected updateBackgroundHeartbeat(
    backgroundHeartbeat: BackgroundHeartbeat<ConsumerGroupHeartbeatResponse>,
    intervalMs: number
  ): void {
    const { groupId, groupInstanceId: instanceId } = this.#options
    const { memberEpoch, owned: topicPartitions } = this.member
    const body = { groupId, memberId: this.memberId, memberEpoch, instanceId, topicPartitions }
    backgroundHeartbeat.update(ConsumerGroupHeartbeatRequest, body, intervalMs)
  }

  protected async sendLeave(options: CallOptions, leaves?: boolean): Promise<void> {
    const { cluster, groupId, groupInstanceId } = this.#options
    const memberEpoch = groupInstanceId !== null && leaves !== true ? STATIC_LEAVE_EPOCH : LEAVE_EPOCH
    const body = { groupId, memberId: this.memberId, memberEpoch, instanceId: groupInstanceId }
    await cluster.call(this.coordinator, ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, body, options)
  }
}
