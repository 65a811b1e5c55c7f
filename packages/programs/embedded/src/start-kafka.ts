// Starts Kafka in this process. It is the production broker, by default on a free port and with its data in memory.
// Many instances can run concurrently, because each has a separate `World`.
import { randomBytes } from 'node:crypto'
import { join, resolve } from 'node:path'
import {
  type DurationInput,
  type DurationLike,
  isWildcard,
  OdradekError,
  ownEntries,
  randomUuid,
  readDurationSetting,
  SerialQueue,
  toPlainObject
} from '@odradek/base'
import type { BrokerServer } from '@odradek/broker'
import type { LogMethods, TopicConfigs, TopicCreation } from '@odradek/client'
import {
  type BrokerConfig,
  clusterNodeProperties,
  controllersFor,
  developmentProperties,
  portsFor,
  tierOptionProperties
} from '@odradek/config'
import { CreateTopicsRequest, ErrorCode, errorByCode } from '@odradek/protocol'
import { type Declared, readDeclared } from '@odradek/server/declared'
import { type NodeConsole, planConsole } from '@odradek/server/node-console'
import type { Logger, LogLevel } from '@odradek/world'
import { TestClock } from '@odradek/world/node'
import { bracketHost, DEFAULT_HOST, hostForClients, openToAll, urlForClients } from './addresses.ts'
import { checkNames } from './check-names.ts'
import { BrokerInProcess, type EmbeddedBroker } from './embedded-broker.ts'
import { type LoginOptions, loginOptions, loginProperties, type PropertiesFormat } from './logins.ts'
import { type ActiveFault, type ApiName, injectInto, type RequestFault } from './request-faults.ts'
import { type Reservation, reservePorts } from './reserve-ports.ts'
import type { TestSecurity } from './test-security.ts'

export interface TopicOptions {
  readonly name: string
  /** The partition count. Default: the broker's `num.partitions`. */
  readonly partitions?: number
  readonly config?: TopicConfigs
}

/**
 * The result of the client's `topic()`. The topic is created with its settings, and with `default.replication.factor`
 * replicas.
 */
export interface TopicOfClient {
  readonly name: string
  readonly key: object
  readonly value: object
  readonly config: TopicCreation
}

export type WantedTopic = string | TopicOptions | TopicOfClient

export interface StartKafkaOptions {
  /** The number of brokers. Several brokers form a cluster with a replication factor of up to 3. Default 1. */
  readonly brokers?: number
  /** The port of the first broker. The other brokers use the following ports. Default 0, which picks free ports. */
  readonly port?: number
  /**
   * The address to listen on. Default 127.0.0.1. With 0.0.0.0, containers can connect too, and the cluster's addresses
   * have this machine's first network address.
   */
  readonly host?: string
  /** The data directory, which is formatted if it is new. Writes then wait for the disk. Default: all data is kept in memory. */
  readonly dataDir?: string
  /** The tiered storage location for new topics that are not compacted: `s3://bucket/prefix`, or a directory. */
  readonly tier?: string
  /** Topics to create before the promise resolves, unless they already exist. */
  readonly topics?: readonly WantedTopic[]
  /**
   * Declared resources: files, directories and modules as for `odradek apply`, and `topic()` objects. Missing topics,
   * queues, users and schemas are created before the promise resolves. Replication factors are capped at the number of
   * brokers.
   */
  readonly apply?: readonly (string | TopicOfClient)[]
  /**
   * Requires a login, and enforces the ACLs of the users in `apply`. Their production passwords are not needed:
   * `clientOptions(user)` returns a login. The broker logs the line to add for each missing permission.
   */
  readonly secure?: boolean
  /** Serves a schema registry on a free port, at `schemaRegistryUrl`. */
  readonly schemaRegistry?: boolean
  /** Serves topics over HTTP on a free port, at `httpUrl`. Pass an object to configure that service. */
  readonly http?: boolean | Readonly<Record<string, string | number | boolean>>
  /** Kafka settings by name, which override the development defaults. */
  readonly config?: Readonly<Record<string, string | number | boolean | DurationLike>>
  /**
   * Where the brokers log, from `INFO` up unless `logLevel` is set: `console`, a pino or winston logger, or any object
   * with some of the methods `debug`, `info`, `warn` and `error`. Default: warnings and errors go to standard error.
   */
  readonly logger?: Logger | LogMethods
  readonly logLevel?: LogLevel | 'OFF'
  /** Called when an internal error has stopped the broker. Default: the error is thrown as an uncaught exception. */
  readonly onFault?: (error: Error) => void
  /** The brokers' clock, which a test can advance. Several instances can share one clock. Default: a new clock. */
  readonly clock?: TestClock
}

