// One in-process broker, with its data in memory or in a directory. It can be restarted with the same port and data.

import {
  type DurationInput,
  type DurationLike,
  OdradekError,
  randomUuid,
  readDuration,
  readDurationSetting,
  SerialQueue
} from '@odradek/base'
import { BrokerServer } from '@odradek/broker'
import type { LogMethods } from '@odradek/client'
import { type BrokerConfig, loadBrokerConfig } from '@odradek/config'
import { createBatchChecker } from '@odradek/server/batch-checker'
import type { Declared } from '@odradek/server/declared'
import { formatNewDirectories } from '@odradek/server/format'
import { type NodeConsole, planConsole, serveNodeConsole } from '@odradek/server/node-console'
import { type NodeRegistry, serveNodeRegistry, writeAudit } from '@odradek/server/node-registry'
import type { Logger, LogLevel } from '@odradek/world'
import {
  createMemoryDisk,
  createNodeLogger,
  createNodeProviderSources,
  createNodeWorld,
  type MemoryDisk,
  makeFolder,
  realNextTick,
  type TestClock
} from '@odradek/world/node'
import { bracketHost } from './addresses.ts'
import { toBrokerLogger } from './broker-logger.ts'
import {
  type ActiveFault,
  type ApiName,
  CONSOLE_CLIENT_ID,
  injectInto,
  type RequestFault,
  RequestFaults
} from './request-faults.ts'
import type { TestSecurity } from './test-security.ts'

export interface EmbeddedBroker {
  /** The broker's `node.id`. */
  readonly id: number
  readonly host: string
  /** The client port, which stays the same across restarts. */
  readonly port: number
  /**
   * Injects a fault: requests of this API fail, are delayed or lose their response. The fault lasts until it is
   * removed, or has affected `times` requests.
   */
  inject(api: ApiName, fault: RequestFault): ActiveFault
  /** Stops responding to clients, like a hung process. Their connections stay open. */
  pause(): void
  /** Resumes after `pause`, and handles the requests that arrived in the meantime. */
  resume(): void
  /** Shuts the broker down cleanly, keeps its data, and removes injected faults. Safe to call more than once. */
  stop(): Promise<void>
  /** Restarts the broker with the same port and data. Does nothing if it is running. */
  start(): Promise<void>
  /**
   * Set this to true to simulate a full disk. Record writes then fail, but the node keeps running, as it would on its
   * reserved space. Only for in-memory brokers.
   */
  isDiskFull: boolean
  /**
   * Delays metadata changes, such as new topics, by this many ms, to simulate propagation in a real cluster. `stop`
   * resets it to 0.
   */
  get metadataDelayMs(): number
  set metadataDelayMs(delay: DurationInput)
}

export interface EmbeddedBrokerOptions {
  /** The broker's position in its cluster, from 1. It is also the `node.id`, unless `config` sets that. */
  readonly id: number
  /** The address to listen on. */
  readonly host: string
  readonly clientHost: string
  readonly port: number
  readonly clock: TestClock
  /** An absolute path, or undefined to keep the data in memory. */
  readonly dataDir: string | undefined
  readonly propertiesFor: (place: { port: number; dataDir: string }) => Record<string, string>
  readonly schemaRegistry?: boolean
  /** Settings that override the defaults. */
  readonly config?: Readonly<Record<string, string | number | boolean | DurationLike>>
  readonly readDeclared: (config: BrokerConfig) => Promise<Declared | undefined>
  /** Undefined without the option `secure`. */
  readonly loadSecurity: (() => Promise<TestSecurity>) | undefined
  readonly newClusterId?: string
  readonly logger?: Logger | LogMethods
  readonly logLevel?: LogLevel | 'OFF'
  readonly onFault?: (error: Error) => void
}

const MEMORY_DATA_DIR = '/odradek'
const METADATA_FOLDER = '/__cluster_metadata-0'

export class BrokerInProcess implements EmbeddedBroker {
  readonly #options: EmbeddedBrokerOptions
  readonly #memory: MemoryDisk | undefined
  readonly faults: RequestFaults
  #id: number
  #port: number
  /** The listeners that were bound at first startup. Restarts reuse their ports. */
  #listeners: string | undefined
  #server: BrokerServer | undefined
  /** Keeps running while the brokers are stopped, so that its address does not change. */
  #registry: NodeRegistry | undefined
  #console: NodeConsole | undefined
  /** Serializes `start` and `stop` calls. */
  readonly #steps = new SerialQueue()
  #isClosed = false

  constructor(options: EmbeddedBrokerOptions) {
    this.#options = options
    this.#id = options.id
    this.#port = options.port
    this.#memory = options.dataDir === undefined ? createMemoryDisk({}, () => options.clock.now()) : undefined
    this.faults = new RequestFaults(options.clock)
  }

  get id(): number {
    return this.#id
  }

  get host(): string {
    return this.#options.clientHost
  }

  get port(): number {
    return this.#port
  }

  /** Undefined while the broker is stopped. */
  get server(): BrokerServer | undefined {
    return this.#server
  }

  inject(api: ApiName, fault: RequestFault): ActiveFault {
    return injectInto([this.faults], api, fault)
  }

  pause(): void {
    this.faults.pause()
  }

  resume(): void {
    this.faults.resume()
  }

  get isDiskFull(): boolean {
    return this.#memory?.isFullFor !== undefined
  }

