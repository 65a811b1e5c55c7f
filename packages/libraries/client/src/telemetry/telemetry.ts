// Client telemetry (KIP-714). The cluster subscribes to some of the client's metrics, and the client pushes them
// periodically, and once more when it closes.
//
// Telemetry uses existing connections, does nothing if the brokers do not support the API, and retries after an
// interval if a request fails.
import { type Uuid, ZERO_UUID } from '@odradek/base'
import {
  ApiKey,
  COMPRESSION_TYPES,
  compress,
  ErrorCode,
  GetTelemetrySubscriptionsRequest,
  GetTelemetrySubscriptionsResponse,
  PushTelemetryRequest,
  PushTelemetryResponse
} from '@odradek/protocol'
import type { ClientConnection } from '@odradek/transport'
import type { TimerHandle } from '@odradek/world'
import type { ClientMetric } from '../metrics/client-metrics.ts'
import type { Cluster } from '../network/cluster.ts'
import { encodeMetrics, telemetryName } from './otlp.ts'

interface Subscription {
  readonly id: number
  readonly intervalMs: number
  readonly maxBytes: number
  readonly compressionTypes: readonly number[]
  readonly isDelta: boolean
  /** Prefixes of names; an empty list requests no metrics. */
  readonly prefixes: readonly string[]
}

/** The client's details in its settings, which are sent with the metrics. */
export interface TelemetrySettings {
  readonly 'enable.metrics.push': boolean
  readonly 'client.rack'?: string
  readonly 'group.id'?: string | null
  readonly 'group.instance.id'?: string | null
  readonly 'transactional.id'?: string | null
}

const resourceSettings = ['client.rack', 'group.id', 'group.instance.id', 'transactional.id'] as const
const INTERVAL_MS = 300_000
const INTERVAL_MIN_MS = 100
const INTERVAL_MAX_MS = 3_600_000
const ALL = '*'
/**
 * Errors after which the client subscribes again: the subscription has changed, or the broker accepts other formats.
 */
const subscribeAgain: ReadonlySet<number> = new Set([
  ErrorCode.UNKNOWN_SUBSCRIPTION_ID,
  ErrorCode.UNSUPPORTED_COMPRESSION_TYPE
])
/** Errors that mean that the broker will never accept this client's metrics. */
const fatalErrors: ReadonlySet<number> = new Set([
  ErrorCode.INVALID_REQUEST,
  ErrorCode.INVALID_RECORD,
  ErrorCode.UNSUPPORTED_VERSION
])

class Telemetry {
  readonly #cluster: Cluster
  readonly #resource: Readonly<Record<string, string>>
  readonly #startMs: number
  /** Counters at the last push, by name and tags. */
  #pushed: ReadonlyMap<string, number> = new Map()
  #subscription: Subscription | undefined
  #timer: TimerHandle | undefined
  #subscribing: Promise<void> | undefined
  #isStarted = false
  #isStopped = false

  /** `resource` contains the labels for the whole client. */
  constructor(cluster: Cluster, resource: Readonly<Record<string, string>>) {
    this.#cluster = cluster
    this.#resource = resource
    this.#startMs = cluster.world.clock.now()
  }

  start(): void {
    this.#cluster.networkMetrics.onOpen = (connection) => this.#onOpen(connection)
    this.#cluster.onClosing = (connection) => this.#onClosing(connection)
    this.#cluster.askInstanceId = () => this.#subscribeOnce()
  }

  #onOpen(connection: ClientConnection): void {
    if (!this.#isStarted && offers(connection)) this.#scheduleNext(0)
  }

