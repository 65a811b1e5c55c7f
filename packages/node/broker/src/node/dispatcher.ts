// Turns a frame into a request, calls its handler and encodes the response: header, version, body, authorization.
//
// A request that cannot be understood (unknown API, API not served here, unsupported version, invalid bytes) closes its
// connection, as in Kafka. Only ApiVersions of an unknown version gets a response, in version 0 (KIP-511). A failed
// handler is answered with UNKNOWN_SERVER_ERROR when the response has a field for it. An AssertionError is not caught
// here: it stops the node.
// In Apache Kafka: RequestChannel and KafkaApis.

import { AssertionError, assert, DecodeError } from '@odradek/base'
import {
  ApiKey,
  type ApiVersionsRequest,
  ApiVersionsResponse,
  type DecodedRequestHeader,
  decodeRequestHeader,
  ErrorCode,
  encodeResponseFrame
} from '@odradek/protocol'
import type { FrameHandler, FrameResult, ReleaseFrame, ServerConnection } from '@odradek/transport'
import { atEndOfTurn, type FileRegion, namedPause, type Pause, sleep, type World } from '@odradek/world'
import { handleAdmitted } from '../access/access.ts'
import type { NodeContext } from '../context/node-context.ts'
import { clientSoftware } from '../handlers/18-api-versions.ts'
import type { Histogram } from '../instruments/histogram.ts'
import type { Isolation } from '../lifecycle/isolation.ts'
import type { ApiMetrics, RequestMetrics } from '../metrics/request-metrics.ts'
import { countProduced, type Served, throttleMs } from '../quotas/throttle.ts'
import { CLOSE_CONNECTION, type Handler, type HandlerTable, NO_RESPONSE } from '../request/handler.ts'
import type { RequestInterceptor } from '../request/interceptor.ts'
import { LARGE_RESPONSE_ELEMENTS, LargeRequests, type Slicing } from '../request/large-requests.ts'
import { PARKED, Parking } from '../request/parking.ts'
import { isSaslRequest, RequestContext } from '../request/request-context.ts'
import { decodeLargeRequest, decodeWithin, isFromFollower, smallRequestLimits } from '../request/request-limits.ts'
import type { SaslSession } from '../request/sasl-session.ts'
import { encodeInSlices, handleInSlices } from '../request/sliced-requests.ts'
import { describeUnsupportedVersion } from '../request/unsupported-version.ts'

export interface DispatcherOptions<B extends NodeContext> {
  readonly world: World
  readonly broker: B
  readonly handlers: HandlerTable<B>
  /** Counts and times requests; without it nothing is measured. */
  readonly metrics?: RequestMetrics
  readonly interceptor?: RequestInterceptor
  readonly isolation?: Isolation | undefined
  /** Called when a connection has closed, also during a request. */
  readonly onDisconnected?: (connectionId: string) => void
}

interface Incoming<B> {
  readonly handler: Handler<B>
  readonly header: DecodedRequestHeader
  readonly frame: Buffer
  readonly connection: ServerConnection
  readonly release: ReleaseFrame
}

export class Dispatcher<B extends NodeContext> implements FrameHandler {
  readonly #world: World
  readonly #broker: B
  readonly #largeRequests: LargeRequests
  readonly #handlers: HandlerTable<B>
  readonly #metrics: RequestMetrics | undefined
  readonly #interceptor: RequestInterceptor | undefined
  readonly #isolation: Isolation | undefined
  readonly #onDisconnected: ((connectionId: string) => void) | undefined
  /** The current request of each connection, without requests that may overlap. */
  readonly #waiting = new Map<ServerConnection, RequestContext>()
  readonly #parkings = new Map<ServerConnection, Parking>()

  constructor(options: DispatcherOptions<B>) {
    this.#world = options.world
    this.#largeRequests = new LargeRequests(options.world, options.broker)
    this.#broker = options.broker
    this.#handlers = options.handlers
    this.#metrics = options.metrics
    this.#interceptor = options.interceptor
    this.#isolation = options.isolation
    this.#onDisconnected = options.onDisconnected
  }

  mayOverlap(frame: Buffer): boolean {
    return (
      frame.length >= 2 &&
      this.#interceptor?.mayHold !== true &&
      this.#handlers.get(frame.readInt16BE(0))?.mayOverlap === true
    )
  }

