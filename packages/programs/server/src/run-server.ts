// Runs a node in this process until it receives a stop signal, for kafka-server-start and `odradek start`.
//
// SIGTERM, SIGINT and SIGHUP stop the node cleanly, even during startup. A second signal more than a second later exits
// immediately. An internal error (world.halt) also exits immediately, with code 1, so that nothing more is written.
import { existsSync, readFileSync } from 'node:fs'
import { totalmem } from 'node:os'
import { resolve } from 'node:path'
import { assert, OdradekError } from '@odradek/base'
import { BrokerServer, type BrokerServerOptions, checkPeerReleases } from '@odradek/broker'
import {
  type BrokerConfig,
  configuredCores,
  type HostPort,
  INHERITED_SETTING,
  loadBrokerConfig,
  logLevelsFrom,
  variablesInForce
} from '@odradek/config'
import { JOINED_FILE } from '@odradek/storage'
import { type Disk, type Logger, type LogLevel, StallWatch, type World } from '@odradek/world'
import {
  atNextSignal,
  createNodeLogger,
  createNodeProviderSources,
  createRuntimeMetrics,
  makeFolder,
  nextSignal,
  nodeDisk,
  threadCpuMs
} from '@odradek/world/node'
import {
  type ConsoleAddress,
  type ConsolePlan,
  type NodeConsole,
  planConsole,
  watchPlan
} from './console/node-console.ts'
import type { CoreNode } from './cores/core-node.ts'
import { markedCores } from './cores/markers.ts'
import { watchSaturation } from './cores/saturation.ts'
import { type Declared, readDeclared } from './declared/read-declared.ts'
import type { StartTopics } from './declared/topic-creator.ts'
import { describePins, readJoined } from './join/joined-files.ts'
import { type BrokerLink, type NodeServices, serveNodeServices, stopAfterServices } from './node-services.ts'
import { type Audit, writeAudit } from './registry/audit.ts'
import { createBatchChecker } from './registry/batch-checker.ts'
import { registerServer } from './running-servers.ts'
import { createServerWorld } from './server-world.ts'
import { checkServices } from './services/followed-listeners.ts'
import { PlanFeed } from './services/plan-feed.ts'

export interface RunServerOptions {
  readonly properties: ReadonlyMap<string, string> | Readonly<Record<string, string>>
  readonly overrides?: ReadonlyMap<string, string>
  /** The environment variables to read settings from. Default: process.env. */
  readonly env?: NodeJS.ProcessEnv
  /** Default: KAFKA_LOG4J_ROOT_LOGLEVEL, or INFO. */
  readonly logLevel?: LogLevel | 'OFF'
  /** Receives a copy of the log lines that go to standard output. */
  readonly writeLog?: (lines: string) => void
  /** Default: the file systems of the machine. */
  readonly disk?: Disk
  /** The share of the machine's memory, for several nodes on one machine. Default: all. */
  readonly memoryShare?: number
  /** See BrokerServer.shutdown. */
  readonly patienceMs?: number
  /** Called before the node starts, with its settings, for example to create a data directory. */
  readonly prepare?: (world: World, config: BrokerConfig) => Promise<void>
  /**
   * The address of the console unless odradek.console.listener is set (default: no console); false when another process
   * serves it.
   */
  readonly console?: ConsoleAddress | false
  /**
   * The address of the schema registry unless odradek.schema.registry.listener is set. The process that serves the
   * console also serves the registry.
   */
  readonly registry?: ConsoleAddress
  /** Called when the node serves clients. */
  readonly onStarted?: (server: BrokerServer, console?: NodeConsole, registry?: NodeConsole) => void
  /**
   * Like `onStarted`, but also supports multi-core nodes. The calling program must dispatch the `__node` argument to
   * broker-child.ts.
   */
  readonly onServing?: (node: ServingNode) => void
  readonly supervision?: BrokerServerOptions['supervision']
  /** The default of odradek.apply.fewer.replicas.enable. */
  readonly isDevelopment?: boolean
  /** For a child broker. Its parent process reads the declarations, and applies everything except the topics. */
  readonly declaredTopics?: StartTopics | undefined
}

interface ServingNode {
  /** The first listener for clients. */
  readonly address: HostPort
  readonly config: BrokerConfig
  readonly cores: number
  readonly services: NodeServices | undefined
}

const LOGGER = 'kafka.server.KafkaConfig'

/**
 * Resolves to the exit code when the node has stopped. If startup fails, rejects with an OdradekError that says what to
 * do.
 */
