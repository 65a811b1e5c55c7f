// Implements raft's interface to the log with storage's partition log.

import { OdradekError } from '@odradek/base'
import type { BrokerConfig } from '@odradek/config'
import { ErrorCode } from '@odradek/protocol'
import type { EpochEnd, RaftLog, RaftLogListener } from '@odradek/raft'
import { defaultLogConfig, deleteOldSegments, type LogConfig, type PartitionLog } from '@odradek/storage'

/** The greatest size of a batch of metadata records, as in Kafka. */
export const MAX_BATCH_BYTES = 8 * 1024 * 1024

/**
 * The settings of the metadata log. Appends are acknowledged after a sync, and records are deleted only when a snapshot
 * covers them.
 */
export function metadataLogConfig(config: BrokerConfig): LogConfig {
  return {
    ...defaultLogConfig,
    segmentBytes: config.get('metadata.log.segment.bytes'),
    segmentMs: config.get('metadata.log.segment.ms'),
    maxMessageBytes: MAX_BATCH_BYTES,
    retentionMs: -1,
    durability: 'sync'
  }
}

export class PartitionRaftLog implements RaftLog {
  readonly #log: PartitionLog

  constructor(log: PartitionLog) {
    this.#log = log
  }

  get logStartOffset(): number {
    return this.#log.logStartOffset
  }

  get logEndOffset(): number {
    return this.#log.logEndOffset
  }

  get syncedOffset(): number {
    return this.#log.state.syncedOffset
  }

  get lastEpoch(): number {
    return Math.max(this.#log.latestEpoch, 0)
  }

  get firstEpoch(): { epoch: number; startOffset: number } {
    return this.#log.leaderEpochs[0] ?? { epoch: -1, startOffset: this.#log.logEndOffset }
  }

  get segmentCount(): number {
    return this.#log.state.segments.length
  }

  get sizeInBytes(): number {
    return this.#log.sizeInBytes
  }

  setListener(listener: RaftLogListener): void {
    this.#log.setListener({
      onWritten: (offset) => listener.onSynced(offset),
      onFailed: (error) => listener.onFailed(error)
    })
  }

  append(batch: Buffer, now: number): void {
    const { errorCode, message } = this.#log.append(batch, { origin: 'raft', leaderEpoch: batch.readInt32BE(12), now })
    if (errorCode !== ErrorCode.NONE)
      throw new OdradekError(
        'METADATA_LOG_FAILED',
        `The metadata log does not accept records: ${message} (error ${errorCode}).`
      )
  }

  endOffsetForEpoch(epoch: number): EpochEnd {
    return this.#log.endOffsetForEpoch(epoch)
  }

  async read(offset: number, bytesMax: number, endOffset?: number): Promise<readonly Buffer[]> {
    const { errorCode, buffers } = await this.#log.read(offset, { maxBytes: bytesMax, minOneBatch: true, endOffset })
    if (errorCode !== ErrorCode.NONE)
      throw new OdradekError(
        'METADATA_LOG_FAILED',
        `The metadata log cannot be read at offset ${offset} (error ${errorCode}).`
      )
    return buffers
  }

  async truncateTo(offset: number): Promise<void> {
    await this.#log.truncateTo(offset)
    await this.#log.flush()
  }

  updateHighWatermark(offset: number): void {
    this.#log.updateHighWatermark(offset)
  }

  async deleteBefore(offset: number): Promise<void> {
    this.#log.advanceLogStartOffset(offset)
    await deleteOldSegments(this.#log)
  }

  restartAt(offset: number): Promise<void> {
    return this.#log.truncateFullyAndStartAt(offset)
  }

  close(): Promise<void> {
    return this.#log.close()
  }
}