/**
 * The cluster that `startKafka()` returns. Its methods apply to all brokers. Use `brokers` to control an individual
 * one.
 */
export interface EmbeddedKafka extends AsyncDisposable {
  /**
   * The `host:port` to pass to any Kafka client, or a comma-separated list for several brokers. It stays the same
   * across restarts.
   */
  readonly bootstrapServers: string
  /** The address of the schema registry. Throws if there is none. */
  readonly schemaRegistryUrl: string
  /** The address of the HTTP service. Throws if there is none. */
  readonly httpUrl: string
  /** The host of the first broker. */
  readonly host: string
  readonly port: number
  readonly brokers: readonly EmbeddedBroker[]
  /**
   * The brokers' clock. `await kafka.clock.advance(60_000)` advances it by a minute, and fires all timers that become
   * due.
   */
  readonly clock: TestClock
  /**
   * The options of `new Kafka()` for a user of `apply`, or for `superuser`, who may do everything. Throws without the
   * option `secure`.
   */
  clientOptions(user: string): LoginOptions
  /** Like `clientOptions`, but as Kafka properties for other clients. The default format is `java`. */
  clientProperties(user: string, format?: PropertiesFormat): Record<string, string>
  /** Creates topics. Existing topics remain unchanged. */
  createTopics(topics: readonly WantedTopic[]): Promise<void>
  /**
   * Injects a fault: requests of this API fail, are delayed or lose their response. The fault lasts until it is
   * removed, or has affected `times` requests.
   */
  inject(api: ApiName, fault: RequestFault): ActiveFault
  /** Stops responding to clients, like a hung process. Their connections stay open. */
  pause(): void
  /** Resumes after `pause`, and handles the requests that arrived in the meantime. */
  resume(): void
  /** Shuts the brokers down cleanly, keeps their data, and removes injected faults. Safe to call more than once. */
  stop(): Promise<void>
  /** Restarts the brokers with the same ports and data. Does nothing if they are running. */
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
  /** Shuts down the brokers and their services permanently. Safe to call more than once. */
  close(): Promise<void>
}

const optionNames: readonly (keyof StartKafkaOptions)[] = [
  'brokers',
  'port',
  'host',
  'dataDir',
  'tier',
  'topics',
  'apply',
  'secure',
  'config',
  'schemaRegistry',
  'http',
  'logger',
  'logLevel',
  'onFault',
  'clock'
]
const topicNames: readonly (keyof TopicOptions)[] = ['name', 'partitions', 'config']
const TIMEOUT_MS = 30_000
const BROKERS_MAX = 32
/**
 * The controlled shutdown timeout. It is short, because the last brokers of a stopping cluster cannot hand over their
 * partitions.
 */
const SHUTDOWN_TIMEOUT_MS = 500
/** The highest clock speed at which nodes can still communicate: 50 s per real second. */
const CLUSTER_SPEED_MAX = 50
/** Nodes of one process reach each other immediately, so short timeouts start a cluster in a fraction of a second. */
const QUICK_ELECTIONS = {
  'controller.quorum.election.timeout.ms': '200',
  'controller.quorum.election.backoff.max.ms': '100'
}

/**
 * Starts an in-process broker or cluster, and resolves when it serves clients. Rejects with an OdradekError that
 * explains how to fix the problem.
 */
export async function startKafka(options: StartKafkaOptions = {}): Promise<EmbeddedKafka> {
  checkOptions(options)
  const { brokers = 1, port, host } = options
  // The nodes of a cluster have to know each other's ports before they start.
  const reserved = brokers > 1 && !port ? await reservePorts(host ?? DEFAULT_HOST, portsFor(brokers)) : undefined
  try {
    const { kafka, started } = beginKafka(options, reserved?.port ?? port ?? 0, reserved)
    await started
    return kafka
  } catch (error) {
    reserved?.release()
    throw error
  }
}

export interface BegunKafka {
  readonly kafka: EmbeddedKafka
  readonly started: Promise<void>
  /** With `secure`, the advice for each permission that has been denied so far. */
  readonly advice: () => readonly string[]
}

/**
 * Like `startKafka`, but returns the cluster while it is still starting. Clients that connect early are held until the
 * topics exist, because their requests would auto-create the topics. With `secure`, they also wait for their users.
 */
