// The responses of DescribeConfigs for topics, brokers, groups and client metrics. They never contain values of
// sensitive settings.
import type { BrokerConfig, ConfigTexts } from './broker/broker-config.ts'
import { validationMessage } from './config-error.ts'
import type { ConfigDefinition, ConfigType } from './definition.ts'
import {
  baseName,
  brokerConfigDefinitions,
  brokerConfigSynonyms,
  clientMetricsConfigDefinitions,
  groupConfigDefinitions,
  topicConfigDefinitions
} from './definitions.ts'
import { isDynamicBrokerConfig } from './dynamic-config.ts'
import { formatValue } from './format-value.ts'
import type { TopicOverrides } from './topic-config.ts'
import { canonicalText } from './value.ts'

/** The numbers in the protocol. */
export const ConfigSource = {
  DYNAMIC_TOPIC_CONFIG: 1,
  DYNAMIC_BROKER_CONFIG: 2,
  DYNAMIC_DEFAULT_BROKER_CONFIG: 3,
  STATIC_BROKER_CONFIG: 4,
  DEFAULT_CONFIG: 5,
  DYNAMIC_BROKER_LOGGER_CONFIG: 6,
  CLIENT_METRICS_CONFIG: 7,
  GROUP_CONFIG: 8
} as const

const typeIds: Readonly<Record<ConfigType, number>> = {
  BOOLEAN: 1,
  STRING: 2,
  INT: 3,
  SHORT: 4,
  LONG: 5,
  DOUBLE: 6,
  LIST: 7,
  CLASS: 8,
  PASSWORD: 9
}

export interface ConfigSynonym {
  readonly name: string
  readonly value: string | null
  readonly source: number
}

export interface ConfigEntry {
  readonly name: string
  readonly value: string | null
  readonly source: number
  readonly synonyms: readonly ConfigSynonym[]
  /** The type's number in the protocol, 0 when the setting is unknown. */
  readonly type: number
  readonly documentation: string | null
  readonly readOnly: boolean
  readonly isSensitive: boolean
}

/** Names to describe; null or undefined means all. */
export type ConfigNames = ReadonlySet<string> | null | undefined

const isAsked = (names: ConfigNames, name: string) => names === null || names === undefined || names.has(name)

/**
 * A cluster lists the settings of the release that its metadata.version names. A newer setting is described when it is
 * asked for by name, or when it is set: for the resource, or as the default of the broker.
 */
function isDescribed(
  broker: BrokerConfig,
  { name, internal, sinceLevel, synonyms }: ConfigDefinition,
  { overrides, names, metadataLevel }: { overrides?: ConfigTexts; names: ConfigNames; metadataLevel: number }
): boolean {
  if (!isAsked(names, name)) return false
  if (overrides?.has(name)) return true
  // A queue tells Odradek from Apache Kafka by whether a topic has this setting.
  if (internal) return name === 'odradek.deliver.at.enable' && names?.has(name) === true
  if (sinceLevel <= metadataLevel || names?.has(name)) return true
  const sources = [broker.staticTexts, broker.dynamic.clusterWide, broker.dynamic.perBroker]
  return [...synonyms, `group.${name}`].some((synonym) => sources.some((texts) => texts.has(synonym)))
}

export function describeTopicConfig(
  broker: BrokerConfig,
  overrides: TopicOverrides,
  names?: ConfigNames,
  metadataLevel = 0
): ConfigEntry[] {
  return [...topicConfigDefinitions.values()]
    .filter((definition) => isDescribed(broker, definition, { overrides, names, metadataLevel }))
    .map((definition) => {
      const inherited =
        definition.synonyms.length === 0 ? [] : configSynonyms(broker, definition.synonyms[0], definition.sensitive)
      const fallback = broker.topicDefaults.get(definition.name) ?? null
      return overridden(
        definition,
        overrides,
        ConfigSource.DYNAMIC_TOPIC_CONFIG,
        inherited,
        formatValue(definition.type, fallback)
      )
    })
}

/** Group settings fall back to `group.<name>` of the broker where it has that. */
export function describeGroupConfig(
  broker: BrokerConfig,
  overrides: ConfigTexts,
  names?: ConfigNames,
  metadataLevel = 0
): ConfigEntry[] {
  return [...groupConfigDefinitions.values()]
    .filter((definition) => isDescribed(broker, definition, { overrides, names, metadataLevel }))
    .map((definition) => {
      const { name, type } = definition
      const isAssignor = name === 'streams.assignor.name'
      const brokerName = isAssignor ? 'group.streams.assignors' : `group.${name}`
      if (brokerConfigDefinitions.has(brokerName)) {
        // The first assignor of the broker is the default, and only one is accepted.
        const value = isAssignor ? 'sticky' : formatValue(type, broker.raw(brokerName))
        return overridden(
          definition,
          overrides,
          ConfigSource.GROUP_CONFIG,
          configSynonyms(broker, brokerName, false),
          value
        )
      }
      const value = formatValue(type, definition.default ?? null)
      return overridden(
        definition,
        overrides,
        ConfigSource.GROUP_CONFIG,
        [{ name, value, source: ConfigSource.DEFAULT_CONFIG }],
        value
      )
    })
}

export function describeClientMetricsConfig(overrides: ConfigTexts, names?: ConfigNames): ConfigEntry[] {
  return [...clientMetricsConfigDefinitions.values()]
    .filter(({ name }) => isAsked(names, name))
    .map((definition) =>
      overridden(
        definition,
        overrides,
        ConfigSource.CLIENT_METRICS_CONFIG,
        [],
        formatValue(definition.type, definition.default ?? null)
      )
    )
}

