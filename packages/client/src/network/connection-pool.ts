// The connections of one client, by address and purpose. Each is shared by all callers and opened on first use; after a
// failure it is opened again with an increasing delay. A coordinator gets its own connection: a broker answers the
// requests of a connection one at a time, and a heartbeat must not wait behind a long fetch.
// In Apache Kafka: NetworkClient.
import { ApiKey } from '@odradek/protocol'
import { ClientConnection, type ClientConnectionOptions } from '@odradek/transport'
import type { World } from '@odradek/world'
import { closedError, toKafkaError } from '../errors.ts'
import type { NetworkMetrics } from '../metrics/network-metrics.ts'
import type { Endpoint } from './bootstrap.ts'
import type { KnownGeneration } from './generation.ts'
import { type Backoff, backoffMs, sleep, unlessAborted } from './retry.ts'

const PURPOSES = ['data', 'coordinator', 'longPoll'] as const
export type Purpose = (typeof PURPOSES)[number]

export interface PoolOptions {
  readonly world: World
  readonly connection: Omit<
    ClientConnectionOptions,
    'world' | 'host' | 'port' | 'signal' | 'connectTimeoutMs' | 'observer' | 'expectedBroker'
  >
  readonly reconnectBackoff: Backoff
  readonly connectTimeout: Backoff
  readonly metrics: NetworkMetrics
  readonly generation: KnownGeneration
  /** The cluster that a broker must belong to (KIP-1242); undefined when it is unknown or not checked. */
  readonly clusterId: () => string | undefined
  /** A connection that could not be opened, or that closed unexpectedly. */
  readonly onFailure: () => void
}

interface Slot {
  connection: ClientConnection | undefined
  opening: Promise<ClientConnection> | undefined
  /** The number of failures in a row. */
  failures: number
  retryAtMs: number
  /** The broker that the next connection must reach; undefined when a caller accepts any, as at a bootstrap address. */
  nodeId?: number | undefined
}

/** The first version of ApiVersions that names the expected broker. */
const CHECKING_VERSION = 5

export class ConnectionPool {
  readonly #options: PoolOptions
  readonly #slots = new Map<string, Slot>()
  readonly #closing = new AbortController()
  /** The last broker was able to check its identity. Asking an older one would cost a round trip. */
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
      slot = { connection: undefined, opening: undefined, failures: 0, retryAtMs: 0 }
      this.#slots.set(key, slot)
    }
    if (slot.connection !== undefined) return Promise.resolve(slot.connection)
    // Callers with stale metadata must not block a bootstrap connection to the same address.
    if (slot.opening === undefined || endpoint.id === undefined) slot.nodeId = endpoint.id
    slot.opening ??= this.#open(endpoint, slot)
    return unlessAborted(slot.opening, signal)
  }

  /** The open connection, if there is one: for hot paths. */
  peek(endpoint: Endpoint, purpose: Purpose = 'data'): ClientConnection | undefined {
    return this.#slots.get(connectionKey(endpoint, purpose))?.connection
  }

  /** Any open connection. */
  anyOpen(): ClientConnection | undefined {
    for (const { connection } of this.#slots.values()) {
      if (connection !== undefined) return connection
    }
    return undefined
  }

  /**
   * Lower is better: first open connections by their requests in flight, then those that can be opened, then those that
   * have to wait.
   */
  rank(endpoint: Endpoint): number {
    const slot = this.#slots.get(connectionKey(endpoint, 'data'))
    if (slot?.connection !== undefined) return slot.connection.inFlight
    const isWaiting = slot !== undefined && slot.retryAtMs > this.#options.world.clock.monotonicMs()
    return isWaiting ? 2e6 + slot.failures : 1e6
  }

  /** Closes connections to addresses that no longer belong to the cluster, when no request is in flight on them. */
  retain(endpoints: Iterable<Endpoint>): void {
    const wanted = new Set<string>()
    for (const endpoint of endpoints) {
      for (const purpose of PURPOSES) wanted.add(connectionKey(endpoint, purpose))
    }
    for (const [key, slot] of this.#slots) {
      if (wanted.has(key) || slot.opening !== undefined || (slot.connection?.inFlight ?? 0) > 0) continue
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

  #expectedBroker({ nodeId }: Slot): ClientConnectionOptions['expectedBroker'] {
    const clusterId = this.#options.clusterId()
    return this.#canCheck && clusterId !== undefined && nodeId !== undefined ? { clusterId, nodeId } : undefined
  }

  /** Rejects for a broker from before a recovery. Otherwise the connections to other generations end. */
  async #changeGeneration(connection: ClientConnection): Promise<void> {
    await this.#options.generation.adopt(connection, this.#closing.signal)

    for (const slot of this.#slots.values()) {
      if (slot.connection === undefined || !this.#options.generation.differsFrom(slot.connection)) continue
      slot.connection.destroy()
      this.#options.onFailure()
    }
  }

  async #open(endpoint: Endpoint, slot: Slot): Promise<ClientConnection> {
    const { world, reconnectBackoff, connectTimeout, metrics } = this.#options
    const address = `${endpoint.host}:${endpoint.port}`
    const { signal } = this.#closing
    try {
      const waitMs = slot.retryAtMs - world.clock.monotonicMs()
      if (waitMs > 0) await sleep(world, waitMs, signal)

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
        expectedBroker: this.#expectedBroker(slot)
      })
      if (this.#options.generation.differsFrom(connection)) await this.#changeGeneration(connection)
      this.#canCheck = (connection.apiVersions.ranges.get(ApiKey.API_VERSIONS)?.max ?? 0) >= CHECKING_VERSION

      slot.failures = 0
      slot.connection = connection
      connection.onClose(() => {
        if (slot.connection === connection) slot.connection = undefined
        slot.retryAtMs = world.clock.monotonicMs() + backoffMs(reconnectBackoff, 0, world)
        if (!connection.isClosedByUs) this.#options.onFailure()
      })
      metrics.opened(connection)
      return connection
    } catch (error) {
      if (signal.aborted) throw closedError()
      slot.retryAtMs = world.clock.monotonicMs() + backoffMs(reconnectBackoff, slot.failures, world)
      slot.failures++
      metrics.failed(address, error)

      // Log the 1st, 2nd, 4th, 8th, … consecutive failure, so that retries are visible without flooding the log.
      if (Number.isInteger(Math.log2(slot.failures)))
        world.logger.log(
          'WARN',
          'odradek.client.Connection',
          `${toKafkaError(error).message} (failures in a row: ${slot.failures})`
        )
      this.#options.onFailure()
      throw toKafkaError(error)
    } finally {
      slot.opening = undefined
    }
  }
}

function connectionKey({ host, port }: Endpoint, purpose: Purpose): string {
  return `${purpose}@${host}:${port}`
}