export function beginKafka(options: StartKafkaOptions, port: number, reserved?: Reservation): BegunKafka {
  checkOptions(options)
  const kafka = new Embedded(options, port, reserved)
  kafka.pause()
  const start = async (): Promise<void> => {
    try {
      await kafka.start()
      await kafka.createTopics(options.topics ?? [])
      kafka.resume()
      await kafka.completeDeclared()
    } catch (error) {
      await kafka.close()
      throw error
    }
  }
  const started = start()
  if (options.secure) kafka.holdClients(started)
  return { kafka, started, advice: () => kafka.advice }
}

function checkOptions(options: StartKafkaOptions): void {
  checkNames('startKafka', options, optionNames)
  const { brokers = 1, apply = [], secure = false } = options
  if (typeof secure !== 'boolean')
    throw new OdradekError('CONFIG_INVALID', 'secure of startKafka must be true or false')
  if (!Array.isArray(apply) || !apply.every((one) => typeof one === 'string' || (one?.key && one.value))) {
    throw new OdradekError('CONFIG_INVALID', 'apply of startKafka must be a list of paths and topic() objects')
  }
  if (Number.isInteger(brokers) && brokers >= 1 && brokers <= BROKERS_MAX) return
  throw new OdradekError(
    'CONFIG_INVALID',
    `brokers of startKafka must be a whole number from 1 to ${BROKERS_MAX}, not ${brokers}`
  )
}

function httpProperties({ http = false, host = DEFAULT_HOST }: StartKafkaOptions): StartKafkaOptions['config'] {
  if (http === false) return {}
  const settings = Object.entries({ listener: `${bracketHost(host)}:0`, ...(http === true ? {} : toPlainObject(http)) })
  return Object.fromEntries(settings.map(([name, value]) => [`odradek.http.${name}`, value]))
}

class Embedded implements EmbeddedKafka {
  readonly clock: TestClock
  readonly brokers: readonly BrokerInProcess[]
  /** Serializes `start`, `stop`, `close` and `createTopics` calls. */
  readonly #steps = new SerialQueue()
  /** Keeps running while the brokers are stopped, so that its address does not change. */
  #http: NodeConsole | undefined
  /** The declared resources. The first broker to start reads them for all brokers. */
  #reading: Promise<Declared | undefined> | undefined
  readonly #isSecure: boolean
  #security: TestSecurity | undefined
  readonly #reserved: Reservation | undefined
  /** Whether a service is on all interfaces because of `host`. A listener in the settings takes precedence. */
  readonly #isOpen: Readonly<Record<'registry' | 'http', boolean>>

  constructor(options: StartKafkaOptions, port: number, reserved: Reservation | undefined) {
    this.#reserved = reserved
    this.#isSecure = options.secure === true
    const { brokers = 1, host = DEFAULT_HOST, clock = new TestClock({ ignoresFakeTimers: true }) } = options
    this.clock = clock
    // Listeners in `config` may be on loopback, or have a certificate without the machine's address.
    const clientHost = toPlainObject(options.config).listeners === undefined ? hostForClients(host) : host
    const nodeHost = isWildcard(host) ? DEFAULT_HOST : host
    const open = (properties: Record<string, string>) =>
      isWildcard(host) ? openToAll(properties, brokers > 1 ? clientHost : undefined) : properties
    const dataDir = options.dataDir === undefined ? undefined : resolve(options.dataDir)
    const alone = {
      ...options,
      config: {
        ...(options.tier !== undefined && tierOptionProperties(options.tier)),
        ...httpProperties(options),
        ...toPlainObject(options.config)
      },
      id: 1,
      host,
      clientHost,
      port,
      clock,
      dataDir,
      loadSecurity: this.#isSecure ? () => this.#loadSecurity() : undefined,
      readDeclared: (config: BrokerConfig) => this.#readDeclared(config, options),
      propertiesFor: (place: { port: number; dataDir: string }) =>
        open(
          developmentProperties({
            ...place,
            host: nodeHost,
            controllerPort: options.port === undefined ? 0 : undefined
          })
        )
    }
    const isOpen = (setting: string): boolean => {
      const listener = (alone.config as StartKafkaOptions['config'])?.[setting]
      return clientHost !== host && (listener === undefined || /^[[\]0.:]*:\d+$/.test(String(listener)))
    }
    this.#isOpen = { registry: isOpen('odradek.schema.registry.listener'), http: isOpen('odradek.http.listener') }
    if (brokers === 1) this.brokers = [new BrokerInProcess(alone)]
    else {
      const cluster = { host: nodeHost, brokers, port, controllers: controllersFor(brokers) }
      const newClusterId = randomUuid(randomBytes)
      clock.limitSpeed(CLUSTER_SPEED_MAX)
      this.brokers = Array.from({ length: brokers }, (_, index) => {
        const id = index + 1
        return new BrokerInProcess({
          ...alone,
          id,
          port: port + index,
          newClusterId,
          dataDir: dataDir === undefined ? undefined : join(dataDir, `node-${id}`),
          propertiesFor: (place) => open({ ...clusterNodeProperties(cluster, id, place.dataDir), ...QUICK_ELECTIONS })
        })
      })
    }
  }

