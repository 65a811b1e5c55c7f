// One HTTP or HTTPS listener of a Connect worker. Enforces size limits on requests and passes them to the REST API.
import { FairShare } from '@odradek/base'
import {
  BODY_BYTES_MAX,
  ConfigError,
  isBetweenWorkers,
  type RestRequest,
  type RestResponse,
  responseText
} from '@odradek/connect'
import type { Listener, ServedRequest, ServedResponse, TlsListenerOptions, World } from '@odradek/world'
import type { PageCheck } from './web-pages.ts'

const LIMITS = { connectionsMax: 1000, connectionsPerAddressMax: 500, headersMs: 10_000, requestMs: 90_000 }
const AUTH_FAILURES_LOGGED_PER_SECOND = 10
const LOGGER = 'org.apache.kafka.connect.runtime.rest.RestServer'

/** Tracks in-flight requests and their bytes per client address. */
class Budget {
  readonly bytes = new FairShare(() => 32 * 1024 * 1024)
  readonly requests = new FairShare(() => 256)
}

/**
 * Shared by all listeners of a worker. Inter-worker requests need no password, so they have a separate budget and
 * cannot starve user requests.
 */
export class RestBudgets {
  readonly userRequests = new Budget()
  readonly workerRequests = new Budget()
}

export interface RestServerOptions {
  readonly world: Pick<World, 'network' | 'clock' | 'logger'>
  readonly admits?: Authenticator | undefined
  readonly checkPage?: PageCheck | undefined
  readonly budgets?: RestBudgets
  /** Added to every response. */
  readonly headers?: ReadonlyMap<string, readonly string[]>
  readonly tls?: TlsListenerOptions | undefined
  readonly renewTls?: () => Promise<TlsListenerOptions>
}

export type RequestHandler = (request: RestRequest) => Promise<RestResponse>

/** Authenticates a request before its body is read. */
export type Authenticator = (
  request: Pick<RestRequest, 'method' | 'url'>,
  authorization: ServedRequest['headers'][string]
) => boolean

export interface Address {
  readonly host: string
  readonly port: number
}

export class RestServer {
  readonly #options: RestServerOptions
  readonly #budgets: RestBudgets
  #authFailures = { second: 0, count: 0 }
  #handler: RequestHandler | undefined
  #listener: Listener | undefined

  constructor(options: RestServerOptions) {
    this.#options = options
    this.#budgets = options.budgets ?? new RestBudgets()
  }

  /** Resolves to the bound address. Until `serve` is called, requests receive a 503 response. */
  async listen({ host, port }: Address, setting = 'listeners'): Promise<Address> {
    const { world, tls, renewTls } = this.#options
    try {
      this.#listener = await world.network.serveHttp({ ...LIMITS, host, port, tls, renewTls }, (request) =>
        this.#handle(request)
      )
    } catch (error) {
      if ((error as { syscall?: string }).syscall === undefined) throw error
      throw new ConfigError(`${setting}: ${(error as Error).message}; choose another address`)
    }
    return { host, port: this.#listener.port }
  }

  serve(handler: RequestHandler): void {
    this.#handler = handler
  }

  async close(): Promise<void> {
    await this.#listener?.close()
  }

  async #handle(request: ServedRequest): Promise<ServedResponse> {
    const { method, url, headers, address = '' } = request
    const refusal = this.#options.checkPage?.(request)
    if (refusal !== undefined) return this.#encode(request, errorResponse(refusal.status, refusal.message))
    if (this.#options.admits?.({ method, url }, headers.authorization) === false) {
      this.#logAuthFailure(request)
      const challenge = { 'www-authenticate': 'Basic realm="Kafka Connect"' }
      return this.#encode(request, errorResponse(401, 'User cannot access the resource.'), challenge)
    }
    const budget = isBetweenWorkers({ method, url }) ? this.#budgets.workerRequests : this.#budgets.userRequests
    const held = { bytes: 0 }
    budget.requests.add(address, 1)
    try {
      const body = await read(request, { budget, held })
      if (typeof body !== 'string') return this.#encode(request, body, { connection: 'close' })
      const starting =
        url === '/health'
          ? { status: 503, body: { status: 'starting', message: 'Worker is still starting up.' } }
          : errorResponse(503, 'The worker is starting')
      const given = { method, url, contentType: headers['content-type']?.toString(), body, headers }
      return this.#encode(request, (await this.#handler?.(given)) ?? starting)
    } finally {
      budget.requests.add(address, -1)
      budget.bytes.add(address, -held.bytes)
    }
  }

  #encode(request: ServedRequest, { status, body, location }: RestResponse, more = {}): ServedResponse {
    const headers = { ...Object.fromEntries(this.#options.headers ?? []), ...more } as Record<string, string>
    const scheme = this.#options.tls === undefined ? 'http' : 'https'
    if (location !== undefined) headers.location = `${scheme}://${request.headers.host ?? 'localhost'}${location}`
    if (body !== undefined) headers['content-type'] = 'application/json'
    return { status, headers, body: body === undefined ? undefined : responseText(body) }
  }

  #logAuthFailure({ address, headers }: ServedRequest): void {
    const { clock, logger } = this.#options.world
    const second = Math.floor(clock.monotonicMs() / 1000)
    if (this.#authFailures.second !== second) this.#authFailures = { second, count: 0 }
    if (++this.#authFailures.count > AUTH_FAILURES_LOGGED_PER_SECOND) return
    const reason = headers.authorization === undefined ? 'no password' : 'wrong name or password'
    logger.log('WARN', LOGGER, `Failed authentication with /${address} (${reason})`)
  }
}

const errorResponse = (status: number, message: string): RestResponse => ({
  status,
  body: { error_code: status, message }
})

/**
 * Resolves to the body, or to an error response. Only received bytes are counted, so that a client cannot exhaust the
 * budget by declaring a large Content-Length.
 */
async function read(
  request: ServedRequest,
  { budget, held }: { budget: Budget; held: { bytes: number } }
): Promise<string | RestResponse> {
  const { address = '' } = request
  const tooLarge = errorResponse(413, `The request body exceeds the limit of ${BODY_BYTES_MAX} bytes`)
  const busy = errorResponse(503, 'The worker has too many requests at once; try again')
  if (Number(request.headers['content-length']) > BODY_BYTES_MAX) return tooLarge
  if (!budget.requests.hasRoom(address, 0)) return busy
  const chunks: Buffer[] = []
  for await (const chunk of request.body) {
    held.bytes += chunk.length
    budget.bytes.add(address, chunk.length)
    if (held.bytes > BODY_BYTES_MAX) return tooLarge
    if (!budget.bytes.hasRoom(address, 0)) return busy
    chunks.push(chunk)
  }
  return Buffer.concat(chunks).toString()
}
