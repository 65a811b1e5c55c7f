// Turns the options of `odradek start` into a plan. It starts nothing, but creates the certificates for --secure.
import { existsSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { closest, isWildcard, OdradekError } from '@odradek/base'
import { developmentProperties, logLevelsFrom, splitOnce, tierOptionProperties } from '@odradek/config'
import { checkHost, isLocalAddress, listenAt, openController } from '@odradek/server/client-listener'
import { DEFAULT_CONSOLE_ADDRESS } from '@odradek/server/node-console'
import { DEFAULT_REGISTRY_ADDRESS } from '@odradek/server/node-registry'
import type { StartOptions } from '@odradek/server/start-options'
import type { LogLevel } from '@odradek/world'
import { wholeNumber } from './commands/support/positions.ts'
import { LOG_LEVELS, startOptions } from './start-options.ts'

const DEFAULT_PORT = 9092
const DEFAULT_HTTP_PORT = 8082
const HTTP_LISTENER = 'odradek.http.listener'
const BROKERS_MAX = 32

export interface StartPlan {
  readonly options: StartOptions
  /** The settings of `options`, with those that --secure and --host add for a single node. */
  readonly overrides: StartOptions['overrides']
  /** With --secure, the properties file of the admin user's client. */
  readonly clientFile: string | undefined
  readonly warnings: readonly string[]
}

export async function planStart(args: readonly string[]): Promise<StartPlan> {
  const options = readOptions(args)
  const { data, port, host, isSecure } = options
  const hostWarning = host === undefined ? undefined : await checkHost(host, options.brokers)
  const warnings = hostWarning === undefined ? [] : [hostWarning]

  const isShared = options.isVoter || options.join !== undefined
  const secured = isSecure
    ? (await import('@odradek/server/secure')).secureNode({ data, port, host, isShared })
    : undefined
  const hosted = host === undefined ? {} : hostSettings(host, options, secured?.properties.listeners)
  const overrides = new Map([
    ...options.overrides,
    ...Object.entries(secured?.properties ?? {}),
    ...given(options.overrides),
    ...Object.entries(hosted)
  ])
  return { options, overrides, clientFile: secured?.clientFile, warnings: [...warnings, ...(secured?.warnings ?? [])] }
}

function readOptions(args: readonly string[]): StartOptions {
  const values = parse(repeatApply(args))
  const overrides = new Map(values.tier === undefined ? [] : Object.entries(tierOptionProperties(tierUrl(values.tier))))
  for (const text of values.override ?? []) {
    const [key, value] = splitOnce(text)
    if (value === undefined) throw new OdradekError('USAGE', `--override must be KEY=VALUE, not ${text}`)
    overrides.set(key, value)
  }
  if (values.apply !== undefined) overrides.set('odradek.apply.files', applyFiles(values.apply, overrides))
  const port = values.port === undefined ? DEFAULT_PORT : wholeNumber(values.port)
  if (!(port <= 65535)) throw new OdradekError('USAGE', `--port must be a number from 0 to 65535, not ${values.port}`)
  if (values.console !== undefined) overrides.set('odradek.console.listener', parseConsoleListener(values.console))
  if (values.http && !overrides.has(HTTP_LISTENER))
    overrides.set(HTTP_LISTENER, `127.0.0.1:${port === 0 ? 0 : DEFAULT_HTTP_PORT}`)
  const brokers = values.brokers === undefined ? 1 : wholeNumber(values.brokers)
  if (!(brokers >= 1 && brokers <= BROKERS_MAX))
    throw new OdradekError('USAGE', `--brokers must be a number from 1 to ${BROKERS_MAX}, not ${values.brokers}`)
  if (values.cores !== undefined) overrides.set('odradek.cores', checkCores(values.cores, brokers))
  if (values.config !== undefined && ((values.port ?? values.data ?? values.host) !== undefined || brokers > 1)) {
    throw new OdradekError(
      'USAGE',
      '--host, --port, --data and --brokers only apply to the development node; with --config set listeners and log.dirs using --override'
    )
  }
  if (values.secure === true && (values.config !== undefined || brokers > 1))
    throw new OdradekError(
      'USAGE',
      '--secure only applies to a single development node: otherwise, configure listener security in a properties file'
    )
  const data = resolve(values.data ?? 'data')
  const typed = developmentProperties({ port, dataDir: data })
  // The node needs a controller listener, which users tend to omit when they set the client listeners.
  const listeners = overrides.get('listeners')
  if (
    values.config === undefined &&
    brokers === 1 &&
    !overrides.has('controller.listener.names') &&
    listeners?.includes('CONTROLLER:') === false
  )
    overrides.set('listeners', `${listeners},${typed.listeners.split(',')[1]}`)
  const names = [
    ...(values.port === undefined ? [] : ['listeners']),
    ...(values.port === undefined || values.join !== undefined ? [] : ['controller.quorum.bootstrap.servers']),
    ...(values.data === undefined ? [] : ['log.dirs'])
  ]
  return {
    config: values.config,
    // Explicit options override environment variables.
    overrides: brokers > 1 ? overrides : new Map([...names.map((name) => [name, typed[name]] as const), ...overrides]),
    data,
    port,
    ...readMembership(values),
    hostToCheck: overrides.has('advertised.listeners') || isWildcard(values.host ?? '') ? undefined : values.host,
    brokers,
    // A broker on a random port may be one of many, so its console and registry use random ports too.
    defaultConsole: { ...DEFAULT_CONSOLE_ADDRESS, ...(port === 0 ? { port } : { isDefault: true }) },
    defaultRegistry: { ...DEFAULT_REGISTRY_ADDRESS, ...(port === 0 ? { port } : { isDefault: true }) },
    isEphemeral: values.ephemeral ?? false,
    isSecure: values.secure ?? false,
    isInsecure: values.insecure ?? false,
    logLevel: readLogLevel(values['log-level']?.toUpperCase())
  }
}

/** A shell glob expands to `--apply a b`, which is treated as `--apply a --apply b`. */
function repeatApply(args: readonly string[]): string[] {
  let option = ''
  return args.flatMap((arg, index) => {
    if (arg.startsWith('-')) option = arg.split('=')[0]
    const isFurtherFile = option === '--apply' && !arg.startsWith('-') && args[index - 1] !== '--apply'
    return isFurtherFile ? ['--apply', arg] : arg
  })
}

function applyFiles(paths: readonly string[], overrides: ReadonlyMap<string, string>): string {
  const unusable = paths.find((path) => path.trim() === '' || path.includes(','))
  if (unusable !== undefined) {
    throw new OdradekError('USAGE', `--apply takes paths without commas, separated by spaces, not "${unusable}"`)
  }
  return [overrides.get('odradek.apply.files') || [], paths].flat().join()
}

function readLogLevel(typed: string | undefined): StartOptions['logLevel'] {
  if (typed !== undefined && !LOG_LEVELS.includes(typed))
    throw new OdradekError('USAGE', `--log-level must be one of ${LOG_LEVELS.join(', ')}`)
  return (typed as LogLevel | undefined) ?? logLevelsFrom(process.env).root ?? (process.stdout.isTTY ? 'WARN' : 'INFO')
}

function readMembership(values: ReturnType<typeof parse>): Pick<StartOptions, 'host' | 'isVoter' | 'join'> {
  const { join: address, host, voter: isVoter = false, 'command-config': clientFile, 'dry-run': isDryRun } = values
  const demand = (holds: boolean, message: string): void => {
    if (!holds) throw new OdradekError('USAGE', message)
  }
  if (address !== undefined || isVoter) {
    const isLasting = (values.brokers ?? values.ephemeral) === undefined && values.port !== '0'
    demand(
      isLasting,
      '--join and --voter require a single persistent node with a fixed port: remove --brokers, --ephemeral and --port 0'
    )
    const isNamed = host !== undefined && !isWildcard(host)
    const needsNoName = address !== undefined && (values.config !== undefined || isLocalAddress(address))
    demand(
      isNamed || needsNoName,
      'Set --host to the name or address that other nodes and clients use to reach this machine'
    )
  }
  if (address === undefined) {
    const isPlain = (values.replace ?? clientFile ?? isDryRun) === undefined
    demand(isPlain, '--replace, --command-config and --dry-run need --join HOST:PORT')
    return { host, isVoter }
  }
  demand(/^[^\s/]+:\d+$/.test(address), `--join must be the HOST:PORT of a broker, not ${address}`)
  const replaced = values.replace === undefined ? undefined : wholeNumber(values.replace)
  demand(!Number.isNaN(replaced), `--replace must be the id of a node, not ${values.replace}`)
  const adminFile = values.secure ? `${resolve(values.data ?? 'data')}-secure/admin.properties` : undefined
  if (adminFile !== undefined && !existsSync(adminFile))
    throw new OdradekError(
      'JOIN_REFUSED',
      `Joining a secured cluster requires its credentials: copy the data-secure directory from its first node to ${dirname(adminFile)}`
    )
  return { host, isVoter, join: { address, replaced, isDryRun, clientFile: clientFile ?? adminFile } }
}

function checkCores(text: string, brokers: number): string {
  if (text !== 'all' && !(wholeNumber(text) >= 1))
    throw new OdradekError('USAGE', `--cores must be all, or a number of at least 1, not ${text}`)
  if (brokers > 1 && text !== '1')
    throw new OdradekError('USAGE', '--cores is for one node, and --brokers for a cluster on this machine: choose one')
  return text
}

function tierUrl(text: string): string {
  if (text.trim() === '') throw new OdradekError('USAGE', '--tier must be s3://bucket/prefix or a folder')
  // Resolved to absolute paths, `~/archive` and `s3:/bucket` would wrongly pass the setting's validation.
  return /^~|^s3:|:\/\//i.test(text) ? text : resolve(text)
}

function parseConsoleListener(text: string): string {
  if (text.trim().toLowerCase() === 'off') return 'off'
  const port = wholeNumber(text)
  if (!(port <= 65535)) throw new OdradekError('USAGE', `--console must be a port from 0 to 65535 or off, not ${text}`)
  return `${DEFAULT_CONSOLE_ADDRESS.host}:${port}`
}

function parse(args: readonly string[]) {
  if (args.includes('--secure') && args.includes('--insecure'))
    throw new OdradekError('USAGE', '--secure and --insecure contradict each other: choose one')
  for (const arg of args) {
    const [, name] = /^--([^=]+)/.exec(arg) ?? []
    if (name === undefined || Object.hasOwn(startOptions, name)) continue
    const meant = closest(name, Object.keys(startOptions))
    throw new OdradekError(
      'USAGE',
      `odradek start has no option --${name}${meant === undefined ? '' : `: did you mean --${meant}?`}`
    )
  }
  try {
    return parseArgs({
      args: [...args],
      options: {
        config: { type: 'string' },
        override: { type: 'string', multiple: true },
        apply: { type: 'string', multiple: true },
        data: { type: 'string' },
        host: { type: 'string' },
        port: { type: 'string' },
        brokers: { type: 'string' },
        cores: { type: 'string' },
        join: { type: 'string' },
        voter: { type: 'boolean' },
        replace: { type: 'string' },
        'command-config': { type: 'string' },
        'dry-run': { type: 'boolean' },
        tier: { type: 'string' },
        ephemeral: { type: 'boolean' },
        secure: { type: 'boolean' },
        insecure: { type: 'boolean' },
        console: { type: 'string' },
        http: { type: 'boolean' },
        'log-level': { type: 'string' }
      }
    }).values
  } catch (error) {
    throw new OdradekError('USAGE', (error as Error).message, { cause: error })
  }
}

function hostSettings(host: string, options: StartOptions, secured?: string): Record<string, string> {
  const { listeners } = developmentProperties({ port: options.port, dataDir: options.data })
  const settings = listenAt(host, secured ?? options.overrides.get('listeners') ?? listeners)
  if (options.overrides.has('advertised.listeners')) delete settings['advertised.listeners']
  if (options.isVoter || options.join !== undefined) return openController(settings)
  return options.brokers === 1 ? settings : {}
}

/** Explicit settings take precedence over those of --secure, except for the listeners that `--port` sets. */
function given(overrides: ReadonlyMap<string, string>): [string, string][] {
  return [...overrides].filter(([key, value]) => key !== 'listeners' || !value.startsWith('PLAINTEXT://'))
}
