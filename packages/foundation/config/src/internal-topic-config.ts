// The settings that internal topics need to avoid losing committed offsets, transactions or share group state. A broker
// applies them regardless of the metadata, because another controller or a cluster-wide default may have set other
// values.
import {
  GROUP_METADATA_TOPIC,
  REMOTE_LOG_METADATA_TOPIC,
  SHARE_STATE_TOPIC,
  TRANSACTION_STATE_TOPIC
} from '@odradek/base'
import type { BrokerConfig } from './broker/broker-config.ts'

type Texts = ReadonlyMap<string, string>

const COMPACTED: Texts = new Map([['cleanup.policy', 'compact']])
/** For topics whose records are incremental updates to earlier records, and are read from the local log. */
const KEPT_WHOLE: Texts = new Map([
  ['cleanup.policy', 'delete'],
  ['retention.ms', '-1'],
  ['retention.bytes', '-1'],
  ['remote.storage.enable', 'false']
])
const NONE: Texts = new Map()

/** Empty for other topics, and with odradek.internal.topics.unsafe.enable. */
export function requiredTopicConfigs(broker: BrokerConfig, topic: string): Texts {
  if (broker.get('odradek.internal.topics.unsafe.enable')) return NONE
  if (topic === GROUP_METADATA_TOPIC || topic === TRANSACTION_STATE_TOPIC) return COMPACTED
  return topic === SHARE_STATE_TOPIC || topic === REMOTE_LOG_METADATA_TOPIC ? KEPT_WHOLE : NONE
}

/** The overrides that contradict the required settings, as `name=value`. */
export function unsafeTopicConfigs(broker: BrokerConfig, topic: string, overrides: Texts): string[] {
  return [...requiredTopicConfigs(broker, topic)]
    .filter(([name, value]) => (overrides.get(name)?.trim() ?? value) !== value)
    .map(([name]) => `${name}=${overrides.get(name)}`)
}
