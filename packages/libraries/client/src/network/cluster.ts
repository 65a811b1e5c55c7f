// One client's view of a Kafka cluster: bootstrapping, metadata, connections, coordinators, and request routing.
//
// Connections are opened lazily, and every wait is bounded by a deadline or a signal. Data from brokers is validated
// (metadata.ts, client-connection.ts). `call` retries transient errors, and throws a KafkaError. Hot paths use the
// synchronous `findLeader` and `peek`, and send on the connection directly.

import { formatAddress, type Uuid } from '@odradek/base'
import { ErrorCode, type Input, type MessageCodec } from '@odradek/protocol'
import { type ClientConnection, type ClientSecurity, HandshakeHistory, type SendOptions } from '@odradek/transport'
import type { SocketBuffers, TimerHandle, World } from '@odradek/world'
import { nameClusterPermission, nameCoordinatorPermission } from '../denials.ts'
import { publish, trace } from '../diagnostics.ts'
import { closedError, KafkaError } from '../errors.ts'
import { HealthMonitor } from '../health/health-monitor.ts'
import type { Waiter } from '../health/waits.ts'
import { WorkTracker } from '../health/work-tracker.ts'
import { toLogger } from '../logging.ts'
import { ClientMetrics } from '../metrics/client-metrics.ts'
import { NetworkMetrics } from '../metrics/network-metrics.ts'
import type { SensorOptions } from '../metrics/sensor.ts'
import { readDuration, readTimeout } from '../options.ts'
import type { CallOptions } from '../types.ts'
import { type Endpoint, type FindBrokers, parseBrokers } from './bootstrap.ts'
import { BrokerDiscovery } from './broker-discovery.ts'
import { ConnectionLog } from './connection-log.ts'
import { type Broker, ConnectionPool, type PoolOptions, type Purpose } from './connection-pool.ts'
import { CoordinatorCache, type CoordinatorKind } from './coordinators.ts'
import { KnownGeneration } from './generation.ts'
import type { KnownBrokers } from './known-brokers.ts'
import {
  type ClusterMetadata,
  emptyMetadata,
  type LeaderHint,
  type Node,
  type TopicMetadata,
  withLeaders
} from './metadata.ts'
import { MetadataLoader, type MetadataQuery, SUSPECT_RANK } from './metadata-loader.ts'
import { type Backoff, retrying, unlessAborted } from './retry.ts'
import { SilenceMonitor } from './silence-monitor.ts'

export interface ClusterOptions {
  readonly world: World
  /** bootstrap.servers */
  readonly brokers: string | readonly string[]
  /** Shared by all clients of one `Kafka` object. */
  readonly generation?: KnownGeneration
  /** Shared too, so that only the first client waits for a bootstrap address whose host is down. */
  readonly silentAddresses?: Set<string>
  /** Shared too, so that a client finds the cluster while its bootstrap addresses are down. */
  readonly knownBrokers?: KnownBrokers
  /** Shared too, because one client's callback may be waiting for another client's call. */
  readonly health?: HealthMonitor
  readonly findBrokers?: FindBrokers
  /** client.dns.lookup=resolve_canonical_bootstrap_servers_only */
  readonly usesCanonicalNames?: boolean
  /** The addresses belong to controllers (bootstrap.controllers), so only requests that controllers support work. */
  readonly usesControllers?: boolean
  /** The `Kafka` object that created the client, which is included in connection events. */
  readonly kafka?: object
  readonly clientId?: string | null
  readonly security?: ClientSecurity
  readonly socketBuffers?: SocketBuffers | undefined
  readonly requestTimeoutMs?: number
  /** default.api.timeout.ms */
  readonly apiTimeoutMs?: number
  readonly retryBackoffMs?: number
  readonly retryBackoffMaxMs?: number
  /** Default: until the deadline. */
  readonly retries?: number
  readonly reconnectBackoffMs?: number
  readonly reconnectBackoffMaxMs?: number
  readonly connectTimeoutMs?: number
  readonly connectTimeoutMaxMs?: number
  /** connections.max.idle.ms */
  readonly idleMs?: number
  readonly inFlightMax?: number
  readonly metadataMaxAgeMs?: number
  /** Topics that are not requested or used for this time are forgotten. Default: metadataMaxAgeMs. */
  readonly topicIdleMs?: number
  /** metadata.recovery.rebootstrap.trigger.ms */
  readonly rebootstrapTriggerMs?: number
  /** The prefix of the metric group names, such as producer or consumer. Default: admin-client. */
  readonly kind?: string
  readonly sensors?: SensorOptions
  /** metadata.recovery.strategy is not none. */
  readonly rebootstraps?: boolean
  /** bootstrap.resolve.timeout.ms */
  readonly resolveTimeoutMs?: number
  /** metadata.cluster.check.enable */
  readonly checksCluster?: boolean
}

