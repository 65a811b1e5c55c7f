// The options of `odradek start`, and the information that it prints once the nodes are running.
import type { LogLevel } from '@odradek/world'
import type { ConsoleAddress } from './services/listener.ts'

export interface StartOptions {
  readonly config: string | undefined
  readonly overrides: Map<string, string>
  readonly data: string
  readonly port: number
  /** The client listener's address, or the host name that it advertises. */
  readonly host: string | undefined
  /**
   * The host name that must resolve to this machine when it joins. Undefined if the user has set advertised.listeners.
   */
  readonly hostToCheck?: string | undefined
  readonly brokers: number
  readonly isVoter?: boolean
  readonly join?: JoinOptions
  readonly isEphemeral: boolean
  readonly isSecure: boolean
  /** Allows data that was secured to be served without ACLs. */
  readonly isInsecure?: boolean
  readonly logLevel: LogLevel | 'OFF'
  /** The address of the console unless odradek.console.listener is set. */
  readonly defaultConsole: ConsoleAddress
  /** The address of the schema registry unless odradek.schema.registry.listener is set. */
  readonly defaultRegistry?: ConsoleAddress
}

export interface JoinOptions {
  /** The cluster's bootstrap brokers. */
  readonly address: string
  /** The id of the dead node that this node replaces. */
  readonly replaced: number | undefined
  /** The path of an administrator's client properties file. */
  readonly clientFile: string | undefined
  readonly isDryRun: boolean | undefined
}

export interface Started {
  readonly bootstrap: string
  readonly directories: readonly string[]
  /** The client port of each broker in the node. */
  readonly corePorts?: readonly number[]
  /** The console's URL, or the reason why it is unavailable. Undefined if it is turned off. */
  readonly console: string | undefined
  /** Like `console`, for the schema registry. */
  readonly registry?: string
  readonly http?: string
  /** The listeners that these services follow, if the node is secured. */
  readonly followed?: string
  /** The metrics address of each node in the cluster. */
  readonly metrics?: readonly string[]
}
