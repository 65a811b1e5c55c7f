// The connections of one client, keyed by address and purpose. Each is shared by all callers, is opened on first use,
// and is reopened with exponential backoff after a failure. A coordinator has a separate connection, because a broker
// processes a connection's requests one at a time, and a heartbeat must not wait behind a long fetch.
// In Apache Kafka: NetworkClient.
import { ApiKey, ErrorCode } from '@odradek/protocol'
import { ClientConnection, type ClientConnectionOptions } from '@odradek/transport'
import type { TimerHandle, World } from '@odradek/world'
import { closedError, KafkaError, toKafkaError } from '../errors.ts'
import type { NetworkMetrics } from '../metrics/network-metrics.ts'
import type { Endpoint } from './bootstrap.ts'
import type { ConnectionLog } from './connection-log.ts'
import type { KnownGeneration } from './generation.ts'
import { type Backoff, backoffMs, linked, sleep, unlessAborted } from './retry.ts'

const MONITORED_PURPOSES = ['data', 'coordinator', 'longPoll'] as const
const PURPOSES = ['data', 'coordinator', 'longPoll', 'probe', 'declaration'] as const
export type Purpose = (typeof PURPOSES)[number]

export interface Broker extends Endpoint {
  readonly id: number
}

export interface PoolOptions {
  readonly world: World
  readonly connection: Omit<
    ClientConnectionOptions,
    'world' | 'host' | 'port' | 'signal' | 'connectTimeoutMs' | 'observer' | 'expectedBroker' | 'onResponseDue'
  >
  readonly reconnectBackoff: Backoff
  readonly connectTimeout: Backoff
  readonly metrics: NetworkMetrics
  readonly log: ConnectionLog
  readonly generation: KnownGeneration
  /** The cluster that a broker must belong to (KIP-1242); undefined when it is unknown or not checked. */
  readonly clusterId: () => string | undefined
  /** Called when a connection could not be opened, or has closed unexpectedly. */
  readonly onFailure: (broker: Broker | undefined) => void
  /** Called with the monotonic time at which a broker becomes silent, unless it responds first. */
  readonly onAwaiting: (silentAtMs: number) => void
}

interface Slot {
  readonly purpose: Purpose
  /** The last broker known at this address; undefined for an address that is only used to bootstrap. */
  broker?: Broker
  /** The connection attempt in progress, after its backoff. `silentAtMs` is Infinity until it is overdue. */
  attempt?: { silentAtMs: number; readonly controller: AbortController; readonly timer: TimerHandle } | undefined
  connection: ClientConnection | undefined
  opening: Promise<ClientConnection> | undefined
  /** The number of failures in a row. */
  failures: number
  retryAtMs: number
  /** The broker that the next connection must reach; undefined when a caller accepts any, as at a bootstrap address. */
  nodeId?: number | undefined
}

/** The first version of ApiVersions in which the client can state which broker it expects. */
const CHECKING_VERSION = 5
/** A broker is silent once a response is overdue by this long. */
const RESPONSE_GRACE_MS = 500
/** The same for a connection attempt, which takes several round trips. */
const CONNECT_GRACE_MS = 750

export class ConnectionPool {
  readonly #options: PoolOptions
  readonly #slots = new Map<string, Slot>()
  readonly #closing = new AbortController()
  /**
   * True if the last broker supported the identity check. Trying the check on an older broker would cost a round trip.
   */
  #canCheck = false

  constructor(options: PoolOptions) {
    this.#options = options
  }

