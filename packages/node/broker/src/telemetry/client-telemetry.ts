// Metrics that clients push (KIP-714), for /metrics and a collector. The resources of type CLIENT_METRICS
// (kafka-client-metrics) define the metrics that clients push. The last values of each client are kept until it has
// been silent for three of its intervals; their memory is limited.
import { shorten, type Uuid } from '@odradek/base'
import type { BrokerConfig } from '@odradek/config'
import { compileRe2 } from '@odradek/coordinator'
import { CONFIG_RESOURCE_CLIENT_METRICS, type MetadataImage } from '@odradek/metadata'
import {
  COMPRESSION_TYPES,
  DecodeLimitError,
  decompress,
  ErrorCode,
  type PushTelemetryRequest
} from '@odradek/protocol'
import type { Clock, World } from '@odradek/world'
import type { Family, Labels, Sample } from '../instruments/prometheus-text.ts'
import { FairCache } from '../quotas/fair-cache.ts'
import { heapLimit } from '../request/heap-limit.ts'
import type { RequestFacts } from '../request/request-context.ts'
import { type MetricPoint, readMetrics, withAttributes } from './otlp.ts'
import { OtlpForwarder } from './otlp-forwarder.ts'

export interface Subscription {
  readonly id: number
  readonly intervalMs: number
  /** Prefixes of names; `*` means all metrics, an empty list none. */
  readonly metrics: readonly string[]
}

interface Series {
  readonly name: string
  readonly isSum: boolean
  readonly labels: Labels
  value: number
}

interface Client {
  readonly instanceId: Uuid
  readonly owner: string
  readonly clientId: string
  bytes: number
  readonly series: Map<string, Series>
  expiresAtMs: number
}

type Context = Pick<RequestFacts, 'clientId' | 'clientAddress' | 'clientPort' | 'software'>

const INTERVAL_MS = 300_000
const SERIES_MAX = 500
const LABELS_MAX = 16
const TEXT_LENGTH_MAX = 255
/** Keeps a scrape short on a node with a large heap. */
const ALL_BYTES_MAX = 64 * 1024 ** 2
const CLIENT_BYTES = 1_000
const SERIES_BYTES = 200
/**
 * Prometheus reserves names that start with two underscores, and the broker sets `client_id` and `client_instance_id`.
 */
const RESERVED_LABEL = /^(__|client_id$|client_instance_id$)/
/** The largest ratio of decompressed metrics to their limit on the wire. */
const EXPANSION_MAX = 10

/** The metrics that a client is to push. */
export function matchSubscription(image: MetadataImage, instanceId: Uuid, context: Context): Subscription {
  const metrics = new Set<string>()
  let intervalMs = INTERVAL_MS
  for (const { values } of image.configsOfType(CONFIG_RESOURCE_CLIENT_METRICS)) {
    if (!matchesClient(splitList(values.get('match')), instanceId, context)) continue
    for (const prefix of splitList(values.get('metrics'))) metrics.add(prefix)
    intervalMs = Math.min(intervalMs, Number(values.get('interval.ms') ?? INTERVAL_MS))
  }
  const names = metrics.has('*') ? ['*'] : [...metrics].sort()
  return { id: names.length === 0 ? 0 : subscriptionId(`${names.join()} ${intervalMs}`), intervalMs, metrics: names }
}

export const noSubscription: Subscription = { id: 0, intervalMs: INTERVAL_MS, metrics: [] }

/** Undefined for a node that has no receiver for the metrics. */
export function clientTelemetryFrom(world: World, config: BrokerConfig): ClientTelemetry | undefined {
  const url = config.get('odradek.client.metrics.otlp.url')
  if (url === null && config.metricsListener === undefined) return undefined
  return new ClientTelemetry(
    world.clock,
    () => config.get('telemetry.max.bytes'),
    url === null ? undefined : new OtlpForwarder(world, url)
  )
}

export class ClientTelemetry {
  /** The pushes that were taken, could not be read, or named an outdated subscription. */
  readonly pushes = { taken: 0, invalid: 0, outdated: 0 }
  readonly #forwarder: OtlpForwarder | undefined
  readonly #clock: Clock
  readonly #bytesMax: () => number
  readonly #heapBytesMax = heapLimit('clientMetrics')
  readonly #clients = new FairCache<Uuid, Client>(() => Math.min(this.#heapBytesMax(), ALL_BYTES_MAX))

  constructor(clock: Clock, bytesMax: () => number, forwarder?: OtlpForwarder) {
    this.#forwarder = forwarder
    this.#clock = clock
    this.#bytesMax = bytesMax
  }