  async #loadSecurity(): Promise<TestSecurity> {
    const { TestSecurity } = await import('./test-security.ts')
    this.#security ??= new TestSecurity()
    return this.#security
  }

  #readDeclared(config: BrokerConfig, { apply, brokers = 1 }: StartKafkaOptions): Promise<Declared | undefined> {
    const adaptUsers = this.#security?.adaptUsers
    this.#reading ??= readDeclared(config, { given: apply, nodes: brokers, isDevelopment: true, adaptUsers })
    return this.#reading
  }

  /** @internal Makes all clients except nodes and services wait until `started` settles. */
  holdClients(started: Promise<void>): void {
    for (const { faults } of this.brokers) {
      const open = (): void => {
        faults.whenOpen = undefined
      }
      faults.whenOpen = started.then(open, open)
    }
  }

  get advice(): readonly string[] {
    return this.#security?.advice ?? []
  }

  clientOptions(user: string): LoginOptions {
    if (!this.#isSecure) {
      throw new OdradekError('CONFIG_INVALID', 'This broker has no logins: start it with the option secure')
    }
    // A hook of `useKafka` can ask before the files have been read.
    const users = this.#security?.users
    if (users !== undefined && !users.has(user)) {
      const known = [...users.keys()].join(', ')
      throw new OdradekError('CONFIG_INVALID', `The files of apply declare no user ${user}. The users are: ${known}`)
    }
    return loginOptions({ brokers: this.bootstrapServers, user })
  }

  clientProperties(user: string, format: PropertiesFormat = 'java'): Record<string, string> {
    return loginProperties(this.clientOptions(user), format)
  }

  get host(): string {
    return this.brokers[0].host
  }

  get port(): number {
    return this.brokers[0].port
  }

  get bootstrapServers(): string {
    return this.brokers.map(({ host, port }) => `${bracketHost(host)}:${port}`).join()
  }

  get schemaRegistryUrl(): string {
    const { url, text = 'none, unless startKafka gets schemaRegistry: true' } = this.brokers[0].schemaRegistry ?? {}
    if (url === undefined) throw new OdradekError('CONFIG_INVALID', `Schema registry: ${text}`)
    return this.#isOpen.registry ? urlForClients(url, this.host) : url
  }

  get httpUrl(): string {
    const url = this.#http?.url
    if (url !== undefined) return this.#isOpen.http ? urlForClients(url, this.host) : url
    if (this.#http !== undefined) throw new OdradekError('CONFIG_INVALID', `HTTP service: ${this.#http.text}`)
    throw new OdradekError('CONFIG_INVALID', 'There is no HTTP service: pass http: true to startKafka() to enable it')
  }

  createTopics(topics: readonly WantedTopic[]): Promise<void> {
    return this.#steps.run(async () => {
      const servers = this.brokers.flatMap(({ server }) => server ?? [])
      if (servers.length === 0) throw new OdradekError('BROKER_NOT_RUNNING', 'The broker is stopped: start() it first')
      await createTopics(servers, topics)
    })
  }

  /** @internal Creates the remaining declared resources. The brokers have already created the declared topics at startup. */
  async completeDeclared(): Promise<void> {
    const declared = await this.#reading
    const [{ server, schemaRegistry: registry }] = this.brokers
    if (server === undefined) return
    await declared?.complete({ plan: planConsole(server), registry, logger: server.world.logger })
    if (this.#isSecure) await whenAllApplied(this.brokers.flatMap((broker) => broker.server ?? []))
  }

  inject(api: ApiName, fault: RequestFault): ActiveFault {
    const faults = this.brokers.map((broker) => broker.faults)
    return injectInto(faults, api, fault)
  }

  pause(): void {
    for (const broker of this.brokers) broker.pause()
  }

  resume(): void {
    for (const broker of this.brokers) broker.resume()
  }

  get isDiskFull(): boolean {
    return this.brokers.every(({ isDiskFull }) => isDiskFull)
  }

  set isDiskFull(isFull: boolean) {
    for (const broker of this.brokers) broker.isDiskFull = isFull
  }

  get metadataDelayMs(): number {
    return Math.max(...this.brokers.map(({ metadataDelayMs }) => metadataDelayMs))
  }

  set metadataDelayMs(delayMs: DurationInput) {
    for (const broker of this.brokers) broker.metadataDelayMs = delayMs
  }

  start(): Promise<void> {
    return this.#steps.run(async () => {
      await forAllBrokers(this.brokers, (broker) => broker.start())
      this.#http ??= await this.#serveHttp()
    })
  }

  async #serveHttp(): Promise<NodeConsole | undefined> {
    const servers = this.brokers.flatMap(({ server }) => server ?? [])
    const listener = servers.at(0)?.config.httpListener
    if (listener === undefined) return undefined
    const { serveNodeRest } = await import('@odradek/server/node-rest')
    const registry = this.brokers[0].schemaRegistry?.access
    const http = await serveNodeRest(servers.map(planConsole), {
      listener,
      registry,
      isInProcess: true,
      brokerClock: this.clock
    })
    if (http.url === undefined) servers[0].world.logger.log('ERROR', 'kafka.server.Http', `HTTP service: ${http.text}`)
    return http
  }

  stop(): Promise<void> {
    return this.#steps.run(() => forAllBrokers(this.brokers, (broker) => broker.stop(SHUTDOWN_TIMEOUT_MS)))
  }

  close(): Promise<void> {
    return this.#steps.run(async () => {
      await this.#http?.close?.()
      // Startup has already reported any read failure.
      await (await this.#reading?.catch(() => undefined))?.close()
      await forAllBrokers(this.brokers, (broker) => broker.close(SHUTDOWN_TIMEOUT_MS))
      this.#reserved?.release()
    })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

