// The description and the arguments of an `odradek` subcommand, which the command and its plug-ins share.
import { OdradekError } from './errors.ts'

export interface OptionSpec {
  readonly short?: string
  /** The placeholder for the value in the help. An option without one is a boolean flag. */
  readonly value?: string
  readonly isMany?: boolean
  /** The possible values, for completion. */
  readonly choices?: readonly string[]
  readonly help: string
}

export interface CommandHelp {
  /** The usage after `odradek`: `topic create NAME...` */
  readonly usage: string
  readonly about: string
  readonly options: Readonly<Record<string, OptionSpec>>
  /** The meaning of each exit code. Codes 0 and 1 have default descriptions, which an entry replaces. */
  readonly exitCodes?: Readonly<Record<number, string>>
}

export interface CommandSpec extends CommandHelp {
  /** The minimum and maximum number of positional arguments. Both default to 0. */
  readonly least?: number
  readonly most?: number
  /** The command does not connect to a cluster, so --help is its only shared option. */
  readonly isStandalone?: boolean
}

/** A parsed command line. `Arguments` in the package `odradek` describes the methods. */
export interface CommandArguments {
  /** The positional arguments. */
  readonly rest: readonly string[]
  has(name: string): boolean
  text(name: string): string | undefined
  texts(name: string): readonly string[]
  number(name: string, least?: number): number | undefined
  entries(name: string): [key: string, value: string][]
  pairs(name: string): Record<string, string>
}

/** What every command of a plug-in gets from its process. */
export interface CommandHost {
  readonly cwd: string
  readonly env: Readonly<Record<string, string | undefined>>
  /** Aborted when the user stops the command. */
  readonly signal: AbortSignal
  out(text: string): void
}

export const usageError = (message: string): OdradekError => new OdradekError('USAGE', message)
