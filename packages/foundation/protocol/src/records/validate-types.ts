import type { RecordBatch } from './record-batch.ts'
import type { CompressionType, TimestampType } from './types.ts'
import { RecordDecodeError } from './types.ts'

/**
 * The origin of an append. Records of `client` and `coordinator` get their offsets here; those of `raft` (the leader of
 * the metadata log) and `replication` already have them.
 */
export type AppendOrigin = 'client' | 'coordinator' | 'raft' | 'replication'

/** The settings of a topic that affect its records. */
export interface RecordsConfig {
  /** The limit `max.message.bytes` for one batch, as it arrives and as it is stored. */
  maxMessageBytes: number
  /** `compression.type`: `producer` keeps the producer's compression. */
  compressionType: CompressionType | 'producer'
  /** `compression.<codec>.level` of that codec. Default: that of the codec. */
  compressionLevel?: number
  /** `message.timestamp.type`. */
  timestampType: TimestampType
  /** `message.timestamp.before.max.ms` and `message.timestamp.after.max.ms`. */
  timestampBeforeMaxMs: number
  timestampAfterMaxMs: number
  /** True when `cleanup.policy` contains `compact`. */
  isCompacted: boolean
  /** The largest decompressed size of one batch. Default: 32 × `maxMessageBytes`. */
  decompressedBytesMax?: number
  /** `max.decompressed.message.bytes`: the largest record in a compressed batch. */
  recordBytesMax?: number
}

export interface AssignOptions {
  /** `topic-partition`, for messages. */
  topicPartition: string
  /** The offset of the first record. */
  firstOffset: number
  /** The broker's clock in ms. */
  now: number
  origin: AppendOrigin
  /** The epoch of this leader. It is written to the batches; those of `raft` must already have it. */
  partitionLeaderEpoch: number
  config: RecordsConfig
  /** The records of the only batch, when they were decompressed before. */
  decompressed?: Buffer
  /**
   * A batch that needs another codec is built without compression and without a check of its size, because the caller
   * does both.
   */
  leavesPlain?: boolean
}

export interface RecordError {
  /** The index of the record in its batch. */
  batchIndex: number
  message: string
}

/** The broker metric that counts this rejection. */
export type RejectionReason = 'magic' | 'crc' | 'offset-or-sequence' | 'no-key'

export interface ValidatedRecords {
  /**
   * ErrorCode.NONE, or the error for the producer. With an error only `message`, `recordErrors` and `reason` are valid.
   */
  errorCode: number
  message: string | null
  recordErrors: readonly RecordError[]
  reason?: RejectionReason
  /** The records to append: the caller's buffer, changed in place and cut after the last whole batch, or a new one. */
  records: Buffer
  /** Headers of `records`, read after patching. */
  batches: readonly RecordBatch[]
  /** -1 when unknown (legacy batches that keep their offsets). */
  firstOffset: number
  /** -1 without a batch. */
  lastOffset: number
  maxTimestampMs: number
  /**
   * The offset that Kafka stores with it in the time index: the last one of the batch that contains it. -1 without a
   * timestamp.
   */
  offsetOfMaxTimestamp: number
  /** The broker's time for LogAppendTime, -1 for CreateTime, as in a produce response. */
  logAppendTimeMs: number
  /** True when the batch was built again (compressed again or converted). */
  messageSizeMaybeChanged: boolean
  /** The codec of the received batch, or `none`. */
  sourceCompression: CompressionType
}

/** Thrown inside the validation, and returned as a value by it. */
export class Rejection extends RecordDecodeError {
  readonly recordErrors: readonly RecordError[]
  override readonly reason: RejectionReason | undefined

  constructor(
    errorCode: number,
    message: string,
    options: { recordErrors?: readonly RecordError[]; reason?: RejectionReason } = {}
  ) {
    super(errorCode, message)
    this.recordErrors = options.recordErrors ?? []
    this.reason = options.reason
  }
}

/** 32 × the limit of a batch, but at least the value for the default limit. */
export function decompressedBytesMax(config: RecordsConfig): number {
  return config.decompressedBytesMax ?? Math.max(config.maxMessageBytes, 1024 * 1024) * 32
}
