// The settings of a program other than a broker or a client: one table gives their types, defaults, checks and descriptions. This file
// loads nothing else of the package.

/** What forms and Connect's REST interface show of a setting. */
export interface SettingDescription {
  readonly type?: 'STRING' | 'INT' | 'LONG' | 'DOUBLE' | 'BOOLEAN' | 'LIST' | 'PASSWORD'
  readonly default?: string
  readonly values?: readonly string[]
  /** Whether `values` are accepted in any case. */
  readonly isCaseless?: boolean
  readonly doc?: string
}

export interface Setting<T> extends Omit<SettingDescription, 'default'> {
  readonly default: T
  /** The valid values, to follow "must be". */
  readonly expected: string
  /** Gets a text without surrounding blanks. Undefined means that it is invalid. */
  parse(text: string): T | undefined
}

export interface InvalidSetting {
  readonly name: string
  readonly text: string
  readonly expected: string
}

/** Texts, or the values of a program's options. Null and undefined mean the default. */
type Source = Readonly<Record<string, unknown>>

export interface SettingsDefinition<Values> {
  readonly names: readonly (keyof Values & string)[]
  readonly defaults: Readonly<Values>
  readonly descriptions: Readonly<Record<string, SettingDescription>>
  has(name: string): boolean
  /** Throws the error of `invalid`. */
  get<Name extends keyof Values & string>(source: Source, name: Name): Values[Name]
  /** Checks all settings of the table, and ignores other names. */
  read(source: Source): Values
}

/** `invalid` creates the error, because each program reports it in the words of the one that it replaces. */
export function defineSettings<Values>(
  settings: { readonly [Name in keyof Values]: Setting<Values[Name]> },
  invalid: (problem: InvalidSetting) => Error
): SettingsDefinition<Values> {
  const names = Object.keys(settings) as (keyof Values & string)[]
  const get = <Name extends keyof Values & string>(source: Source, name: Name): Values[Name] =>
    readSetting(source, name, settings[name], invalid)
  const read = (source: Source) => Object.fromEntries(names.map((name) => [name, get(source, name)])) as Values
  const descriptions = Object.fromEntries(names.map((name) => [name, describe(settings[name])]))
  return { names, defaults: read({}), descriptions, has: (name) => Object.hasOwn(settings, name), get, read }
}

/** For a setting whose name or default is only known at run time. */
export function readSetting<T>(
  source: Source,
  name: string,
  setting: Setting<T>,
  invalid: (problem: InvalidSetting) => Error
): T {
  if (source[name] === undefined || source[name] === null) return setting.default
  const text = String(source[name]).trim()
  const value = setting.parse(text)
  if (value === undefined) throw invalid({ name, text, expected: setting.expected })
  return value
}

function describe({ default: byDefault, expected: _, parse: __, ...shown }: Setting<unknown>): SettingDescription {
  return byDefault === undefined ? shown : { ...shown, default: String(byDefault) }
}

function string(): Setting<string | undefined>
function string(byDefault: string): Setting<string>
function string(byDefault?: string): Setting<string | undefined> {
  return { default: byDefault, expected: 'a text', parse: (text) => text }
}

function wholeNumber(byDefault: number, { min = 0, max = Number.POSITIVE_INFINITY } = {}): Setting<number> {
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

function boolean(byDefault: boolean): Setting<boolean> {
  return {
    default: byDefault,
    type: 'BOOLEAN',
    expected: 'true or false',
    parse: (text) => (/^(true|false)$/i.test(text) ? /^t/i.test(text) : undefined)
  }
}

/** Accepts any case, and returns the spelling of `values`. */
function oneOf<const T extends string>(values: readonly T[], byDefault: NoInfer<T>): Setting<T> {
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

export const setting = { string, wholeNumber, boolean, oneOf, list }
