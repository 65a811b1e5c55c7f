// The HTTP service, without its listener. A request passes the origin guard, authentication and the rate limit, and
// holds its principal's clients until its response has ended. Paths below /api are Odradek's own routes.
import { FairShare, REQUESTS } from '@odradek/base'
import { Kafka } from '@odradek/client'
import { HttpError, type OriginGuard } from '@odradek/http'
import { STREAM_TRUST_MS } from '@odradek/operations/logins'
import type { HttpHandler, HttpServerOptions, ServedRequest, ServedResponse } from '@odradek/world'
import { describeApi } from './api/openapi.ts'
import { createOwnApi } from './api/routes.ts'
import { type Api, type Call, jsonResponse } from './call.ts'
import { ANONYMOUS, type Caller, Callers } from './callers.ts'
import { createConfluentApi } from './confluent/api.ts'
import { admitOrigin, createOriginGuard, preflight } from './cors.ts'
import { describeFailure, ServiceError } from './failure.ts'
import { Body } from './limits/body.ts'
import { RateLimits } from './limits/rate-limit.ts'
import { WorkShares } from './limits/work.ts'
import { Metrics } from './metrics.ts'
import { type ClientOptions, checkClientSettings, Principals, type Release } from './principals.ts'

export type RestServiceOptions = ClientOptions

/** Connections in addition to streams. */
const OTHER_CONNECTIONS = 2048

export class RestService {
  /** The limits for the HTTP server. There is no limit per address, because the peer may be a proxy. */
  readonly serverOptions: HttpServerOptions
  readonly #options: RestServiceOptions
  readonly #origins: OriginGuard
  readonly #callers: Callers
  readonly #principals: Principals
  readonly #own: Api
  readonly #confluent: Api
  readonly #bodyMemory = new FairShare(() => REQUESTS.bytesMax)
  readonly #rates: RateLimits
  readonly #work: WorkShares
  readonly #metrics = new Metrics()
  readonly #description = jsonResponse(200, describeApi())
  #closed: Promise<void> | undefined
  #onDrained: (() => void) | undefined

  /** Throws for invalid keys and options of clients. Nothing connects before the first request. */
  constructor(options: RestServiceOptions) {
    new Kafka({ ...options.client, world: options.world })
    if (Object.keys({ ...options.producer, ...options.consumer }).length > 0) checkClientSettings(options)
    const connectionsMax = options.settings['streams.max'] + OTHER_CONNECTIONS
    this.serverOptions = {
      connectionsMax,
      headersMs: 10_000,
      requestMs: 60_000,
      unreadMs: 30_000,
      headerBytesMax: 64 * 1024
    }
    this.#options = options
    this.#origins = createOriginGuard(options.settings)
    this.#rates = new RateLimits(options.settings, options.world.clock)
    this.#work = new WorkShares(options.world)
    this.#callers = new Callers(options)
    this.#principals = new Principals(options)
    this.#confluent = createConfluentApi(options)
    this.#own = createOwnApi(options)
  }