export async function runServer(options: RunServerOptions): Promise<number> {
  const { config, warnings } = loadConfig(options)
  const hasJoined = options.disk === undefined && existsSync(resolve(config.metadataLogDir, JOINED_FILE))
  if (hasJoined && config.inheritance === undefined) return runWithJoinedSettings(options, config)

  const logged = logLevelsFrom(process.env)
  const logger = createNodeLogger({
    level: options.logLevel ?? logged.root ?? 'INFO',
    levels: logged.levels,
    copy: options.writeLog
  })
  const watchesDisk = config.get('odradek.disk.stall.ms') > 0
  const tunesSockets = config.get('odradek.socket.tuning.enable')
  const stalls = new StallWatch(
    createServerWorld({ logger, disk: options.disk, usesMachineFiles: true, watchesDisk, tunesSockets }),
    threadCpuMs
  )
  const { world } = stalls

  // On a node with several cores, the supervisor logs these once for all of its brokers.
  if (options.supervision === undefined) {
    for (const warning of [...logged.warnings, ...warnings, ...describePins(config)])
      logger.log('WARN', LOGGER, warning)
    const variables = variablesInForce(process.env, options.overrides)
    if (variables.length > 0)
      logger.log('INFO', LOGGER, `Using settings from environment variables: ${variables.join(', ')}`)
  }

  const consoleError = checkServices(config)
  if (consoleError !== undefined) logger.log('ERROR', 'kafka.server.Console', consoleError)

  const isPersistent = options.disk === undefined
  const declared = options.console === false ? undefined : await readDeclared(config, { ...options, isPersistent })
  const declaredTopics = declared?.forBrokers ?? options.declaredTopics
  if (config.httpListener !== undefined && options.supervision === undefined)
    await (await import('./rest/node-rest.ts')).checkNodeRest(config, config.httpListener, logger)

  const cores = await planCores(world, config, { ...options, declaredTopics })
  await options.prepare?.(world, config)

  const stopped = nextSignal()
  registerServer()
  void stopped.then((signal) => {
    logger.log('INFO', LOGGER, `Terminating process due to signal ${signal}`)
    atNextSignal(() => process.exit(1))
  })

  if (cores !== undefined) return runCores(cores, options, { logger, stopped, declared })
  const server = await startUnlessInterrupted(stopped, {
    world,
    config,
    loggers: logger,
    createBatchChecker,
    supervision: options.supervision,
    declared: declaredTopics && new (await import('./declared/topic-creator.ts')).TopicCreator(declaredTopics),
    memoryBytes: Math.floor(memoryBytes() * (options.memoryShare ?? 1)),
    openFilesMax: openFilesMax(),
    measureRuntime: () => createRuntimeMetrics(options.memoryShare)
  })
  if (server === undefined) return 0

  let services: NodeServices | undefined
  const stopSaturationWatch = options.onServing !== undefined && config.isBroker ? watchSaturation(logger) : undefined
  try {
    await checkPeerReleases(server)
    if (options.console !== false) services = await openServices([planConsole(server)], options, logger, linkTo(server))
    options.onStarted?.(server, services?.console, services?.registry)
    const address = server.listeners.find(({ isController }) => !isController) ?? server.listeners[0]
    const isReady =
      (await declared?.complete({ plan: planConsole(server), registry: services?.registry, logger, stopped })) ?? true
    if (isReady) options.onServing?.({ address, config, cores: 1, services })
    stalls.start()
    await stopped
  } finally {
    stalls.stop()
    stopSaturationWatch?.()
    await Promise.all([
      declared?.close(),
      stopAfterServices(services, () => server.shutdown({ patienceMs: options.patienceMs }))
    ])
  }
  return 0
}

/** Runs a joined node that is started without --join. With the default settings it could delete records too early. */
async function runWithJoinedSettings(options: RunServerOptions, config: BrokerConfig): Promise<number> {
  const joined = await readJoined(nodeDisk, config.metadataLogDir, { hasJoinOption: false })
  assert(joined !== undefined, 'the node has joined')

  // Without --join, the command's own settings define the quorum.
  const takenOver = Object.entries(joined.properties).filter(([name]) => !name.startsWith('controller.quorum.'))
  const own = options.properties instanceof Map ? options.properties : Object.entries(options.properties)
  const properties = new Map([...takenOver, ...own])
  const overrides = new Map(options.overrides).set(INHERITED_SETTING, JSON.stringify(joined.inheritance))

  return await runServer({ ...options, properties, overrides })
}

function linkTo(server: BrokerServer): BrokerLink & { audit: Audit } {
  const plans = new PlanFeed()
  watchPlan(server, (plan) => plans.publish(plan))
  return {
    plans,
    audit: (event) => writeAudit(server, event),
    report: (status) => server.authentication.listeners.reportServices(status)
  }
}