  #scheduleNext(delayMs: number): void {
    if (this.#isStopped) return
    this.#isStarted = true
    this.#timer?.cancel()
    this.#timer = this.#cluster.world.timers.schedule(delayMs, () => {
      const step = this.#subscription === undefined ? this.#subscribeOnce() : this.#push(this.#subscription)
      step.catch((error) => {
        this.#cluster.world.logger.log('DEBUG', 'odradek.client.Telemetry', 'Client metrics were not sent', error)
        this.#subscription = undefined
        this.#scheduleNext(INTERVAL_MS)
      })
    })
  }

  /** All callers share one request, because a broker rejects a second one within the push interval. */
  #subscribeOnce(): Promise<void> {
    this.#isStarted = true
    this.#subscribing ??= this.#subscribe().finally(() => {
      this.#subscribing = undefined
    })
    return this.#subscribing
  }

  async #subscribe(): Promise<void> {
    const body = { clientInstanceId: this.#cluster.clientInstanceId ?? ZERO_UUID }
    const response = await this.#cluster.attempt(
      { anyNode: true },
      GetTelemetrySubscriptionsRequest,
      GetTelemetrySubscriptionsResponse,
      body
    )
    if (fatalErrors.has(response.errorCode)) this.#isStopped = true
    const intervalMs = bounded(response.pushIntervalMs)
    if (response.errorCode !== ErrorCode.NONE) {
      this.#scheduleNext(intervalMs)
      return
    }
    this.#cluster.clientInstanceId ??= response.clientInstanceId
    const subscription: Subscription = {
      id: response.subscriptionId,
      intervalMs,
      maxBytes: response.telemetryMaxBytes,
      compressionTypes: response.acceptedCompressionTypes,
      isDelta: response.deltaTemporality,
      prefixes: response.requestedMetrics
    }
    if (subscription.prefixes.length === 0) {
      // The broker requests no metrics now; the client asks again later.
      this.#scheduleNext(intervalMs)
      return
    }
    this.#subscription = subscription
    // Jitter prevents clients that connected to a new broker at the same time from pushing at the same time.
    this.#scheduleNext(intervalMs * (0.5 + this.#cluster.world.random.below(1001) / 1000))
  }

  async #push(subscription: Subscription): Promise<void> {
    const body = this.#body(subscription, false)
    if (body === undefined) {
      this.#scheduleNext(subscription.intervalMs)
      return
    }
    const { errorCode } = await this.#cluster.attempt(
      { anyNode: true },
      PushTelemetryRequest,
      PushTelemetryResponse,
      body
    )
    if (fatalErrors.has(errorCode)) this.#isStopped = true
    if (subscribeAgain.has(errorCode)) this.#subscription = undefined
    this.#scheduleNext(subscribeAgain.has(errorCode) ? 0 : subscription.intervalMs)
  }

  /** Sends the last metrics without waiting for the response. */
  #onClosing(connection: ClientConnection | undefined): void {
    this.#timer?.cancel()
    const subscription = this.#subscription
    const isDone = this.#isStopped
    this.#isStopped = true
    if (isDone || subscription === undefined || connection === undefined || !offers(connection)) return
    const body = this.#body(subscription, true)
    if (body !== undefined)
      connection.send(PushTelemetryRequest, PushTelemetryResponse, body, { expectsResponse: false }).catch(() => {})
  }

  /** undefined when there is nothing to send, or when it exceeds the limit of the broker. */
  #body(
    { id, isDelta, prefixes, compressionTypes, maxBytes }: Subscription,
    terminating: boolean
  ): PushedMetrics | undefined {
    const isAll = prefixes.length === 1 && prefixes[0] === ALL
    const wanted = [...this.#cluster.metrics.telemetry()].filter((metric) => {
      const name = telemetryName(metric)
      return isAll || prefixes.some((prefix) => name.startsWith(prefix))
    })
    const clientInstanceId = this.#cluster.clientInstanceId
    if (clientInstanceId === undefined || (wanted.length === 0 && !terminating)) return undefined
    // Metrics that no longer exist are dropped.
    const pushed = new Map<string, number>()
    const plain = encodeMetrics(wanted, {
      resource: this.#resource,
      startMs: this.#startMs,
      nowMs: this.#cluster.world.clock.now(),
      computeDelta: isDelta ? (metric) => this.#delta(metric, pushed) : undefined
    })
    this.#pushed = pushed
    const compressionType = compressionTypes.find((type) => COMPRESSION_TYPES[type] !== undefined) ?? 0
    const metrics = compress(COMPRESSION_TYPES[compressionType], plain)
    if (metrics.length > maxBytes) return undefined
    return { clientInstanceId, subscriptionId: id, terminating, compressionType, metrics }
  }

  #delta(metric: ClientMetric, pushed: Map<string, number>): number {
    const key = `${metric.group}:${metric.name}:${JSON.stringify(metric.tags)}`
    const before = this.#pushed.get(key) ?? 0
    pushed.set(key, metric.value)
    // A counter that was removed with its topic starts again at 0.
    return metric.value < before ? metric.value : metric.value - before
  }
}

/** Sends no request before a connection is open. */
export function startTelemetry(cluster: Cluster, settings: TelemetrySettings): void {
  if (!settings['enable.metrics.push']) return
  const labels = resourceSettings.flatMap((name): [string, string][] => {
    const value = settings[name]
    return value === undefined || value === null || value === '' ? [] : [[name.replaceAll('.', '_'), value]]
  })
  new Telemetry(cluster, Object.fromEntries(labels)).start()
}

interface PushedMetrics {
  readonly clientInstanceId: Uuid
  readonly subscriptionId: number
  readonly terminating: boolean
  readonly compressionType: number
  readonly metrics: Buffer
}

function offers({ apiVersions }: ClientConnection): boolean {
  return apiVersions.supports(ApiKey.GET_TELEMETRY_SUBSCRIPTIONS) && apiVersions.supports(ApiKey.PUSH_TELEMETRY)
}

function bounded(intervalMs: number): number {
  return intervalMs <= 0 ? INTERVAL_MS : Math.min(INTERVAL_MAX_MS, Math.max(INTERVAL_MIN_MS, intervalMs))
}
