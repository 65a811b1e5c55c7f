// Sends requests to a registry with one or more addresses. A request goes to the address that responded last, then to
// the others, and after a backoff to all of them again. A non-retriable error response fails it immediately. Each
// attempt and the whole request have a timeout, and the response size is limited.
import { type DurationInput, ownEntries, readDuration, tryParseJson } from '@odradek/base'
import {
  backoffMs,
  type HttpRequest,
  type HttpResponse,
  type Network,
  sleep,
  type TlsOptions,
  unlessAborted,
  type World
} from '@odradek/world'
import { createNodeWorld } from '@odradek/world/node'
import { configInvalid, isAbsence, messageOf, RegistryError, registryUnreachable } from './errors.ts'
import type { RequestOptions } from './types.ts'

export type RegistryAuth =
  { readonly username: string; readonly password: string } | { readonly bearer: string | (() => Promise<string>) }

export interface ConnectionOptions {
  /**
   * One or several addresses of one registry, also separated by commas. An address may contain `user:password@`. It
   * includes the path of the interface, such as Apicurio's `/apis/ccompat/v7`. Redirects are followed, without
   * credentials to another origin.
   */
  readonly url: string | readonly string[]
  /** `{ username, password }`, or `{ bearer }` with a token or a function that returns one. */
  readonly auth?: RegistryAuth
  /** Sent with each request. */
  readonly headers?: Readonly<Record<string, string>>
  /** The timeout of one attempt, ms. Default 10 000. */
  readonly requestTimeoutMs?: DurationInput
  /** The timeout of a call with all its attempts, ms. Default 30 000. */
  readonly timeoutMs?: DurationInput
  /** The number of additional rounds over all addresses. Default 3. */
  readonly retries?: number
  /** The initial backoff between rounds, ms. It doubles up to 1 000. Default 100. */
  readonly retryBackoffMs?: DurationInput
  /** Private certificate authorities and a client certificate, as PEM. */
  readonly tls?: Pick<TlsOptions, 'cert' | 'key' | 'servername' | 'rejectUnauthorized'> & {
    readonly ca?: string | Buffer | TlsOptions['ca']
  }
  /** The URL of a proxy. Default: that of `KAFKA_OPTS`, or of `HTTPS_PROXY` with `NODE_USE_ENV_PROXY=1`. */
  readonly proxy?: string
  /**
   * Sends the requests in place of Odradek's HTTP client. `tls` and `proxy` do not apply, and no redirect is followed.
   */
  readonly fetch?: typeof fetch
  /** Timers, random numbers and the network. Default: the real ones. */
  readonly world?: Pick<World, 'timers' | 'random'> & Partial<Pick<World, 'network'>>
}

interface Call {
  readonly method: string
  readonly path: string
  readonly body: string | undefined
  readonly signal: AbortSignal
}

const mediaType = 'application/vnd.schemaregistry.v1+json'
const responseBytesMax = 16 * 1024 * 1024
const backoffMaxMs = 1_000
const neverConnected = /^(?:connect |getaddrinfo |ECONNREFUSED)/i

export class RegistryConnection {
  readonly #urls: readonly string[]
  /** The credentials for each address. */
  readonly #auths: readonly (RegistryAuth | undefined)[]
  readonly #headers: Readonly<Record<string, string>>
  readonly #requestTimeoutMs: number
  readonly #timeoutMs: number
  readonly #retries: number
  readonly #retryBackoffMs: number
  readonly #send: Network['request']
  readonly #world: Pick<World, 'timers' | 'random'>
  #lastGoodUrl = 0