function overridden(
  definition: ConfigDefinition,
  overrides: ConfigTexts,
  source: number,
  inherited: readonly ConfigSynonym[],
  fallback: string | null
): ConfigEntry {
  const text = overrides.get(definition.name)
  const value = text === undefined ? fallback : shownText(definition, text)
  const synonyms = text === undefined ? inherited : [{ name: definition.name, value, source }, ...inherited]
  return entry(definition.name, definition, value, synonyms, false)
}

function shownText(definition: ConfigDefinition, text: string): string {
  return validationMessage(() => canonicalText(definition, text)) === undefined ? canonicalText(definition, text) : text
}

/** All settings of a broker: those with a definition, and unknown ones without their value. */
export function describeBrokerConfig(broker: BrokerConfig, names?: ConfigNames, metadataLevel = 0): ConfigEntry[] {
  const { perBroker, clusterWide } = broker.dynamic
  const listed = [...brokerConfigDefinitions.values()].filter(
    (definition) =>
      definition.dynamicMode !== 'dynamic-only' && isDescribed(broker, definition, { names, metadataLevel })
  )
  const all = new Set([
    ...listed.map(({ name }) => name),
    ...broker.staticTexts.keys(),
    ...clusterWide.keys(),
    ...perBroker.keys()
  ])
  return [...all]
    .filter((name) => isAsked(names, name))
    .map((name) =>
      brokerEntry(broker, name, textInForce(broker, name), configSynonyms(broker, name, isSensitive(name)))
    )
}

/**
 * A dynamic setting hides the static values of its synonyms: with a dynamic log.retention.ms, log.retention.hours shows
 * its default.
 */
function textInForce(broker: BrokerConfig, name: string): string | undefined {
  const { perBroker, clusterWide } = broker.dynamic
  const dynamic = perBroker.get(name) ?? clusterWide.get(name)
  const isPushedAside =
    brokerConfigDefinitions.get(name)?.synonyms.some((synonym) => perBroker.has(synonym) || clusterWide.has(synonym)) ??
    false
  return dynamic ?? (isPushedAside ? undefined : broker.staticTexts.get(name))
}

/** The dynamic cluster-wide defaults (the resource with the empty name). */
export function describeClusterConfig(broker: BrokerConfig, names?: ConfigNames): ConfigEntry[] {
  return [...broker.dynamic.clusterWide]
    .filter(([name]) => isAsked(names, name))
    .map(([name, text]) => {
      const sources = configSynonyms(broker, name, isSensitive(name))
      return brokerEntry(
        broker,
        name,
        text,
        sources.filter(({ source }) => source === ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG)
      )
    })
}

function isSensitive(name: string): boolean {
  return brokerConfigDefinitions.get(baseName(name))?.sensitive ?? true
}

function brokerEntry(
  broker: BrokerConfig,
  name: string,
  text: string | undefined,
  synonyms: readonly ConfigSynonym[]
): ConfigEntry {
  const definition = brokerConfigDefinitions.get(baseName(name))
  const value =
    isSensitive(name) || definition === undefined
      ? null
      : text === undefined
        ? defaultText(broker, definition)
        : shownText(definition, text)
  return entry(name, definition, value, synonyms, !isDynamicBrokerConfig(name))
}

// broker.id equals node.id in a static configuration, as in Kafka.
function defaultText(broker: BrokerConfig, definition: ConfigDefinition): string | null {
  return definition.name === 'broker.id'
    ? String(broker.nodeId)
    : formatValue(definition.type, definition.default ?? null)
}

function entry(
  name: string,
  definition: ConfigDefinition | undefined,
  value: string | null,
  synonyms: readonly ConfigSynonym[],
  readOnly: boolean
): ConfigEntry {
  return {
    name,
    value,
    source: synonyms[0]?.source ?? ConfigSource.DEFAULT_CONFIG,
    synonyms,
    type: definition === undefined ? 0 : typeIds[definition.type],
    documentation: definition?.doc ?? null,
    readOnly,
    isSensitive: definition?.sensitive ?? true
  }
}

/**
 * The sources of a broker setting, nearest first: for each source the setting and its synonyms. Entries before the
 * requested name are dropped, so that a base setting does not list the overrides of listeners; the same rule hides a
 * static log.retention.hours when log.retention.ms is not set. This is Kafka's behaviour.
 */
function configSynonyms(broker: BrokerConfig, name: string, sensitive: boolean): readonly ConfigSynonym[] {
  const all: ConfigSynonym[] = []
  const add = (source: number, textOf: (synonym: string) => string | null | undefined) => {
    for (const synonym of brokerConfigSynonyms(name)) {
      const value = textOf(synonym)
      if (value !== undefined && value !== null) all.push({ name: synonym, value: sensitive ? null : value, source })
    }
  }
  add(ConfigSource.DYNAMIC_BROKER_CONFIG, (synonym) => broker.dynamic.perBroker.get(synonym))
  add(ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG, (synonym) => broker.dynamic.clusterWide.get(synonym))
  add(
    ConfigSource.STATIC_BROKER_CONFIG,
    (synonym) => broker.staticTexts.get(synonym) ?? (synonym === 'broker.id' ? String(broker.nodeId) : undefined)
  )
  add(ConfigSource.DEFAULT_CONFIG, (synonym) => {
    const definition = brokerConfigDefinitions.get(synonym)
    return definition === undefined || definition.dynamicMode === 'dynamic-only'
      ? null
      : formatValue(definition.type, definition.default ?? null)
  })
  const first = all.findIndex((synonym) => synonym.name === name)
  return first < 0 ? [] : all.slice(first)
}
