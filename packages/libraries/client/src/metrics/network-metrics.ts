// The connection and request metrics that every client has (`producer-metrics`, `producer-node-metrics`, …), and the
// connection events for node:diagnostics_channel.
import { ApiKey } from '@odradek/protocol'
import type { ClientConnection, ConnectionObserver } from '@odradek/transport'
import type { World } from '@odradek/world'
import { publish, trace } from '../diagnostics.ts'
import type { ClientMetrics } from './client-metrics.ts'
import type { Sensor } from './sensor.ts'

/** Called for each response of an API. */
export type ResponseListener = (latencyMs: number, bytes: number, throttleTimeMs: number) => void

const SETUP_APIS: ReadonlySet<number> = new Set([ApiKey.API_VERSIONS, ApiKey.SASL_HANDSHAKE, ApiKey.SASL_AUTHENTICATE])

export class NetworkMetrics {
  readonly #world: World
  readonly #metrics: ClientMetrics
  readonly #kafka: object | undefined
  readonly #opened: Sensor
  readonly #closed: Sensor
  readonly #sent: Sensor
  readonly #received: Sensor
  readonly #authenticated: Sensor
  readonly #reauthenticated: Sensor
  readonly #reauthenticationLatency: Sensor
  readonly #refused: Sensor
  readonly #refusedAgain: Sensor
  readonly #listeners = new Map<string, ResponseListener>()
  /** Called with each connection that opens. */
  onOpen: ((connection: ClientConnection) => void) | undefined
  /** Called for each response that is not part of a connection's setup. */
  onServed: (() => void) | undefined
  #count = 0

  /** `kafka` is the object that created the client. Listeners of events use it to tell clients apart. */
  constructor(world: World, metrics: ClientMetrics, kafka?: object) {
    this.#world = world
    this.#metrics = metrics
    this.#kafka = kafka
    const group = `${metrics.kind}-metrics`
    const counted = (stem: string): Sensor => {
      const sensor = metrics.sensor()
      metrics.rateAndTotal(group, stem, sensor, 'count')
      return sensor
    }
    metrics.gauge(group, 'connection-count', () => this.#count)
    this.#opened = counted('connection-creation')
    this.#closed = counted('connection-close')
    this.#authenticated = counted('successful-authentication')
    this.#refused = counted('failed-authentication')
    this.#reauthenticated = counted('successful-reauthentication')
    this.#refusedAgain = counted('failed-reauthentication')
    this.#reauthenticationLatency = metrics.sensor()
    metrics.averageAndMax(group, 'reauthentication-latency', this.#reauthenticationLatency)
    this.#sent = counted('request')
    this.#received = counted('response')
    metrics.rateAndTotal(group, 'outgoing-byte', this.#sent, 'sum')
    metrics.rateAndTotal(group, 'incoming-byte', this.#received, 'sum')
    metrics.averageAndMax(group, 'request-size', this.#sent)
    metrics.gauge(group, 'network-io-rate', () => this.#sent.rateOfCount() + this.#received.rateOfCount())
    metrics.counter(group, 'network-io-total', () => this.#sent.count + this.#received.count)
  }

  /** `api` is a name such as FetchRequest. Each API has one listener. */
  onResponse(api: string, listener: ResponseListener): void {
    this.#listeners.set(api, listener)
  }

  opened(connection: ClientConnection): void {
    const { clientId } = this.#metrics
    const { address } = connection
    this.#opened.record(1)
    this.#count++
    trace(this.#world, 'connection:open', { clientId, address })
    connection.onClose((error) => {
      this.#closed.record(1)
      this.#count--
      const reason = connection.isClosedByUs ? undefined : error
      trace(this.#world, 'connection:close', { clientId, address, error: reason })
    })
    this.onOpen?.(connection)
  }

  failed(address: string, error: unknown): void {
    trace(this.#world, 'connection:error', { clientId: this.#metrics.clientId, address, error })
  }

  /** The observer of a connection to `address`. */
  observer(address: string): ConnectionObserver {
    const { clientId } = this.#metrics
    const node = this.#metrics.keyed(`node ${address}`, () => this.#nodeSensors(address))
    return {
      onRequest: (api, bytes) => {
        this.#sent.record(bytes)
        node?.sent.record(bytes)
        publish('network:request', () => ({ clientId, address, api, bytes }))
      },
      onResponse: ({ apiName: api, apiKey, apiVersion, correlationId }, bytes, latencyMs, throttleTimeMs) => {
        this.#received.record(bytes)
        node?.received.record(bytes)
        node?.latency.record(latencyMs)
        if (!SETUP_APIS.has(apiKey)) this.onServed?.()
        this.#listeners.get(api)?.(latencyMs, bytes, throttleTimeMs)
        publish('network:response', () => {
          const request = { api, apiKey, apiVersion, correlationId }
          return { kafka: this.#kafka, clientId, address, ...request, bytes, latencyMs, throttleTimeMs }
        })
      },
      onTimeout: ({ apiName: api, apiKey, apiVersion, correlationId }, waitedMs) => {
        trace(this.#world, 'network:timeout', {
          kafka: this.#kafka,
          clientId,
          address,
          api,
          apiKey,
          apiVersion,
          correlationId,
          waitedMs
        })
      },
      onAuthenticated: (latencyMs, isAgain) => {
        if (isAgain) this.#reauthenticationLatency.record(latencyMs)
        ;(isAgain ? this.#reauthenticated : this.#authenticated).record(1)
        trace(this.#world, 'connection:authenticate', { clientId, address, latencyMs, isAgain })
      },
      onAuthenticationFailed: (isAgain) => (isAgain ? this.#refusedAgain : this.#refused).record(1)
    }
  }

  /** Removes the metrics of an address that no longer belongs to the cluster. */
  forgetNode(address: string): void {
    this.#metrics.forget(`node ${address}`)
  }

  /** Tags node metrics by address. Java uses the node id, but a bootstrap server's id is unknown. */
  #nodeSensors(address: string): { sent: Sensor; received: Sensor; latency: Sensor } {
    const metrics = this.#metrics
    const group = `${metrics.kind}-node-metrics`
    const tags = { 'node-id': address }
    const sent = metrics.sensor()
    const received = metrics.sensor()
    const latency = metrics.sensor()
    metrics.rateAndTotal(group, 'request', sent, 'count', tags)
    metrics.rateAndTotal(group, 'response', received, 'count', tags)
    metrics.rateAndTotal(group, 'outgoing-byte', sent, 'sum', tags)
    metrics.rateAndTotal(group, 'incoming-byte', received, 'sum', tags)
    metrics.averageAndMax(group, 'request-size', sent, tags)
    metrics.averageAndMax(group, 'request-latency', latency, tags)
    return { sent, received, latency }
  }
}
