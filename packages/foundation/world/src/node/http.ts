// The HTTP client: proxies, redirects and keep-alive connections, with one timeout for the whole exchange.
import * as http from 'node:http'
import * as https from 'node:https'
import type { Duplex } from 'node:stream'
import type { HttpRequest, HttpResponse } from '../ports.ts'
import { Resolver } from './dns.ts'
import { bareHost, type Environment, findProxy } from './http-proxy.ts'
import { knownTlsError } from './tls/known-tls-error.ts'
import { tlsContextOptions } from './tls/tls.ts'

const REDIRECTS_MAX = 10
const AGENTS_MAX = 100
/** Shorter than the five seconds after which many servers close an idle connection. */
const IDLE_MS = 4_000
/** Any other header may be a credential, such as an API key. */
const PUBLIC_HEADERS = /^(accept|content-type|content-encoding|user-agent)$/i

type Options = https.RequestOptions & { readonly deadline?: AbortSignal }

export class HttpClient {
  readonly #env: Environment
  readonly #resolver = new Resolver()
  /** Keep-alive connection pools, by scheme and proxy. */
  readonly #agents = new Map<string, http.Agent>()

  constructor(env: Environment) {
    this.#env = env
  }

  async request(first: HttpRequest): Promise<HttpResponse> {
    const timeout = AbortSignal.timeout(first.timeoutMs)
    const deadline = first.signal === undefined ? timeout : AbortSignal.any([timeout, first.signal])
    const onSilent = this.#resolver.watch(new URL(first.url).hostname)
    let request = first
    try {
      for (let redirects = 0; redirects <= REDIRECTS_MAX; redirects++) {
        const response = await this.#exchange(request, deadline)
        const next = request.followsRedirects ? redirected(request, response) : undefined
        if (next === undefined) return response
        request = next
      }
    } catch (error) {
      first.signal?.throwIfAborted()
      if (!timeout.aborted) throw error
      onSilent()
      throw timedOut(request)
    }
    throw new Error(`${new URL(first.url).host} redirects more than ${REDIRECTS_MAX} times`)
  }

  #exchange(request: HttpRequest, deadline: AbortSignal): Promise<HttpResponse> {
    return new Promise((resolve, reject) => {
      const outgoing = this.#open(request, deadline)
      let hasResponse = false
      outgoing.on('response', (response) => {
        hasResponse = true
        resolve(readResponse(response, request))
      })
      outgoing.on('error', (error: NodeJS.ErrnoException) => {
        // The server closed an idle connection while this request was in flight.
        if (outgoing.reusedSocket && !hasResponse && error.code === 'ECONNRESET')
          resolve(this.#exchange({ ...request, keepsConnection: false }, deadline))
        else reject(knownTlsError(error))
      })
      outgoing.end(request.body)
    })
  }