  /** Stores metrics whose size and compression have been checked. Returns an error code. */
  take(
    subscription: Subscription,
    request: PushTelemetryRequest,
    { clientId, owner }: { clientId: string; owner: string }
  ): number {
    const { clientInstanceId, compressionType, metrics } = request
    if (metrics.length === 0 || subscription.metrics.length === 0) return ErrorCode.NONE
    const client = this.#clients.get(clientInstanceId) ?? newClient(clientInstanceId, { clientId, owner })
    // Instance ids are public in /metrics.
    if (client.owner !== owner) return ErrorCode.INVALID_REQUEST
    client.expiresAtMs = this.#clock.monotonicMs() + 3 * subscription.intervalMs
    try {
      const outputBytesMax = EXPANSION_MAX * this.#bytesMax()
      const bytes =
        compressionType === 0 ? metrics : decompress(COMPRESSION_TYPES[compressionType], metrics, { outputBytesMax })
      for (const point of readMetrics(bytes)) put(client, point)
      this.#forwarder?.add(withAttributes(bytes, { client_id: client.clientId, client_instance_id: clientInstanceId }))
      this.pushes.taken++
      return ErrorCode.NONE
    } catch (error) {
      this.pushes.invalid++
      return error instanceof DecodeLimitError ? ErrorCode.TELEMETRY_TOO_LARGE : ErrorCode.INVALID_RECORD
    } finally {
      this.#clients.set(clientInstanceId, client, client)
    }
  }

  get clientCount(): number {
    this.#expire()
    return this.#clients.size
  }

  close(): void {
    this.#forwarder?.close()
  }

  #expire(): void {
    const now = this.#clock.monotonicMs()
    for (const [instanceId, { expiresAtMs }] of this.#clients) {
      if (expiresAtMs < now) this.#clients.delete(instanceId)
    }
  }

  /** `org.apache.kafka.producer.record.send.total` becomes `org_apache_kafka_producer_record_send_total`. */
  *families(): Generator<Family> {
    this.#expire()
    const byName = new Map<string, [Client, Series][]>()
    for (const [, client] of this.#clients) {
      for (const series of client.series.values()) {
        byName.getOrInsert(series.name, []).push([client, series])
      }
    }
    for (const [name, family] of byName)
      yield { name, type: family[0][1].isSum ? 'counter' : 'gauge', samples: family.values().map(toSample) }
  }
}

function newClient(instanceId: Uuid, { clientId, owner }: { clientId: string; owner: string }): Client {
  return { instanceId, owner, clientId: shorten(clientId), bytes: CLIENT_BYTES, series: new Map(), expiresAtMs: 0 }
}

function toSample([{ clientId, instanceId }, { labels, value }]: [Client, Series]): Sample {
  return { labels: { ...labels, client_id: clientId, client_instance_id: instanceId }, value }
}

const splitList = (text: string | undefined): string[] =>
  (text ?? '').split(',').flatMap((part) => (part.trim() === '' ? [] : [part.trim()]))

/** Every pattern `KEY=EXPRESSION` has to match. */
function matchesClient(
  patterns: readonly string[],
  instanceId: Uuid,
  { clientId, clientAddress, clientPort, software }: Context
): boolean {
  const known: Readonly<Record<string, string | undefined>> = {
    client_instance_id: instanceId,
    client_id: clientId,
    client_software_name: software?.name ?? 'unknown',
    client_software_version: software?.version ?? 'unknown',
    client_source_address: clientAddress,
    client_source_port: clientPort?.toString()
  }
  return patterns.every((pattern) => {
    const at = pattern.indexOf('=')
    const value = known[pattern.slice(0, at).trim()]
    return value !== undefined && isMatch(pattern.slice(at + 1).trim(), value)
  })
}

function isMatch(expression: string, value: string): boolean {
  try {
    return compileRe2(expression).matcher(value).matches()
  } catch {
    return false
  }
}

/** FNV-1a, but never 0, which means no subscription. */
function subscriptionId(text: string): number {
  let hash = 0x811c9dc5
  for (const byte of Buffer.from(text)) hash = Math.imul(hash ^ byte, 0x01000193)
  return hash | 1
}

/**
 * Points with long texts or many labels are dropped. The key has the names that Prometheus sees, so that no series
 * occurs twice.
 */
function put(client: Client, { name, value, isSum, isDelta, labels }: MetricPoint): void {
  const given = Object.entries(labels)
  if (!Number.isFinite(value) || given.length > LABELS_MAX) return
  if ([name, ...given.flat()].some((text) => text.length > TEXT_LENGTH_MAX)) return
  // A client must not add lines to a metric of the broker or of Prometheus.
  const safe = metricName(name).replace(/^(?=kafka_|odradek_|process_|jvm_|nodejs_|scrape_|up$)/, 'client_')
  const renamed = given.map(([label, text]) => [metricName(label), text])
  const safeLabels = Object.fromEntries(
    renamed.filter(([label, text]) => text !== '' && !RESERVED_LABEL.test(label)).sort(([a], [b]) => (a < b ? -1 : 1))
  )
  const key = safe + JSON.stringify(safeLabels)
  const known = client.series.get(key)
  if (known !== undefined) known.value = isDelta ? known.value + value : value
  else if (client.series.size < SERIES_MAX) {
    client.series.set(key, { name: safe, isSum, labels: safeLabels, value })
    client.bytes += SERIES_BYTES + 3 * key.length + client.clientId.length
  }
}

/** Prometheus takes letters, digits and underscores. */
const metricName = (name: string): string => name.replace(/[^a-zA-Z0-9_]/g, '_').replace(/^(?=\d|$)/, '_')
