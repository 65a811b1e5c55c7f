// The settings of a program other than a broker or a client: one table gives their types, defaults, checks and
// descriptions. This file loads nothing else of the package.

/** What forms and Connect's REST interface show of a setting. */
export interface SettingDescription {
  readonly type?: 'STRING' | 'INT' | 'LONG' | 'DOUBLE' | 'BOOLEAN' | 'LIST' | 'PASSWORD'
  readonly default?: string
  readonly values?: readonly string[]
  /** Whether `values` are accepted in any case. */
  readonly isCaseless?: boolean
  readonly doc?: string
  readonly required?: boolean
  readonly importance?: 'HIGH' | 'MEDIUM' | 'LOW'
}

export interface Setting<T> extends Omit<SettingDescription, 'default'> {
  readonly default: T
  /** The valid values, to follow "must be". */
  readonly expected: string
  /** What the description leaves out, such as a default that depends on other settings. */
  readonly hides?: readonly (keyof SettingDescription)[]
  /** Keeps leading and trailing whitespace in the value. */
  readonly isVerbatim?: boolean
  /** Receives the trimmed string. Returns undefined if it is invalid. */
  parse(text: string): T | undefined
}

export interface InvalidSetting {
  readonly name: string
  readonly text: string
  readonly expected: string
  readonly values?: readonly string[]
  /** A required setting is not given. */
  readonly isMissing?: boolean
}

/** Strings, or the values of a program's options. Null and undefined select the default. */
type Source = Readonly<Record<string, unknown>>

export interface SettingsDefinition<Values> {
  readonly names: readonly (keyof Values & string)[]
  readonly defaults: Readonly<Values>
  readonly descriptions: Readonly<Record<string, SettingDescription>>
  has(name: string): boolean
  /** Throws the error of `invalid`. `givenName` is a synonym under which the source has the setting. */
  get<Name extends keyof Values & string>(source: Source, name: Name, givenName?: string): Values[Name]
  /** Checks all settings of the table, and ignores other names. */
  read(source: Source): Values
}

/** `invalid` creates the error, because each program mirrors the message of the program that it replaces. */
export function defineSettings<Values>(
  settings: { readonly [Name in keyof Values]: Setting<Values[Name]> },
  invalid: (problem: InvalidSetting) => Error
): SettingsDefinition<Values> {
  const names = Object.keys(settings) as (keyof Values & string)[]
  const get = <Name extends keyof Values & string>(
    source: Source,
    name: Name,
    givenName: string = name
  ): Values[Name] => readSetting(source, givenName, settings[name], invalid)
  const read = (source: Source) => Object.fromEntries(names.map((name) => [name, get(source, name)])) as Values
  const descriptions = Object.fromEntries(names.map((name) => [name, describe(settings[name])]))
  const defaults = Object.fromEntries(names.map((name) => [name, settings[name].default])) as Values
  return { names, defaults, descriptions, has: (name) => Object.hasOwn(settings, name), get, read }
}

/** For a setting whose name or default is only known at run time. */
export function readSetting<T>(
  source: Source,
  name: string,
  setting: Setting<T>,
  invalid: (problem: InvalidSetting) => Error
): T {
  const { expected, values } = setting
  if (source[name] === undefined || source[name] === null) {
    if (setting.required) throw invalid({ name, text: '', expected, isMissing: true })
    return setting.default
  }
  const text = setting.isVerbatim ? String(source[name]) : String(source[name]).trim()
  const value = setting.parse(text)
  if (value === undefined) throw invalid({ name, text, expected, values })
  return value
}

function describe(setting: Setting<unknown>): SettingDescription {
  const { default: byDefault, expected: _, parse: __, isVerbatim: ___, hides = [], ...rest } = setting
  const shown = byDefault === undefined || setting.required ? rest : { ...rest, default: String(byDefault) }
  return Object.fromEntries(Object.entries(shown).filter(([key]) => !hides.some((hidden) => hidden === key)))
}

function string(): Setting<string | undefined>
function string(byDefault: string): Setting<string>
function string(byDefault?: string): Setting<string | undefined> {
  return { default: byDefault, expected: 'a string', parse: (text) => text }
}

type Bounds = { readonly min?: number; readonly max?: number }

/** The result is undefined only for a setting without a default. */
type WithDefault<T, Default> = Setting<T | Extract<Default, undefined>>

function wholeNumber(byDefault: number, { min = 0, max = Number.POSITIVE_INFINITY }: Bounds = {}): Setting<number> {
  return {
    default: byDefault,
    type: max < 2 ** 31 ? 'INT' : 'LONG',
    expected: Number.isFinite(max) ? `a whole number from ${min} to ${max}` : `a whole number of at least ${min}`,
    parse(text) {
      const value = Number(text)
      return text !== '' && Number.isInteger(value) && value >= min && value <= max ? value : undefined
    }
  }
}

const numberOfType =
  (type: 'INT' | 'LONG') =>
  <Default extends number | undefined>(byDefault: Default, bounds?: Bounds) =>
    ({ ...wholeNumber(0, bounds), default: byDefault, type }) as WithDefault<number, Default>

function boolean(byDefault: boolean): Setting<boolean>
function boolean(): Setting<boolean | undefined>
function boolean(byDefault?: boolean): Setting<boolean | undefined> {
  return {
    default: byDefault,
    type: 'BOOLEAN',
    expected: 'true or false',
    parse: (text) => (/^(true|false)$/i.test(text) ? /^t/i.test(text) : undefined)
  }
}

/** Accepts any case, and returns the spelling of `values`. */
function oneOf<const T extends string>(values: readonly T[]): Setting<T | undefined>
function oneOf<const T extends string>(values: readonly T[], byDefault: NoInfer<T>): Setting<T>
function oneOf<const T extends string>(values: readonly T[], byDefault?: T): Setting<T | undefined> {
  return {
    default: byDefault,
    values,
    isCaseless: true,
    expected: values.length > 3 ? `one of ${values.join(', ')}` : values.join(' or '),
    parse: (text) => values.find((value) => value.toLowerCase() === text.toLowerCase())
  }
}

function list(byDefault: readonly string[] = []): Setting<readonly string[]> {
  return {
    default: byDefault,
    type: 'LIST',
    expected: 'a list',
    parse: (text) => text.split(/\s*,\s*/).filter((item) => item !== '')
  }
}

function required<T>(optional: Setting<T>): Setting<NonNullable<T>> {
  return { ...optional, required: true } as Setting<NonNullable<T>>
}

function matching(text: Setting<string>, pattern: RegExp, expected: string): Setting<string> {
  return { ...text, expected, parse: (given) => (pattern.test(given) ? given : undefined) }
}

/** Accepts a choice only in the spelling of its values. */
function caseSensitive<T>(choice: Setting<T>): Setting<T> {
  const parse = (text: string) => (choice.values?.includes(text) ? (text as T) : undefined)
  return { ...choice, isCaseless: false, parse }
}

const hidingDefault = <T>(shown: Setting<T>): Setting<T> => ({ ...shown, hides: ['default'] })

export const setting = {
  string,
  stringOrEmpty: () => hidingDefault(string('')),
  wholeNumber,
  int: numberOfType('INT'),
  long: numberOfType('LONG'),
  boolean,
  oneOf,
  list,
  listOrEmpty: () => hidingDefault(list()),
  required,
  matching,
  caseSensitive,
  hidingDefault
}
