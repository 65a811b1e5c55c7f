// The public types of the consumer.
import type { CallOptions, TopicPartition } from '../types.ts'

export interface OffsetAndMetadata {
  /** The offset of the next record to read. */
  readonly offset: number
  /** The leader epoch of the last record read, which makes it possible to detect a truncated log. */
  readonly leaderEpoch?: number
  readonly metadata?: string
}

export interface OffsetAndTimestamp {
  readonly offset: number
  readonly timestamp: number
  readonly leaderEpoch: number | undefined
}

export interface PartitionLag extends TopicPartition {
  /** undefined while it is unknown. */
  readonly lag: number | undefined
}

export interface TopicPartitionOffset extends TopicPartition, OffsetAndMetadata {}

/**
 * The rebalance waits until the promise settles. A listener that throws fails the current poll, and the rebalance
 * continues. Called inside `poll` (or `stream`, `run`, `close`), so that no records are delivered at the same time.
 */
export interface RebalanceListener {
  onAssigned?(partitions: readonly TopicPartition[]): void | Promise<void>
  /** Called before the partitions are revoked: commits are still accepted here. */
  onRevoked?(partitions: readonly TopicPartition[]): void | Promise<void>
  /** The partitions are already lost; other members may have them. Default: onRevoked. */
  onLost?(partitions: readonly TopicPartition[]): void | Promise<void>
}

export interface ConsumerGroupMetadata {
  readonly groupId: string
  readonly generationId: number
  readonly memberId: string
  readonly groupInstanceId: string | null
}

export interface PollOptions {
  /** Default 1000. 0 returns only records that have already arrived. */
  readonly timeoutMs?: number
  readonly signal?: AbortSignal
}

export interface CloseOptions extends CallOptions {
  /**
   * False keeps a member without group.instance.id in the group until its session times out. Default: leave, unless
   * static.
   */
  readonly leaveGroup?: boolean
}

export type CommitCallback = (error: Error | undefined, offsets: readonly TopicPartitionOffset[]) => void

/** The offsets from `from` (inclusive) to `to` (exclusive), which contain no records for this consumer. */
export interface SkippedOffsets extends TopicPartition {
  readonly from: number
  readonly to: number
}