export type Target =
  | { readonly node: number }
  | { readonly anyNode: true; readonly avoidedId?: number }
  | { readonly controller: true }
  | { readonly coordinator: string; readonly type: CoordinatorKind }

export interface AttemptOptions
  extends Pick<SendOptions, 'minVersion' | 'maxVersion' | 'expectsResponse' | 'onBorrowed' | 'buffers' | 'waitMs'> {
  readonly signal?: AbortSignal
  /** The timeout of one request; default request.timeout.ms. */
  readonly requestTimeoutMs?: number
}

export interface RequestOptions<R> extends AttemptOptions, CallOptions {
  /** Extracts the response's top-level error, if any. A retriable error is retried, and any other is thrown. */
  readonly findError?: (response: R) => KafkaError | undefined
}

export interface ClusterCallOptions extends CallOptions {
  /** True if no application code waits for the call, so that it excuses no unfinished work in the health check. */
  readonly isBackground?: boolean
  /** Gets the failed attempts of a call that its caller repeats without a deadline. The caller ends the wait. */
  readonly waiter?: Waiter
}

export interface MetadataOptions extends CallOptions {
  readonly allowAutoTopicCreation?: boolean
  /** Sends a request even if the metadata is cached. */
  readonly refresh?: boolean
  /**
   * Makes a request for all topics a one-off: it does not start their periodic refresh, and does not reuse a request
   * that was sent before this call.
   */
  readonly isOnce?: boolean
}

const coordinatorErrors: ReadonlySet<number> = new Set([
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.NETWORK_EXCEPTION,
  ErrorCode.REQUEST_TIMED_OUT
])
const metadataErrors: ReadonlySet<number> = new Set([ErrorCode.NOT_CONTROLLER, ErrorCode.NETWORK_EXCEPTION])
/** The errors of controllers that no longer lead the quorum. */
const leaderErrors: ReadonlySet<number> = new Set([ErrorCode.NOT_LEADER_OR_FOLLOWER])

const PROBE_TIMEOUT_MS = 5_000

/** Requests metadata on a temporary connection, which no long request can block. It logs nothing. */
export async function probeCluster(options: ClusterOptions, signal: AbortSignal): Promise<void> {
  const world = { ...options.world, logger: toLogger({}) }
  const cluster = new Cluster({ ...options, world, health: undefined, kafka: undefined, knownBrokers: undefined })
  try {
    await cluster.metadata([], { signal, timeoutMs: PROBE_TIMEOUT_MS })
  } finally {
    cluster.close({ isOverdue: true })
  }
}

export class Cluster {
  readonly world: World
  readonly backoff: Backoff
  readonly apiTimeoutMs: number
  readonly requestTimeoutMs: number
  /** True when the bootstrap addresses belong to controllers. */
  readonly usesControllers: boolean
  readonly retries: number
  readonly metrics: ClientMetrics
  readonly networkMetrics: NetworkMetrics
  readonly work: WorkTracker
  /** How long calls and batches are retried, if that is less than their timeouts. The kafkajs API sets it. */
  retryBudgetMs = Infinity
  /** The id for KIP-714, after a broker has assigned it. */
  clientInstanceId: Uuid | undefined
  /** Requests the id, once for all callers. Set while metrics are pushed. */
  askInstanceId: (() => Promise<void>) | undefined
  /** Called before the connections close, with an open one if there is any. */
  onClosing: ((connection: ClientConnection | undefined) => void) | undefined
  /** Returns a function that tells whether a topic is in use and must not be forgotten. */
  topicHolder: () => (name: string) => boolean = () => () => false
  readonly #options: ClusterOptions
  readonly #health: HealthMonitor
  /** The running calls, oldest first. */
  readonly #calls = new Set<{ readonly startMs: number }>()
  readonly #metadataMaxAgeMs: number
  readonly #topicIdleMs: number
  readonly #bootstrap: readonly Endpoint[]
  readonly #connectionOptions: PoolOptions['connection']
  readonly #pool: ConnectionPool
  readonly #connectionLog: ConnectionLog
  readonly #loader: MetadataLoader
  readonly #monitor: SilenceMonitor
  readonly #discovery: BrokerDiscovery
  readonly #coordinators = new CoordinatorCache()
  readonly #closing = new AbortController()
  readonly #staleTopics = new Set<string>()
  readonly #listeners = new Set<(metadata: ClusterMetadata) => void>()
  readonly #silenceListeners = new Set<() => void>()
  /**
   * The monotonic time in ms at which each topic was last requested. These topics are refreshed while there are
   * listeners.
   */
  readonly #tracked = new Map<string, number>()
  /** The topics that callers are waiting for. */
  readonly #awaited = new Set<MetadataQuery>()
  #tracksAll = false
  #areNodesStale = false
  /** Topic names by id, cached for the metadata in `#indexedTopics`. */
  #names: ReadonlyMap<Uuid | undefined, string> = new Map()
  #indexedTopics: ReadonlyMap<string, TopicMetadata> | undefined
  #metadata: ClusterMetadata = emptyMetadata
  #refreshTimer: TimerHandle | undefined

