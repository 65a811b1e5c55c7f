// Loads metadata, with one request at a time. Callers that need the same topics share a request, and other topics are
// batched into the next one. A round tries every known broker, least busy first, and then the bootstrap addresses
// (KIP-899, KIP-1102), so the cluster is found even if all its brokers have moved. Rounds repeat with exponential
// backoff until the deadline. While a broker is silent, the next one is queried too, and the first response wins.
// The last resort of a round is the brokers that other clients know (known-brokers.ts).

import { formatAddress, type Uuid } from '@odradek/base'
import {
  DescribeClusterRequest,
  DescribeClusterResponse,
  ErrorCode,
  MetadataRequest,
  MetadataResponse
} from '@odradek/protocol'
import type { ClientConnection } from '@odradek/transport'
import type { World } from '@odradek/world'
import { errorForCode, KafkaError, toKafkaError } from '../errors.ts'
import { isSecurityFailure } from '../security/security.ts'
import { type Endpoint, type FindBrokers, isSameAddress, isUnknownHost, parseBrokers } from './bootstrap.ts'
import type { ConnectionPool } from './connection-pool.ts'
import type { KnownBrokers } from './known-brokers.ts'
import { type ClusterMetadata, mergeMetadata } from './metadata.ts'
import { type Backoff, endsWithin, linked, retrying, unlessAborted } from './retry.ts'

export interface MetadataQuery {
  readonly isAll: boolean
  readonly names: ReadonlySet<string>
  readonly ids: ReadonlySet<Uuid>
  readonly allowAutoTopicCreation: boolean
  /**
   * True if a request already in flight cannot be reused, because it may not reflect a change that the caller has just
   * made.
   */
  readonly isAfterCall?: boolean
}

export interface LoaderOptions {
  readonly world: World
  readonly pool: ConnectionPool
  readonly bootstrap: readonly Endpoint[]
  /** The bootstrap addresses that were silent when they were last tried. They are tried last. */
  readonly silentAddresses: Set<string>
  readonly knownBrokers?: KnownBrokers
  readonly findBrokers?: FindBrokers
  /**
   * client.dns.lookup=resolve_canonical_bootstrap_servers_only: bootstrap servers are expanded to the canonical names
   * of their addresses.
   */
  readonly usesCanonicalNames: boolean
  /** The bootstrap addresses belong to controllers (bootstrap.controllers, KIP-919). */
  readonly usesControllers: boolean
  /** metadata.recovery.strategy=rebootstrap */
  readonly rebootstraps: boolean
  /**
   * metadata.recovery.rebootstrap.trigger.ms: after this long without a response, the bootstrap addresses are tried
   * first.
   */
  readonly rebootstrapTriggerMs: number
  /** Until this monotonic time, names of bootstrap servers may still become resolvable (KIP-909). */
  readonly resolveUntilMs: number
  readonly backoff: Backoff
  readonly timeoutMs: number
  readonly budgetMs?: () => number
  /** Aborts all running requests. */
  readonly closing: AbortSignal
  readonly known: () => ClusterMetadata
  readonly onLoaded: (metadata: ClusterMetadata) => void
  /** Called when a whole round got no response. */
  readonly onSilence: () => void
}

const RELIABLE_EPOCHS_FROM = 9
/** How often a waiting round checks whether its brokers have become silent. */
const SILENCE_CHECK_MS = 260
const PARALLEL_ATTEMPTS_MAX = 3
/** Bootstrap addresses that are being moved to another cluster may refuse connections for a moment. */
const FALLBACK_AFTER_MS = 3000
/** How long the brokers of other clients may delay the next round. Their connection attempts continue afterwards. */
const FALLBACK_TIMEOUT_MS = 1000
/** In `ConnectionPool.rank`, after the brokers that can be connected now and before those in backoff. */
export const SUSPECT_RANK = 1.5e6
const TIMER_MAX_MS = 2 ** 31 - 1

/**
 * The combined requirements of all callers of the next request. It is changed in place, because there may be a caller
 * for each topic.
 */
interface Collected extends MetadataQuery {
  isAll: boolean
  readonly names: Set<string>
  readonly ids: Set<Uuid>
}

interface Load<W extends MetadataQuery = MetadataQuery> {
  readonly wants: W
  promise: Promise<void>
}

