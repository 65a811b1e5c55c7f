// The settings of a joined node: its own settings override those inherited from the cluster.
import { INHERITED_SETTING, settingsFromEnvironment } from '@odradek/config'
import type { World } from '@odradek/world'
import { isLocalAddress } from '../client-listener.ts'
import type { JoinOptions, StartOptions } from '../start-options.ts'
import type { Joined } from './joined-files.ts'

/** One run of `odradek start --join`. */
export interface JoinCommand extends Pick<StartOptions, 'config' | 'overrides' | 'isVoter' | 'hostToCheck'> {
  readonly world: World
  readonly join: JoinOptions
  /** The settings from the --config file, or the development node's defaults if there is no file. */
  readonly given: ReadonlyMap<string, string>
  print(line: string): void
}

export interface NodeSettings {
  readonly properties: ReadonlyMap<string, string>
  readonly overrides: ReadonlyMap<string, string>
}

export const BOOTSTRAP_SERVERS = 'controller.quorum.bootstrap.servers'
export const STATIC_VOTERS = 'controller.quorum.voters'

/** Returns a setting only if the user set it explicitly, ignoring the development node's defaults. */
export function explicitSetting({ overrides, config, given }: JoinCommand, name: string): string | undefined {
  const inFile = config === undefined ? undefined : given.get(name)
  return overrides.get(name) ?? settingsFromEnvironment(process.env).get(name) ?? inFile
}

export const wantsVote = (command: JoinCommand): boolean =>
  command.isVoter === true || explicitSetting(command, 'process.roles')?.includes('controller') === true

export function nodeSettings(command: JoinCommand, joined: Omit<Joined, 'hadVote'>): NodeSettings {
  const { given } = command
  const overrides = new Map(command.overrides)
    .set('node.id', String(joined.id))
    .set(INHERITED_SETTING, JSON.stringify(joined.inheritance))
  const properties = new Map(Object.entries(joined.properties))
    .set('process.roles', joined.isVoter ? 'broker,controller' : 'broker')
    .set('controller.listener.names', 'CONTROLLER')

  if (command.config !== undefined) {
    const own = [...given].filter(([name, text]) => !isSampleQuorum(name, text))
    return { properties: new Map([...properties, ...own]), overrides }
  }

  // Take only these from the development defaults. The other defaults only suit a single-node cluster.
  for (const name of ['listeners', 'log.dirs']) properties.set(name, given.get(name) ?? '')
  if (!joined.isVoter) {
    removeControllerListener(properties)
    removeControllerListener(overrides)
  }
  return { properties, overrides }
}

/** Detects the single-voter localhost quorum of a file that was copied from a sample config. */
function isSampleQuorum(name: string, text: string): boolean {
  if (name !== BOOTSTRAP_SERVERS && name !== STATIC_VOTERS) return false
  return !text.includes(',') && isLocalAddress(text.trim().replace(/^\d+@/, ''))
}

function removeControllerListener(settings: Map<string, string>): void {
  for (const name of ['listeners', 'advertised.listeners']) {
    const text = settings.get(name)
    if (text !== undefined) settings.set(name, text.replace(/,CONTROLLER:[^,]*/, ''))
  }
}