  responseQueueTimes(frame: Buffer): Histogram | undefined {
    if (this.#metrics === undefined || frame.length < 2) return undefined
    const apiKey = frame.readInt16BE(0)
    return this.#handlers.get(apiKey) && this.#metrics.of(apiKey).responseQueueTimeMs
  }

  responseSendTimes(frame: Buffer): Histogram | undefined {
    return this.#metrics?.apis[frame.readInt16BE(0)]?.responseSendTimeMs
  }

  isParked(connection: ServerConnection): boolean {
    return this.#waiting.get(connection)?.isWaiting === true || this.#parkings.get(connection)?.isWaiting === true
  }

  onClosing(connection: ServerConnection): void {
    this.#parkings.get(connection)?.finishEarly()
  }

  onClosed(connection: ServerConnection): void {
    this.#onDisconnected?.(connection.id)
    this.#isolation?.onDisconnected(connection.id)
    this.#broker.authentication.onClosed(connection)
    this.#parkings.get(connection)?.abandon()
    this.#parkings.delete(connection)
    const context = this.#waiting.get(connection)
    if (context === undefined) return
    this.#waiting.delete(connection)
    context.abandon()
  }

  onFrame(frame: Buffer, connection: ServerConnection, release: ReleaseFrame): FrameResult | Promise<FrameResult> {
    const { identity } = connection
    if (identity === undefined || identity.sessionEndMs !== Number.POSITIVE_INFINITY) {
      const response = this.#checkAuthentication(frame, connection)
      if (response !== undefined) return response
    }

    if (frame.length < 8) throw new DecodeError(`a request of ${frame.length} bytes has no header`)
    const apiKey = frame.readInt16BE(0)
    const version = frame.readInt16BE(2)
    const handler = this.#handlers.get(apiKey)
    if (handler === undefined)
      throw new DecodeError(`API key ${apiKey} is not served on listener ${connection.listenerName}`)
    if (version < handler.api.min || version > handler.maxVersion)
      return this.#refuseVersion(handler, frame, connection)

    this.#world.stalls?.begin(handler.request.name)
    const header = decodeRequestHeader(frame)
    const incoming = { handler, header, frame, connection, release }
    const encoded = { frame, bodyOffset: header.bodyOffset, apiVersion: version }
    const request = decodeWithin(handler, encoded, smallRequestLimits(apiKey))
    if (request !== undefined) {
      const responseElements = handler.responseElements?.(this.#broker, request, version) ?? 0
      if (responseElements <= LARGE_RESPONSE_ELEMENTS) return this.#serve(incoming, request)
    }

    // Large requests wait in a queue, except those of followers.
    if (identity === undefined)
      throw new DecodeError(`${handler.api.name} is too large for a client that has not authenticated`)
    const decode = () => request ?? decodeLargeRequest(this.#broker, identity, handler, encoded)
    if (isFromFollower(this.#broker, identity, header)) return this.#serve(incoming, decode())
    const large = { owner: identity.owner, apiKey, isDecoded: request !== undefined }
    return this.#largeRequests.run(large, (slicing) => {
      this.#world.stalls?.begin(handler.request.name)
      return connection.isClosed ? 'close' : this.#serve(incoming, decode(), slicing)
    })
  }

  #serve(incoming: Incoming<B>, request: unknown, slicing?: Slicing): FrameResult | Promise<FrameResult> {
    const { handler, header, frame, connection } = incoming
    const parking = handler.mayPark ? this.#parkingFor(connection) : undefined
    parking?.keep(header, frame)
    const context = this.#context(incoming, parking, false)
    if (this.#isolation?.refuses(context, request)) return this.#encode(handler, context, CLOSE_CONNECTION)

    if (slicing !== undefined)
      context.sliceWith({ ...slicing, pause: namedPause(this.#world.stalls, handler.request.name, slicing.pause) })
    if (header.apiKey === ApiKey.API_VERSIONS) connection.software ??= clientSoftware(request as ApiVersionsRequest)
    const result =
      this.#interceptor === undefined
        ? this.#run(handler, request, context)
        : this.#intercept(handler, request, context)
    if (!(result instanceof Promise) || handler.mayOverlap) return result
    return this.#waitFor(result, context, connection)
  }

  #parkingFor(connection: ServerConnection): Parking {
    const known = this.#parkings.get(connection)
    if (known !== undefined) return known
    const respond = (): void => {
      let response: FrameResult | Promise<FrameResult>
      try {
        response = connection.isClosed ? 'close' : this.#resume(connection, parking)
      } catch (error) {
        response = Promise.reject(error)
      }
      if (parking.onResponse === undefined) connection.respond(response)
      else parking.onResponse(response)
    }
    // One request usually changes several partitions, and the first change ends the wait. Resuming after the work that
    // is already queued puts all changes into one response, which saves the reader a second round trip.
    const parking: Parking = new Parking(() => atEndOfTurn(this.#world.timers, respond))
    this.#parkings.set(connection, parking)
    return parking
  }

  #resume(connection: ServerConnection, parking: Parking): FrameResult | Promise<FrameResult> {
    const { frame } = parking
    const header = parking.header as DecodedRequestHeader
    const handler = this.#handlers.get(header.apiKey) as Handler<B>
    this.#world.stalls?.begin(handler.request.name)
    const request = parking.request ?? handler.request.decodeAt(frame, header.bodyOffset, header.apiVersion).value
    const context = this.#context({ header, frame, connection, release: () => {} }, parking, true)
    const result = this.#handle(handler, request, context)
    if (this.#metrics === undefined) return result
    return this.#timedLater(Promise.resolve(result), this.#metrics.forRequest(context, request), parking)
  }

  /**
   * Returns the response for a client that has not authenticated or whose session has expired. Undefined if the request
   * may be handled.
   */
  #checkAuthentication(frame: Buffer, connection: ServerConnection): FrameResult | Promise<FrameResult> | undefined {
    const { authentication } = this.#broker
    const session = authentication.createSaslSession(connection)
    if (session?.takesAsToken(frame) === true) return this.#takeToken(frame, connection, session)
    const apiKey = frame.length < 2 ? -1 : frame.readInt16BE(0)
    if (connection.identity === undefined) {
      if (session?.expects(apiKey) === true) return undefined
      if (session?.pendingRefusal === undefined)
        authentication.onAbortedLogin(connection, `Unexpected request with API key ${apiKey} during the SASL handshake`)
      if (session !== undefined && apiKey === ApiKey.API_VERSIONS) return refuseLateApiVersions(frame)
      throw new DecodeError(`API key ${apiKey} arrived before authentication: is the client configured for SASL?`)
    }
    if (isSaslRequest(apiKey) || connection.identity.sessionEndMs > this.#world.clock.monotonicMs()) return undefined
    authentication.loginCounts(connection.listenerName).expired++
    return 'close'
  }

  /** Old clients send raw SASL tokens without a request header. A rejected client only sees the connection close. */
  async #takeToken(frame: Buffer, connection: ServerConnection, session: SaslSession): Promise<FrameResult> {
    const { errorCode, errorMessage, authBytes, cause, isComplete } = await session.authenticate(frame)
    const isKerberos = session.mechanism === 'GSSAPI' && errorCode === ErrorCode.NONE
    connection.hasTicket = isKerberos && !isComplete
    if (isKerberos && isComplete) return 'none'
    if (errorCode !== ErrorCode.NONE) {
      const { id: connectionId, listenerName, socket } = connection
      const client = { host: socket.remoteAddress, connectionId, listenerName }
      const delayMs = this.#broker.authentication.onFailure(client, cause ?? errorMessage ?? '')
      return sleep(this.#world, delayMs).then(() => 'close')
    }
    const size = Buffer.alloc(4)
    size.writeInt32BE(authBytes.length)
    return [size, authBytes]
  }

  #run(handler: Handler<B>, request: unknown, context: RequestContext): FrameResult | Promise<FrameResult> {
    return this.#metrics === undefined
      ? this.#handle(handler, request, context)
      : this.#timed(this.#metrics, handler, request, context)
  }

  #intercept(handler: Handler<B>, request: unknown, context: RequestContext): FrameResult | Promise<FrameResult> {
    const { apiKey, apiVersion, clientId, clientAddress, clientPort, localPort } = context
    let hasRun = false
    const run = () => {
      assert(!hasRun, 'an interceptor calls the handler of a request at most once')
      hasRun = true
      return this.#run(handler, request, context)
    }
    const proceed = () => (context.parking === undefined ? run() : context.parking.untilResponse(run))
    const fail = (errorCode: number) => this.#failure(handler, request, errorCode, context)
    const intercepted = { apiKey, apiVersion, clientId, clientAddress, clientPort, localPort, proceed, fail }
    return (this.#interceptor as RequestInterceptor).intercept(intercepted)
  }

  #timed(
    metrics: RequestMetrics,
    handler: Handler<B>,
    request: unknown,
    context: RequestContext
  ): FrameResult | Promise<FrameResult> {
    const { clock, timers } = this.#world
    const startMs = clock.monotonicMs()
    const api = metrics.onRequest(context, request, startMs)
    api.requestQueueTimeMs.record(metrics.waitInTurnMs(startMs, timers), startMs)
    const result = this.#handle(handler, request, context)
    const nowMs = clock.monotonicMs()
    if (context.laterWorkMs !== undefined && result instanceof Promise)
      return this.#timedLater(result, api, { startMs, localEndMs: nowMs }, context)
    api.localTimeMs.record(nowMs - startMs, nowMs)
    if (context.parking !== undefined) Object.assign(context.parking, { startMs, localEndMs: nowMs })
    if (result === 'later') return result
    if (result instanceof Promise) return this.#timedLater(result, api, { startMs, localEndMs: nowMs })
    api.totalTimeMs.record(nowMs - startMs, nowMs)
    api.remoteTimeMs.record(0, nowMs)
    return result
  }

  /** With `working`, the local time is recorded at the end too, because the handler has more work to do. */
  #timedLater(
    result: Promise<FrameResult>,
    api: ApiMetrics,
    { startMs, localEndMs }: { startMs: number; localEndMs: number },
    working?: RequestContext
  ): Promise<FrameResult> {
    const { clock } = this.#world
    return result.then((value) => {
      if (value === 'later') return value
      const nowMs = clock.monotonicMs()
      api.totalTimeMs.record(nowMs - startMs, nowMs)
      // Work on several threads may add up to more than the time that has passed.
      const workMs = Math.min(working?.laterWorkMs ?? 0, nowMs - localEndMs)
      if (working !== undefined) api.localTimeMs.record(localEndMs - startMs + workMs, nowMs)
      api.remoteTimeMs.record(nowMs - localEndMs - workMs, nowMs)
      return value
    })
  }

  #waitFor(result: Promise<FrameResult>, context: RequestContext, connection: ServerConnection): Promise<FrameResult> {
    this.#waiting.set(connection, context)
    const forget = (): void => {
      if (this.#waiting.get(connection) === context) this.#waiting.delete(connection)
    }
    // `finally` would cost three promises.
    result.then(forget, forget)
    return result
  }

  #context(
    { header, frame, connection, release }: Omit<Incoming<B>, 'handler'>,
    parking: Parking | undefined,
    isResumed: boolean
  ): RequestContext {
    const { quotas, authentication } = this.#broker
    const context = new RequestContext(header, connection, {
      frameBytes: frame.length,
      now: this.#world.clock.now(),
      hasQuotas: quotas.isActive,
      isResumed,
      release,
      parking,
      session: isSaslRequest(header.apiKey) ? authentication.createSaslSession(connection) : undefined
    })
    if (context.hasQuotas && header.apiKey === ApiKey.PRODUCE)
      countProduced(quotas, context, { amount: frame.length, nowMs: this.#world.clock.monotonicMs() })
    return context
  }

  #refuseVersion(handler: Handler<B>, frame: Buffer, connection: ServerConnection): FrameResult {
    if (handler.unsupportedVersion === undefined)
      throw new DecodeError(describeUnsupportedVersion(handler, frame, connection))
    return encodeResponseFrame(
      handler.response,
      { correlationId: frame.readInt32BE(4), apiVersion: 0 },
      handler.unsupportedVersion()
    )
  }

  #handle(handler: Handler<B>, request: unknown, context: RequestContext): FrameResult | Promise<FrameResult> {
    const { hasQuotas } = context
    const startMs = hasQuotas ? this.#world.clock.monotonicMs() : 0
    let response: unknown
    try {
      response =
        context.betweenSlices === undefined
          ? handleAdmitted(handler, this.#broker, request, context)
          : this.#handleLarge(handler, request, context, context.betweenSlices)
      if (hasQuotas)
        response = this.#countedLater(
          { handler, request, context, handledMs: this.#world.clock.monotonicMs() - startMs },
          response
        )
    } catch (error) {
      return this.#failed(handler, request, context, error)
    }
    if (!(response instanceof Promise)) return this.#encode(handler, context, response)
    return response.then(
      (value) => this.#encodeLater(handler, context, value),
      (error) => this.#failed(handler, request, context, error)
    )
  }

  #handleLarge(handler: Handler<B>, request: unknown, context: RequestContext, pause: Pause): Promise<unknown> {
    const { clock } = this.#world
    const handle = (slice: unknown) => {
      const startMs = clock.monotonicMs()
      const response = handleAdmitted(handler, this.#broker, slice, context)
      context.addLaterWork(clock.monotonicMs() - startMs)
      return response
    }
    context.expectLaterWork()
    return handleInSlices(context.apiKey, request as Record<string, unknown>, { handle, pause })
  }

  #encodeLater(handler: Handler<B>, context: RequestContext, response: unknown): FrameResult | Promise<FrameResult> {
    const pause = context.betweenSlices
    if (pause === undefined || typeof response !== 'object') return this.#encode(handler, context, response)
    this.#metrics?.apis[context.apiKey]?.onResponse(handler.response.name, context.apiVersion, response as object)
    const encoded = encodeInSlices(handler.response, context, response as Record<string, unknown>, pause)
    return encoded.then((buffers) => context.toFrameResult(buffers))
  }

  #countedLater(served: Omit<Served, 'response' | 'nowMs'>, response: unknown): unknown {
    return response instanceof Promise
      ? response.then((value) => this.#throttled(served, value))
      : this.#throttled(served, response)
  }

  /** The response, with the throttle time of its client. */
  #throttled(served: Omit<Served, 'response' | 'nowMs'>, response: unknown): unknown {
    const { context } = served
    if (response === CLOSE_CONNECTION) return response
    const { throttleTimeMs = 0 } = response as { throttleTimeMs?: number }
    const muteMs = Math.max(
      throttleTimeMs,
      throttleMs(this.#broker.quotas, { ...served, response, nowMs: this.#world.clock.monotonicMs() })
    )
    const delayMs = Math.max(muteMs, context.pausedMs)
    // A parked request is counted now, and throttled with its response.
    if (delayMs <= 0 || response === PARKED) return response
    context.mute(muteMs)
    this.#metrics?.forRequest(context, served.request).throttleTimeMs.record(delayMs, this.#world.clock.monotonicMs())
    return response === NO_RESPONSE ? response : { ...(response as object), throttleTimeMs: delayMs }
  }

  #encode(handler: Handler<B>, context: RequestContext, response: unknown): FrameResult {
    if (response === PARKED) return 'later'
    context.parking?.clear()
    if (response === NO_RESPONSE) return 'none'
    if (response === CLOSE_CONNECTION) return 'close'
    this.#metrics?.apis[context.apiKey]?.onResponse(handler.response.name, context.apiVersion, response as object)
    return context.toFrameResult(
      encodeResponseFrame<unknown, FileRegion>(handler.response, context, response as object)
    )
  }

  #failed(handler: Handler<B>, request: unknown, context: RequestContext, error: unknown): FrameResult {
    if (error instanceof AssertionError || error instanceof DecodeError) throw error
    const what = `${handler.api.name} version ${context.apiVersion} from ${context.connectionId}`
    this.#world.logger.log('ERROR', 'kafka.server.KafkaApis', `Unexpected error handling ${what}`, error)
    return this.#failure(handler, request, ErrorCode.UNKNOWN_SERVER_ERROR, context)
  }

  #failure(handler: Handler<B>, request: unknown, errorCode: number, context: RequestContext): FrameResult {
    const failure = handler.failure(request, errorCode, context)
    return failure === undefined ? 'close' : this.#encode(handler, context, failure)
  }
}

/** ApiVersions must precede SaslHandshake. The error response tells the client why its connection is closed. */
function refuseLateApiVersions(frame: Buffer): FrameResult {
  const { correlationId, apiVersion } = decodeRequestHeader(frame)
  const header = {
    correlationId,
    apiVersion: apiVersion > ApiVersionsResponse.maxVersion ? 0 : Math.max(0, apiVersion)
  }
  const buffers = encodeResponseFrame(ApiVersionsResponse, header, { errorCode: ErrorCode.ILLEGAL_SASL_STATE })
  return { buffers, onSent: undefined, isLast: true }
}
