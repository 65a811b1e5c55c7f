// The settings of topics, brokers and clients from which a seed chooses. Each program has its own in programs/.
import type { Dice } from './dice.ts'
import { type Configs, DAY, HOUR, MINUTE, SECOND, type Settings, type TopicPlan } from './scenario.ts'

/** Many tutorials use these settings to show compaction at once. */
export const EAGER_CLEANING = { 'segment.ms': 100, 'delete.retention.ms': 100, 'min.cleanable.dirty.ratio': 0.01 }

const COMPACTION: readonly Configs[] = [
  { 'cleanup.policy': 'compact', ...EAGER_CLEANING },
  { 'cleanup.policy': 'compact', ...EAGER_CLEANING },
  { 'cleanup.policy': 'compact', 'max.compaction.lag.ms': MINUTE },
  { 'cleanup.policy': 'compact' },
  { 'cleanup.policy': 'compact,delete' }
]

const TOPIC_CONFIGS = {
  'retention.ms': [-1, -1, SECOND, MINUTE, HOUR],
  'retention.bytes': [1024],
  'segment.ms': [SECOND, MINUTE],
  'delete.retention.ms': [0, 100, MINUTE],
  'max.compaction.lag.ms': [SECOND, HOUR],
  'flush.messages': [1],
  'message.timestamp.type': ['LogAppendTime'],
  'compression.type': ['gzip', 'lz4'],
  'file.delete.delay.ms': [0]
}

export const OFFSET_RETENTIONS_MINUTES = [1, 30, 30, 60, 60, 1440]

export const BROKER_SETTINGS = {
  'auto.create.topics.enable': ['true'],
  'connections.max.idle.ms': [30 * SECOND],
  'transactional.id.expiration.ms': [HOUR],
  'group.initial.rebalance.delay.ms': [3 * SECOND]
}

export const PRODUCER_SETTINGS = {
  lingerMs: [0, SECOND],
  compressionType: ['gzip', 'snappy'],
  batchSize: [100],
  deliveryTimeoutMs: [45 * SECOND]
}

export function chooseTopic(dice: Dice, { isTable }: { isTable: boolean }): TopicPlan {
  const compaction = dice.maybe(isTable ? 0.9 : 0.2, ...COMPACTION)
  return {
    partitions: dice.pick(1, 2, 2, 3),
    backlog: dice.pick(0, 10, 10, 60, 60, 60, 1500),
    recordsPerStep: dice.pick(0, 2, 2, 10),
    hasTombstones: compaction && dice.maybe(0.5, true),
    ...dice.some(0.15, { keys: [1000] }),
    ...dice.maybe(isTable ? 0.4 : 0, { backlog: 1500, keys: 1000, recordsPerStep: 20 }),
    ...dice.some(0.2, { isSkewed: [true], isTransactional: [true], ageMs: [HOUR, 30 * DAY] }),
    ...dice.some(0.05, { valueBytes: [500], lacksTimestamps: [true] }),
    configs: { ...dice.some(0.07, TOPIC_CONFIGS), ...dice.some(0.15, { 'retention.ms': [-1] }), ...compaction }
  }
}

export function chooseConsumerSettings(dice: Dice): Settings {
  const membership = dice.maybe(
    0.5,
    { groupProtocol: 'consumer' },
    { groupProtocol: 'consumer' },
    { partitionAssignmentStrategy: [dice.pick('range', 'roundrobin', 'cooperative-sticky')] },
    { sessionTimeoutMs: 10 * SECOND }
  )
  return {
    autoOffsetReset: dice.maybe(0.05, 'none', 'by_duration:PT1H') ?? dice.maybe(0.55, 'earliest', 'earliest', 'latest'),
    ...membership,
    ...dice.some(0.12, {
      maxPollRecords: [1, 10],
      maxPollIntervalMs: [30 * SECOND],
      isolationLevel: ['read_committed', 'read_uncommitted'],
      fetchMinBytes: [100_000],
      maxPartitionFetchBytes: [1024],
      autoCommitIntervalMs: [100, MINUTE],
      metadataMaxAgeMs: [5 * SECOND],
      fetchMaxWaitMs: [5 * SECOND]
    })
  }
}