async function openServices(
  plans: readonly ConsolePlan[],
  options: RunServerOptions,
  logger: Logger,
  broker: BrokerLink & { audit: Audit }
) {
  const services = await serveNodeServices(
    plans,
    { console: options.console || undefined, registry: options.registry },
    broker.audit,
    broker
  )
  const { console: shown, registry, http } = services
  const [{ followed }] = plans
  if (followed !== undefined && (shown ?? registry ?? http) !== undefined)
    logger.log('INFO', 'kafka.server.Services', `The services follow listener ${followed}`)
  if (shown !== undefined) logger.log('INFO', 'kafka.server.Console', `Console: ${shown.text}`)
  if (registry !== undefined) logger.log('INFO', 'kafka.server.SchemaRegistry', `Schema registry: ${registry.text}`)
  if (http !== undefined) logger.log('INFO', 'kafka.server.Http', `HTTP service: ${http.text}`)
  return services
}

/** Plans a node with a broker on each of several cores. Undefined for a single broker, which runs in this process. */
async function planCores(world: World, config: BrokerConfig, options: RunServerOptions): Promise<CoreNode | undefined> {
  if (!config.isBroker || options.supervision !== undefined) return undefined
  const isEphemeral = options.disk !== undefined
  const marked = isEphemeral ? [] : markedCores(config.metadataLogDir)
  if (configuredCores(config) === 1 && marked.length === 0) return undefined
  if (options.onServing === undefined) {
    throw new OdradekError(
      'CONFIG_INVALID',
      'A node with odradek.cores needs kafka-server-start or odradek start, without --brokers and zookeeper.connect'
    )
  }

  const { countCores } = await import('./cores/settings.ts')
  const { usableCores } = await import('./cores/usable-cores.ts')
  const count = countCores(config, { cores: usableCores(), memoryBytes: memoryBytes() })
  const leaving = marked.filter((core) => core > count)
  if (count + leaving.length === 1) return undefined

  const { CoreNode } = await import('./cores/core-node.ts')
  return CoreNode.plan({ ...options, world, config, count, leaving, isEphemeral, memoryBytes: memoryBytes() })
}

async function runCores(
  node: CoreNode,
  options: RunServerOptions,
  { logger, stopped, declared }: { logger: Logger; stopped: Promise<unknown>; declared: Declared | undefined }
) {
  const ended = Promise.race([stopped, node.failed]).then(() => undefined)
  let services: NodeServices | undefined
  try {
    const plans = await Promise.race([node.start(), ended])
    if (plans === undefined) return 0
    services = await openServices(plans, options, logger, { ...node.link, audit: (event) => node.audit(event) })
    const { config } = node
    const isReady =
      (await declared?.complete({ plan: plans[0], registry: services.registry, logger, stopped: ended })) ?? true
    if (isReady) options.onServing?.({ address: config.brokerListeners[0], config, cores: plans.length, services })
    await ended
    return 0
  } finally {
    await Promise.all([declared?.close(), stopAfterServices(services, () => node.stop())])
  }
}

/** Starts the node. Returns undefined when a signal stops it during startup. */
async function startUnlessInterrupted(
  interrupted: Promise<unknown>,
  options: BrokerServerOptions
): Promise<BrokerServer | undefined> {
  try {
    const server = await BrokerServer.start({ ...options, interrupted })
    // On this event, the launcher starts limiting the heap, and server-scripts.ts saves the compile cache for the next
    // startup.
    process.emit('odradek:started')
    return server
  } catch (error) {
    if (error instanceof OdradekError && error.code === 'START_INTERRUPTED') return undefined
    throw error
  }
}

/**
 * Loads the settings and makes the configured paths absolute, because the broker has no notion of a working directory.
 */
export function loadConfig(options: RunServerOptions): { config: BrokerConfig; warnings: string[] } {
  const { properties, env = process.env, overrides } = options
  const sources = { properties, env, overrides, providers: createNodeProviderSources() }
  const { config } = loadBrokerConfig(sources)

  const absolute = new Map(options.overrides)
  for (const name of ['log.dir', 'log.dirs', 'metadata.log.dir', 'cordoned.log.dirs'] as const) {
    const paths = [config.get(name)].flat().map((path) => (path === '*' ? path : resolve(path)))
    if (config.isSet(name)) absolute.set(name, paths.join(','))
  }
  return loadBrokerConfig({ ...sources, overrides: absolute })
}

/** The memory of the machine or container. */
function memoryBytes(): number {
  const constrained = process.constrainedMemory()
  return constrained > 0 && constrained < totalmem() ? constrained : totalmem()
}

/** The limit of open files of this process; undefined when the system does not report it. */
function openFilesMax(): number | undefined {
  try {
    const match = /^Max open files\s+(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8'))
    return match === null ? undefined : Number(match[1])
  } catch {
    return undefined
  }
}

/** Only the owner may read the folder, because it contains records. */
export function makePrivateFolder(path: string): void {
  makeFolder(path, 0o700)
}