  readonly handle: HttpHandler = async (request) => {
    const queryAt = request.url.indexOf('?')
    const path = queryAt < 0 ? request.url : request.url.slice(0, queryAt)
    const api = path === '/api' || path.startsWith('/api/') ? this.#own : this.#confluent

    const headers: Record<string, string> = { 'cache-control': 'no-store', 'x-content-type-options': 'nosniff' }
    const { clock } = this.#options.world
    const startMs = clock.monotonicMs()
    let routeName = 'other'
    let response: ServedResponse
    this.#metrics.activeRequests++
    try {
      // A load balancer may probe under any host name.
      if (path !== '/health') Object.assign(headers, admitOrigin(this.#origins, request))
      if (request.method === 'OPTIONS') response = preflight(request)
      else if (path === '/health' || path === '/metrics') response = this.#serveStatus(request, path)
      else if (path === '/api/openapi.json' && request.method === 'GET') response = this.#description
      else {
        const match = api.find(request.method, splitPath(path))
        routeName = `${match.route.method} ${match.route.path}`
        response = await this.#serve(api, match, request, new URLSearchParams(request.url.slice(path.length + 1)))
      }
    } catch (error) {
      const failure = describeFailure(error)
      // Do not log the query string, because it may contain a token.
      if (failure.code === 'UNEXPECTED' && !request.signal.aborted)
        this.#options.world.logger.log('ERROR', 'odradek.http', `${request.method} ${path} has failed`, error)
      if (failure.status === 401) headers['www-authenticate'] = this.#callers.challenge(request)
      if (failure.status === 429 || failure.status === 503) headers['retry-after'] = '1'
      if (failure.status === 413) headers.connection = 'close'
      if (error instanceof HttpError) Object.assign(headers, error.headers)
      response = api.toResponse(failure, error, request)
    }

    if (this.#closed !== undefined) headers.connection = 'close'
    this.#metrics.countResponse(routeName, response.status, clock.monotonicMs() - startMs)
    this.#trackResponse(request, response)
    return { status: response.status, headers: Object.assign(headers, response.headers), body: response.body }
  }

  /**
   * Rejects new requests, ends streams and consumers, and gives the requests in progress `send.timeout.ms` to finish.
   * Close the listener afterwards.
   */
  close(): Promise<void> {
    this.#closed ??= this.#drain()
    return this.#closed
  }

  async #drain(): Promise<void> {
    const { world, settings } = this.#options
    const drained = Promise.withResolvers<void>()
    const deadline = world.timers.schedule(settings['send.timeout.ms'], drained.resolve)
    this.#onDrained = drained.resolve
    if (this.#metrics.activeRequests === 0) drained.resolve()
    await Promise.all([this.#own.close?.(), this.#confluent.close?.(), drained.promise])
    deadline.cancel()

    // A request in progress may have created another consumer.
    await this.#confluent.close?.()
    await Promise.all([this.#principals.close(), this.#callers.close()])
  }

  /** A drain waits for a streamed send, but not for a slow reader, which resumes from its cursor. */
  #trackResponse(request: ServedRequest, { body }: ServedResponse): void {
    const finish = (): void => {
      if (--this.#metrics.activeRequests === 0) this.#onDrained?.()
    }
    if (typeof body !== 'object') finish()
    else if (request.method === 'POST') releaseAfter(request.signal, finish)
    else {
      finish()
      this.#metrics.openStreams++
      releaseAfter(request.signal, () => this.#metrics.openStreams--)
    }
  }

  #serveStatus({ method }: ServedRequest, path: '/health' | '/metrics'): ServedResponse {
    if (method !== 'GET' && method !== 'HEAD') throw new HttpError(405, `Use GET for ${path}`, { allow: 'GET, HEAD' })
    if (path === '/health')
      return this.#closed === undefined
        ? jsonResponse(200, { status: 'ok' })
        : jsonResponse(503, { status: 'stopping' })
    const headers = { 'content-type': 'text/plain; version=0.0.4; charset=utf-8' }
    return { status: 200, headers, body: this.#metrics.print(this.#bodyMemory.total) }
  }

  async #serve(
    api: Api,
    { route, params }: ReturnType<Api['find']>,
    request: ServedRequest,
    query: URLSearchParams
  ): Promise<ServedResponse> {
    if (this.#closed !== undefined) throw new HttpError(503, 'The service is stopping: try again')
    const token = query.get('token') ?? undefined
    const checkAgain = () => this.#callers.identify(request, token, STREAM_TRUST_MS)
    const caller = await this.#callers.identify(request, token)
    if (caller.grants !== undefined && api.checksGrants !== true)
      throw new HttpError(403, 'A signed token is valid only for the routes below /api')

    const owner = caller.name === ANONYMOUS ? `${ANONYMOUS} ${request.address}` : caller.name
    const chargeRequest = () => this.#rates.admit(owner, { hasBody: request.method === 'POST' })
    const chargeBytes = (bytes: number): void => {
      this.#metrics.receivedBytes += bytes
      this.#rates.chargeBytes(owner, bytes)
    }
    chargeRequest()

    const { settings, world } = this.#options
    const work = this.#work.open(owner)
    const principal = this.#principals.open(caller.client)
    const release = principal.hold()
    const body = new Body(request, this.#bodyMemory, owner)
    const readText = (bytesMax = settings['request.max.bytes']) => body.readText(bytesMax, chargeBytes)
    let isStreamed = false
    try {
      const call: Call = {
        request,
        params,
        query,
        caller,
        principal,
        settings,
        world,
        work,
        readText,
        checkAgain,
        chargeBytes,
        chargeRequest
      }
      const response = await route.handle(call)
      isStreamed = typeof response.body === 'object'
      return response
    } catch (error) {
      throw withKeyHint(error, caller)
    } finally {
      body.release()
      if (isStreamed) releaseAfter(request.signal, release)
      else release()
    }
  }
}

/** Reports whose login or ACL has failed, which the holder of a token that allows the topic could not guess. */
function withKeyHint(error: unknown, caller: Caller): unknown {
  const { keyName } = caller
  const failure = describeFailure(error, caller)
  if (failure.code === 'TOKEN_KEY_REFUSED') return new ServiceError(failure)
  if (keyName === undefined || failure.code !== 'TOPIC_AUTHORIZATION_FAILED') return error
  const message = `The user of token.key.${keyName} needs an ACL for this topic: Read to read it, and Write to send`
  return new ServiceError({ ...failure, message })
}

function releaseAfter(signal: AbortSignal, release: Release): void {
  if (signal.aborted) release()
  else signal.addEventListener('abort', release, { once: true })
}

function splitPath(path: string): string[] {
  try {
    const segments = path.split('/').filter((segment) => segment !== '')
    return path.includes('%') ? segments.map(decodeURIComponent) : segments
  } catch {
    throw new HttpError(400, 'The path has an invalid escape')
  }
}