  constructor(options: ConnectionOptions) {
    const urls = [options.url]
      .flat()
      .flatMap((text) => text.split(/\s*,\s*(?=https?:\/\/)/))
      .map((text) => parseUrl(text, 'url'))
    this.#urls = urls.map(({ origin, pathname }) => `${origin}${pathname.replace(/\/+$/, '')}`)
    if (this.#urls.length === 0) throw configInvalid('A schema registry needs at least one url')
    this.#auths = urls.map((url) => options.auth ?? credentialsIn(url))
    this.#headers = options.headers ?? {}
    this.#requestTimeoutMs = atLeast(
      'requestTimeoutMs',
      1,
      readDuration('requestTimeoutMs', options.requestTimeoutMs ?? 10_000)
    )
    this.#timeoutMs = atLeast('timeoutMs', 1, readDuration('timeoutMs', options.timeoutMs ?? 30_000))
    this.#retries = atLeast('retries', 0, options.retries ?? 3)
    this.#retryBackoffMs = atLeast('retryBackoffMs', 0, readDuration('retryBackoffMs', options.retryBackoffMs ?? 100))
    const { fetch } = options
    const tls = options.tls && {
      ...options.tls,
      ca: options.tls.ca === undefined ? undefined : [options.tls.ca].flat()
    }
    const proxy = options.proxy === undefined ? undefined : parseUrl(options.proxy, 'proxy').href
    if (fetch !== undefined && (tls !== undefined || proxy !== undefined))
      throw configInvalid('tls and proxy have no effect on a custom fetch: remove either these options or fetch')
    const machine = createNodeWorld({ onHalt: () => {} })
    const network = () => options.world?.network ?? machine.network
    this.#send = (request) =>
      fetch === undefined ? network().request({ ...request, tls, proxy }) : sendWithFetch(fetch, request)
    this.#world = options.world ?? machine
  }

  /** The body of the response. REGISTRY_REFUSED, REGISTRY_UNREACHABLE, or the reason of the signal. */
  async request(method: string, path: string, body?: object, { signal }: RequestOptions = {}): Promise<unknown> {
    signal?.throwIfAborted()
    const deadline = AbortSignal.timeout(this.#timeoutMs)
    const ends = signal === undefined ? deadline : AbortSignal.any([signal, deadline])
    const call = { method, path, body: body === undefined ? undefined : JSON.stringify(body), signal: ends }
    // Send a DELETE to each address only once: after a lost response, a retry would find nothing to delete.
    const rounds = method === 'DELETE' ? 1 : this.#retries + 1
    // A retry at the next address could even delete the previous version.
    const deletesLatest = method === 'DELETE' && path.includes('/versions/latest')
    let last: unknown
    for (let round = 0; round < rounds && !ends.aborted; round++) {
      if (round > 0) await this.#pause(round - 1, ends)
      const first = this.#lastGoodUrl
      for (let i = 0; i < this.#urls.length && !ends.aborted; i++) {
        const at = (first + i) % this.#urls.length
        try {
          const response = await this.#attempt(this.#urls[at], this.#auths[at], call)
          this.#lastGoodUrl = at
          return response
        } catch (error) {
          signal?.throwIfAborted()
          if (error instanceof RegistryError && !error.retriable) throw error
          last = error
          // Foreign text: the runtime's socket and DNS errors begin with the failed operation.
          if (deletesLatest && !neverConnected.test(describeCause(error))) break
        }
      }
    }
    signal?.throwIfAborted()
    if (last instanceof RegistryError) throw last
    const where = this.#urls.join(', ')
    throw registryUnreachable(
      `No response to ${method} ${path} from the schema registry at ${where}: ${describeCause(last)}`,
      last
    )
  }

  async #attempt(url: string, auth: RegistryAuth | undefined, { method, path, body, signal }: Call): Promise<unknown> {
    const own = Object.fromEntries(ownEntries(this.#headers))
    const headers: Record<string, string> = { accept: `${mediaType}, application/json; q=0.5`, ...own }
    if (body !== undefined) headers['content-type'] = mediaType
    const authorization = await unlessAborted(authorizationHeader(auth), signal)
    if (authorization !== undefined) headers.authorization = authorization
    const response = await this.#send({
      url: url + path,
      method: method as HttpRequest['method'],
      headers,
      body,
      signal,
      timeoutMs: this.#requestTimeoutMs,
      bodyBytesMax: responseBytesMax,
      followsRedirects: true,
      // A request on a keep-alive connection may arrive twice.
      keepsConnection: method !== 'DELETE'
    })
    const reply = tryParseJson(response.body.toString())
    const isOk = response.status >= 200 && response.status < 300
    const statusText = process.getBuiltinModule('node:http').STATUS_CODES[response.status] ?? ''
    if (isOk && reply !== undefined) return reply
    const { error_code: errorCode, message } = (reply ?? {}) as { error_code?: unknown; message?: unknown }
    const reason = typeof message === 'string' ? message : isOk ? 'the response is not JSON' : statusText
    const isElsewhere = isOk || (response.status === 404 && !isAbsence(errorCode))
    const hint = isElsewhere
      ? '. There is no schema registry at this path: Apicurio, for example, uses /apis/ccompat/v7'
      : ''
    throw new RegistryError(
      `The schema registry at ${url} responded to ${method} ${path} with ${response.status} ${reason}${hint}`,
      {
        status: response.status,
        errorCode: typeof errorCode === 'number' ? errorCode : response.status,
        reason: `${reason}${hint}`
      }
    )
  }

