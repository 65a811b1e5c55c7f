// The options of `odradek start`, and what it reports when the nodes run.
import type { LogLevel } from '@odradek/world'
import type { ConsoleAddress } from './services/listener.ts'

export interface StartOptions {
  readonly config: string | undefined
  readonly overrides: Map<string, string>
  readonly data: string
  readonly port: number
  /** The address of the listener for clients, or the name that it advertises. */
  readonly host: string | undefined
  /** The name that should lead to this machine when it joins. Undefined when the user has set advertised.listeners. */
  readonly hostToCheck?: string | undefined
  readonly brokers: number
  readonly isVoter?: boolean
  readonly join?: JoinOptions
  readonly isEphemeral: boolean
  readonly isSecure: boolean
  readonly logLevel: LogLevel | 'OFF'
  /** The address of the console unless odradek.console.listener is set. */
  readonly defaultConsole: ConsoleAddress
  /** The address of the schema registry unless odradek.schema.registry.listener is set. */
  readonly defaultRegistry?: ConsoleAddress
}

export interface JoinOptions {
  /** Brokers of the cluster. */
  readonly address: string
  /** The id of a dead node. */
  readonly replaced: number | undefined
  /** The properties of an administrator's client. */
  readonly clientFile: string | undefined
  readonly isDryRun: boolean | undefined
}

export interface Started {
  readonly bootstrap: string
  readonly directories: readonly string[]
  /** The port for clients of each broker of a node. */
  readonly corePorts?: readonly number[]
  /** The address of the console, or the reason why there is none; undefined when it is turned off. */
  readonly console: string | undefined
  /** The same for the schema registry. */
  readonly registry?: string
  readonly http?: string
  /** The addresses that the nodes of a cluster have got for their metrics. */
  readonly metrics?: readonly string[]
}