export class MetadataLoader {
  readonly #options: LoaderOptions
  #addresses: readonly Endpoint[]
  #running: Load | undefined
  /** At most two requests, because auto-creation applies to all topics of a request, and only some may allow it. */
  readonly #queued: Load<Collected>[] = []
  /** The error of the last round in which no broker responded. */
  lastFailure: KafkaError | undefined
  /** The time of the first request since the last response, monotonic ms. */
  #askedSinceMs: number | undefined
  /** The number of failed rounds of the current load. */
  #failedRounds = 0
  /** True if a broker has told this client to rebootstrap, which invalidates the cached metadata. */
  #isLost = false
  /** The broker whose connection failed last. It may be cut off from its cluster, so the next round prefers others. */
  suspect: Endpoint | undefined
  /** The addresses of the last suspect, and of the brokers that were asked after its failures. */
  #avoided: string[] = []

  constructor(options: LoaderOptions) {
    this.#options = options
    this.#addresses = options.bootstrap
    const { knownBrokers, closing, known } = options
    if (knownBrokers !== undefined) closing.addEventListener('abort', () => knownBrokers.remove(known))
  }

  load(wants: MetadataQuery): Promise<void> {
    const running = this.#running
    if (running === undefined) return this.#start(wants)
    if (!wants.isAfterCall && covers(running.wants, wants)) return running.promise
    const next = this.#queued.find((load) => load.wants.allowAutoTopicCreation === wants.allowAutoTopicCreation)
    if (next !== undefined) {
      collect(next.wants, wants)
      return next.promise
    }
    const collected = { ...wants, names: new Set(wants.names), ids: new Set(wants.ids) }
    const load: Load<Collected> = { wants: collected, promise: Promise.resolve() }
    load.promise = (this.#queued.at(-1) ?? running).promise
      .catch(() => {})
      .then(() => {
        this.#queued.shift()
        return this.#start(load.wants)
      })
    this.#queued.push(load)
    return load.promise
  }

  /** Asks one broker once, on a connection that no long poll can block. The result is not applied. */
  async probe(endpoint: Endpoint, wants: MetadataQuery): Promise<ClusterMetadata> {
    const { pool, closing } = this.#options
    return this.#ask(await pool.get(endpoint, 'probe'), wants, closing)
  }

  #start(wants: MetadataQuery): Promise<void> {
    this.#failedRounds = 0
    const { world, backoff, timeoutMs, closing } = this.#options
    const budgetMs = this.#options.budgetMs?.()
    const promise = retrying(
      { world, what: 'Fetching metadata', timeoutMs, budgetMs, signal: closing, backoff },
      (signal) => this.#round(wants, signal)
    )
    const load: Load = { wants, promise }
    const settled = (): void => {
      if (this.#running === load) this.#running = undefined
    }
    // Runs before any code that awaits the promise.
    load.promise = promise.finally(settled)
    this.#running = load
    return load.promise
  }

  /** Tries all candidates once. Throws a retriable error if another round may succeed. */
  async #round(wants: MetadataQuery, signal: AbortSignal): Promise<void> {
    const failures: KafkaError[] = []
    if (this.#options.findBrokers && this.#askedSinceMs !== undefined)
      await this.#findBrokers(this.#options.findBrokers, signal)
    this.#askedSinceMs ??= this.#options.world.clock.monotonicMs()
    const wasOverdue = this.#isOverdue()
    if (await this.#tryCandidates(wants, failures, signal)) return

    const failure = this.#combineFailures(failures)
    // A round that becomes overdue ends early, and may not have tried the bootstrap addresses.
    const isComplete = wasOverdue === this.#isOverdue()
    if (isComplete && this.#mayFallBack(failure) && (await this.#fallBack(wants, signal))) return

    this.lastFailure = failure
    this.#failedRounds++
    this.#options.onSilence()
    throw this.lastFailure
  }

  /** Resolves to true after the first response. Failed attempts are added to `failures`. */
  async #tryCandidates(wants: MetadataQuery, failures: KafkaError[], signal: AbortSignal): Promise<boolean> {
    const { world, pool } = this.#options
    const wasOverdue = this.#isOverdue()
    const untried = [...(await this.#candidates(failures))]
    const attempts = new Map<Endpoint, Promise<{ endpoint: Endpoint; failure?: KafkaError }>>()
    const { controller, unlink } = linked(signal)

    try {
      while (untried.length > 0 || attempts.size > 0) {
        const asked = [...attempts.keys()]
        const nextAt = untried.findIndex((endpoint) => !asked.some((other) => isSameAddress(endpoint, other)))
        const canAskAnother = nextAt >= 0 && asked.length < PARALLEL_ATTEMPTS_MAX
        if (canAskAnother && asked.every((endpoint) => pool.isSilent(endpoint, 'data'))) {
          for (const silent of asked) this.#onSilent(silent)
          const [endpoint] = untried.splice(nextAt, 1)
          const outcome = this.#try(endpoint, wants, controller.signal).then(
            () => ({ endpoint }),
            (error) => ({ endpoint, failure: toKafkaError(error) })
          )
          attempts.set(endpoint, outcome)
          continue
        }

        const first = Promise.race(attempts.values())
        if (canAskAnother && !(await endsWithin(world, first, SILENCE_CHECK_MS))) continue
        const { endpoint, failure } = await first
        attempts.delete(endpoint)
        if (failure === undefined) return true

        signal.throwIfAborted()
        // Other brokers accept the same credentials and have similar certificates, so the load fails immediately, as in
        // the Java client.
        if (isSecurityFailure(failure)) throw failure
        failures.push(failure)
        // The next round begins with the bootstrap addresses.
        if (!wasOverdue && this.#isOverdue()) break
      }
      return false
    } finally {
      if (attempts.size > 0) controller.abort()
      unlink()
    }
  }

  #mayFallBack(failure: KafkaError): boolean {
    const { rebootstraps, known, world } = this.#options
    if (this.#isLost || (!rebootstraps && known().nodes.size > 0)) return false
    // No further round follows an error that is not retriable.
    if (!failure.retriable) return failure.code === 'NO_RESOLVABLE_BOOTSTRAP'
    return world.clock.monotonicMs() - (this.#askedSinceMs ?? Infinity) >= FALLBACK_AFTER_MS
  }

  /** The id of the cluster that other clients have found, and those of its brokers that a round does not try. */
  #findFallback(): ReturnType<KnownBrokers['find']> {
    const { clusterId, nodes } = this.#options.known()
    const found = this.#options.knownBrokers?.find(this.#addresses)
    if (found === undefined || (clusterId !== null && clusterId !== found.clusterId)) return undefined
    const tried = new Set([...this.#addresses, ...nodes.values()].map(formatAddress))
    return { ...found, brokers: found.brokers.filter((broker) => !tried.has(formatAddress(broker))) }
  }

  /** Resolves to true after a response. Failures are ignored, because the user has not configured these addresses. */
  async #fallBack(wants: MetadataQuery, signal: AbortSignal): Promise<boolean> {
    const { world, pool, backoff } = this.#options
    const usable = this.#findFallback()?.brokers.filter((broker) => pool.rank(broker) < SUSPECT_RANK) ?? []
    if (usable.length === 0) return false

    // The check requests no topics, so that it cannot create one in another cluster.
    const check = async (broker: Endpoint, own: AbortSignal): Promise<Endpoint> => {
      const connection = await pool.get(broker, 'data', own)
      const { clusterId } = await connection.send(MetadataRequest, MetadataResponse, { topics: [] }, { signal: own })
      if (clusterId === this.#findFallback()?.clusterId) return broker
      connection.close()
      throw new KafkaError(ErrorCode.INCONSISTENT_CLUSTER_ID)
    }
    const asked = shuffled(usable, world)
      .sort((a, b) => pool.rank(a) - pool.rank(b))
      .slice(0, PARALLEL_ATTEMPTS_MAX)
    const limits = { world, what: 'Finding a broker', timeoutMs: FALLBACK_TIMEOUT_MS, signal, backoff, retries: 0 }
    try {
      const broker = await retrying(limits, (own) => Promise.any(asked.map((each) => check(each, own))))
      await this.#try(broker, wants, signal)
      return true
    } catch {
      signal.throwIfAborted()
      return false
    }
  }

  #onSilent(endpoint: Endpoint): void {
    const { bootstrap, silentAddresses } = this.#options
    if (bootstrap.some((each) => isSameAddress(each, endpoint))) silentAddresses.add(formatAddress(endpoint))
  }

  async #findBrokers(find: FindBrokers, signal: AbortSignal): Promise<void> {
    try {
      this.#addresses = parseBrokers(await unlessAborted(Promise.resolve(find()), signal))
    } catch (error) {
      if (signal.aborted) throw error
      const message = 'findBrokers failed, so the client tries the last known addresses'
      this.#options.world.logger.log('WARN', 'odradek.client.Connection', message, error)
    }
  }

  /** How long requests have gone without any response, in ms. Undefined unless the current load has failed a round. */
  get silentMs(): number | undefined {
    if (this.#running === undefined || this.#failedRounds === 0 || this.#askedSinceMs === undefined) return undefined
    return this.#options.world.clock.monotonicMs() - this.#askedSinceMs
  }

  #isOverdue(): boolean {
    const { rebootstraps, rebootstrapTriggerMs, world, known } = this.#options
    if (!rebootstraps || this.#askedSinceMs === undefined || known().nodes.size === 0) return false
    return world.clock.monotonicMs() - this.#askedSinceMs >= rebootstrapTriggerMs
  }

  /** A broker that does not respond is awaited only until metadata.recovery.rebootstrap.trigger.ms has passed. */
  async #try(endpoint: Endpoint, wants: MetadataQuery, signal: AbortSignal): Promise<void> {
    const { pool, onLoaded, rebootstraps, rebootstrapTriggerMs, known, world, backoff } = this.#options
    const attempt = async (own: AbortSignal): Promise<void> => {
      const connection = await pool.get(endpoint, 'data', own)
      const metadata = await this.#ask(connection, wants, own)
      const isNewCluster = metadata.clusterId !== known().clusterId
      onLoaded(metadata)
      if (isNewCluster && !this.#options.closing.aborted) this.#options.knownBrokers?.add(known, this.#addresses)
      this.#options.silentAddresses.delete(formatAddress(endpoint))
      this.#isLost = false
      this.#failedRounds = 0
      this.#askedSinceMs = undefined
      this.lastFailure = undefined
    }
    const leftMs = (this.#askedSinceMs ?? 0) + rebootstrapTriggerMs - world.clock.monotonicMs()
    if (!rebootstraps || leftMs <= 0 || leftMs > TIMER_MAX_MS || known().nodes.size === 0) return attempt(signal)
    const what = `Fetching metadata from ${endpoint.host}:${endpoint.port}`
    return retrying({ world, what, timeoutMs: leftMs, signal, backoff, retries: 0 }, attempt)
  }

  /** Addresses that cannot be resolved are added to `failures`. */
  async #candidates(failures: KafkaError[]): Promise<readonly Endpoint[]> {
    const { known, rebootstraps, world } = this.#options
    const nodes = this.#isLost ? [] : [...known().nodes.values()]
    const ranked = this.#rank(nodes)
    if (nodes.length > 0 && !rebootstraps) return ranked
    const penalty = (endpoint: Endpoint): number => Number(this.#options.silentAddresses.has(formatAddress(endpoint)))
    const bootstrap = shuffled(await this.#bootstrap(failures), world).sort((a, b) => penalty(a) - penalty(b))
    return this.#isOverdue() ? [...bootstrap, ...ranked] : [...ranked, ...bootstrap]
  }

  /**
   * If the same broker fails again, the broker that was asked instead may be cut off together with it. The others are
   * therefore asked in turn, connected or not, so that the client finds the other side of a network partition.
   */
  #rank(nodes: readonly Endpoint[]): Endpoint[] {
    const { pool, world } = this.#options
    const suspect = this.suspect && formatAddress(this.suspect)
    this.suspect = undefined
    if (suspect !== undefined && (this.#avoided[0] !== suspect || this.#avoided.length >= nodes.length)) {
      this.#avoided = [suspect]
    }

    const avoided = new Set(suspect === undefined ? [] : this.#avoided)
    const rank = (node: Endpoint): number =>
      Math.max(pool.rank(node), avoided.has(formatAddress(node)) ? SUSPECT_RANK : 0)
    const ranked = shuffled(nodes, world).sort((a, b) => rank(a) - rank(b))
    if (suspect !== undefined && ranked.length > 0) this.#avoided.push(formatAddress(ranked[0]))
    return ranked
  }

  async #bootstrap(failures: KafkaError[]): Promise<readonly Endpoint[]> {
    const { usesCanonicalNames, world } = this.#options
    if (!usesCanonicalNames) return this.#addresses
    const lookups = this.#addresses.map(async ({ host, port }) => {
      try {
        return (await world.network.canonicalNames(host)).map((name) => ({ host: name, port }))
      } catch (cause) {
        const message = `${host} in bootstrap.servers cannot be resolved`
        failures.push(new KafkaError(ErrorCode.BROKER_NOT_AVAILABLE, { message, cause, retriable: true }))
        return []
      }
    })
    return (await Promise.all(lookups)).flat()
  }

  async #ask(connection: ClientConnection, wants: MetadataQuery, signal: AbortSignal): Promise<ClusterMetadata> {
    const { known, world } = this.#options
    if (this.#options.usesControllers) return this.#askController(connection, signal)

    const wanted = [...wants.names].map((name) => ({ name })).concat()
    const topics = wants.isAll ? null : [...wanted, ...[...wants.ids].map((topicId) => ({ topicId, name: null }))]
    const body = { topics, allowAutoTopicCreation: wants.allowAutoTopicCreation }
    const minVersion = wants.ids.size > 0 ? 12 : undefined
    const response = await connection.send(MetadataRequest, MetadataResponse, body, { minVersion, signal })

    if (response.errorCode === ErrorCode.REBOOTSTRAP_REQUIRED) {
      this.#isLost = true
      throw new KafkaError(ErrorCode.REBOOTSTRAP_REQUIRED, { retriable: true })
    }
    const error = errorForCode(response.errorCode)
    if (error !== undefined) throw error
    if (response.brokers.length === 0)
      throw new KafkaError(ErrorCode.BROKER_NOT_AVAILABLE, {
        message: `${connection.address} returned no brokers`,
        retriable: true
      })

    // Brokers before 2.4 may report outdated epochs during a reassignment, which would fence every fetch.
    if (connection.versionFor(MetadataRequest) < RELIABLE_EPOCHS_FROM) {
      for (const { partitions } of response.topics) {
        for (const partition of partitions) partition.leaderEpoch = -1
      }
    }
    return mergeMetadata(known(), response, { isAll: wants.isAll, now: world.clock.monotonicMs() })
  }

  async #askController(connection: ClientConnection, signal: AbortSignal): Promise<ClusterMetadata> {
    const { known, world } = this.#options
    const response = await connection.send(
      DescribeClusterRequest,
      DescribeClusterResponse,
      { endpointType: 2 },
      { minVersion: 1, signal }
    )
    const error = errorForCode(response.errorCode, response.errorMessage)
    if (error !== undefined) throw error
    const nodes = new Map(response.brokers.map(({ brokerId: id, host, port, rack }) => [id, { id, host, port, rack }]))
    const { clusterId, controllerId } = response
    return { ...known(), clusterId, controllerId, nodes, nodesFetchedAtMs: world.clock.monotonicMs() }
  }

  /** Combines the errors of a round without a response. */
  #combineFailures(failures: readonly KafkaError[]): KafkaError {
    const { known, world, resolveUntilMs } = this.#options
    const isResolving = world.clock.monotonicMs() < resolveUntilMs
    const addresses = this.#addresses.map(({ host, port }) => `${host}:${port}`).join(',')
    if (!isResolving && known().nodes.size === 0 && failures.length > 0 && failures.every(isUnknownHost)) {
      const message = `No host of bootstrap.servers=${addresses} has an address: correct the names`
      return new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, {
        code: 'NO_RESOLVABLE_BOOTSTRAP',
        message,
        cause: failures[0],
        retriable: false
      })
    }
    const final = failures.find(({ retriable }) => retriable) === undefined ? failures[0] : undefined
    if (final !== undefined) return final
    const last = failures.at(-1)
    const message = `No broker responds (bootstrap.servers=${addresses}): ${last?.message ?? 'none is known'}`
    return new KafkaError(ErrorCode.BROKER_NOT_AVAILABLE, { message, cause: last, retriable: true })
  }
}

function covers(bigger: MetadataQuery, wants: MetadataQuery): boolean {
  if (wants.allowAutoTopicCreation && !bigger.allowAutoTopicCreation && wants.names.size > 0) return false
  if (!bigger.isAll && (wants.isAll || !wants.names.isSubsetOf(bigger.names))) return false
  return bigger.isAll || wants.ids.isSubsetOf(bigger.ids)
}

function collect(collected: Collected, wants: MetadataQuery): void {
  collected.isAll ||= wants.isAll
  for (const name of wants.names) collected.names.add(name)
  for (const id of wants.ids) collected.ids.add(id)
}

export function shuffled<T>(items: readonly T[], world: World): T[] {
  const result = [...items]
  for (let i = result.length - 1; i > 0; i--) {
    const j = world.random.below(i + 1)
    const item = result[i]
    result[i] = result[j]
    result[j] = item
  }
  return result
}
