// A console for an Odradek or Apache Kafka cluster: web pages and an HTTP API. It handles the requests that an HTTP
// server passes to it. All data comes from the cluster, with the permissions of the given clients.

import { SerialQueue, Shares } from '@odradek/base'
import { parseBasicCredentials, Router } from '@odradek/http'
import type { Clients, LiveEvent } from '@odradek/operations'
import { apiRoutes } from './api/api.ts'
import { readFields, readPreview, rejectMisspelledParameters, successStatus } from './api/openapi.ts'
import { describeFailure, failurePage } from './failures.ts'
import { ICON, SCRIPT, STYLE } from './generated/assets.ts'
import {
  type ConsoleRequest,
  type ConsoleResponse,
  type Credentials,
  HttpError,
  readCredentials,
  requireSameOrigin
} from './http.ts'
import { type Frame, framed, LOGGED_OUT } from './pages/frame.ts'
import type { Page, Redirect } from './pages/page-parts.ts'
import { pageRoutes } from './pages/pages.ts'
import { digest, PREVIEW_HEADER, SHOWN_FIELD } from './previews.ts'
import { type Call, findRoute } from './router.ts'

export type { ConsoleRequest, ConsoleResponse, Credentials } from './http.ts'

const apiRouter = new Router(apiRoutes)
const pageRouter = new Router(pageRoutes)

export interface ConsoleOptions extends Pick<Frame, 'name' | 'clusters' | 'isReadOnly' | 'basePath'> {
  /**
   * The clients that all users share, or a login function that returns a user's clients (undefined for a wrong
   * password). `trustMs` limits the age of a cached login.
   */
  readonly clients:
    | Clients
    | ((
        credentials: Credentials,
        address?: string,
        signal?: AbortSignal,
        trustMs?: number
      ) => Promise<Clients | undefined>)
  /** Additional allowed host names, besides localhost and IP addresses. */
  readonly hostNames?: readonly string[]
}

const securityHeaders = {
  'content-security-policy':
    "default-src 'none'; script-src 'self'; style-src 'self' 'unsafe-inline'; img-src 'self'; connect-src 'self'; form-action 'self'; frame-ancestors 'none'; base-uri 'none'",
  'x-content-type-options': 'nosniff',
  'cross-origin-resource-policy': 'same-origin',
  'cross-origin-opener-policy': 'same-origin',
  'referrer-policy': 'same-origin'
}
const asset = (type: string, body: string): ConsoleResponse => ({
  status: 200,
  headers: { ...securityHeaders, 'content-type': `${type}; charset=utf-8`, 'cache-control': 'no-cache' },
  body
})
const assets: Readonly<Record<string, ConsoleResponse>> = {
  '/style.css': asset('text/css', STYLE),
  '/icon.svg': asset('image/svg+xml', ICON),
  '/script.js': asset('text/javascript', SCRIPT)
}

/**
 * These requests hold a consumer and its fetched records. Streams have a separate limit, so that they cannot starve
 * page requests.
 */
const READS_RECORDS =
  /^(\/api)?\/(topics|groups)\/[^/]+\/(records|replay|keys|rebalances|checkup|skip)|^(\/api)?\/search$|^\/events$/
const IS_STREAM = /^\/api\/topics\/[^/]+\/(live|export)$/
/** Unlike other changes, these may use a cached login, because they are frequent. */
const SENDS_RECORDS = /^\/api\/topics\/[^/]+\/(records|import)$/
const READERS_MAX = 32
const READERS_PER_USER_MAX = 16

export class Console {
  readonly #options: ConsoleOptions
  readonly #readers: Shares
  readonly #streams: Shares
  readonly #confirmations = new SerialQueue()

  constructor(options: ConsoleOptions) {
    this.#options = options
    const share = typeof options.clients === 'function' ? READERS_PER_USER_MAX : READERS_MAX
    this.#readers = new Shares(READERS_MAX, share)
    this.#streams = new Shares(READERS_MAX, share)
  }

