// The entry point. A `Kafka` object represents one cluster, and creates clients that share its settings. Clients
// connect on first use. Applications get the subclass in the package `queue`, which adds `kafka.queue()`.

import { type DurationInput, randomUuid } from '@odradek/base'
import {
  type AdminSettings,
  adminConfigDefinitions,
  type ConsumerSettings,
  consumerConfigDefinitions,
  type ProducerSettings,
  producerConfigDefinitions,
  type ShareConsumerSettings,
  shareConsumerConfigDefinitions
} from '@odradek/config'
import { type Logger, rejectUnknownNames, type World } from '@odradek/world'
import { type SocketFactory, withSocketFactory } from '@odradek/world/socket-factory'
import { Admin } from './admin/admin.ts'
import { type NamesOf, requireNames } from './call-checks.ts'
import { checkClients } from './checked-clients.ts'
import { Consumer } from './consumer/consumer.ts'
import { type ConsumerOptions, ownConsumerOptions } from './consumer/options.ts'
import {
  type ConsumeTransaction,
  type ConsumeTransactionOptions,
  TransactionalWork
} from './consumer/run/transactional-work.ts'
import { createDeadLetterSender, type DeadLetterSender } from './failures/copies.ts'
import { type ReplayOptions, type ReplayResult, replayDeadLetters } from './failures/replay.ts'
import { type Health, HealthMonitor, type HealthOptions } from './health/health-monitor.ts'
import { AFTER_CLOSE, CLOSE_SENDERS, OPEN_CLUSTER, WORLD } from './kafka-hooks.ts'
import type { LogMethods } from './logging.ts'
import type { FindBrokers } from './network/bootstrap.ts'
import { Cluster, type ClusterOptions, probeCluster } from './network/cluster.ts'
import { type ClusterIdentity, clusterOptions, type NetworkSettings } from './network/cluster-options.ts'
import { KnownGeneration } from './network/generation.ts'
import { findKnownBrokers } from './network/known-brokers.ts'
import { SHUTDOWN_TIMEOUT_MS, workBudgetMs } from './network/shutdown-deadline.ts'
import {
  type ClientOptions,
  type Definitions,
  invalidConfig,
  mergeOptions,
  pickOptions,
  type ResolvedOptions,
  resolveOptions,
  withDurations
} from './options.ts'
import { Producer, type ProducerOptions } from './producer/producer.ts'
import { UNTIL_IDLE } from './producer/transaction-runner.ts'
import { checkSecurityNames, type TypedSecurity, withCertificateCheck } from './security/security.ts'
import { ownShareConsumerOptions, type ShareConsumerOptions } from './share/options.ts'
import { ShareConsumer } from './share/share-consumer.ts'
import { startTelemetry, type TelemetrySettings } from './telemetry/telemetry.ts'
import { type CallOptions, type TopicName, toTopicName } from './types.ts'
import { worldOf } from './world.ts'

export interface KafkaOptions extends ClientOptions<Omit<AdminSettings, 'bootstrap.servers'>>, TypedSecurity {
  /**
   * `bootstrap.servers`: `host:port`, `[::1]:9092` or `PLAINTEXT://host:port`. Pass several as an array or a
   * comma-separated string. An admin client can set `bootstrapControllers` instead.
   */
  readonly brokers?: string | readonly string[]
  readonly bootstrapServers?: string | readonly string[]
  readonly 'bootstrap.servers'?: string | readonly string[]
  /**
   * Where to log: `console`, a pino or winston logger, or any object with some of the methods `debug`, `info`, `warn`
   * and `error`. Default: warnings and errors go to standard error.
   */
  readonly logger?: Logger | LogMethods
  /** Returns bootstrap addresses to use instead of `brokers`. It is called again whenever no broker responds. */
  readonly findBrokers?: FindBrokers
  /**
   * Opens each connection, including TLS, for example through a proxy:
   * `({ host, port, onConnect }) => net.connect(port, host, onConnect)`. This disables the background heartbeat thread.
   */
  readonly socketFactory?: SocketFactory
  /** The clock, timers, network and random source, which tests can replace. Default: the real ones. */
  readonly world?: World
}

export type AdminOptions = ClientOptions<AdminSettings>

/** The methods of a created client that Kafka uses. */
interface Closeable {
  close(...args: never[]): Promise<void>
}

checkClients()
const transactionOptions: NamesOf<ConsumeTransactionOptions> = {
  signal: true,
  timeoutMs: true,
  transactionalId: true,
  retries: true
}

/**
 * In a `close` without a timeout, producers wait at least this long for a response, even if consumers were slow to
 * close.
 */