  set isDiskFull(isFull: boolean) {
    if (this.#memory === undefined)
      throw new OdradekError('CONFIG_INVALID', 'A full disk can be simulated only in memory, without dataDir')
    this.#memory.isFullFor = isFull ? (path) => !path.includes(METADATA_FOLDER) : undefined
  }

  get metadataDelayMs(): number {
    return this.faults.metadata.delayMs
  }

  set metadataDelayMs(delay: DurationInput) {
    const delayMs = readDuration('metadataDelayMs', delay, (message) => new OdradekError('CONFIG_INVALID', message))
    // A broker cannot start without its metadata.
    if (this.#server === undefined && delayMs !== 0)
      throw new OdradekError('BROKER_NOT_RUNNING', 'The broker is stopped: start() it first')
    this.faults.metadata.delayMs = delayMs
  }

  start(): Promise<void> {
    return this.#steps.run(async () => {
      if (this.#isClosed)
        throw new OdradekError(
          'BROKER_NOT_RUNNING',
          'The broker is closed and cannot be restarted: call startKafka() to create a new one'
        )
      this.#server ??= await this.#start()
    })
  }

  /** `patienceMs`: see BrokerServer.shutdown. */
  stop(patienceMs?: number): Promise<void> {
    return this.#steps.run(async () => {
      this.faults.clear()
      const server = this.#server
      this.#server = undefined
      if (server === undefined) return
      await this.#console?.close?.()
      await server.shutdown({ patienceMs })
    })
  }

  get schemaRegistry(): NodeRegistry | undefined {
    return this.#registry
  }

  async close(patienceMs?: number): Promise<void> {
    this.#isClosed = true
    await this.#steps.run(async () => await this.#registry?.close?.())
    await this.stop(patienceMs)
  }

  async #start(): Promise<BrokerServer> {
    const {
      logger: givenLogger,
      logLevel = 'WARN',
      onFault = throwLater,
      clock,
      dataDir,
      propertiesFor,
      newClusterId
    } = this.#options
    const ownLogger = createNodeLogger({ level: logLevel, write: (lines) => process.stderr.write(lines) })
    const logger = givenLogger ? toBrokerLogger(givenLogger, this.#options.logLevel) : ownLogger
    const world = createNodeWorld({
      logger,
      disk: this.#memory,
      usesMachineFiles: true,
      clock,
      onHalt: (reason, error) =>
        onFault(new OdradekError('BROKER_HALTED', `The embedded broker stopped: ${reason}`, { cause: error }))
    })
    if (dataDir !== undefined) makeDataDir(dataDir)
    const overrides = new Map(
      Object.entries(this.#options.config ?? {}).map(([key, value]) => [key, String(readDurationSetting(key, value))])
    )
    if (this.#listeners !== undefined) overrides.set('listeners', this.#listeners)
    const security = await this.#options.loadSecurity?.()
    for (const [key, value] of Object.entries(security?.settings(overrides) ?? {})) overrides.set(key, value)
    const properties = propertiesFor({ port: this.#port, dataDir: dataDir ?? MEMORY_DATA_DIR })
    const { config, warnings } = loadBrokerConfig({ properties, overrides, providers: createNodeProviderSources() })
    for (const warning of warnings) logger.log('WARN', 'kafka.server.KafkaConfig', warning)
    const declared = (await this.#options.readDeclared(config))?.createTopicCreator()
    await formatNewDirectories(world, config, newClusterId ?? randomUuid((size) => world.random.bytes(size)))
    const loggers = givenLogger === undefined ? ownLogger : undefined
    const server = await BrokerServer.start({
      world,
      config,
      loggers,
      interceptor: this.faults,
      onDenial: security && ((denial) => security.report(denial, this.#server, logger)),
      createBatchChecker,
      declared
    })
    this.#listeners = server.listeners.map((bound) => `${bound.name}://${bracketHost(bound.host)}:${bound.port}`).join()
    this.#id = config.nodeId
    this.#port = server.listeners.find(({ isController }) => !isController)?.port ?? 0
    try {
      // One console shows the whole cluster.
      if (this.#options.id === 1) {
        this.#registry ??= await this.#serveRegistry(server)
        this.#console = await this.#serveConsole(server)
      }
    } catch (error) {
      await Promise.all([this.#console?.close?.(), server.shutdown()])
      throw error
    }
    if (this.#console !== undefined) logger.log('INFO', 'kafka.server.Console', `Console: ${this.#console.text}`)
    return server
  }

  #serveConsole(server: BrokerServer): Promise<NodeConsole | undefined> {
    const { access, ...plan } = planConsole(server)
    const named =
      typeof access === 'string'
        ? access
        : { ...access, settings: { ...access.settings, 'client.id': CONSOLE_CLIENT_ID } }
    return serveNodeConsole({ ...plan, access: named }, undefined, this.#registry?.access)
  }

  #serveRegistry(server: BrokerServer): Promise<NodeRegistry | undefined> {
    const { host, schemaRegistry } = this.#options
    return serveNodeRegistry(planConsole(server), schemaRegistry ? { host, port: 0 } : undefined, async (options) =>
      (await import('@odradek/server/registry')).createRegistryServer(options, (event) =>
        writeAudit(this.#server ?? server, event)
      )
    )
  }
}

function makeDataDir(path: string): void {
  try {
    makeFolder(path, 0o700)
  } catch (error) {
    throw new OdradekError(
      'STORAGE_NO_DIRECTORY',
      `dataDir ${path} cannot be created: ${(error as Error).message}; choose a different directory`,
      {
        cause: error
      }
    )
  }
}

function throwLater(error: Error): void {
  realNextTick(() => {
    throw error
  })
}
