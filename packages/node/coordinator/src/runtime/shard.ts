import type { SnapshotRegistry } from '@odradek/base'
import type { MetadataDelta, MetadataImage } from '@odradek/metadata'
import type { Logger, World } from '@odradek/world'

/**
 * The result of a handler: the runtime appends `records`, replays them into the shard at once, and returns `response`
 * when the high watermark has passed them. Without records the response waits for the writes before it.
 */
export interface CoordinatorResult<Response, Rec> {
  readonly records: readonly Rec[]
  readonly response: Response
  /** Runs once, before the response is sent: with 0 when the records are committed, otherwise with the error code. */
  readonly onAppended?: (errorCode: number) => void
  /** The records may be spread over several batches. By default either all of them are written in one batch or none. */
  readonly isSplittable?: boolean
}

export type CoordinatorOperation<Shard, Response, Rec> = (shard: Shard) => CoordinatorResult<Response, Rec>

/**
 * The state of one partition of the record topic. All replicated state is in timeline collections of the environment's
 * registry, and only `replay` changes it, so that `state === fold(replay, records)`.
 */
export interface CoordinatorShard<Rec> {
  /** `producerId` is -1 outside a transaction. */
  replay(offset: number, producerId: number, producerEpoch: number, record: Rec): void
  replayEndTransactionMarker(producerId: number, producerEpoch: number, isCommit: boolean): void
  /** Called when the partition is loaded and this node starts serving it. The shard starts its timers here. */
  onLoaded(): void
  /**
   * Called when the cluster metadata has changed, but only for loaded shards. `onLoaded` starts from the image that is
   * current at that time.
   */
  onMetadata?(delta: MetadataDelta, image: MetadataImage): void
  /**
   * Called when this node stops serving the partition. The shard must fail its parked requests. Its timers are already
   * cancelled.
   */
  onUnloaded(): void
}

/**
 * The timers of one shard. Each operation runs as a write to the shard. All timers are cancelled when the shard is
 * unloaded.
 */
export interface ShardTimers<Rec> {
  /** Replaces a timer with the same key. */
  schedule(key: string, delayMs: number, operation: () => CoordinatorResult<void, Rec>): void
  cancel(key: string): void
  has(key: string): boolean
}

/**
 * The background work of one shard, such as assignments of large groups or requests to other nodes. A task runs
 * concurrently with the shard and finishes with a write, which must check that the state it started from is still
 * valid.
 */
export interface ShardTasks<Rec> {
  /**
   * Replaces any task with the same key, whose outcome is then dropped. Outcomes are also dropped once the shard is
   * unloaded.
   */
  start<T>(
    key: string,
    work: () => Promise<T>,
    operation: (outcome: PromiseSettledResult<T>) => CoordinatorResult<void, Rec>
  ): void
  cancel(key: string): void
  has(key: string): boolean
}

export interface ShardEnvironment<Rec> {
  readonly partition: number
  /** The epoch in which this node leads the partition; it may increase while the shard is active. */
  leaderEpoch(): number
  readonly registry: SnapshotRegistry
  readonly timers: ShardTimers<Rec>
  readonly tasks: ShardTasks<Rec>
  readonly logger: Logger
  /** Wall clock, ms since the epoch. */
  now(): number
  /** The clock for intervals. */
  monotonicMs(): number
  /**
   * Converts a record's timestamp when it is replayed, so that later steps of the wall clock do not change its age. A
   * timestamp in the future counts as now.
   */
  toMonotonicMs(timestampMs: number): number
  randomBytes(size: number): Buffer
}

/** Encodes and decodes the records of one kind of shard. */
export interface RecordSerde<Rec> {
  encode(record: Rec): { key: Buffer; value: Buffer | null }
  /**
   * Undefined for a record type that this version does not know (it stays in the log). Throws DecodeError on bad bytes.
   */
  decode(key: Buffer, value: Buffer | null): Rec | undefined
}

export type CoordinatorWorld = Pick<World, 'clock' | 'timers' | 'scheduler' | 'random' | 'logger' | 'stalls'>
