// The number of requests by API and version, their duration, and the errors in their responses. Without a metrics
// listener nothing is measured.
import { ApiKey, apiKeys, type ErrorCodeCounter, errorCodeCounter, type FetchRequest } from '@odradek/protocol'
import type { World } from '@odradek/world'
import { Histogram } from '../instruments/histogram.ts'
import type { RequestContext } from '../request/handler.ts'

const REPLICA_STATE_VERSION = 15

export class ApiMetrics {
  /** The number of requests by version; sparse. */
  readonly requests: number[] = []
  /** The time that a request waits behind other requests in the same event loop turn. Not part of the total time. */
  readonly requestQueueTimeMs: Histogram
  /** The time from the start of the handler to the response. */
  readonly totalTimeMs: Histogram
  /** The part of the total time until the handler returned. */
  readonly localTimeMs: Histogram
  /** The rest of the total time, in which a request waits for other brokers, for records or for the disk. */
  readonly remoteTimeMs: Histogram
  /**
   * The time that a response waits for earlier responses and for the turn's socket write. Not part of the total time.
   */
  readonly responseQueueTimeMs: Histogram
  /** The time from that write until the socket has room again, which grows when a client reads slowly. */
  readonly responseSendTimeMs: Histogram
  /** The throttle times imposed by quotas. Unthrottled requests are not recorded. */
  readonly throttleTimeMs: Histogram
  /** The sizes of requests with their headers. */
  readonly requestBytes: Histogram
  /** The number of errors by code. Each partition of a response counts, and success is an error code too. */
  readonly errors = new Map<number, number>()
  readonly #errorCounters: ErrorCodeCounter[] = []

  /**
   * Metrics for a kind of request (such as FetchConsumer) also feed `whole`, the metrics of the API, and share its
   * histograms for the times that are not measured per kind.
   */
  constructor(whole?: ApiMetrics) {
    this.requestQueueTimeMs = new Histogram(whole?.requestQueueTimeMs)
    this.totalTimeMs = new Histogram(whole?.totalTimeMs)
    this.localTimeMs = new Histogram(whole?.localTimeMs)
    this.remoteTimeMs = new Histogram(whole?.remoteTimeMs)
    this.responseQueueTimeMs = whole?.responseQueueTimeMs ?? new Histogram()
    this.responseSendTimeMs = whole?.responseSendTimeMs ?? new Histogram()
    this.throttleTimeMs = new Histogram(whole?.throttleTimeMs)
    this.requestBytes = new Histogram()
  }

  onRequest(version: number, bytes: number, nowMs: number): this {
    this.requests[version] = (this.requests[version] ?? 0) + 1
    this.requestBytes.recordAmount(bytes, nowMs)
    return this
  }

  onResponse(response: string, version: number, reply: object): void {
    this.#errorCounters[version] ??= errorCodeCounter(response, version)
    this.#errorCounters[version](reply, this.errors)
  }
}

export class RequestMetrics {
  /** Metrics by API key; sparse. */
  readonly apis: (ApiMetrics | undefined)[] = []
  readonly #fetches: { FetchConsumer?: ApiMetrics; FetchFollower?: ApiMetrics } = {}
  /** The start of the first handler in this turn of the event loop; -1 before it. */
  #turnStartMs = -1
  readonly #endTurn = (): void => {
    this.#turnStartMs = -1
  }

  /**
   * A turn reads all sockets that had data at its beginning, so each of its requests has waited since the first one
   * started. The wait before the turn is unknown, because a socket does not tell when its bytes arrived.
   */
  waitInTurnMs(nowMs: number, timers: Pick<World['timers'], 'defer'>): number {
    if (this.#turnStartMs < 0) {
      this.#turnStartMs = nowMs
      timers.defer(this.#endTurn)
    }
    return nowMs - this.#turnStartMs
  }

  of(apiKey: number): ApiMetrics {
    this.apis[apiKey] ??= new ApiMetrics()
    return this.apis[apiKey]
  }

  /** Counts the request, and returns the metrics in which to record its times. */
  onRequest(
    context: Pick<RequestContext, 'apiKey' | 'apiVersion' | 'frameBytes'>,
    request: unknown,
    nowMs: number
  ): ApiMetrics {
    const { apiKey, apiVersion, frameBytes } = context
    const api = this.of(apiKey).onRequest(apiVersion, frameBytes, nowMs)
    return apiKey === ApiKey.FETCH ? this.forRequest(context, request).onRequest(apiVersion, frameBytes, nowMs) : api
  }

  forRequest(
    { apiKey, apiVersion: version }: Pick<RequestContext, 'apiKey' | 'apiVersion'>,
    request: unknown
  ): ApiMetrics {
    const api = this.of(apiKey)
    if (apiKey !== ApiKey.FETCH) return api
    const { clusterId, replicaId, replicaState } = request as FetchRequest
    // A node's fetch for the end of the metadata log has a cluster id, but no replica id.
    const isNode = clusterId !== null || (version < REPLICA_STATE_VERSION ? replicaId : replicaState.replicaId) >= 0
    const kind = isNode ? 'FetchFollower' : 'FetchConsumer'
    this.#fetches[kind] ??= new ApiMetrics(api)
    return this.#fetches[kind]
  }

  /** A fetch counts under two names, as in Apache Kafka: Fetch, and FetchConsumer or FetchFollower. */
  named(): (readonly [request: string, metrics: ApiMetrics])[] {
    const all = this.apis.flatMap((api, apiKey) =>
      api === undefined ? [] : [[apiKeys.get(apiKey)?.name ?? String(apiKey), api] as const]
    )
    return [...all, ...Object.entries(this.#fetches)]
  }
}
