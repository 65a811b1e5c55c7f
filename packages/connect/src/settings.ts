// Settings of plug-ins: texts by name, from properties files and the REST interface.

import { type InvalidSetting, readSetting, setting } from '@odradek/config/define'
import { Pattern } from '@odradek/java'

export type Settings = Readonly<Record<string, string>>

/** A setting that is missing or wrong. */
export class ConfigError extends Error {
  override readonly name = 'ConfigException'
}

/** The error of `defineSettings` in the words of Java's ConfigDef. */
export function invalidValue({ name, text, expected }: InvalidSetting): ConfigError {
  const reason =
    expected === 'true or false' ? 'Expected value to be either true or false' : `Value must be ${expected}`
  return new ConfigError(`Invalid value ${text} for configuration ${name}: ${reason}`)
}

export function required(settings: Settings, name: string): string {
  const value = settings[name]
  if (value === undefined) throw new ConfigError(`Missing required configuration "${name}" which has no default value.`)
  return value.trim()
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

export function requiredList(settings: Settings, name: string): string[] {
  const items = list(required(settings, name))
  if (items.length === 0) throw new ConfigError(`Invalid value [] for configuration ${name}: Empty list`)
  return items
}

export function oneOf<T extends string>(settings: Settings, name: string, values: readonly T[], byDefault?: T): T {
  const value = byDefault === undefined ? required(settings, name) : (settings[name]?.trim() ?? byDefault)
  if (!(values as readonly string[]).includes(value))
    throw new ConfigError(
      `Invalid value ${value} for configuration ${name}: String must be one of: ${values.join(', ')}`
    )
  return value as T
}

/** Like `oneOf`, for the settings whose values Java accepts in any case. */
export function caseless<T extends string>(settings: Settings, name: string, values: readonly T[], byDefault: T): T {
  return (
    setting.oneOf(values, byDefault).parse(settings[name]?.trim() ?? byDefault) ??
    oneOf(settings, name, values, byDefault)
  )
}

/** The full name of a Java class that is given with or without its package, and a converter also without that word. */
export function classNamed(given: string, names: Iterable<string>): string | undefined {
  const name = given.trim()
  const found = [...names].filter(
    (full) => full === name || full.endsWith(`.${name}`) || full.endsWith(`.${name}Converter`)
  )
  // Debezium has a Filter and a ByteArrayConverter too.
  return found.find((full) => full.startsWith('org.apache.')) ?? found[0]
}

export function withPrefix(settings: Settings, prefix: string): Settings {
  const names = Object.keys(settings).filter((name) => name.startsWith(prefix))
  return Object.fromEntries(names.map((name) => [name.slice(prefix.length), settings[name]]))
}

/** The settings with the defaults of their definitions. */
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
    throw new ConfigError(`Invalid value ${text} for configuration ${name}: Invalid regex: ${(error as Error).message}`)
  }
}

/** Must match the whole text, as in Java. */
export function wholePattern(settings: Settings, name: string): RegExp {
  return patternSetting(settings, name).whole
}