  /** Never rejects: failures become error responses. */
  async answer(request: ConsoleRequest): Promise<ConsoleResponse> {
    const { basePath = '' } = this.#options
    if (basePath === '') return await this.#respond(request)
    const rest = request.url.slice(basePath.length)
    const url = request.url.startsWith(basePath) && /^([/?]|$)/.test(rest) ? rest.replace(/^\/?/, '/') : request.url
    return await this.#respond({ ...request, url })
  }

  async #respond(request: ConsoleRequest): Promise<ConsoleResponse> {
    const [path] = request.url.split('?')
    const isApi = path.startsWith('/api/')
    let clients: Clients | undefined
    try {
      requireSameOrigin(request, this.#options.hostNames ?? [])
      if (request.exceededBytes !== undefined)
        throw new HttpError(413, `The request body exceeds the limit of ${request.exceededBytes} bytes`)
      if (Object.hasOwn(assets, path)) return assets[path]
      if (path === '/logout' && typeof this.#options.clients === 'function') return this.#logOut(request)

      const isChange = request.method !== 'GET' && request.method !== 'HEAD'
      const isSend = request.method === 'POST' && SENDS_RECORDS.test(path)
      clients = await this.#clientsFor(request, isChange && !isSend ? 0 : undefined)
      if (this.#options.isReadOnly && isChange) throw new HttpError(403, 'This console is read-only')
      const call = { clients, query: parseQuery(request), request, isReadOnly: this.#options.isReadOnly }
      const serve = () => (isApi ? serveApi(call, path) : servePage(call, { ...this.#options, path, clients }))
      const isConfirmation = isApi
        ? PREVIEW_HEADER in request.headers
        : new URLSearchParams(request.body).has(SHOWN_FIELD)
      return await this.#withinLimits(call, path, isConfirmation ? () => this.#confirmations.run(serve, path) : serve)
    } catch (thrown) {
      const route = (isApi ? apiRouter : pageRouter).find(request.method, path.split('/').slice(1))?.route
      let failure = describeFailure(thrown, route?.permission)
      if (clients !== undefined && failure.code === 'SASL_AUTHENTICATION_FAILED') {
        // The cached login is outdated. Checking it again ends it, and makes the browser ask for a password.
        failure = await this.#clientsFor(request, 0).then(() => failure, describeFailure)
        if (failure.status === 401) clients = undefined
      }
      const { status, code, message } = failure
      const response = isApi
        ? json(status, { code, message, ...failure.details })
        : pageResponse(status, failurePage(failure), { ...this.#options, path, clients })
      return status === 401
        ? { ...response, headers: { ...response.headers, 'www-authenticate': 'Basic realm="Kafka", charset="UTF-8"' } }
        : response
    }
  }

  async #withinLimits(
    { clients, request }: Omit<Call, 'params'>,
    path: string,
    run: () => Promise<ConsoleResponse>
  ): Promise<ConsoleResponse> {
    const isStream = IS_STREAM.test(path)
    if (!isStream && (!READS_RECORDS.test(path) || (request.method !== 'GET' && path.endsWith('/records'))))
      return await run()
    const release = (isStream ? this.#streams : this.#readers).take(clients.user ?? '')
    if (release === undefined)
      throw new HttpError(
        429,
        `Too many ${isStream ? 'live streams and exports are open' : 'searches are running'}: end one, and try again`
      )
    let isOpen = false
    try {
      const response = await run()
      isOpen = typeof response.body !== 'string' && !request.signal.aborted
      if (isOpen) request.signal.addEventListener('abort', release, { once: true })
      return response
    } finally {
      if (!isOpen) release()
    }
  }

  /**
   * A browser keeps a Basic login until it is rejected or replaced. This path rejects every real login, and accepts the
   * empty password with which the page's script replaces it.
   */
  #logOut({ headers }: ConsoleRequest): ConsoleResponse {
    if (parseBasicCredentials(headers.authorization)?.password !== '')
      throw new HttpError(401, 'To log out, cancel the password prompt and close the browser')
    return pageResponse(200, LOGGED_OUT, { ...this.#options, path: '/logout', clients: undefined })
  }

  async #clientsFor(request: ConsoleRequest, trustMs: number | undefined): Promise<Clients> {
    const { clients } = this.#options
    if (typeof clients !== 'function') return clients
    const credentials = readCredentials(request)
    const own = credentials && (await clients(credentials, request.address, request.signal, trustMs))
    if (own === undefined) throw new HttpError(401, 'Log in with the name and password of a user of the cluster')
    return own
  }
}

async function serveApi(call: Omit<Call, 'params'>, path: string): Promise<ConsoleResponse> {
  const { route, params } = findRoute(apiRouter, { method: call.request.method, path })
  rejectMisspelledParameters(route, call.query)
  const [fields, preview] = [readFields(route, call.request), readPreview(route, call.request)]
  const { body, events, file, shown } = await route.run({ ...call, params, fields, preview })
  if (file !== undefined) {
    const disposition = `attachment; filename="${file.name.replace(/[^\w.-]/g, '_')}"`
    const headers = {
      ...securityHeaders,
      'content-type': file.type,
      'content-disposition': disposition,
      'cache-control': 'no-store'
    }
    return { status: 200, headers, body: file.pieces }
  }
  if (events === undefined)
    return json(successStatus(route), body, shown === undefined ? {} : { [PREVIEW_HEADER]: digest(shown) })
  return {
    status: 200,
    // The last header stops nginx from buffering the events.
    headers: {
      ...securityHeaders,
      'content-type': 'text/event-stream',
      'cache-control': 'no-store',
      'x-accel-buffering': 'no'
    },
    body: encodeEvents(events, call.request)
  }
}

async function* encodeEvents(events: AsyncIterable<LiveEvent>, { isSocket }: ConsoleRequest): AsyncGenerator<string> {
  for await (const event of events) {
    const news = event.silent === undefined ? '' : `event: silent\ndata: ${JSON.stringify(event.silent)}\n\n`
    const gap = event.gap === undefined ? '' : `event: gap\ndata: ${JSON.stringify(event.gap)}\n\n`
    const undecoded = event.undecoded ? `event: undecoded\ndata: ${JSON.stringify(event.undecoded)}\n\n` : ''
    yield isSocket
      ? JSON.stringify(event)
      : `${news}${gap}${undecoded}id: ${event.id}\nevent: records\ndata: ${JSON.stringify(event.records)}\n\n`
  }
}

async function servePage(call: Omit<Call, 'params'>, frame: Frame): Promise<ConsoleResponse> {
  const { route, params } = findRoute(pageRouter, { method: call.request.method, path: frame.path })
  const found: Page | Redirect = await route.run({ ...call, params })
  if ('location' in found)
    return { status: 303, headers: { ...securityHeaders, location: (frame.basePath ?? '') + found.location }, body: '' }
  return pageResponse(found.status ?? 200, found, frame)
}

const parseQuery = ({ url }: ConsoleRequest): URLSearchParams => new URLSearchParams(url.split('?').slice(1).join('?'))

const json = (status: number, body: unknown, headers = {}): ConsoleResponse => ({
  status,
  headers: { ...securityHeaders, ...headers, 'content-type': 'application/json', 'cache-control': 'no-store' },
  body: body === undefined ? '' : JSON.stringify(body)
})

function pageResponse(status: number, page: Page, frame: Frame): ConsoleResponse {
  const headers = { ...securityHeaders, 'content-type': 'text/html; charset=utf-8', 'cache-control': 'no-store' }
  return {
    status,
    headers: page.reloadSeconds === undefined ? headers : { ...headers, refresh: String(page.reloadSeconds) },
    body: framed(page, frame).render(frame.basePath)
  }
}
