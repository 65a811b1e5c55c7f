// Parses a command's own options and the shared options. An unknown option is an error with a suggestion.
import { parseArgs } from 'node:util'
import {
  type CommandArguments,
  type CommandSpec,
  closest,
  OdradekError,
  type OptionSpec,
  usageError
} from '@odradek/base'
import { formatHelp, wrapText } from './help.ts'
import type { CommandIo } from './io.ts'

export { type CommandSpec, type OptionSpec, usageError }

export const sharedOptions: Readonly<Record<string, OptionSpec>> = {
  brokers: {
    short: 'b',
    value: 'HOST:PORT',
    help: 'bootstrap servers (default: from the profile, ODRADEK_BROKERS or localhost:9092)'
  },
  profile: { value: 'NAME', help: 'use this saved connection profile' },
  'command-config': { value: 'FILE', help: 'read client settings from this properties file' },
  set: { short: 'X', value: 'KEY=VALUE', isMany: true, help: 'set a client setting; can be repeated' },
  help: { short: 'h', help: 'show this help' }
}

export const sharedOptionsFor = ({ isStandalone }: CommandSpec): Readonly<Record<string, OptionSpec>> =>
  isStandalone ? { help: sharedOptions.help } : sharedOptions

export const outputOption: Readonly<Record<string, OptionSpec>> = {
  output: {
    short: 'o',
    value: 'FORM',
    choices: ['table', 'wide', 'json', 'yaml'],
    help: 'table, wide, json or yaml (default: table; json when piped)'
  },
  watch: { help: 'repeat every two seconds' }
}

export class Arguments implements CommandArguments {
  readonly rest: readonly string[]
  readonly #values: Values

  constructor(values: Values, rest: readonly string[]) {
    this.#values = values
    this.rest = rest
  }

  has(name: string): boolean {
    return this.#values[name] !== undefined
  }

  text(name: string): string | undefined {
    const value = this.#values[name]
    return typeof value === 'string' ? value : undefined
  }

  texts(name: string): readonly string[] {
    const value = this.#values[name]
    return Array.isArray(value) ? value : []
  }

  /** An integer of at least `least`. */
  number(name: string, least = 0): number | undefined {
    const text = this.text(name)
    if (text === undefined) return undefined
    const value = Number(text)
    if (!/^-?\d+$/.test(text) || !Number.isSafeInteger(value) || value < least)
      throw usageError(`--${name} must be a whole number of at least ${least}, not ${text}`)
    return value
  }

  /** One of several given values. */
  choice<T extends string>(name: string, choices: readonly T[]): T | undefined {
    const text = this.text(name)
    if (text === undefined) return undefined
    const found = choices.find((choice) => choice === text)
    if (found === undefined) throw usageError(`--${name} must be one of ${choices.join(', ')}, not ${text}`)
    return found
  }

  /** The `key=value` arguments in order, including repeated keys. */
  entries(name: string): [key: string, value: string][] {
    return this.texts(name).map((text) => {
      const at = text.indexOf('=')
      if (at <= 0) throw usageError(`--${name} must be KEY=VALUE, not ${text}`)
      return [text.slice(0, at), text.slice(at + 1)]
    })
  }

  /** The `key=value` arguments as an object. The last value of a key wins. */
  pairs(name: string): Record<string, string> {
    return Object.fromEntries(this.entries(name))
  }
}

/** An optional regular expression on the command line. */
export function parsePattern(text: string | undefined): RegExp {
  try {
    return new RegExp(text ?? '')
  } catch (error) {
    throw usageError((error as Error).message)
  }
}

/** Returns undefined if --help was given, after printing the help. */
export function readArguments(spec: CommandSpec, args: readonly string[], io: CommandIo): Arguments | undefined {
  const options = { ...sharedOptionsFor(spec), ...spec.options }
  for (const arg of args) {
    if (arg === '--') break
    const [, name] = /^--(?:no-)?([^=]+)/.exec(arg) ?? []
    if (name === undefined || options[name] !== undefined) continue
    const meant = closest(name, Object.keys(options))
    throw usageError(
      `odradek ${spec.usage.split(/ [^a-z]/)[0]} has no option --${name}${meant === undefined ? '' : `: did you mean --${meant}?`}`
    )
  }
  const { values, positionals } = parse(options, args)
  if (values.help === true) {
    io.out(formatHelp({ ...spec, options: { ...spec.options, ...sharedOptionsFor(spec) } }))
    return undefined
  }
  const { least = 0, most = 0 } = spec
  if (positionals.length < least || positionals.length > most) throw usageError(`usage: odradek ${spec.usage}`)
  return new Arguments(values, positionals)
}

