// Finds the servers running on this machine: on Linux from process command lines, elsewhere from PID files.

import { existsSync, readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { homedir, hostname } from 'node:os'
import { basename, join, resolve } from 'node:path'
import { parseProperties, settingsFromEnvironment } from '@odradek/config'
import { signalStop } from '@odradek/world/node'
import { readPidFiles, requestStop, writePidFile } from './pid-files.ts'

export interface Process {
  readonly pid: number
  readonly words: readonly string[]
  /** The working folder, where the system reports it. */
  readonly folder?: string
  readonly env?: NodeJS.ProcessEnv
}

interface Identity {
  readonly roles: readonly string[]
  readonly nodeId: string
}

export interface RunningServer extends Identity {
  readonly pid: number
  readonly kind: 'kafka' | 'zookeeper'
}

const hasProc = (): boolean => process.platform === 'linux' && existsSync('/proc/self')

/**
 * The path includes the host name, because machines may share a home directory. On macOS it does not, because the host
 * name changes with the network.
 */
const pidFolder = (): string =>
  join(homedir(), '.cache/odradek/servers', process.platform === 'darwin' ? '' : hostname())

export function runningServers(kind: RunningServer['kind']): RunningServer[] {
  const servers = hasProc()
    ? processes().flatMap((each) => toServer(each) ?? [])
    : readPidFiles<RunningServer>(pidFolder())
  return servers.filter((server) => server.kind === kind)
}

/** Requests a graceful shutdown without waiting for it. */
export function stopServer({ pid }: RunningServer): void {
  if (hasProc()) process.kill(pid, 'SIGTERM')
  else requestStop(pidFolder(), pid)
}

/** Makes this process discoverable by the stop commands, if its command line starts a server. */
export function registerServer(): void {
  const server = hasProc() ? undefined : toServer({ pid: process.pid, words: process.argv, env: process.env })
  try {
    if (server !== undefined) writePidFile(pidFolder(), server, signalStop)
  } catch (error) {
    console.error(`The stop command will not find this server: ${(error as Error).message}`)
  }
}

function toServer(found: Process): RunningServer | undefined {
  const { pid, words } = found
  if (isZooKeeper(words)) return { pid, kind: 'zookeeper', roles: [], nodeId: '' }
  const args = argumentsOfServer(words)
  return args && { pid, kind: 'kafka', ...identity(args, found) }
}

/** Needs /proc. */
export function processes(): Process[] {
  const pids = readdirSync('/proc').filter((name) => /^\d+$/.test(name))
  // Skip processes that belong to other users or have exited: they cannot be read or signalled.
  return pids.flatMap((pid) => {
    try {
      const [words, variables] = ['cmdline', 'environ'].map((name) =>
        readFileSync(`/proc/${pid}/${name}`, 'utf8').split('\0')
      )
      const env = Object.fromEntries(
        variables.map((text) => [text.split('=', 1)[0], text.slice(text.indexOf('=') + 1)])
      )
      return [{ pid: Number(pid), words: words.slice(0, -1), folder: readlinkSync(`/proc/${pid}/cwd`), env }]
    } catch {
      return []
    }
  })
}

/** Matches an option of `odradek start`, because the `start` subcommand may be omitted. */
const startOption = /^--(config|override|data|port|cores|ephemeral|secure|console|log-level)(=|$)/

/**
 * `program` is the script that Node runs. It is undefined for a shell or npm that only has the script in its arguments.
 */
function parseCommand([node = '', ...rest]: readonly string[]): { program?: string; args: readonly string[] } {
  if (!/^node/.test(basename(node))) return { args: [] }
  const at = rest.findIndex((word) => !word.startsWith('-'))
  return { program: basename(rest[at] ?? '').replace(/\.\w+$/, ''), args: rest.slice(at + 1) }
}

/** True for the ZooKeeper server process, false for the -daemon command that launches it. */
export function isZooKeeper(words: readonly string[]): boolean {
  const { program, args } = parseCommand(words)
  return program === 'zookeeper-server-start' && args[0] !== '-daemon'
}

/** Returns the server's arguments if the command line runs a broker or a controller. */
export function argumentsOfServer(words: readonly string[]): readonly string[] | undefined {
  const { program, args } = parseCommand(words)
  if (program === 'kafka-server-start') return ['-daemon', '__node'].includes(args[0]) ? undefined : args
  if (program !== 'odradek') return undefined
  if (args[0] === 'start') return args.slice(1)
  return args.length === 0 || startOption.test(args[0]) ? args : undefined
}

/**
 * Reads the node's id and roles from its properties file, environment and overrides. A server without a file is the
 * development node.
 */
function identity(args: readonly string[], { folder = '.', env = {} }: Process): Identity {
  const words = args.flatMap((word) => /^(--[\w-]+)=(.*)$/s.exec(word)?.slice(1) ?? [word])
  const optionValues = (option: string): string[] => words.filter((_word, index) => words[index - 1] === option)
  const [file] = words[0]?.startsWith('-') === false ? words : optionValues('--config')
  const settings = new Map([
    ...(file === undefined ? [] : readFile(resolve(folder, file))),
    ...settingsFromEnvironment(env),
    ...optionValues('--override').map((text) => /^([^=]*)=?(.*)$/s.exec(text)?.slice(1) as [string, string])
  ])
  const roles = settings.get('process.roles') ?? 'broker,controller'
  return {
    roles: roles.split(',').map((role) => role.trim()),
    nodeId: settings.get('node.id') ?? settings.get('broker.id') ?? '1'
  }
}

function readFile(path: string): ReadonlyMap<string, string> {
  try {
    return parseProperties(readFileSync(path), path)
  } catch {
    return new Map() // The file is missing, or its path is relative to another working folder, so only the defaults are known.
  }
}
