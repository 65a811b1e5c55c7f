// The settings that follow the number of machines in a cluster that began with `odradek start`.
//
// The first node sets the internal topics' factors to 1, and joined nodes inherit that, so that nodes of any release
// can create those topics. A separate setting therefore lists the values that are only defaults.
import {
  GROUP_METADATA_TOPIC,
  isOwnedByRegistry,
  REMOTE_LOG_METADATA_TOPIC,
  SHARE_STATE_TOPIC,
  TRANSACTION_STATE_TOPIC
} from '@odradek/base'
import type { BrokerConfig } from '../broker/broker-config.ts'

/** `odradek start` gives these no value, so any static value is explicit. */
const OF_ALL_TOPICS = ['default.replication.factor', 'min.insync.replicas'] as const
const OF_INTERNAL_TOPICS = [
  'offsets.topic.replication.factor',
  'transaction.state.log.replication.factor',
  'transaction.state.log.min.isr',
  'share.coordinator.state.topic.replication.factor',
  'share.coordinator.state.topic.min.isr'
] as const

export type GrowingSetting = (typeof OF_ALL_TOPICS)[number] | (typeof OF_INTERNAL_TOPICS)[number]

export const GROWN_REPLICAS_MAX = 3
const SCHEMAS_TOPIC = '_schemas'

/** The settings that decide the replication factor and the minimum ISR of each internal topic. */
export const GROWING_TOPICS = new Map<string, readonly [factor: GrowingSetting, minIsr: GrowingSetting]>([
  [GROUP_METADATA_TOPIC, ['offsets.topic.replication.factor', 'min.insync.replicas']],
  [TRANSACTION_STATE_TOPIC, ['transaction.state.log.replication.factor', 'transaction.state.log.min.isr']],
  [SHARE_STATE_TOPIC, ['share.coordinator.state.topic.replication.factor', 'share.coordinator.state.topic.min.isr']],
  [REMOTE_LOG_METADATA_TOPIC, ['offsets.topic.replication.factor', 'min.insync.replicas']],
  [SCHEMAS_TOPIC, ['default.replication.factor', 'min.insync.replicas']]
])

/** The properties that let every setting grow which is not among the `explicit` ones. */
export function growthProperties(explicit: ReadonlyMap<string, string>): Record<string, string> {
  return {
    'odradek.default.growing.settings': [...OF_ALL_TOPICS, ...OF_INTERNAL_TOPICS]
      .filter((name) => !explicit.has(name))
      .join()
  }
}

export function followsMachines(config: BrokerConfig, name: GrowingSetting): boolean {
  if (
    !config.get('odradek.default.growing.settings').includes(name) ||
    config.get('odradek.default.replication.factor') > 0
  )
    return false
  if (OF_ALL_TOPICS.some((each) => each === name) && config.staticTexts.has(name)) return false
  // A dynamic minimum ISR of 1 is not explicit: the controller stores it when it enables eligible leader replicas.
  return config.get(name) === 1
}

/** True for an internal topic whose replicas follow the number of machines. */
export function isGrowingTopic(config: BrokerConfig, name: string, overrides: ReadonlyMap<string, string>): boolean {
  const factor = GROWING_TOPICS.get(name)?.[0]
  if (factor === undefined || !followsMachines(config, factor)) return false
  if (name === SCHEMAS_TOPIC) return isOwnedByRegistry(name, overrides)
  return name !== REMOTE_LOG_METADATA_TOPIC || !hasRemoteMetadataReplication(config)
}

const hasRemoteMetadataReplication = ({ staticTexts }: BrokerConfig): boolean =>
  staticTexts.keys().some((name) => /remote\.log\.metadata\.topic\.(replication\.factor|min\.isr)$/.test(name))
