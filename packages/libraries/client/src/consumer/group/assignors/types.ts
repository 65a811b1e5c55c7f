// The interface of assignors of classic groups. The leader of the group runs the assignor with the subscriptions of all
// members.
import type { TopicPartition } from '../../../types.ts'

export interface AssignorPartition extends TopicPartition {
  /** The racks of the partition's replicas, if they are known. */
  readonly racks: readonly string[]
}

export interface MemberSubscription {
  readonly memberId: string
  readonly topics: readonly string[]
  readonly groupInstanceId?: string | null
  readonly rackId?: string | null
  readonly ownedPartitions: readonly TopicPartition[]
  /** -1 if unknown. */
  readonly generationId: number
  readonly userData: Buffer | null
}

export interface MemberAssignment {
  readonly partitions: readonly TopicPartition[]
  readonly userData?: Buffer | null
}

export interface AssignorInput {
  /** The partitions of existing topics, in order. */
  readonly partitions: ReadonlyMap<string, readonly AssignorPartition[]>
  readonly members: ReadonlyMap<string, MemberSubscription>
}

export type RebalanceProtocol = 'eager' | 'cooperative'

export interface ConsumerAssignor {
  /** The name by which the group's members agree on this assignor, for example `range`. */
  readonly name: string
  /**
   * The supported protocols. With `cooperative`, a member keeps the partitions that do not move during a rebalance.
   * Default: only `eager`.
   */
  readonly protocols?: readonly RebalanceProtocol[]
  /** Sent with the subscription of this member. */
  userData?(topics: readonly string[]): Buffer | null
  /**
   * Called before each join to request a session timeout above `session.timeout.ms`. The result is capped at
   * `max.poll.interval.ms`.
   */
  sessionTimeoutMs?(): number
  /** @internal Odradek's brokers remove the member this long after its connection has closed, unless it returns. */
  readonly reconnectTimeoutMs?: number
  assign(input: AssignorInput): ReadonlyMap<string, MemberAssignment> | Promise<ReadonlyMap<string, MemberAssignment>>
  onAssignment?(assignment: MemberAssignment, generationId: number): void
}