const IDLE_MS_MIN = 800

const ownOptions = ['brokers', 'findBrokers', 'socketFactory', 'logger', 'world']

export class Kafka implements AsyncDisposable {
  readonly #world: World
  readonly #options: Record<string, unknown>
  readonly #security: TypedSecurity
  readonly #brokers: string
  readonly #generation = new KnownGeneration()
  readonly #silentAddresses = new Set<string>()
  readonly #findBrokers: FindBrokers | undefined
  readonly #socketFactory: SocketFactory | undefined
  readonly #clients = new Set<Closeable>()
  readonly #works = new WeakMap<object, TransactionalWork<unknown, unknown>>()
  readonly #closeHooks: (() => Promise<unknown>)[] = []
  readonly #health: HealthMonitor
  #isClosed = false
  #made = 0

  /** Throws INVALID_CONFIG for unknown settings (with a suggestion) and for invalid values. */
  constructor(options: KafkaOptions & { readonly ssl?: 'Use the option tls instead of ssl' | undefined }) {
    const { brokers, findBrokers, socketFactory, logger, world, tls, sasl, ...settings } = options
    // A null or false value counts as not set: `tls: process.env.TLS && { … }`, `sasl: user ? { … } : null`.
    this.#security = { tls: tls || undefined, sasl: sasl || undefined }
    this.#options = mergeOptions(adminConfigDefinitions, settings, { 'bootstrap.servers': brokers })
    const resolved = resolveOptions<AdminSettings>('Kafka client', adminConfigDefinitions, this.#options, ownOptions)
    this.#brokers = String(resolved.settings['bootstrap.servers'])
    const given = worldOf({ world, logger: logger ?? undefined })
    this.#world = socketFactory ? withSocketFactory(given, socketFactory) : withCertificateCheck(given, this.#security)
    this.#health = new HealthMonitor(this.#world)
    this.#socketFactory = socketFactory
    this.#findBrokers = findBrokers
    checkSecurityNames(this.#security)
  }

  /** Creates an admin client, which connects with its first call. */
  admin(options: AdminOptions = {}): Admin {
    const { settings, given } = this.#resolve<AdminSettings>('admin client', adminConfigDefinitions, options)
    const cluster = this.#cluster(settings, {
      given,
      kind: 'admin-client',
      clientId: this.#nextClientId('adminclient')
    })
    return this.#adopt(new Admin(cluster))
  }

