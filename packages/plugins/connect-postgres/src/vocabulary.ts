// Classifies a connector's settings as defined, accepted or rejected, and resolves the synonyms of defined settings.

import {
  ConfigError,
  type InvalidSetting,
  invalidValue,
  type SettingDefinition,
  type Settings,
  type SettingsDefinition
} from '@odradek/connect'

export const INT_MAX = 2 ** 31 - 1

export { PLACEHOLDER } from '@odradek/connectors/shared'

export function invalidSetting(problem: InvalidSetting): ConfigError {
  const { name, text, expected, values, isMissing } = problem
  if (isMissing || values !== undefined || expected === 'true or false') return invalidValue(problem)
  return ConfigError.forSetting({ setting: name, value: text, problem: `Expected ${expected}` })
}

/** The settings of the Java connectors beyond those with a definition. */
export interface Vocabulary {
  /** Other names of defined settings. */
  readonly synonyms: Readonly<Record<string, string>>
  /** Names that change nothing in topics or tables, or that are read without a definition. */
  readonly accepted: RegExp
  /** Unsupported settings, each with the values that need no support. The first match applies. */
  readonly unserved: readonly (readonly [names: RegExp, idle?: RegExp])[]
  /** The unsupported settings that every release has rejected. A connector may have run with the others. */
  readonly alwaysRefused: RegExp
}

/** The worker reads these. */
const COMMON =
  /^(?:name|topics|transforms|predicates|odradek\.formats|(?:connector|tasks?|topics|transforms|predicates|errors|config|producer|consumer|admin|topic\.creation|exactly\.once|transaction|offsets)\..*|(?:key|value|header)\.converter.*)$/

export class GivenSettings<Values> {
  /** Names without an effect: those that the Java connectors do not know either, and tolerated ones. */
  readonly unknown: string[] = []
  readonly #table: SettingsDefinition<Values>
  /** The given settings by their defined names. Errors use the given name. */
  readonly #settings: Record<string, { readonly name: string; readonly value: string }> = {}
  readonly #defaults: Settings

  /** Rejects unsupported settings. Ignoring a mask, for example, would publish a secret column. */
  constructor(
    table: SettingsDefinition<Values>,
    vocabulary: Vocabulary,
    given: { settings: Settings; defaults: Settings; mayHaveRun?: boolean }
  ) {
    this.#table = table
    this.#defaults = given.defaults
    for (const [name, value] of Object.entries(given.settings)) {
      if (value.trim() === '') continue
      const unserved = vocabulary.unserved.find(([names]) => names.test(name))
      if (table.has(name)) this.#settings[name] = { name, value }
      else if (Object.hasOwn(vocabulary.synonyms, name)) this.#settings[vocabulary.synonyms[name]] ??= { name, value }
      else if (unserved === undefined) {
        if (!vocabulary.accepted.test(name) && !COMMON.test(name)) this.unknown.push(name)
      } else if (!(unserved[1] ?? /^(?:false|none)$/i).test(value.trim())) {
        if (!given.mayHaveRun || vocabulary.alwaysRefused.test(name))
          throw ConfigError.forSetting({
            setting: name,
            value: '[hidden]',
            problem: 'This connector does not support it'
          })
        this.unknown.push(name)
      }
    }
  }

  givenName(name: string): string {
    return this.#settings[name]?.name ?? name
  }

  isGiven(name: keyof Values & string): boolean {
    return name in this.#settings
  }

  get<Name extends keyof Values & string>(name: Name): Values[Name] {
    const given = this.givenName(name)
    return this.#table.get({ [given]: this.#settings[name]?.value ?? this.#defaults[name] }, name, given)
  }
}

/**
 * The definitions for the worker. A default that depends on other settings
 * is only described, because a worker that filled it in would hide them.
 */
export function workerDefinitions(
  definitions: Readonly<Record<string, SettingDefinition>>,
  { synonyms }: Vocabulary,
  dependent: readonly string[]
): Record<string, SettingDefinition> {
  const described = new Set([...Object.values(synonyms), ...dependent])
  return Object.fromEntries(
    Object.entries(definitions).map(([name, definition]) => {
      const { default: byDefault, ...rest } = definition
      const isDescribed = byDefault !== undefined && described.has(name)
      return [name, isDescribed ? { ...rest, doc: `${rest.doc} Default: ${byDefault}.` } : definition]
    })
  )
}

/** Matches exactly one of the space-separated `names`. An asterisk matches any string. */
export const anyName = (names: string): RegExp =>
  new RegExp(`^(?:${names.trim().replaceAll('.', '\\.').replaceAll('*', '.*').split(/\s+/).join('|')})$`)
