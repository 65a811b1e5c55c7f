// The settings of one partition log, typed and resolved (topic override, else broker default). `logConfigFrom` in
// log-config-from.ts creates this value from the config package.

import type { SchemaRule } from '@odradek/config'
import { LONG_MAX } from '@odradek/config'
import type { RecordsConfig } from '@odradek/protocol'

export type Durability = 'page-cache' | 'sync'

/** The settings of a topic with `remote.storage.enable` on a broker with a remote store. */
export interface TierConfig {
  /** False with `remote.log.copy.disable`. */
  readonly isCopying: boolean
  readonly localRetentionMs: number
  readonly localRetentionBytes: number
  readonly copyLagMs: number
  readonly copyLagBytes: number
}

export interface LogConfig {
  segmentBytes: number
  segmentMs: number
  segmentJitterMs: number
  segmentIndexBytes: number
  indexIntervalBytes: number
  flushMessages: number
  flushMs: number
  retentionBytes: number
  retentionMs: number
  fileDeleteDelayMs: number
  maxMessageBytes: number
  maxDecompressedMessageBytes: number
  isCompact: boolean
  isDelete: boolean
  deleteRetentionMs: number
  minCompactionLagMs: number
  maxCompactionLagMs: number
  minCleanableDirtyRatio: number
  compressionType: 'producer' | 'uncompressed' | 'gzip' | 'snappy' | 'lz4' | 'zstd'
  compressionGzipLevel: number
  compressionLz4Level: number
  compressionZstdLevel: number
  messageTimestampType: 'CreateTime' | 'LogAppendTime'
  messageTimestampBeforeMaxMs: number
  messageTimestampAfterMaxMs: number
  /** `odradek.deliver.at.enable` */
  deliversAtTime: boolean
  /**
   * That setting was turned off: no more records are delayed, and those that still wait are delivered at their time.
   */
  finishesDeliveries?: boolean
  /** The broker's checks of produced records against a schema registry. */
  schemaRules?: readonly SchemaRule[]
  /**
   * `remote.storage.enable`. Without a remote store, startup rejects such a log if its first segment begins after its
   * start offset.
   */
  isRemoteStorageEnabled: boolean
  tier?: TierConfig
  /** `odradek.durability`: an acknowledgement waits for the page cache (as Kafka's), or for a grouped fdatasync. */
  durability: Durability
  /**
   * `odradek.decompression.ratio.max`: a batch's maximum decompressed size, as a multiple of max.message.bytes (or of 1
   * MiB, if that is larger).
   */
  decompressionRatioMax: number
}

/** Kafka 4.3's defaults. */
export const defaultLogConfig: Readonly<LogConfig> = Object.freeze({
  segmentBytes: 1073741824,
  segmentMs: 604800000,
  segmentJitterMs: 0,
  segmentIndexBytes: 10485760,
  indexIntervalBytes: 4096,
  flushMessages: LONG_MAX,
  flushMs: LONG_MAX,
  retentionBytes: -1,
  retentionMs: 604800000,
  fileDeleteDelayMs: 60000,
  maxMessageBytes: 1048588,
  maxDecompressedMessageBytes: 2147483639,
  isCompact: false,
  isDelete: true,
  deleteRetentionMs: 86400000,
  minCompactionLagMs: 0,
  maxCompactionLagMs: LONG_MAX,
  minCleanableDirtyRatio: 0.5,
  compressionType: 'producer',
  compressionGzipLevel: -1,
  compressionLz4Level: 9,
  compressionZstdLevel: 3,
  messageTimestampType: 'CreateTime',
  messageTimestampBeforeMaxMs: LONG_MAX,
  messageTimestampAfterMaxMs: 3600000,
  deliversAtTime: false,
  isRemoteStorageEnabled: false,
  durability: 'page-cache',
  decompressionRatioMax: 32
})

export function mayHaveDelayedRecords({ deliversAtTime, finishesDeliveries }: LogConfig): boolean {
  return deliversAtTime || finishesDeliveries === true
}

/** True if the topic limits how long a replaced value stays, with max.compaction.lag.ms. */
export function hasCompactionDeadline({ isCompact, maxCompactionLagMs }: LogConfig): boolean {
  return isCompact && maxCompactionLagMs < Number.MAX_SAFE_INTEGER
}

/** The settings that the validation of records needs. */
export function toRecordsConfig(config: LogConfig): RecordsConfig {
  const { compressionType } = config
  const levels = {
    gzip: config.compressionGzipLevel,
    lz4: config.compressionLz4Level,
    zstd: config.compressionZstdLevel
  }
  return {
    maxMessageBytes: config.maxMessageBytes,
    compressionType: compressionType === 'uncompressed' ? 'none' : compressionType,
    compressionLevel: compressionType in levels ? levels[compressionType as keyof typeof levels] : undefined,
    timestampType: config.messageTimestampType,
    timestampBeforeMaxMs: config.messageTimestampBeforeMaxMs,
    timestampAfterMaxMs: config.messageTimestampAfterMaxMs,
    isCompacted: config.isCompact,
    decompressedBytesMax: decompressedBytesMax(config),
    recordBytesMax: config.maxDecompressedMessageBytes
  }
}

/** The limits for the segments on this disk; negative for none. */
export function localRetention({ tier, isDelete, retentionMs, retentionBytes }: LogConfig): {
  ms: number
  bytes: number
} {
  if (tier?.isCopying) return { ms: tier.localRetentionMs, bytes: tier.localRetentionBytes }
  return isDelete ? { ms: retentionMs, bytes: retentionBytes } : { ms: -1, bytes: -1 }
}

/** The largest decompressed size of a batch in this topic. */
export function decompressedBytesMax(config: LogConfig): number {
  return Math.max(config.maxMessageBytes, 1024 * 1024) * config.decompressionRatioMax
}
