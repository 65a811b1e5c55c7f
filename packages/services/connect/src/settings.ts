// Reads plug-in settings, which are strings from properties files or the REST API.

import { isQuoted, QUOTES_HINT } from '@odradek/base'
import {
  defineSettings,
  type InvalidSetting,
  readSetting,
  type Setting,
  type SettingsDefinition,
  setting
} from '@odradek/config/define'
import { Pattern } from '@odradek/java'
import { ConnectError } from './connect-error.ts'

export type Settings = Readonly<Record<string, string>>

export const hintQuotes = (value = ''): string => (isQuoted(value) ? ` (${QUOTES_HINT})` : '')

/** A missing or invalid setting. */
export class ConfigError extends ConnectError {
  override readonly name = 'ConfigException'
  override readonly code = 'CONFIG_INVALID'

  /** An invalid value, worded like Java's ConfigException. Omit `value` if it may be a secret. */
  static forSetting({ setting, value, problem }: { setting: string; value?: string; problem: string }): ConfigError {
    const message = `Invalid value ${value === undefined ? '' : `${value} `}for configuration ${setting}: ${problem}${hintQuotes(value)}`
    return new ConfigError(message, { reason: 'SETTING_INVALID', details: { setting, problem } })
  }
}

const NOT_EMPTY = 'a list with items'
const REASONS: Settings = {
  'true or false': 'Expected value to be either true or false',
  'a number of type INT': 'Not a number of type INT',
  [NOT_EMPTY]: 'Empty list'
}

export const missingSetting = (name: string): ConfigError =>
  new ConfigError(`Missing required configuration "${name}" which has no default value.`, {
    reason: 'SETTING_MISSING',
    details: { setting: name }
  })

/** Converts an error from `defineSettings` to the wording of Java's ConfigDef. */
export function invalidValue({ name, text, expected, values, isMissing }: InvalidSetting): ConfigError {
  if (isMissing) return missingSetting(name)
  const reason = values
    ? `String must be one of: ${values.join(', ')}`
    : (REASONS[expected] ?? `Value must be ${expected}`)
  return ConfigError.forSetting({ setting: name, value: expected === NOT_EMPTY ? '[]' : text, problem: reason })
}

/** Defines the settings of a built-in plug-in. Use the result's `descriptions` as the plug-in's `settings`. */
export function definePluginSettings<Values>(
  settings: {
    readonly [Name in keyof Values]: Setting<Values[Name]>
  }
): SettingsDefinition<Values> {
  return defineSettings<Values>(settings, invalidValue)
}

export const requiredText: Setting<string> = setting.required(setting.string())

export const requiredItems: Setting<readonly string[]> = {
  ...setting.required(setting.list()),
  expected: NOT_EMPTY,
  parse: (text) => (list(text).length === 0 ? undefined : list(text))
}

/** For a setting that is required only for certain values of other settings. */
export function required(settings: Settings, name: string): string {
  return readSetting(settings, name, requiredText, invalidValue)
}

export function flag(settings: Settings, name: string, byDefault: boolean): boolean {
  return readSetting(settings, name, setting.boolean(byDefault), invalidValue)
}

export function wholeNumber(
  settings: Settings,
  name: string,
  range: { byDefault: number; min: number; max?: number }
): number {
  const { byDefault, min, max = Number.POSITIVE_INFINITY } = range
  // Stored connectors may have an empty value, which means 0.
  const given = settings[name]?.trim() === '' ? { [name]: '0' } : settings
  return readSetting(given, name, setting.wholeNumber(byDefault, { min, max }), invalidValue)
}

export function list(text: string | undefined): string[] {
  return (text ?? '')
    .split(',')
    .map((item) => item.trim())
    .filter((item) => item !== '')
}

export function requiredList(settings: Settings, name: string): readonly string[] {
  return readSetting(settings, name, requiredItems, invalidValue)
}

export function oneOf<T extends string>(settings: Settings, name: string, values: readonly T[]): T {
  return readSetting(settings, name, setting.required(setting.caseSensitive(setting.oneOf(values))), invalidValue)
}

/** Like `oneOf`, for settings whose values are case-insensitive in Java. */
export function caseless<T extends string>(settings: Settings, name: string, values: readonly T[], byDefault: T): T {
  return readSetting({ [name]: settings[name] ?? byDefault }, name, setting.oneOf(values, byDefault), invalidValue)
}

/** Resolves a Java class name to its full form. The package and the suffix `Converter` may be omitted. */
export function classNamed(given: string, names: Iterable<string>): string | undefined {
  const name = given.trim()
  const found = [...names].filter(
    (full) => full === name || full.endsWith(`.${name}`) || full.endsWith(`.${name}Converter`)
  )
  // Prefer Apache Kafka's class, because Debezium also has a Filter and a ByteArrayConverter.
  return found.find((full) => full.startsWith('org.apache.')) ?? found[0]
}

export function withPrefix(settings: Settings, prefix: string): Settings {
  const names = Object.keys(settings).filter((name) => name.startsWith(prefix))
  return Object.fromEntries(names.map((name) => [name.slice(prefix.length), settings[name]]))
}

/** Fills in the defaults from the definitions. */
export function withDefaults(
  definitions: Readonly<Record<string, { readonly default?: string | undefined }>> | undefined,
  settings: Settings
): Settings {
  const missing = Object.entries(definitions ?? {}).flatMap(([name, { default: value }]) =>
    value === undefined || value === null || settings[name] !== undefined ? [] : [[name, String(value)]]
  )
  return missing.length === 0 ? settings : { ...settings, ...Object.fromEntries(missing) }
}

/** A regular expression in Java's syntax. */
export function patternSetting(settings: Settings, name: string): Pattern {
  const text = required(settings, name)
  try {
    return new Pattern(text)
  } catch (error) {
    throw ConfigError.forSetting({ setting: name, value: text, problem: `Invalid regex: ${(error as Error).message}` })
  }
}

/** Returns a pattern that must match the whole string, as in Java. */
export function wholePattern(settings: Settings, name: string): RegExp {
  return patternSetting(settings, name).whole
}

/** The worker adds this entry to the settings of a new connector's tasks. */
export const FORMATS_SETTING = 'odradek.formats'
export const NEW_CONNECTOR = { [FORMATS_SETTING]: '0.12' } as const

/** Whether a task belongs to a connector that first ran on 0.12 or later, and so has no earlier formats to keep. */
export function isNewConnector(settings: Settings): boolean {
  return settings[FORMATS_SETTING] === NEW_CONNECTOR[FORMATS_SETTING]
}
