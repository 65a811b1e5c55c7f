import { type BrokerConfig, resolveGroupConfig, resolveTopicConfig } from '@odradek/config'
import type { GroupCoordinatorConfig } from '@odradek/coordinator'
import { CONFIG_RESOURCE_TOPIC, type MetadataImage } from '@odradek/metadata'
import { COMPRESSION_TYPES } from '@odradek/protocol'
import { logConfigFrom } from '@odradek/storage'
import { heapLimit } from '../request/heap-limit.ts'

const MINUTE_MS = 60_000
/** The most responses that may wait for the log at once; a working node stays far below it. */
const PENDING_WRITES_MAX = 100_000

/** Settings that may change while the broker runs are read each time. */
export function groupConfigFrom(config: BrokerConfig): GroupCoordinatorConfig {
  const migration = config.get('group.consumer.migration.policy').toLowerCase()
  return {
    minSessionTimeoutMs: config.get('group.min.session.timeout.ms'),
    maxSessionTimeoutMs: config.get('group.max.session.timeout.ms'),
    initialRebalanceDelayMs: config.get('group.initial.rebalance.delay.ms'),
    groupMembersMax: config.get('group.max.size'),
    offsetMetadataMax: config.get('offset.metadata.max.bytes'),
    get offsetsRetentionMs() {
      if (config.mayBeOutdated('offsets.retention.minutes')) return Number.POSITIVE_INFINITY
      return config.get('offsets.retention.minutes') * MINUTE_MS
    },
    recordLifetimeMs: (image, topic) =>
      config.isSet('offsets.retention.minutes') ? undefined : recordLifetimeMs(config, image, topic),
    offsetsRetentionCheckIntervalMs: config.get('offsets.retention.check.interval.ms'),
    consumer: {
      sessionTimeoutMs: config.get('group.consumer.session.timeout.ms'),
      heartbeatIntervalMs: config.get('group.consumer.heartbeat.interval.ms'),
      get assignmentIntervalMs() {
        return config.get('group.consumer.assignment.interval.ms')
      },
      assignors: config.get('group.consumer.assignors'),
      membersMax: config.get('group.consumer.max.size'),
      regexRefreshMs: config.get('group.consumer.regex.refresh.interval.ms'),
      canUpgrade: ['upgrade', 'bidirectional'].includes(migration),
      canDowngrade: ['downgrade', 'bidirectional'].includes(migration)
    },
    share: {
      sessionTimeoutMs: config.get('group.share.session.timeout.ms'),
      heartbeatIntervalMs: config.get('group.share.heartbeat.interval.ms'),
      get assignmentIntervalMs() {
        return config.get('group.share.assignment.interval.ms')
      },
      membersMax: config.get('group.share.max.size'),
      initializeRetryMs: config.get('group.share.initialize.retry.interval.ms')
    },
    ownSetting: (own, name) => resolveGroupConfig(config, own, name),
    ownRackAwareTags: (own) => resolveGroupConfig(config, own, 'streams.rack.aware.assignment.tags'),
    streams: {
      sessionTimeoutMs: config.get('group.streams.session.timeout.ms'),
      heartbeatIntervalMs: config.get('group.streams.heartbeat.interval.ms'),
      get assignmentIntervalMs() {
        return config.get('group.streams.assignment.interval.ms')
      },
      initialDelayMs: config.get('group.streams.initial.rebalance.delay.ms'),
      standbyReplicas: config.get('group.streams.num.standby.replicas'),
      rackAwareTags: config.get('group.streams.rack.aware.assignment.tags'),
      membersMax: config.get('group.streams.max.size')
    },
    stateBytesMax: heapLimit('groups'),
    runtime: {
      appendLingerMs: config.get('group.coordinator.append.linger.ms'),
      writeTimeoutMs: config.get('offsets.commit.timeout.ms'),
      compression: COMPRESSION_TYPES[config.get('offsets.topic.compression.codec')] ?? 'none',
      loadBufferBytes: config.get('offsets.load.buffer.size'),
      maxPendingWrites: PENDING_WRITES_MAX
    }
  }
}

/**
 * Retention deletes a segment when its newest timestamp has expired. That timestamp can be `segment.ms` after the first
 * one, and ahead of the broker's clock.
 */
function recordLifetimeMs(config: BrokerConfig, image: MetadataImage, topic: string): number {
  const log = logConfigFrom(resolveTopicConfig(config, image.configs(CONFIG_RESOURCE_TOPIC, topic)), config)
  if (!log.isDelete || log.retentionMs < 0) return Number.POSITIVE_INFINITY

  const aheadMs = log.messageTimestampType === 'CreateTime' ? log.messageTimestampAfterMaxMs : 0
  return log.retentionMs + log.segmentMs + aheadMs + config.get('log.retention.check.interval.ms')
}
