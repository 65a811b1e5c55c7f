// The public types of the consumer.
import type { DurationInput } from '@odradek/base'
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

/** An offset with the id of its topic, because a topic may be deleted and created again with the same name. */
export interface OwnedOffset extends TopicPartitionOffset {
  readonly topicId: string | undefined
}

/**
 * Callbacks for partition changes. The rebalance waits for each returned promise. A callback that throws fails the
 * current poll, and the rebalance continues. Callbacks run inside `poll` (or `stream`, `run` or `close`), so no records
 * are delivered while they run.
 */
export interface RebalanceListener {
  onAssigned?(partitions: readonly TopicPartition[]): void | Promise<void>
  /** Called before the partitions are revoked: commits are still accepted here. */
  onRevoked?(partitions: readonly TopicPartition[]): void | Promise<void>
  /** Called when the partitions have been lost, so that other members may already own them. Default: `onRevoked`. */
  onLost?(partitions: readonly TopicPartition[]): void | Promise<void>
}

export interface ConsumerGroupMetadata {
  readonly groupId: string
  readonly generationId: number
  readonly memberId: string
  readonly groupInstanceId: string | null
}

export interface PollOptions {
  /** The maximum wait for records, in ms. Default 1000. With 0, only buffered records are returned. */
  readonly timeoutMs?: DurationInput
  readonly signal?: AbortSignal
}

export interface CloseOptions extends CallOptions {
  /**
   * Whether to leave the group. If false, the member stays in the group until its session times out. Default: true,
   * except for a static member (one with `group.instance.id`).
   */
  readonly leaveGroup?: boolean
}

export type CommitCallback = (error: Error | undefined, offsets: readonly TopicPartitionOffset[]) => void

/** The offsets from `from` (inclusive) to `to` (exclusive), which contain no records for this consumer. */
export interface SkippedOffsets extends TopicPartition {
  readonly from: number
  readonly to: number
}