  #open(
    { url: text, method, headers, tls = {}, keepsConnection, proxy: given }: HttpRequest,
    deadline: AbortSignal
  ): http.ClientRequest {
    const url = new URL(text)
    const proxy = given === undefined ? findProxy(url, this.#env) : new URL(given)
    // Node's pool does not distinguish connections by whether they verified the host name.
    const isKept = keepsConnection === true && tls.checksHostName !== false
    const options: Options = { method, headers, signal: deadline, deadline, lookup: this.#resolver.lookup }
    if (url.protocol === 'https:') {
      const { servername } = tls
      const agent = this.#agent(url, proxy, isKept)
      return https.request(url, { ...options, agent, ...tlsContextOptions(tls), ...(servername && { servername }) })
    }
    if (proxy === undefined) return http.request(url, { ...options, agent: this.#agent(url, undefined, isKept) })
    const authorization = basicAuthorization(url)
    return requestProxy(proxy, {
      ...options,
      agent: this.#agent(proxy, undefined, isKept),
      path: `${url.origin}${url.pathname}${url.search}`,
      headers: { host: url.host, ...(authorization && { authorization }), ...headers }
    })
  }

  #agent({ protocol }: URL, tunnel: URL | undefined, keepAlive: boolean): http.Agent {
    const key = `${protocol} ${tunnel} ${keepAlive}`
    const known = this.#agents.get(key)
    if (known !== undefined) return known
    // Each connector can have a different proxy. The connections of a discarded pool close when they become idle.
    if (this.#agents.size >= AGENTS_MAX) this.#agents.clear()
    const options = keepAlive ? { keepAlive, timeout: IDLE_MS } : {}
    const agent =
      tunnel === undefined
        ? new (protocol === 'https:' ? https : http).Agent(options)
        : new TunnelAgent(tunnel, options)
    this.#agents.set(key, agent)
    return agent
  }
}

/** Connects through CONNECT, so that TLS runs between this process and the server. */
class TunnelAgent extends https.Agent {
  readonly #proxy: URL

  constructor(proxy: URL, options: https.AgentOptions) {
    super(options)
    this.#proxy = proxy
  }

  override createConnection(options: Options, done?: (error: Error | null, socket: Duplex) => void): undefined {
    const host = String(options.host)
    const authority = `${host.includes(':') ? `[${host}]` : host}:${options.port}`
    const headers = { host: authority }
    const connect = requestProxy(this.#proxy, {
      method: 'CONNECT',
      path: authority,
      headers,
      agent: false,
      signal: options.deadline
    })
    const tunnel = new Promise<Duplex>((resolve, reject) => {
      connect.on('error', reject).on('connect', ({ statusCode }, socket) => {
        if (statusCode === 200) return resolve(socket)
        socket.destroy()
        reject(new Error(`the proxy ${this.#proxy.host} responded with status ${statusCode} for ${authority}`))
      })
    })
    tunnel
      .then((socket) => {
        try {
          return super.createConnection({ ...options, socket } as Options) as Duplex
        } catch (error) {
          socket.destroy()
          throw error
        }
      })
      .then(
        (secured) => done?.(null, secured),
        (error) => done?.(error, undefined as never)
      )
    connect.end()
  }
}

function requestProxy(proxy: URL, options: Options): http.ClientRequest {
  const authorization = basicAuthorization(proxy)
  const headers = { ...options.headers, ...(authorization && { 'proxy-authorization': authorization }) }
  // Without an explicit server name, TLS to the proxy would verify the name in the Host header.
  const servername = /^[\d.]+$|:/.test(proxy.hostname) ? '' : proxy.hostname
  const target = { ...options, headers, host: bareHost(proxy), port: proxy.port || undefined, servername }
  return (proxy.protocol === 'https:' ? https : http).request(target)
}

function basicAuthorization({ username, password }: URL): string | undefined {
  if (username === '' && password === '') return undefined
  return `Basic ${Buffer.from(`${decodeURIComponent(username)}:${decodeURIComponent(password)}`).toString('base64')}`
}

function readResponse(response: http.IncomingMessage, { bodyBytesMax, allocate }: HttpRequest): Promise<HttpResponse> {
  const length = Number(response.headers['content-length'])
  const target = length <= bodyBytesMax ? allocate?.(length) : undefined
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = []
    let bytes = 0
    response.on('data', (chunk: Buffer) => {
      if (target === undefined) chunks.push(chunk)
      else chunk.copy(target, bytes)
      bytes += chunk.length
      if (bytes > bodyBytesMax) response.destroy(new Error(`the response is longer than ${bodyBytesMax} bytes`))
    })
    response.on('error', reject)
    response.on('end', () => {
      const body = target?.subarray(0, bytes) ?? Buffer.concat(chunks)
      resolve({ status: response.statusCode ?? 0, headers: response.headers, body })
    })
  })
}

/** Returns the request that follows a redirect, or undefined if the response is final. */
function redirected(request: HttpRequest, { status, headers }: HttpResponse): HttpRequest | undefined {
  const isRead = request.method === 'GET' || request.method === 'HEAD'
  const keepsMethod = status === 307 || status === 308 || (isRead && status >= 301 && status <= 303)
  const from = new URL(request.url)
  const to = keepsMethod && typeof headers?.location === 'string' ? URL.parse(headers.location, from.href) : null
  if (to === null || (to.protocol !== 'https:' && to.protocol !== from.protocol)) return undefined
  if (to.origin === from.origin) {
    if (to.username === '') Object.assign(to, { username: from.username, password: from.password })
    return { ...request, url: to.href }
  }
  const kept = Object.entries(request.headers).filter(([name]) => PUBLIC_HEADERS.test(name))
  const tls = { ...request.tls, cert: undefined, key: undefined, servername: undefined }
  return { ...request, url: to.href, headers: Object.fromEntries(kept), tls }
}

function timedOut({ url, timeoutMs }: HttpRequest): Error {
  const { host } = new URL(url)
  return Object.assign(new Error(`${host} did not respond within ${timeoutMs} ms`), { code: 'ETIMEDOUT' })
}
