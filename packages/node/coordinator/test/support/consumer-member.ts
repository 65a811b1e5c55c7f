// A minimal KIP-848 client: it owns its partitions until it has reported that it gave them up.
import {
  ConsumerGroupHeartbeatRequest,
  type ConsumerGroupHeartbeatResponse,
  ErrorCode,
  type Input
} from '@odradek/protocol'
import type { GroupBench } from './group-bench.ts'

type Fields = Input<ConsumerGroupHeartbeatRequest>

export class ConsumerClient {
  readonly memberId: string
  readonly #bench: GroupBench
  readonly #groupId: string
  readonly #subscription: Fields
  epoch = 0
  /** The partitions that it consumes now, as `topic-partition`. */
  owned = new Set<string>()
  /** The last response of the coordinator. */
  target = new Set<string>()
  isSubscriptionSent = false
  /** The time by the monotonic clock. */
  lastBeatMs = 0
  /** Topics that the member may not describe. */
  readonly hidden = new Set<string>()
  /** The partitions that it last reported as owned. */
  #told: string | undefined

  constructor(bench: GroupBench, memberId: string, subscription: Fields, groupId = 'g') {
    this.#bench = bench
    this.#groupId = groupId
    this.memberId = memberId
    this.#subscription = subscription
  }

  /** Sends a heartbeat and applies its response. */
  async beat(fields: Fields = {}): Promise<ConsumerGroupHeartbeatResponse> {
    const isFull = this.epoch === 0 || !this.isSubscriptionSent
    const ownedText = [...this.owned].sort().join()
    const request = ConsumerGroupHeartbeatRequest.create({
      groupId: this.#groupId,
      memberId: this.memberId,
      memberEpoch: this.epoch,
      instanceId: this.#subscription.instanceId ?? null,
      topicPartitions: isFull || ownedText !== this.#told ? this.#byTopic(this.owned) : null,
      ...(isFull ? { rebalanceTimeoutMs: 30_000, ...this.#subscription } : {}),
      ...fields
    })
    this.#told = ownedText
    this.lastBeatMs = this.#bench.world.clock.monotonicMs()
    const context = {
      apiVersion: 1,
      clientId: 'client',
      clientHost: '/127.0.0.1',
      maySee: (topic: string) => !this.hidden.has(topic)
    }
    const response = await this.#bench.answer(this.#bench.coordinator.consumerGroupHeartbeat(context, request)).value()
    if (request.memberEpoch >= 0) this.#take(response)
    return response
  }

  /** Revokes partitions beyond the assignment, then adds the missing ones. */
  reconcile(): void {
    this.owned = new Set(this.target)
  }

  #take(response: ConsumerGroupHeartbeatResponse): void {
    if (response.errorCode === ErrorCode.FENCED_MEMBER_EPOCH || response.errorCode === ErrorCode.UNKNOWN_MEMBER_ID) {
      this.epoch = 0
      this.owned.clear()
      this.target.clear()
      return
    }
    if (response.errorCode !== ErrorCode.NONE) {
      this.isSubscriptionSent = false
      return
    }
    this.epoch = response.memberEpoch
    this.isSubscriptionSent = true
    if (response.assignment === null) return
    // Each new assignment is acknowledged, also where it changes nothing.
    this.#told = undefined
    const { image } = this.#bench
    this.target = new Set(
      response.assignment.topicPartitions.flatMap(({ topicId, partitions }) =>
        partitions.map((partition) => `${image.topicById(topicId)?.name ?? topicId} ${partition}`)
      )
    )
  }

  #byTopic(owned: ReadonlySet<string>): { topicId: string; partitions: number[] }[] {
    const topics = Map.groupBy([...owned], (name) => name.slice(0, name.lastIndexOf(' ')))
    return Array.from(topics, ([name, of]) => ({
      topicId: this.#bench.image.topic(name)?.id ?? name,
      partitions: of.map((each) => Number(each.slice(each.lastIndexOf(' ') + 1)))
    }))
  }
}
