/**
 * The runtime's interface to the partitions of one record topic; the broker implements it with its replicas. Methods
 * are called from one event loop and never re-enter the runtime before they return, except for the listener, which may
 * run inside `append`.
 */
export interface CoordinatorLog {
  /** Appends one complete batch with acks=all, as the leader in `leaderEpoch`. The log assigns the offsets. */
  append(partition: number, batch: Buffer, leaderEpoch: number): CoordinatorAppendResult
  /** Reads complete batches from `offset`: about `maxBytes`, but at least one batch. Empty at the end of the log. */
  read(partition: number, offset: number, maxBytes: number): CoordinatorReadResult | Promise<CoordinatorReadResult>
  /** Undefined when this node does not lead the partition. */
  offsets(partition: number): CoordinatorLogOffsets | undefined
  /** `max.message.bytes` of the record topic. */
  maxBatchBytes(partition: number): number
  /** Adds a listener; the returned function removes it. */
  listen(partition: number, listener: CoordinatorLogListener): () => void
}

export interface CoordinatorLogListener {
  onHighWatermark(highWatermark: number): void
  /**
   * Called when appended records were lost before they were committed, as on a full disk. The state must be reloaded.
   */
  onLost(): void
}

export interface CoordinatorAppendResult {
  readonly errorCode: number
  /** Offset of the first record of the batch; meaningful when `errorCode` is 0. */
  readonly baseOffset: number
}

export interface CoordinatorReadResult {
  readonly errorCode: number
  readonly buffers: readonly Buffer[]
}

export interface CoordinatorLogOffsets {
  readonly logStartOffset: number
  readonly logEndOffset: number
  readonly highWatermark: number
}