/** Runs `step` on all brokers and waits for all of them, even if one fails. */
async function forAllBrokers(
  brokers: readonly BrokerInProcess[],
  step: (broker: BrokerInProcess) => Promise<void>
): Promise<void> {
  const outcomes = await Promise.allSettled(brokers.map(step))
  for (const outcome of outcomes) {
    if (outcome.status === 'rejected') throw outcome.reason
  }
}

/** Waits until every broker has applied the newest metadata that any of them has. */
async function whenAllApplied(servers: readonly BrokerServer[]): Promise<void> {
  const offset = Math.max(...servers.map(({ metadata }) => metadata.image.provenance.offset))
  await Promise.all(
    servers.map((server) => server.metadata.whenPublished(offset).then(() => server.whenMetadataApplied()))
  )
}

/** Creates topics, and waits until every broker has their metadata. */
export async function createTopics(servers: readonly BrokerServer[], topics: readonly WantedTopic[]): Promise<void> {
  if (!Array.isArray(topics))
    throw new OdradekError(
      'CONFIG_INVALID',
      'topics of startKafka must be a list of names or { name, partitions, config }'
    )
  if (topics.length === 0) return
  const request = CreateTopicsRequest.create({
    topics: topics.map(newTopic),
    timeoutMs: TIMEOUT_MS
  })
  const [{ metadata }] = servers
  const response = await metadata.call('createTopics', request)
  await whenAllApplied(servers)
  for (const { name, errorCode, errorMessage } of response.topics) {
    if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.TOPIC_ALREADY_EXISTS) continue
    throw new OdradekError(
      'TOPIC_NOT_CREATED',
      `Topic ${name} could not be created: ${errorMessage ?? errorByCode(errorCode).name}`
    )
  }
}

function newTopic(wanted: WantedTopic) {
  const { name, partitions = -1, config = {} } = topicOptions(wanted)
  const given = ownEntries(config).filter(([, value]) => value !== undefined && value !== null)
  const configs = given.map(([key, value]) => ({ name: key, value: String(readDurationSetting(key, value)) }))
  return { name, numPartitions: partitions, replicationFactor: -1, assignments: [], configs }
}

function topicOptions(wanted: WantedTopic): TopicOptions {
  if (typeof wanted === 'string') return { name: wanted }
  if ('key' in wanted && 'value' in wanted) {
    const { numPartitions, configs } = wanted.config
    return { name: wanted.name, partitions: numPartitions, config: configs }
  }
  checkNames('A topic of startKafka', wanted, topicNames)
  return wanted
}