type Values = Readonly<Record<string, string | boolean | string[] | undefined>>

function parse(
  options: Readonly<Record<string, OptionSpec>>,
  args: readonly string[]
): { values: Values; positionals: readonly string[] } {
  const known = Object.entries(options).map(([name, { short, value, isMany }]) => [
    name,
    {
      type: value === undefined ? ('boolean' as const) : ('string' as const),
      multiple: isMany === true,
      ...(short === undefined ? {} : { short })
    }
  ])
  try {
    const { values, positionals } = parseArgs({
      args: joinNegativeValues(options, args),
      options: Object.fromEntries(known),
      allowPositionals: true
    })
    return { values: values as Values, positionals }
  } catch (error) {
    throw new OdradekError('USAGE', (error as Error).message, { cause: error })
  }
}

/** Reads `--offset -1` as an option with a value instead of an option -1. */
function joinNegativeValues(options: Readonly<Record<string, OptionSpec>>, args: readonly string[]): string[] {
  const joined: string[] = []
  for (let index = 0; index < args.length; index++) {
    const arg = args[index]
    const next = args[index + 1]
    const isValue = arg.startsWith('--') && options[arg.slice(2)]?.value !== undefined && /^-\d/.test(next ?? '')
    joined.push(isValue ? `${arg}=${next}` : arg)
    if (isValue) index++
  }
  return joined
}

/**
 * Moves shared options after the command: `-b HOST:PORT topic ls` becomes `topic ls -b HOST:PORT`. The arguments are
 * returned unchanged if other options come first, or if there is no command.
 */
export function moveSharedOptionsLast(args: readonly string[]): readonly string[] {
  let at = 0
  for (let width = 1; width > 0 && args[at]?.startsWith('-'); at += width) width = argumentWidth(args[at])
  const word = args[at]
  return at === 0 || word === undefined || word.startsWith('-')
    ? args
    : [word, ...args.slice(0, at), ...args.slice(at + 1)]
}

/** The number of arguments that a shared option occupies, including itself. 0 if `arg` is not a shared option. */
function argumentWidth(arg: string): 0 | 1 | 2 {
  const isLong = arg.startsWith('--')
  const [name] = arg.slice(2).split('=')
  const shared = Object.entries({ ...sharedOptions, ...outputOption })
  const found = shared.find(([long, { short }]) => (isLong ? long === name : short === arg[1]))
  if (found === undefined) return 0
  return found[1].value === undefined || (isLong ? arg.includes('=') : arg.length > 2) ? 1 : 2
}

/** Names of the verbs in other tools. */
const synonyms: Readonly<Record<string, string>> = {
  list: 'ls',
  get: 'ls',
  show: 'describe',
  rm: 'delete',
  remove: 'delete'
}

export interface Verb {
  readonly spec: CommandSpec
  run(args: Arguments, io: CommandIo): Promise<number>
}

/** Runs a verb with the following arguments, as in `odradek topic ls …`. */
export async function runVerb(
  noun: string,
  verbs: Readonly<Record<string, Verb>>,
  args: readonly string[],
  io: CommandIo
): Promise<number> {
  const [given, ...rest] = moveSharedOptionsLast(args)
  const name = Object.hasOwn(verbs, synonyms[given] ?? '') ? synonyms[given] : given
  const list = Object.values(verbs)
    .map(({ spec }) => `  odradek ${spec.usage}\n      ${wrapText(spec.about, 6)}`)
    .join('\n')
  if (name === undefined || name === '--help' || name === '-h') {
    io.out(`${list}\n\nRun odradek ${noun} SUBCOMMAND --help for its options and exit codes.\n`)
    return name === undefined ? 1 : 0
  }
  const verb = Object.hasOwn(verbs, name) ? verbs[name] : undefined
  if (verb === undefined) {
    const names = Object.keys(verbs)
    if (name.startsWith('-'))
      throw usageError(`odradek ${noun} needs a subcommand before ${name}. Use one of ${names.join(', ')}\n\n${list}`)
    const meant = closest(name, names)
    throw usageError(
      `odradek ${noun} has no ${name}${meant === undefined ? '' : `: did you mean ${meant}?`}\n\n${list}`
    )
  }
  const read = readArguments(verb.spec, rest, io)
  return read === undefined ? 0 : await verb.run(read, io)
}