  /** Creates a producer. Throws INVALID_CONFIG for unknown, invalid or conflicting settings. */
  producer(options: ProducerOptions = {}): Producer {
    const resolved = this.#resolve<ProducerSettings>('producer', producerConfigDefinitions, options)
    const { settings, given } = resolved
    const clientId = settings['client.id'] || this.#nextClientId('producer')
    const cluster = this.#cluster(
      { ...settings, 'default.api.timeout.ms': settings['max.block.ms'] },
      { given, kind: 'producer', clientId }
    )
    return this.#adopt(new Producer(cluster, resolved, clientId))
  }

  /** Creates a consumer. Throws INVALID_CONFIG for unknown, invalid or conflicting settings. */
  consumer<K = Buffer, V = Buffer>(options: ConsumerOptions<K, V> = {}): Consumer<K, V> {
    const resolved = this.#resolve<ConsumerSettings>('consumer', consumerConfigDefinitions, options, ownConsumerOptions)
    const { settings, given } = resolved
    const cluster = this.#cluster(settings, { given, kind: 'consumer', clientId: this.#nextClientId('consumer') })
    const { prefetchBytes, decompressedBytesMax, onOffsetReset, streamsApplication } = options
    const own = { prefetchBytes, decompressedBytesMax, onOffsetReset, streamsApplication }
    return this.#adopt(new Consumer<K, V>({ cluster, settings, given, ...own, deadLetters: () => this.#deadLetters() }))
  }

  /** Creates a share consumer. Throws INVALID_CONFIG for unknown, invalid or conflicting settings. */
  shareConsumer<K = Buffer, V = Buffer>(options: ShareConsumerOptions<K, V> = {}): ShareConsumer<K, V> {
    const { settings, given } = this.#resolve<ShareConsumerSettings>(
      'share consumer',
      shareConsumerConfigDefinitions,
      options,
      ownShareConsumerOptions
    )
    const cluster = this.#cluster(settings, { given, kind: 'consumer', clientId: this.#nextClientId('share-consumer') })
    return this.#adopt(
      new ShareConsumer<K, V>({
        cluster,
        settings,
        given,
        decompressedBytesMax: options.decompressedBytesMax,
        deadLetters: () => this.#deadLetters(),
        createReader: (readerOptions) => this.#disown(this.consumer(readerOptions))
      })
    )
  }

  /**
   * Reports whether the application is stalled (for a liveness probe) and whether the cluster is reachable (for a
   * readiness probe). It returns immediately. If no broker has responded for 5 s, it also checks the cluster in the
   * background, and a later call reports the result.
   */
  health(options: HealthOptions = {}): Health {
    requireNames('health()', options, { stalledAfterMs: true })
    const { stalledAfterMs } = withDurations('health()', options)
    if (stalledAfterMs !== undefined && !(stalledAfterMs > 0))
      throw invalidConfig(`stalledAfterMs must be a positive number of milliseconds, but is ${stalledAfterMs}`)

    const probe = (signal: AbortSignal): Promise<void> => {
      const { settings, given } = this.#resolve<AdminSettings>('health check', adminConfigDefinitions, {})
      return probeCluster(this.#clusterOptions(settings, { given, kind: 'admin-client', clientId: 'health' }), signal)
    }
    return this.#health.health({ stalledAfterMs }, this.#isClosed ? undefined : probe)
  }

  #cluster(settings: NetworkSettings & TelemetrySettings, identity: ClusterIdentity): Cluster {
    const cluster = new Cluster(this.#clusterOptions(settings, identity))
    startTelemetry(cluster, settings)
    return cluster
  }

  #clusterOptions(settings: NetworkSettings, identity: ClusterIdentity): ClusterOptions {
    const options = clusterOptions(this.#world, settings, { ...this.#security, ...identity, kafka: this })
    if (this.#socketFactory && options.security?.tls)
      throw invalidConfig(
        'socketFactory cannot be combined with TLS settings: remove them, and call tls.connect in the factory'
      )

    // A client with its own bootstrap addresses may connect to another cluster, so it does not share the generation.
    const generation = String(options.brokers) === this.#brokers ? this.#generation : undefined
    return {
      ...options,
      findBrokers: this.#findBrokers,
      generation,
      silentAddresses: this.#silentAddresses,
      knownBrokers: findKnownBrokers(this),
      health: this.#health
    }
  }

  /**
   * Consumes, transforms and produces exactly once: polls `consumer`, and calls `body` with the records in a
   * transaction that includes their offsets. A failure aborts the transaction and rewinds the consumer to the start of
   * the batch. Transient errors are retried. Resolves to the number of records.
   */
  transaction<K, V>(
    consumer: Consumer<K, V>,
    body: (transaction: ConsumeTransaction<K, V>) => Promise<unknown>,
    options: ConsumeTransactionOptions = {}
  ): Promise<number> {
    requireNames('transaction()', options, transactionOptions)
    if (consumer.commitsAutomatically)
      throw invalidConfig('The transaction commits the offsets: set enable.auto.commit=false on the consumer')
    let work = this.#works.get(consumer) as unknown as TransactionalWork<K, V> | undefined
    if (work === undefined) {
      const made = new TransactionalWork(consumer, this.#world, (transactionalId) =>
        this.producer({ transactionalId: transactionalId ?? randomUuid((size) => this.#world.random.bytes(size)) })
      )
      this.#works.set(consumer, made as unknown as TransactionalWork<unknown, unknown>)
      work = made
    }
    return work.run(body, withDurations('transaction()', options))
  }

  /**
   * Replays the dead letters of one group to that group alone. It skips those that an earlier call has replayed, so a
   * second call resumes an interrupted replay.
   */
  async replayDeadLetters(topic: TopicName, options: ReplayOptions): Promise<ReplayResult> {
    await using admin = this.admin()
    const sender = this.#deadLetters()
    const warn = (message: string) => this.#world.logger.log('WARN', 'odradek.client.Consumer', message)
    const clients = { admin, send: sender.send, openConsumer: this.consumer.bind(this), warn }
    return await replayDeadLetters(clients, toTopicName(topic), options).finally(() => sender.close(0))
  }

  /** Stops tracking a client, so that the component that uses it can close it after its own shutdown. */
  #disown<C extends Closeable>(client: C): C {
    this.#clients.delete(client)
    return client
  }

  #deadLetters(): DeadLetterSender {
    return createDeadLetterSender((options) => this.producer(options))
  }

  /**
   * Closes all clients created by this object. Consumers close first, because their handlers may still send records.
   * `timeoutMs` limits the total time (default 9,000, or a run's `endTimeoutMs`), of which up to 2 s are reserved for
   * the final commit. Without `timeoutMs`, producers keep flushing as long as brokers accept records.
   */
  async close(options: { readonly timeoutMs?: DurationInput } = {}): Promise<void> {
    const { timeoutMs } = withDurations('close()', options)
    const { clock } = this.#world
    const deadlineMs = clock.monotonicMs() + (timeoutMs ?? SHUTDOWN_TIMEOUT_MS)
    const workDeadlineMs = clock.monotonicMs() + workBudgetMs(timeoutMs ?? SHUTDOWN_TIMEOUT_MS)

    // Send lingering records now, because a consumer whose coordinator hangs can use up the whole time.
    for (const client of this.#clients) {
      if (client instanceof Producer) client.flush().catch(() => {})
    }
    const readers = [...this.#clients].filter((client) => client instanceof Consumer || client instanceof ShareConsumer)
    await Promise.all(readers.map((reader) => this.#closeReader(reader, timeoutMs)))

    // A function that runs in a transaction gets the same time as a handler.
    const workMs = Math.max(0, workDeadlineMs - clock.monotonicMs())
    const producers = [...this.#clients].filter((client) => client instanceof Producer)
    await Promise.all(producers.map((producer) => producer[UNTIL_IDLE](workMs)))

    const sendersMs = Math.max(timeoutMs === undefined ? IDLE_MS_MIN : 0, deadlineMs - clock.monotonicMs())
    await this[CLOSE_SENDERS](sendersMs)

    const leftMs = Math.max(0, deadlineMs - clock.monotonicMs())
    const limit = timeoutMs === undefined ? { idleTimeoutMs: Math.max(leftMs, IDLE_MS_MIN) } : { timeoutMs: leftMs }
    await Promise.all(
      [...this.#clients].map((client) => (client instanceof Producer ? client.close(limit) : client.close()))
    )
    this.#clients.clear()
    await Promise.all(this.#closeHooks.map((hook) => hook()))
    this.#isClosed = true
    this.#health.cancelProbe()
    // Checked last, so that a misspelled option does not cost the buffered records.
    rejectUnknownNames('close()', options, ['timeoutMs'])
  }

  /** Makes `close` call `hook` once all clients have closed, and wait for it. */
  [AFTER_CLOSE](hook: () => Promise<unknown>): void {
    this.#closeHooks.push(hook)
  }

  /** A subclass closes here what still needs a producer. `close` calls it after the consumers have closed. */
  protected async [CLOSE_SENDERS](_timeoutMs: number): Promise<void> {}

  protected get [WORLD](): World {
    return this.#world
  }

  /** Opens connections for admin requests, which the caller must close. `kind` starts their client id. */
  protected [OPEN_CLUSTER](kind: string): Cluster {
    const { settings, given } = this.#resolve<AdminSettings>(kind, adminConfigDefinitions, {})
    return this.#cluster(settings, { given, kind: 'admin-client', clientId: this.#nextClientId(kind) })
  }

  /** Closes a consumer after its running `transaction` has finished. Both share one timeout. */
  async #closeReader(reader: Consumer | ShareConsumer, timeoutMs: number | undefined): Promise<void> {
    const work = this.#works.get(reader)
    if (work === undefined) return reader.close({ timeoutMs })

    const { clock } = this.#world
    const limitMs = timeoutMs ?? SHUTDOWN_TIMEOUT_MS
    const deadlineMs = clock.monotonicMs() + limitMs
    await work.stop(workBudgetMs(limitMs))
    await reader.close({ timeoutMs: Math.max(0, deadlineMs - clock.monotonicMs()) })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** Resolves a new client's settings, which override this object's settings. */
  #resolve<S>(
    what: string,
    definitions: Definitions,
    options: object,
    own: readonly string[] = []
  ): ResolvedOptions<S> {
    const merged = mergeOptions(definitions, pickOptions(definitions, this.#options), options)
    return resolveOptions<S>(what, definitions, merged, own)
  }

  #adopt<C extends Closeable>(client: C): C {
    this.#clients.add(client)
    // Removes the client from this object when the user closes it.
    const close = client.close.bind(client)
    client.close = async (...args) => {
      const { clock } = this.#world
      const { timeoutMs = SHUTDOWN_TIMEOUT_MS } = withDurations<CallOptions>('close()', args[0] ?? {})
      const deadlineMs = clock.monotonicMs() + timeoutMs
      await close(...args).finally(() => {
        this.#clients.delete(client)
        // The producer of a consumer's transactions has the same deadline.
        return this.#works.get(client)?.close(Math.max(0, deadlineMs - clock.monotonicMs()))
      })
    }
    return client
  }

  /** Generates the default client.id as Java does, for example `producer-1`. */
  #nextClientId(kind: string): string {
    this.#made += 1
    return `${kind}-${this.#made}`
  }
}
