// The settings of one topic: its overrides over the broker's settings that they fall back to.
//
// A TopicConfig never changes: call resolveTopicConfig again when the topic's or the broker's settings change.

import { checkAllowed } from './allow-list.ts'
import type { BrokerConfig } from './broker/broker-config.ts'
import { hasRemoteStorage } from './broker/remote-settings.ts'
import { configInvalid, invalidValue, validationMessage } from './config-error.ts'
import type { ConfigValue } from './definition.ts'
import { topicConfigDefinitions } from './definitions.ts'
import { formatValue } from './format-value.ts'
import type { TopicSettings } from './generated/settings.ts'
import { checkCopyLag } from './next-settings.ts'
import type { OwnTopicSettings } from './own-settings.ts'
import { checkSchemaValidation, isStrategySetting, parseStrategy } from './schema-validation.ts'
import { parseValue } from './value.ts'

type Settings = TopicSettings & OwnTopicSettings
export type TopicConfigName = keyof Settings
export type TopicOverrides = ReadonlyMap<string, string>

export class TopicConfig {
  readonly overrides: TopicOverrides
  readonly #own: ReadonlyMap<string, ConfigValue>
  // Shared by all topics, so that ten thousand topics do not need ten thousand tables.
  readonly #defaults: ReadonlyMap<string, ConfigValue>

  constructor(
    overrides: TopicOverrides,
    own: ReadonlyMap<string, ConfigValue>,
    defaults: ReadonlyMap<string, ConfigValue>
  ) {
    this.overrides = overrides
    this.#own = own
    this.#defaults = defaults
  }

  get<K extends TopicConfigName>(name: K): Settings[K] {
    const own = this.#own.get(name)
    return (own === undefined ? this.#defaults.get(name) : own) as Settings[K]
  }

  /** True when cleanup.policy contains `compact`, which requires a key in every record. */
  get isCompacted(): boolean {
    return this.get('cleanup.policy').includes('compact')
  }
}

/** Fallbacks for overrides that cannot be parsed. The broker's default might delete records that the override keeps. */
const KEEP_EVERYTHING = new Map<string, ConfigValue>([
  ['cleanup.policy', []],
  ['retention.ms', -1],
  ['retention.bytes', -1]
])

/**
 * Ignores overrides that are unknown or cannot be parsed (another version may have written them), so that a topic
 * always has a configuration.
 */
export function resolveTopicConfig(broker: BrokerConfig, overrides: TopicOverrides): TopicConfig {
  const own = new Map<string, ConfigValue>()
  for (const [name, text] of overrides) {
    const definition = topicConfigDefinitions.get(name)
    if (definition !== undefined && validateTopicConfig(name, text) === undefined)
      own.set(name, parseValue(definition, text))
    else if (KEEP_EVERYTHING.has(name)) own.set(name, KEEP_EVERYTHING.get(name) as ConfigValue)
  }
  return new TopicConfig(overrides, own, broker.topicDefaults)
}

/** The error in one override; undefined when it is valid. */
export function validateTopicConfig(name: string, value: string): string | undefined {
  return validationMessage(() => checkOverride(name, value))
}

function checkOverride(name: string, value: string): void {
  const definition = topicConfigDefinitions.get(name)
  if (definition === undefined) throw configInvalid(`Unknown topic config name: ${name}`)
  checkAllowed(name, value)
  parseValue(definition, value)
  if (isStrategySetting(name)) parseStrategy(name, value)
}

/**
 * The error in the combined overrides of a topic. `existing` are the overrides before a change, empty for a new topic.
 */
export function validateTopicConfigs(
  broker: BrokerConfig,
  overrides: TopicOverrides,
  existing: TopicOverrides = new Map()
): string | undefined {
  return validationMessage(() => {
    for (const name of overrides.keys()) {
      if (!topicConfigDefinitions.has(name)) throw configInvalid(`Unknown topic config name: ${name}`)
    }
    for (const [name, value] of overrides) checkOverride(name, value)
    const config = resolveTopicConfig(broker, overrides)
    checkCompactionLag(config)
    checkDeliveryAtTime(config)
    checkSchemaValidation(config)
    checkTieredStorage(broker, config, existing)
  })
}

function checkCompactionLag(config: TopicConfig): void {
  const min = config.get('min.compaction.lag.ms')
  const max = config.get('max.compaction.lag.ms')
  if (min > max)
    throw configInvalid(
      `conflict topic config setting min.compaction.lag.ms (${formatValue('LONG', min)}) > max.compaction.lag.ms (${formatValue('LONG', max)})`
    )
}

function checkDeliveryAtTime(config: TopicConfig): void {
  if (config.get('odradek.deliver.at.enable') && config.isCompacted)
    throw configInvalid(
      'odradek.deliver.at.enable needs cleanup.policy=delete: compaction would remove records that are still to be delivered.'
    )
}

function checkTieredStorage(broker: BrokerConfig, config: TopicConfig, existing: TopicOverrides): void {
  const wasEnabled = existing.get('remote.storage.enable')?.trim().toLowerCase() === 'true'
  if (!config.get('remote.storage.enable')) {
    if (!wasEnabled || config.get('remote.log.delete.on.disable')) return
    throw configInvalid(
      'Remote storage cannot be disabled while remote data is kept. To keep it and stop copying set `remote.storage.enable=true,remote.log.copy.disable=true`; to delete it set `remote.storage.enable=false,remote.log.delete.on.disable=true`.'
    )
  }
  if (!broker.get('remote.log.storage.system.enable')) {
    throw configInvalid(
      'Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote log storage.'
    )
  }
  const policy = config.get('cleanup.policy')
  if (policy.length > 1 || (policy.length === 1 && policy[0] !== 'delete')) {
    throw configInvalid(
      'Remote log storage only supports topics with cleanup.policy=delete or cleanup.policy being an empty list.'
    )
  }
  for (const unit of ['ms', 'bytes'] as const) {
    checkLocalRetention(config, unit)
    checkCopyLag('', unit, (name) => config.get(name as TopicConfigName) as number)
  }
  // A node that is only a controller needs no store.
  if (!wasEnabled && broker.isBroker && !hasRemoteStorage(broker))
    throw configInvalid(
      'remote.storage.enable needs a store for tiered storage: set remote.log.storage.manager.class.name.'
    )
}

function checkLocalRetention(config: TopicConfig, unit: 'ms' | 'bytes'): void {
  const [localName, name] = [`local.retention.${unit}`, `retention.${unit}`] as const
  const local = config.get(localName)
  const total = config.get(name)
  if (local !== -2 && total !== -1 && (local === -1 || local > total)) {
    throw invalidValue(
      localName,
      String(local),
      `Value must not be ${local === -1 ? `-1 as ${name} value is set as ${total}.` : `more than ${name} property value: ${total}`}`
    )
  }
  if (config.get('remote.log.copy.disable') && local !== -2 && local !== total) {
    throw configInvalid(
      `When \`remote.log.copy.disable\` is set to true, the \`${localName}\` and \`${name}\` must be set to the identical value because there will be no more logs copied to the remote storage.`
    )
  }
}
