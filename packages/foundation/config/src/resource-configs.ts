// Checks of the settings of groups and client metrics resources. Outcomes are values with Kafka's error name and
// message.
import type { BrokerConfig, ConfigTexts } from './broker/broker-config.ts'
import { validationMessage } from './config-error.ts'
import type { ConfigDefinition, ConfigValue } from './definition.ts'
import { brokerConfigDefinitions, clientMetricsConfigDefinitions, groupConfigDefinitions } from './definitions.ts'
import type { ConfigRefusal } from './dynamic-config.ts'
import type { GroupSettings } from './generated/settings.ts'
import { checkSupported } from './next-settings.ts'
import { parseValue } from './value.ts'

const DEAD_LETTER_TOPIC = 'errors.deadletterqueue.topic.name'

/**
 * Undefined when a group can have these settings. Bounds come from the broker's group.*.min and group.*.max settings.
 */
export function validateGroupConfigs(broker: BrokerConfig, texts: ConfigTexts): ConfigRefusal | undefined {
  for (const [name, text] of texts) {
    const definition = groupConfigDefinitions.get(name)
    const message =
      definition === undefined
        ? `Unknown group config name: ${name}`
        : (validationMessage(() => parseValue(definition, text)) ??
          validationMessage(() => checkSupported(name, text)) ??
          outOfBounds(broker, definition, text))
    if (message !== undefined) return { error: 'INVALID_CONFIG', message }
  }
  for (const kind of ['consumer', 'share', 'streams']) {
    const [heartbeat, session] = [`${kind}.heartbeat.interval.ms`, `${kind}.session.timeout.ms`] as const
    if (Number(groupValue(broker, texts, heartbeat)) >= Number(groupValue(broker, texts, session))) {
      return { error: 'INVALID_CONFIG', message: `${session} must be greater than ${heartbeat}` }
    }
  }
  if (texts.get(DEAD_LETTER_TOPIC)?.trim().startsWith('__'))
    return { error: 'INVALID_CONFIG', message: `${DEAD_LETTER_TOPIC}: DLQ topic name must not start with '__'` }
  return undefined
}

/** The broker settings with the bounds for a group's setting; some do not exist. */
export function boundNames({ name }: Pick<ConfigDefinition, 'name'>): [min: string, max: string] {
  const [kind, rest] = name.replace('.num.', '.').split(/\.(.*)/)
  return [`group.${kind}.min.${rest}`, `group.${kind}.max.${rest}`]
}

function outOfBounds(broker: BrokerConfig, definition: ConfigDefinition, text: string): string | undefined {
  const [min, max] = boundNames(definition)
  const value = parseValue(definition, text) as number
  const [lowest, highest] = [min, max].map((name) =>
    brokerConfigDefinitions.has(name) ? (broker.raw(name) as number) : undefined
  )

  // The user may lack the permission to read the broker's settings, so the message includes their values.
  const limits = [lowest !== undefined && `minimum ${lowest}`, highest !== undefined && `maximum ${highest}`]
  const allowed = `(${limits.filter(Boolean).join(', ')})`
  if (lowest !== undefined && value < lowest)
    return `${definition.name} must be greater than or equal to ${min} ${allowed}`
  if (highest !== undefined && value > highest)
    return `${definition.name} must be less than or equal to ${max} ${allowed}`
  return undefined
}

/**
 * The value of a group's setting: its own, the broker's `group.<name>`, or the default. The broker's limits also apply
 * to stored values, because they may have changed since.
 */
export function resolveGroupConfig<K extends keyof GroupSettings>(
  broker: BrokerConfig,
  texts: ConfigTexts,
  name: K
): GroupSettings[K] {
  return groupValue(broker, texts, name) as GroupSettings[K]
}

function groupValue(broker: BrokerConfig, texts: ConfigTexts, name: string): ConfigValue {
  const definition = groupConfigDefinitions.get(name) as ConfigDefinition
  const text = texts.get(name)
  if (text !== undefined && validationMessage(() => parseValue(definition, text)) === undefined)
    return withinBounds(broker, definition, parseValue(definition, text))
  return brokerConfigDefinitions.has(`group.${name}`) ? broker.raw(`group.${name}`) : (definition.default ?? null)
}

function withinBounds(broker: BrokerConfig, definition: ConfigDefinition, value: ConfigValue): ConfigValue {
  if (typeof value !== 'number') return value
  const [min, max] = boundNames(definition)
  const atLeast = brokerConfigDefinitions.has(min) ? Math.max(value, broker.raw(min) as number) : value
  return brokerConfigDefinitions.has(max) ? Math.min(atLeast, broker.raw(max) as number) : atLeast
}

const matchKeys = new Set([
  'client_instance_id',
  'client_id',
  'client_software_name',
  'client_software_version',
  'client_source_address',
  'client_source_port'
])

/** Undefined when a client metrics subscription accepts these settings. */
export function validateClientMetricsConfigs(texts: ConfigTexts): ConfigRefusal | undefined {
  for (const [name, text] of texts) {
    const definition = clientMetricsConfigDefinitions.get(name)
    if (definition === undefined)
      return { error: 'INVALID_REQUEST', message: `Unknown client metrics configuration: ${name}` }
    const message = validationMessage(() => parseValue(definition, text))
    if (message !== undefined) return { error: 'INVALID_CONFIG', message }
    const value = parseValue(definition, text)
    if (name === 'interval.ms' && ((value as number) < 100 || (value as number) > 3_600_000)) {
      return {
        error: 'INVALID_REQUEST',
        message: `Invalid value ${text} for interval.ms, interval must be between 100 and 3600000 (1 hour)`
      }
    }
    const wrong =
      name === 'match' ? (value as readonly string[]).find((pattern) => !isMatchPattern(pattern)) : undefined
    if (wrong !== undefined) return { error: 'INVALID_CONFIG', message: `Illegal client matching pattern: ${wrong}` }
  }
  return undefined
}

/** KEY=PATTERN. The pattern is compiled only to check it. */
function isMatchPattern(text: string): boolean {
  const at = text.indexOf('=')
  if (at < 0 || !matchKeys.has(text.slice(0, at))) return false
  try {
    new RegExp(text.slice(at + 1))
    return true
  } catch {
    return false
  }
}