  constructor(options: ClusterOptions) {
    const { world, clientId, security, requestTimeoutMs, idleMs, inFlightMax, socketBuffers } = options
    this.world = world
    this.backoff = { initialMs: options.retryBackoffMs ?? 100, maxMs: options.retryBackoffMaxMs ?? 1_000 }
    this.requestTimeoutMs = requestTimeoutMs ?? 30_000
    this.usesControllers = options.usesControllers ?? false
    this.apiTimeoutMs = options.apiTimeoutMs ?? 60_000
    this.retries = options.retries ?? Infinity
    this.#metadataMaxAgeMs = options.metadataMaxAgeMs ?? 300_000
    this.#topicIdleMs = options.topicIdleMs ?? this.#metadataMaxAgeMs
    this.#bootstrap = parseBrokers(options.brokers)

    const now = (): number => world.clock.monotonicMs()
    this.metrics = new ClientMetrics({
      kind: options.kind ?? 'admin-client',
      clientId: clientId ?? '',
      sensors: options.sensors,
      now
    })
    this.networkMetrics = new NetworkMetrics(world, this.metrics, options.kafka)
    this.#options = options
    this.#health = options.health ?? new HealthMonitor(world)
    this.work = this.#trackWork()

    const checksCluster = (options.checksCluster ?? true) && (options.rebootstraps ?? true) && !this.usesControllers
    const handshakes = new HandshakeHistory()
    this.#connectionOptions = { clientId, security, requestTimeoutMs, idleMs, inFlightMax, socketBuffers, handshakes }
    this.#connectionLog = new ConnectionLog(world, () => this.#metadata)
    this.#pool = new ConnectionPool({
      world,
      connection: this.#connectionOptions,
      reconnectBackoff: { initialMs: options.reconnectBackoffMs ?? 50, maxMs: options.reconnectBackoffMaxMs ?? 1_000 },
      connectTimeout: { initialMs: options.connectTimeoutMs ?? 10_000, maxMs: options.connectTimeoutMaxMs ?? 30_000 },
      metrics: this.networkMetrics,
      log: this.#connectionLog,
      generation: options.generation ?? new KnownGeneration(),
      clusterId: () => (checksCluster && this.#metadata.clusterId) || undefined,
      onFailure: (broker) => {
        this.#loader.suspect = broker
        this.invalidate()
      },
      onAwaiting: (silentAtMs) => this.#monitor.checkAt(silentAtMs)
    })

