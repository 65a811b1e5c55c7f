import {
  type BrokerConfig,
  hasRemoteStorage,
  LONG_MAX,
  schemaRules,
  type TopicConfig,
  topicConfigDefinitions
} from '@odradek/config'
import { isRestoreMark } from '@odradek/protocol'
import type { LogManagerSettings } from '../manager/log-settings.ts'
import type { LogConfig, TierConfig } from './log-config.ts'

/** The local retention value that means "same as the total retention". */
const AS_TOTAL = -2

/** A restore also turns the setting off, but nothing else may append to its logs. */
function finishesDeliveries(topic: TopicConfig): boolean {
  const isTurnedOff = topic.overrides.has('odradek.deliver.at.enable') && !topic.get('odradek.deliver.at.enable')
  return isTurnedOff && !isRestoreMark(topic.get('retention.ms'))
}

/** The settings of a topic's logs. `broker` holds the settings that a topic cannot override. */
export function logConfigFrom(topic: TopicConfig, broker: BrokerConfig): LogConfig {
  const cleanupPolicy = topic.get('cleanup.policy')
  const isRemoteStorageEnabled = topic.get('remote.storage.enable')
  const isTiered = isRemoteStorageEnabled && hasRemoteStorage(broker)

  // A joined node keeps all records while a setting that would remove them may be outdated.
  const mayBeOutdated = (name: string): boolean =>
    !topic.overrides.has(name) && broker.mayBeOutdated(topicConfigDefinitions.get(name)?.synonyms[0] ?? name)
  const waitsFor = (...names: readonly string[]): boolean => ['cleanup.policy', ...names].some(mayBeOutdated)

  return {
    segmentBytes: topic.get('internal.segment.bytes') ?? topic.get('segment.bytes'),
    segmentMs: topic.get('segment.ms'),
    segmentJitterMs: topic.get('segment.jitter.ms'),
    segmentIndexBytes: topic.get('segment.index.bytes'),
    indexIntervalBytes: topic.get('index.interval.bytes'),
    flushMessages: topic.get('flush.messages'),
    flushMs: topic.get('flush.ms'),
    retentionBytes: waitsFor('retention.bytes') ? -1 : topic.get('retention.bytes'),
    retentionMs: waitsFor('retention.ms') && !isRestoreMark(topic.get('retention.ms')) ? -1 : topic.get('retention.ms'),
    fileDeleteDelayMs: topic.get('file.delete.delay.ms'),
    maxMessageBytes: topic.get('max.message.bytes'),
    maxDecompressedMessageBytes: topic.get('max.decompressed.message.bytes'),
    // A cluster-wide default can change a tiered topic's policy, but remote segments cannot be compacted.
    isCompact: !isTiered && cleanupPolicy.includes('compact'),
    isDelete: cleanupPolicy.includes('delete'),
    deleteRetentionMs: topic.get('delete.retention.ms'),
    minCompactionLagMs: waitsFor('min.compaction.lag.ms', 'delete.retention.ms')
      ? LONG_MAX
      : topic.get('min.compaction.lag.ms'),
    maxCompactionLagMs: topic.get('max.compaction.lag.ms'),
    minCleanableDirtyRatio: topic.get('min.cleanable.dirty.ratio'),
    compressionType: topic.get('compression.type') as LogConfig['compressionType'],
    compressionGzipLevel: topic.get('compression.gzip.level'),
    compressionLz4Level: topic.get('compression.lz4.level'),
    compressionZstdLevel: topic.get('compression.zstd.level'),
    messageTimestampType: topic.get('message.timestamp.type') as LogConfig['messageTimestampType'],
    messageTimestampBeforeMaxMs: topic.get('message.timestamp.before.max.ms'),
    messageTimestampAfterMaxMs: topic.get('message.timestamp.after.max.ms'),
    schemaRules: schemaRules(topic),
    deliversAtTime: topic.get('odradek.deliver.at.enable'),
    ...(finishesDeliveries(topic) && { finishesDeliveries: true }),
    isRemoteStorageEnabled,
    ...(isTiered && { tier: tierConfigFrom(topic) }),
    durability: (broker.get('odradek.durability') ?? 'page-cache') as LogConfig['durability'],
    decompressionRatioMax: broker.get('odradek.decompression.ratio.max')
  }
}

function tierConfigFrom(topic: TopicConfig): TierConfig {
  const [localMs, localBytes] = [topic.get('local.retention.ms'), topic.get('local.retention.bytes')]
  return {
    isCopying: !topic.get('remote.log.copy.disable'),
    localRetentionMs: localMs === AS_TOTAL ? topic.get('retention.ms') : localMs,
    localRetentionBytes: localBytes === AS_TOTAL ? topic.get('retention.bytes') : localBytes,
    copyLagMs: topic.get('remote.copy.lag.ms'),
    copyLagBytes: topic.get('remote.copy.lag.bytes')
  }
}

/** The broker's own settings of log management. */
export function logManagerSettingsFrom(broker: BrokerConfig): LogManagerSettings {
  return {
    recoveryPointCheckpointMs: broker.get('log.flush.offset.checkpoint.interval.ms'),
    startOffsetCheckpointMs: broker.get('log.flush.start.offset.checkpoint.interval.ms'),
    highWatermarkCheckpointMs: broker.get('replica.high.watermark.checkpoint.interval.ms'),
    flushSchedulerMs: broker.get('log.flush.scheduler.interval.ms'),
    retentionCheckMs: broker.get('log.retention.check.interval.ms'),
    initialTaskDelayMs: broker.get('log.initial.task.delay.ms'),
    recoveryConcurrency: broker.get('num.recovery.threads.per.data.dir'),
    producerIdExpirationMs: broker.get('producer.id.expiration.ms'),
    producerIdExpirationCheckMs: broker.get('producer.id.expiration.check.interval.ms'),
    moveMaxBytesPerSecond: Math.min(
      broker.get('replica.alter.log.dirs.io.max.bytes.per.second'),
      broker.get('odradek.balance.enable') ? broker.get('odradek.move.bytes.per.second') : Infinity
    ),
    diskReserveBytes: broker.get('odradek.disk.reserve.bytes'),
    // A broker that still has `all` runs alone, because a supervisor passes the number.
    diskUserCount: Number(broker.get('odradek.cores')) || 1,
    cleaner: {
      isEnabled: broker.get('log.cleaner.enable'),
      backoffMs: broker.get('log.cleaner.backoff.ms'),
      dedupeBufferBytes: broker.get('log.cleaner.dedupe.buffer.size'),
      loadFactor: broker.get('log.cleaner.io.buffer.load.factor'),
      maxBytesPerSecond: broker.get('log.cleaner.io.max.bytes.per.second')
    }
  }
}