  /** Waits until the back-off of the address ends. Rejects with a KafkaError, or the reason of the signal. */
  get(
    endpoint: Endpoint & { readonly id?: number },
    purpose: Purpose,
    signal?: AbortSignal
  ): Promise<ClientConnection> {
    if (this.#closing.signal.aborted) return Promise.reject(closedError())
    const key = connectionKey(endpoint, purpose)
    let slot = this.#slots.get(key)
    if (slot === undefined) {
      slot = { purpose, connection: undefined, opening: undefined, failures: 0, retryAtMs: 0 }
      this.#slots.set(key, slot)
    }
    const connection = usableConnection(slot)
    if (connection !== undefined) return Promise.resolve(connection)
    if (endpoint.id !== undefined) this.#identify(slot, { ...endpoint, id: endpoint.id })
    // Callers with stale metadata must not block a bootstrap connection to the same address.
    if (slot.opening === undefined || endpoint.id === undefined) slot.nodeId = endpoint.id
    slot.opening ??= this.#open(endpoint, slot)
    return unlessAborted(slot.opening, signal)
  }

  /** The open connection, if there is one: for hot paths. */
  peek(endpoint: Endpoint, purpose: Purpose = 'data'): ClientConnection | undefined {
    return usableConnection(this.#slots.get(connectionKey(endpoint, purpose)))
  }

  /** Any open connection. */
  anyOpen(): ClientConnection | undefined {
    for (const slot of this.#slots.values()) {
      const connection = usableConnection(slot)
      if (connection !== undefined) return connection
    }
    return undefined
  }

  /**
   * Ranks a broker for a request, where lower is better. Open connections come first, by their number of requests in
   * flight, then connections that can be opened now, then those in backoff. Silent brokers come last.
   */
  rank(endpoint: Endpoint, purpose: Purpose = 'data'): number {
    const penalty = MONITORED_PURPOSES.some((each) => this.isSilent(endpoint, each)) ? 3e6 : 0
    const slot = this.#slots.get(connectionKey(endpoint, purpose))
    if (slot?.connection !== undefined) return penalty + slot.connection.inFlight
    const isWaiting = slot !== undefined && slot.retryAtMs > this.#options.world.clock.monotonicMs()
    return penalty + (isWaiting ? 2e6 + slot.failures : 1e6)
  }

  /** True while a response or a connection attempt is overdue. */
  isSilent(endpoint: Endpoint, purpose: Purpose): boolean {
    const slot = this.#slots.get(connectionKey(endpoint, purpose))
    return slot !== undefined && silenceStartMs(slot) <= this.#options.world.clock.monotonicMs()
  }

  /** One entry for each connection that waits for its broker, except probes. */
  awaitedBrokers(): { broker: Broker; silentAtMs: number }[] {
    return [...this.#slots.values()].flatMap((slot) => {
      const { broker, purpose } = slot
      const silentAtMs = silenceStartMs(slot)
      return broker !== undefined && purpose !== 'probe' && silentAtMs < Infinity ? [{ broker, silentAtMs }] : []
    })
  }

  /** Fails all requests and connection attempts to the address with a retriable error. */
  disconnect(endpoint: Endpoint, reason: string): void {
    const message = `No connection to ${endpoint.host}:${endpoint.port}: ${reason}`
    for (const purpose of PURPOSES) {
      const slot = this.#slots.get(connectionKey(endpoint, purpose))
      slot?.connection?.abort(reason)
      slot?.attempt?.controller.abort(new KafkaError(ErrorCode.NETWORK_EXCEPTION, { message }))
    }
  }

  /** Closes connections to addresses that no longer belong to the cluster, when no request is in flight on them. */
  retain(brokers: Iterable<Broker>): void {
    const wanted = new Map<string, Broker>()
    for (const broker of brokers) {
      for (const purpose of PURPOSES) wanted.set(connectionKey(broker, purpose), broker)
    }
    for (const [key, slot] of this.#slots) {
      const broker = wanted.get(key)
      if (broker !== undefined) this.#identify(slot, broker)
      if (broker !== undefined || slot.opening !== undefined || (slot.connection?.inFlight ?? 0) > 0) continue
      this.#slots.delete(key)
      slot.connection?.close()
      const address = key.slice(key.indexOf('@') + 1)
      if (!PURPOSES.some((purpose) => this.#slots.has(`${purpose}@${address}`)))
        this.#options.metrics.forgetNode(address)
    }
  }

  close(isOverdue: boolean): void {
    this.#closing.abort(closedError())
    for (const { connection } of this.#slots.values()) {
      if (isOverdue) connection?.destroy()
      else connection?.close()
    }
    this.#slots.clear()
  }

  /** A bootstrap connection is monitored from the moment that its broker is known. */
  #identify(slot: Slot, broker: Broker): void {
    slot.broker = broker
    const silentAtMs = silenceStartMs(slot)
    if (silentAtMs < Infinity) this.#options.onAwaiting(silentAtMs)
  }

  #expectedBroker({ nodeId }: Slot): ClientConnectionOptions['expectedBroker'] {
    const clusterId = this.#options.clusterId()
    return this.#canCheck && clusterId !== undefined && nodeId !== undefined ? { clusterId, nodeId } : undefined
  }

  /** Rejects if the broker has missed a quorum recovery. Otherwise, closes the connections to other generations. */
  async #changeGeneration(connection: ClientConnection, signal: AbortSignal): Promise<void> {
    await this.#options.generation.adopt(connection, signal)

    for (const slot of this.#slots.values()) {
      if (slot.connection === undefined || !this.#options.generation.differsFrom(slot.connection)) continue
      slot.connection.destroy()
      this.#options.onFailure(slot.broker)
    }
  }

  #beginAttempt(controller: AbortController): Slot['attempt'] {
    const { world, onAwaiting } = this.#options
    const onOverdue = (): void => {
      attempt.silentAtMs = world.clock.monotonicMs()
      onAwaiting(attempt.silentAtMs)
    }
    const attempt = { silentAtMs: Infinity, controller, timer: world.timers.schedule(CONNECT_GRACE_MS, onOverdue) }
    return attempt
  }