  /** Ends early, and without an error, when the signal aborts. */
  #pause(failures: number, signal: AbortSignal): Promise<void> {
    const ms = backoffMs({ initialMs: this.#retryBackoffMs, maxMs: backoffMaxMs }, failures, this.#world)
    return sleep(this.#world, ms, signal).catch(() => undefined)
  }
}

function parseUrl(text: string, option: string): URL {
  const url = URL.canParse(text) ? new URL(text) : undefined
  if (url === undefined || !/^https?:$/.test(url.protocol))
    throw configInvalid(`The ${option} of a schema registry must begin with http:// or https://`)
  return url
}

function credentialsIn({ username, password }: URL): RegistryAuth | undefined {
  if (username === '' && password === '') return undefined
  try {
    return { username: decodeURIComponent(username), password: decodeURIComponent(password) }
  } catch {
    throw configInvalid('A % in the credentials of the url of a schema registry must be written as %25')
  }
}

async function authorizationHeader(auth: RegistryAuth | undefined): Promise<string | undefined> {
  if (auth === undefined) return undefined
  if ('bearer' in auth) return `Bearer ${typeof auth.bearer === 'string' ? auth.bearer : await auth.bearer()}`
  return `Basic ${Buffer.from(`${auth.username}:${auth.password}`).toString('base64')}`
}

function atLeast(name: string, min: number, value: number): number {
  if (!Number.isSafeInteger(value) || value < min || value > 2 ** 31 - 1)
    throw configInvalid(`${name} must be a whole number from ${min}`)
  return value
}

async function sendWithFetch(send: typeof fetch, request: HttpRequest): Promise<HttpResponse> {
  const { url, method, headers, body, timeoutMs } = request
  const signal = AbortSignal.any([AbortSignal.timeout(timeoutMs), request.signal ?? []].flat())
  const response = await send(url, { method, headers, body: body?.toString(), signal, redirect: 'error' })
  const chunks: Uint8Array[] = []
  let size = 0
  for await (const chunk of response.body ?? []) {
    size += chunk.length
    if (size > responseBytesMax) throw new Error(`a response of more than ${responseBytesMax} bytes`)
    chunks.push(chunk)
  }
  return { status: response.status, body: Buffer.concat(chunks) }
}

/** fetch throws "fetch failed", with the reason in its cause. */
function describeCause(error: unknown): string {
  const cause = error instanceof Error ? error.cause : undefined
  return cause instanceof Error ? describeCause(cause) : messageOf(error) || String((error as { code?: unknown }).code)
}