    this.#loader = new MetadataLoader({
      world,
      pool: this.#pool,
      bootstrap: this.#bootstrap,
      silentAddresses: options.silentAddresses ?? new Set(),
      knownBrokers: this.usesControllers ? undefined : options.knownBrokers,
      findBrokers: options.findBrokers,
      usesCanonicalNames: options.usesCanonicalNames ?? false,
      usesControllers: this.usesControllers,
      rebootstraps: options.rebootstraps ?? true,
      rebootstrapTriggerMs: options.rebootstrapTriggerMs ?? 300_000,
      resolveUntilMs: now() + (options.resolveTimeoutMs ?? 0),
      backoff: this.backoff,
      timeoutMs: this.apiTimeoutMs,
      budgetMs: () => this.retryBudgetMs,
      closing: this.#closing.signal,
      known: () => this.#metadata,
      onLoaded: (metadata) => this.#onLoaded(metadata),
      onSilence: () => this.#onSilence()
    })

    this.#monitor = new SilenceMonitor({
      world,
      pool: this.#pool,
      usesControllers: this.usesControllers,
      bootstrap: this.#bootstrap,
      known: () => this.#metadata,
      probe: (witness, topics) => this.#loader.probe(witness, { ...nothing, names: new Set(topics) }),
      onReplaced: (brokers, metadata, witness) => this.#onReplaced(brokers, metadata, witness)
    })
    this.#discovery = this.#createDiscovery()
  }

  #createDiscovery(): BrokerDiscovery {
    return new BrokerDiscovery({
      world: this.world,
      pool: this.#pool,
      known: () => this.#metadata,
      isRunning: () => this.#listeners.size > 0,
      onFound: (metadata) => this.#onLoaded(metadata)
    })
  }

  #trackWork(): WorkTracker {
    const { metrics } = this
    const work = new WorkTracker(this.world, metrics.clientId, this.#health)
    metrics.gauge(`${metrics.kind}-metrics`, 'oldest-work-age-ms', () => work.unfinished().at(0)?.ageMs ?? 0)
    this.networkMetrics.onServed = () => this.#health.onResponse()
    this.#health.add(this)
    return work
  }

  /** The monotonic time at which the oldest running call or send began, or Infinity. */
  get waitingSinceMs(): number {
    const [call] = this.#calls
    return Math.min(call?.startMs ?? Infinity, this.work.sendWaits().sinceMs)
  }

  /** Tries the known brokers too, because the bootstrap brokers may be the only ones that are down. */
  probe(signal: AbortSignal): Promise<void> {
    const brokers = new Set([...this.#metadata.nodes.values(), ...this.#bootstrap].map(formatAddress))
    return probeCluster({ ...this.#options, brokers: [...brokers] }, signal)
  }

  /** The currently known metadata, without a request. */
  get current(): ClusterMetadata {
    return this.#metadata
  }

  /** The age of the known metadata. */
  get metadataAgeMs(): number {
    return this.world.clock.monotonicMs() - this.#metadata.nodesFetchedAtMs
  }

  get isClosed(): boolean {
    return this.#closing.signal.aborted
  }

  get closing(): AbortSignal {
    return this.#closing.signal
  }

  /** For a connection outside of the pool. */
  connectionOptions(): PoolOptions['connection'] {
    return this.#connectionOptions
  }

  // ---- metadata

  /**
   * Returns the metadata of the given topics, or of all topics if there is no list. An empty list returns only the
   * brokers. A missing topic does not throw: it is included with its `errorCode`, and the next call requests it again.
   * Rejects if no broker responds.
   */
  async metadata(topics?: readonly string[], options: MetadataOptions = {}): Promise<ClusterMetadata> {
    const { signal, refresh = false, allowAutoTopicCreation = false } = options
    const isAll = topics === undefined
    const wants: MetadataQuery = {
      isAll,
      names: new Set(topics),
      ids: new Set(),
      allowAutoTopicCreation,
      isAfterCall: isAll && options.isOnce
    }
    if (this.isClosed) throw closedError()
    for (const name of wants.names) this.#tracked.set(name, this.world.clock.monotonicMs())
    if (wants.isAll && !options.isOnce) this.#tracksAll = true
    if (refresh || !this.#isFresh(wants)) await this.#load(wants, signal, readTimeout(options))
    return this.#metadata
  }

  /** Like `metadata`, for topics given by id (KIP-848 assignments). */
  async metadataOfIds(ids: readonly Uuid[], options: CallOptions = {}): Promise<ClusterMetadata> {
    const unknown = ids.filter((id) => this.topicName(id) === undefined)
    if (unknown.length > 0) {
      const wants: MetadataQuery = {
        isAll: false,
        names: new Set(),
        ids: new Set(unknown),
        allowAutoTopicCreation: false
      }
      await this.#load(wants, options.signal, readTimeout(options))
    }
    return this.#metadata
  }

  /** Called after each response to Metadata. While there are listeners, requested and used topics are refreshed. */
  onMetadata(listener: (metadata: ClusterMetadata) => void): () => void {
    this.#listeners.add(listener)
    this.#scheduleRefresh()
    return () => {
      this.#listeners.delete(listener)
      if (this.#listeners.size > 0) return
      this.#discovery.update()
      this.#refreshTimer?.cancel()
      this.#refreshTimer = undefined
    }
  }

  findLeader(topic: string, partition: number): { nodeId: number; leaderEpoch: number } | undefined {
    const found = this.findPartition(topic, partition)
    return found === undefined || found.leaderId < 0
      ? undefined
      : { nodeId: found.leaderId, leaderEpoch: found.leaderEpoch }
  }

  findPartition(topic: string, partition: number): TopicMetadata['partitions'][number] | undefined {
    const partitions = this.#metadata.topics.get(topic)?.partitions
    const at = partitions?.[partition]
    return at?.partition === partition ? at : partitions?.find((each) => each.partition === partition)
  }

  topicId(name: string): Uuid | undefined {
    return this.#metadata.topics.get(name)?.topicId
  }

  topicName(id: Uuid): string | undefined {
    if (this.#indexedTopics !== this.#metadata.topics) {
      this.#indexedTopics = this.#metadata.topics
      this.#names = new Map([...this.#indexedTopics.values()].map((topic) => [topic.topicId, topic.name]))
    }
    return this.#names.get(id)
  }

  /** Marks the cached metadata of a topic, or of the brokers, as stale, so that the next use requests it again. */
  invalidate(topic?: string): void {
    if (topic === undefined) this.#areNodesStale = true
    else this.#staleTopics.add(topic)
  }

  /** Applies the leaders in a response to Produce or Fetch (KIP-951); older information changes nothing. */
  updateLeaders(hints: readonly LeaderHint[], nodes: readonly Node[] = []): void {
    this.#metadata = withLeaders(this.#metadata, hints, nodes)
  }

  /** Stops refreshing the metadata of all topics; topics that were requested by name stay tracked. */
  untrackAll(): void {
    this.#tracksAll = false
  }

  // ---- coordinators

  /** The node id of the coordinator, requested if it is unknown; retriable errors are retried. */
  async coordinator(type: CoordinatorKind, key: string, options: ClusterCallOptions = {}): Promise<number> {
    const found = this.#coordinators.get(type, key)
    if (found !== undefined) return found.id
    const node = await this.#retry(`Finding the coordinator of ${type} ${key}`, options, async (signal) => {
      const result = (await this.findCoordinators(type, [key], signal)).get(key)
      if (result instanceof KafkaError) throw nameCoordinatorPermission(result, key)
      if (result === undefined) throw result
      return result
    })
    return node.id
  }

  /** Sends one request for several keys, without retries. */
  async findCoordinators(
    type: CoordinatorKind,
    keys: readonly string[],
    signal?: AbortSignal
  ): Promise<Map<string, Node | KafkaError>> {
    const found = new Map<string, Node | KafkaError>()
    const missing: string[] = []
    for (const key of keys) {
      const node = this.#coordinators.get(type, key)
      if (node === undefined) missing.push(key)
      else found.set(key, node)
    }
    if (missing.length === 0) return found
    const avoidedId = this.#coordinators.suspectId
    this.#coordinators.suspectId = undefined
    const connection = await this.#connect({ anyNode: true, avoidedId }, signal)
    for (const [key, result] of await this.#coordinators.find(connection, type, missing, signal)) found.set(key, result)
    return found
  }

  /** The open connection to the coordinator, if there is one. */
  peekCoordinator(type: CoordinatorKind, key: string): ClientConnection | undefined {
    const node = this.#coordinators.get(type, key)
    return node === undefined ? undefined : this.#pool.peek(node, 'coordinator')
  }

  forgetCoordinator(type: CoordinatorKind, key: string): void {
    this.#coordinators.forget(type, key)
  }

  // ---- connections and calls

  /** Rejects with a retriable KafkaError when the broker is not known or does not respond. */
  async connection(
    nodeId: number,
    options: { signal?: AbortSignal; purpose?: Purpose } = {}
  ): Promise<ClientConnection> {
    return this.#pool.get(await this.#node(nodeId, options.signal), options.purpose ?? 'data', options.signal)
  }

  /** The open connection to the node, if there is one. */
  peek(nodeId: number, purpose: Purpose = 'data'): ClientConnection | undefined {
    const node = this.#metadata.nodes.get(nodeId)
    return node === undefined ? undefined : this.#pool.peek(node, purpose)
  }

  /** Finds the broker, sends the request, and retries temporary errors until the deadline. */
  call<Q, R>(
    target: Target,
    request: MessageCodec<Q>,
    response: MessageCodec<R>,
    body: Input<Q> | ((version: number) => Input<Q>),
    options: RequestOptions<R> = {}
  ): Promise<R> {
    const api = request.name.replace(/Request$/, '')
    return this.#retry(api, options, async (signal) => {
      const reply = await this.attempt(target, request, response, body, { ...options, signal })
      const error = options.findError?.(reply)
      if (error === undefined) return reply
      this.noticeError(target, error)
      throw nameClusterPermission(error, api)
    })
  }

  /**
   * Sends the request once. Rejects with a KafkaError, with an OdradekError of the connection, or with the reason of
   * the signal.
   */
  async attempt<Q, R>(
    target: Target,
    request: MessageCodec<Q>,
    response: MessageCodec<R>,
    body: Input<Q> | ((version: number) => Input<Q>),
    options: AttemptOptions = {}
  ): Promise<R> {
    const {
      signal,
      minVersion,
      maxVersion,
      expectsResponse,
      onBorrowed,
      buffers,
      waitMs,
      requestTimeoutMs: timeoutMs
    } = options
    try {
      const connection = await this.#connect(target, signal)
      const version = connection.versionFor(request, { min: minVersion, max: maxVersion })
      const input = typeof body === 'function' ? (body as (version: number) => Input<Q>)(version) : body
      const sendOptions = { version, timeoutMs, signal, expectsResponse, onBorrowed, buffers, waitMs }
      return await connection.send(request, response, input, sendOptions)
    } catch (error) {
      if (!signal?.aborted) this.noticeError(target, error)
      throw error
    }
  }

  /** Returns the request version that would be sent to the target. Rejects like `attempt`. */
  async versionAt<Q>(target: Target, request: MessageCodec<Q>, signal?: AbortSignal): Promise<number> {
    return (await this.#connect(target, signal)).versionFor(request)
  }

  /** Returns a connection to the target. `purpose` applies only to `anyNode`. Rejects like `attempt`. */
  connectTo(target: Target, options: { signal?: AbortSignal; purpose?: Purpose }): Promise<ClientConnection> {
    return this.#connect(target, options.signal, options.purpose)
  }

  /** Drops metadata that the error shows to be outdated, so that the next attempt requests it again. */
  noticeError(target: Target, error: unknown): void {
    const errorCode = error instanceof KafkaError ? error.errorCode : ErrorCode.NETWORK_EXCEPTION
    if ('coordinator' in target) {
      if (coordinatorErrors.has(errorCode)) this.#coordinators.onFailure(target.type, target.coordinator, errorCode)
    } else if (metadataErrors.has(errorCode) || (this.usesControllers && leaderErrors.has(errorCode))) this.invalidate()
  }

  /** Retries `attempt` with this client's backoff, until the deadline passes or the signal aborts. */
  retry<T>(what: string, options: ClusterCallOptions, attempt: (signal: AbortSignal) => Promise<T>): Promise<T> {
    return this.#retry(what, options, attempt)
  }

  /** Runs `work`, which may make several calls, under one deadline and without retries. */
  within<T>(what: string, options: CallOptions, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    return this.#retry(what, options, work, { retries: 0 })
  }

  /** Like `within`, but the health check does not attribute the wait to the cluster. */
  awaitApplication<T>(what: string, options: CallOptions, done: Promise<T>): Promise<T> {
    return this.#retry(what, options, (signal) => unlessAborted(done, signal), { retries: 0, needsCluster: false })
  }

  /** The last failure of the metadata loader while no broker is reachable, and otherwise undefined. */
  get obstacle(): KafkaError | undefined {
    return this.#loader.lastFailure
  }

  /**
   * How long metadata requests have gone without any response, in ms. Undefined unless the current load has failed a
   * round.
   */
  get silentMs(): number | undefined {
    return this.#loader.silentMs
  }

  /** Adds a listener that is called whenever all brokers were tried and none has responded. */
  onSilence(listener: () => void): () => void {
    this.#silenceListeners.add(listener)
    return () => this.#silenceListeners.delete(listener)
  }

  /**
   * Rejects pending calls. Safe to call more than once. With `isOverdue`, it does not wait for brokers to close their
   * side.
   */
  close({ isOverdue = false } = {}): void {
    if (this.isClosed) return
    this.onClosing?.(this.#pool.anyOpen())
    this.#closing.abort(closedError())
    this.#refreshTimer?.cancel()
    this.#listeners.clear()
    this.#discovery.update()
    this.#monitor.close()
    this.work.close()
    this.#health.remove(this)
    this.#pool.close(isOverdue)
  }

  #retry<T>(
    what: string,
    { signal, timeoutMs, isBackground, waiter }: ClusterCallOptions,
    attempt: (signal: AbortSignal) => Promise<T>,
    { retries = this.retries, needsCluster = !isBackground } = {}
  ): Promise<T> {
    if (this.isClosed) return Promise.reject(closedError())
    const { world, backoff } = this
    const closing = this.#closing.signal
    const obstacle = (): KafkaError | undefined => this.obstacle
    // A call without a timeout runs in the background, or is a step of a call that has its own budget.
    const budgetMs = timeoutMs === Infinity ? Infinity : this.retryBudgetMs
    const limits = { timeoutMs: readDuration('timeoutMs', timeoutMs ?? this.apiTimeoutMs), retries, budgetMs }
    const onObstacle = (listener: () => void) => this.onSilence(listener)
    const call = { startMs: world.clock.monotonicMs() }
    if (needsCluster) this.#calls.add(call)
    const ownWaiter =
      timeoutMs === Infinity ? this.work.waiter({ kind: 'call', message: `${what} keeps failing` }) : undefined
    const onRetry = (error: KafkaError): void => {
      waiter?.report(error)
      ownWaiter?.report(error)
      trace(world, 'network:retry', { clientId: this.metrics.clientId, call: what, error })
    }
    const options = { world, what, ...limits, signal, closing, backoff, obstacle, onObstacle, onRetry }
    return retrying(options, attempt).finally(() => {
      this.#calls.delete(call)
      ownWaiter?.end()
    })
  }

  async #connect(target: Target, signal?: AbortSignal, purpose: Purpose = 'data'): Promise<ClientConnection> {
    if ('node' in target) return this.connection(target.node, { signal })
    if ('coordinator' in target) {
      const { type, coordinator: key } = target
      const found = (await this.findCoordinators(type, [key], signal)).get(key)
      if (found instanceof KafkaError) throw nameCoordinatorPermission(found, key)
      if (found === undefined) throw found
      return this.#pool.get(found, 'coordinator', signal)
    }
    await this.#knowNodes(signal)
    const nodes = [...this.#metadata.nodes.values()]
    // Only the active controller can serve these requests.
    if ('controller' in target || this.usesControllers) {
      const controller = this.#metadata.nodes.get(this.#metadata.controllerId)
      if (controller === undefined) {
        this.invalidate()
        throw new KafkaError(ErrorCode.NOT_CONTROLLER, { message: 'No controller is known at this time' })
      }
      return this.#pool.get(controller, 'data', signal)
    }
    const rank = (node: Node): number =>
      Math.max(this.#pool.rank(node), node.id === target.avoidedId ? SUSPECT_RANK : 0)
    const [best] = nodes.sort((a, b) => rank(a) - rank(b))
    return this.#pool.get(best, purpose, signal)
  }

  async #node(nodeId: number, signal?: AbortSignal): Promise<Node> {
    await this.#knowNodes(signal)
    let node = this.#metadata.nodes.get(nodeId)
    if (node === undefined) {
      await this.#load(nothing, signal)
      node = this.#metadata.nodes.get(nodeId)
    }
    if (node !== undefined) return node
    this.invalidate()
    throw new KafkaError(ErrorCode.BROKER_NOT_AVAILABLE, {
      message: `Broker ${nodeId} is not in the cluster now`,
      retriable: true
    })
  }

  async #knowNodes(signal?: AbortSignal): Promise<void> {
    if (this.isClosed) throw closedError()
    if (!this.#isFresh(nothing)) await this.#load(nothing, signal)
    else if (!this.usesControllers) this.#discovery.onCall()
  }

  #isFresh({ isAll, names }: MetadataQuery): boolean {
    const oldest = this.world.clock.monotonicMs() - this.#metadataMaxAgeMs
    if (this.#areNodesStale || this.#metadata.nodesFetchedAtMs <= oldest) return false
    if (isAll) return this.#metadata.allTopicsFetchedAtMs > oldest && this.#staleTopics.size === 0
    for (const name of names) {
      const topic = this.#metadata.topics.get(name)
      if (
        topic === undefined ||
        topic.errorCode !== ErrorCode.NONE ||
        topic.fetchedAtMs <= oldest ||
        this.#staleTopics.has(name)
      )
        return false
    }
    return true
  }

  async #load(wants: MetadataQuery, signal: AbortSignal | undefined, timeoutMs?: number): Promise<void> {
    // The load continues for other callers; only this one stops waiting.
    const load = (own: AbortSignal | undefined): Promise<void> => unlessAborted(this.#loader.load(wants), own)
    this.#awaited.add(wants)
    try {
      if (timeoutMs === undefined) await load(signal)
      else
        await retrying(
          { world: this.world, what: 'Fetching metadata', timeoutMs, signal, backoff: this.backoff, retries: 0 },
          load
        )
    } finally {
      this.#awaited.delete(wants)
    }
  }

  #onSilence(): void {
    this.#connectionLog.onSilence()
    this.#health.onSilence()
    for (const listener of this.#silenceListeners) listener()
  }

  #onLoaded(metadata: ClusterMetadata): void {
    const now = metadata.nodesFetchedAtMs
    this.#metadata = this.#tracksAll ? metadata : this.#withoutIdle(metadata)
    this.#areNodesStale = false
    for (const name of this.#staleTopics) {
      if ((this.#metadata.topics.get(name)?.fetchedAtMs ?? now) >= now) this.#staleTopics.delete(name)
    }
    this.#connectionLog.onMetadata()
    this.#pool.retain(metadata.nodes.values())
    this.#scheduleRefresh()
    publish('network:metadata', () => ({
      clientId: this.metrics.clientId,
      brokers: metadata.nodes.size,
      topics: metadata.topics.size
    }))
    for (const listener of this.#listeners) listener(metadata)
  }

  /** Disconnects first, so that the failed batches are queued again before a producer sends to the new leaders. */
  #onReplaced(brokers: readonly Broker[], metadata: ClusterMetadata, witness: Endpoint): void {
    for (const broker of brokers) {
      this.#coordinators.replace(broker.id, this.#pool.peek(witness, 'probe'))
      this.#pool.disconnect(broker, `node ${broker.id} does not respond, and the cluster no longer uses it`)
    }
    this.#onLoaded(metadata)
  }

  #withoutIdle(metadata: ClusterMetadata): ClusterMetadata {
    const oldest = metadata.nodesFetchedAtMs - this.#topicIdleMs
    const holds = this.topicHolder()
    const idle = new Set<string>()
    for (const { name, fetchedAtMs } of metadata.topics.values()) {
      if ((this.#tracked.get(name) ?? fetchedAtMs) <= oldest && !holds(name)) idle.add(name)
    }
    for (const [name, askedAtMs] of this.#tracked) {
      if (askedAtMs <= oldest && !holds(name)) this.#tracked.delete(name)
    }
    if (idle.size === 0) return metadata
    // Callers read their results from the cached metadata, where an evicted topic would look like a deleted one.
    const awaited = [...this.#awaited]
    if (awaited.some(({ isAll }) => isAll)) return metadata
    const awaitedIds = new Set<Uuid | undefined>(awaited.flatMap(({ ids }) => [...ids]))
    for (const { names } of awaited) {
      for (const name of names) idle.delete(name)
    }
    const kept = [...metadata.topics].filter(([name, { topicId }]) => !idle.has(name) || awaitedIds.has(topicId))
    return { ...metadata, topics: new Map(kept) }
  }

  /** The periodic refresh covers all topics, and requests for some topics do not delay it. */
  #scheduleRefresh(): void {
    if (!this.isClosed) this.#discovery.update()
    if (this.#refreshTimer !== undefined || this.#listeners.size === 0 || this.isClosed) return
    // A client that was never used does not keep the process alive.
    if (this.#metadata === emptyMetadata) return
    this.#refreshTimer = this.world.timers.schedule(this.#metadataMaxAgeMs, () => {
      this.#refreshTimer = undefined
      const names = new Set(this.#tracked.keys())
      this.#loader
        .load({ isAll: this.#tracksAll, names, ids: new Set(), allowAutoTopicCreation: false })
        .catch((error) => {
          if (this.isClosed) return
          this.world.logger.log(
            'WARN',
            'odradek.client.Metadata',
            'The metadata of the cluster cannot be refreshed',
            error
          )
          this.#scheduleRefresh()
        })
    })
  }
}

const nothing: MetadataQuery = { isAll: false, names: new Set(), ids: new Set(), allowAutoTopicCreation: false }