  async #open(endpoint: Endpoint, slot: Slot): Promise<ClientConnection> {
    const { world, reconnectBackoff, connectTimeout, metrics, log, onAwaiting } = this.#options
    const startMs = world.clock.monotonicMs()
    const address = `${endpoint.host}:${endpoint.port}`
    const { controller, unlink } = linked(this.#closing.signal)
    const { signal } = controller
    try {
      const waitMs = slot.retryAtMs - startMs
      if (waitMs > 0) await sleep(world, waitMs, signal)

      slot.attempt = this.#beginAttempt(controller)
      const connectTimeoutMs = Math.round(backoffMs(connectTimeout, slot.failures, world))
      const { host, port } = endpoint
      const observer = metrics.observer(address)
      const connection = await ClientConnection.connect({
        ...this.#options.connection,
        host,
        port,
        world,
        signal,
        connectTimeoutMs,
        observer,
        onResponseDue: (atMs) => onAwaiting(atMs + RESPONSE_GRACE_MS),
        expectedBroker: this.#expectedBroker(slot)
      })
      if (this.#options.generation.differsFrom(connection)) await this.#changeGeneration(connection, signal)
      this.#canCheck = (connection.apiVersions.ranges.get(ApiKey.API_VERSIONS)?.max ?? 0) >= CHECKING_VERSION

      slot.failures = 0
      slot.connection = connection
      connection.onClose(() => {
        if (slot.connection === connection) slot.connection = undefined
        slot.retryAtMs = world.clock.monotonicMs() + backoffMs(reconnectBackoff, 0, world)
        if (!connection.isClosedByUs) this.#options.onFailure(slot.broker)
      })
      metrics.opened(connection)
      log.onConnected(endpoint)
      return connection
    } catch (error) {
      if (this.#closing.signal.aborted) throw closedError()
      slot.retryAtMs = world.clock.monotonicMs() + backoffMs(reconnectBackoff, slot.failures, world)
      slot.failures++
      metrics.failed(address, error)
      log.onFailure(endpoint, toKafkaError(error), startMs)
      this.#options.onFailure(slot.broker)
      throw toKafkaError(error)
    } finally {
      slot.opening = undefined
      slot.attempt?.timer.cancel()
      slot.attempt = undefined
      unlink()
    }
  }
}

/** Closes an expired connection, which a gateway may have dropped without a reset. The next one needs no backoff. */
function usableConnection(slot: Slot | undefined): ClientConnection | undefined {
  if (slot?.connection?.isExpired) {
    slot.connection.close()
    slot.retryAtMs = 0
  }
  return slot?.connection
}

function silenceStartMs({ attempt, connection }: Slot): number {
  return attempt?.silentAtMs ?? (connection?.responseDueAtMs ?? Infinity) + RESPONSE_GRACE_MS
}

function connectionKey({ host, port }: Endpoint, purpose: Purpose): string {
  return `${purpose}@${host}:${port}`
}
