// The interface to the log that a quorum member writes and reads. It is implemented with the storage package's
// partition log.

export interface RaftLogListener {
  /** Everything below `offset` survives a power loss. */
  onSynced(offset: number): void
  /** The log accepts no more records, and unsynced ones may be lost. */
  onFailed(error: unknown): void
}

export interface EpochEnd {
  /** -1 when the log has no such epoch. */
  readonly epoch: number
  /** The offset after the epoch's last record. */
  readonly endOffset: number
}

export interface RaftLog {
  readonly logStartOffset: number
  readonly logEndOffset: number
  /** Records below this offset survive a power loss. */
  readonly syncedOffset: number
  /** The leader epoch of the last record; 0 for an empty log. */
  readonly lastEpoch: number
  /**
   * The first epoch in the log and its start offset. That offset is at or after `logStartOffset`, which a restart may
   * move back to the start of a segment. The epoch is -1 for a log without records.
   */
  readonly firstEpoch: { readonly epoch: number; readonly startOffset: number }
  readonly sizeInBytes: number
  setListener(listener: RaftLogListener): void
  /** The end offset of `epoch`, or of the highest epoch below it. */
  endOffsetForEpoch(epoch: number): EpochEnd
  /** Appends one batch with its base offset and leader epoch, and syncs it. Throws when it is refused. */
  append(batch: Buffer, now: number): void
  /**
   * Reads complete batches, starting with the batch that contains `offset`. Returns about `bytesMax` bytes but at least
   * one batch, and no batch at or after `endOffset`. The result is empty at the end of the log.
   */
  read(offset: number, bytesMax: number, endOffset?: number): Promise<readonly Buffer[]>
  updateHighWatermark(offset: number): void
  /** Drops everything at or after `offset`, and resolves once that is durable. Nothing may be appended until then. */
  truncateTo(offset: number): Promise<void>
  /** Records below `offset` are in a snapshot and can be deleted. */
  deleteBefore(offset: number): Promise<void>
  /** Drops everything, because a snapshot ends after the log: the log continues at `offset`. */
  restartAt(offset: number): Promise<void>
  /** Resolves when everything appended is on disk. */
  close(): Promise<void>
}
