// The shared HTTP server. It runs node:http on connections that lazy-listener.ts accepted, in this process or its
// parent. It enforces connection limits, header limits and timeouts, adds TLS, and streams responses with backpressure.
// Handlers limit the size of the bodies that they read.
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import type { TLSSocket } from 'node:tls'
import type { HttpHandler, HttpServerOptions, Logger, ServedRequest, TlsListenerOptions } from '../ports.ts'
import { unlessAborted } from '../waiting.ts'
import type { ConnectionTaker } from './lazy-listener.ts'
import { plainAddress } from './socket.ts'

/** The handshake of a WebSocket. */
export interface Upgrade {
  readonly request: IncomingMessage
  readonly socket: Duplex
  readonly head: Buffer
  /** Aborted when the socket has closed. */
  readonly signal: AbortSignal
}

interface NodeHttpServerOptions extends HttpServerOptions {
  /** Logs failed TLS handshakes. */
  readonly logger: Logger
  /** If absent, an upgrade request is handled as an ordinary request. A rejection closes the socket. */
  readonly onWebSocket?: (upgrade: Upgrade) => Promise<void>
}

interface HttpServer extends ConnectionTaker {
  /**
   * Resolves when every request in flight has been answered, or after DRAIN_MS. Event streams never finish, so they are
   * not awaited. From this call on, each response closes its connection.
   */
  drain(): Promise<void>
}

/**
 * A load balancer ignores the Keep-Alive header, and responds with 502 if its request meets our close. So it must close
 * first: AWS's does after 60 s, Google's after 600 s, and Cloudflare's after 900 s.
 */
const IDLE_MS = 920_000
const DRAIN_MS = 3000
/** The maximum number of pipelined requests that may wait on one connection. */
const PIPELINED_MAX = 16
/** The limits for the rest of a body that is too large. The request's timeout also applies. */
const DISCARDED = { bytesMax: 256 * 2 ** 20, idleMs: 1000 }
const PARSER_STOPS = 2
/** The buffer limit with `unreadMs`. Such a server has thousands of streams, so it buffers little for each. */
const UNREAD_BYTES_MAX = 4096

export function createHttpServer(options: NodeHttpServerOptions, handler: HttpHandler): HttpServer {
  const { headersMs, singleRequestMs, tls, logger, onWebSocket } = options
  const isSingle = singleRequestMs !== undefined
  const connections = new Connections(options)
  const pending = new PendingResponses()
  const settings = {
    requestTimeout: options.requestMs,
    headersTimeout: headersMs,
    keepAliveTimeout: IDLE_MS,
    connectionsCheckingInterval: headersMs / 2,
    maxHeaderSize: options.headerBytesMax,
    requireHostHeader: !isSingle,
    // Java's HTTP client offers an upgrade to HTTP/2 with ordinary requests.
    shouldUpgradeCallback: ({ headers }: IncomingMessage) =>
      onWebSocket !== undefined && headers.upgrade?.toLowerCase() === 'websocket'
  }
  // An import of node:http would also load Node's HTTP client, which takes a quarter of the first request's time.
  const { createServer } = process.getBuiltinModule('node:http')
  const server = createServer(settings, (request, response) => {
    const { socket } = request
    const begin = (): void =>
      void respond(handler, request, response, { unreadMs: options.unreadMs, pending }).catch(() => response.destroy())
    const waiting = connections.onRequest(socket, response)
    if (isSingle) response.shouldKeepAlive = false
    // Node would call the handler for all pipelined requests at once. A response gets the socket when the previous one
    // has ended.
    if (waiting > PIPELINED_MAX) closeWithoutParsing(socket)
    else if (response.socket === null) response.once('socket', () => queueMicrotask(begin))
    else begin()
  })
  // A client such as netcat half-closes after its request. On other servers, a half-close must end an event stream.
  Object.assign(server, { httpAllowHalfOpen: isSingle })
  if (onWebSocket !== undefined) acceptWebSockets(server, connections, onWebSocket)
  // Node checks the timeouts of requests only after this event.
  server.emit('listening')
  const readRequests = (socket: Socket): void => {
    server.emit('connection', socket)
    socket.resume()
  }
  // Use the broker's TLS acceptor, with the same limits and trust rules.
  const acceptor = tls && createAcceptor(tls, options, readRequests)
  acceptor?.catch((error) => logger.log('ERROR', 'kafka.network.Acceptor', 'TLS cannot be served', error))
  return {
    take(socket) {
      if (!connections.admit(socket)) socket.destroy()
      else if (acceptor === undefined) readRequests(socket)
      else acceptor.then(({ accept }) => accept(socket)).catch(() => socket.destroy())
    },
    drain: () => pending.drain(),
    async close() {
      server.close()
      await acceptor?.then(({ close }) => close()).catch(() => undefined)
    }
  }
}

async function createAcceptor(
  tls: TlsListenerOptions,
  { renewTls, logger }: NodeHttpServerOptions,
  onSecure: (socket: Socket) => void
) {
  const [{ tlsAcceptor }, { RenewedTls }] = await Promise.all([
    import('./tls/tls-server.ts'),
    import('./tls/renewed-tls.ts')
  ])
  const renewed = new RenewedTls(tls, renewTls, logger)
  const acceptor = tlsAcceptor(() => renewed.current, { logger, onSecure })
  return {
    close: acceptor.close,
    async accept(socket: Socket): Promise<void> {
      await renewed.renew()
      acceptor.accept(socket)
    }
  }
}

class PendingResponses {
  readonly #responses = new Set<ServerResponse>()
  #drained: PromiseWithResolvers<void> | undefined
  #isDraining = false

  add(response: ServerResponse): void {
    if (this.#isDraining) response.shouldKeepAlive = false
    if (response.closed) return
    this.#responses.add(response)
    response.on('close', () => this.remove(response))
  }

  remove(response: ServerResponse): void {
    this.#responses.delete(response)
    if (this.#responses.size > 0) return
    this.#drained?.resolve()
    this.#drained = undefined
  }

  async drain(): Promise<void> {
    this.#isDraining = true
    if (this.#responses.size === 0) return
    for (const response of this.#responses) response.shouldKeepAlive = false

    this.#drained ??= Promise.withResolvers()
    const deadline = Promise.withResolvers<void>()
    const timer = setTimeout(deadline.resolve, DRAIN_MS)
    await Promise.race([this.#drained.promise, deadline.promise])
    clearTimeout(timer)
  }
}

class Connections {
  readonly #limits: HttpServerOptions
  readonly #byAddress = new Map<string, Set<Socket>>()
  /** The unanswered requests of each connection that has sent one. */
  readonly #withRequest = new WeakMap<Socket, number>()
  /** The addresses of the connections that are between two requests, longest idle first. With TLS, keys are TLS sockets. */
  readonly #idle = new Map<Socket, string>()
  #count = 0

  constructor(limits: HttpServerOptions) {
    this.#limits = limits
  }

  admit(socket: Socket): boolean {
    const { connectionsMax, connectionsPerAddressMax = connectionsMax, singleRequestMs } = this.#limits
    const address = plainAddress(socket.remoteAddress)
    if (singleRequestMs !== undefined && this.#count >= connectionsMax) this.#evict()
    const sockets = this.#byAddress.get(address) ?? new Set()
    const isAddressFull = sockets.size >= connectionsPerAddressMax
    const isFull = isAddressFull || this.#count >= connectionsMax
    if (isFull && !this.#closeIdle(isAddressFull ? address : undefined)) return false
    this.#byAddress.set(address, sockets.add(socket))
    this.#count++
    const deadline = singleRequestMs === undefined ? undefined : setTimeout(() => socket.destroy(), singleRequestMs)
    socket.once('close', () => {
      clearTimeout(deadline)
      this.#remove(address, socket)
    })
    return true
  }

  /** Returns the number of earlier requests of the connection that have no response yet. */
  onRequest(socket: Socket, response: ServerResponse): number {
    if (!this.#withRequest.has(socket)) socket.once('close', () => this.#idle.delete(socket))
    this.#idle.delete(socket)
    const earlier = this.#withRequest.get(socket) ?? 0
    this.#withRequest.set(socket, earlier + 1)
    response.once('finish', () => {
      const left = (this.#withRequest.get(socket) ?? 1) - 1
      this.#withRequest.set(socket, left)
      if (left === 0 && !socket.destroyed) this.#idle.set(socket, plainAddress(socket.remoteAddress))
    })
    return earlier
  }

  /** A WebSocket is never idle, even if its connection has served requests before. */
  onUpgrade(socket: Socket): void {
    this.#idle.delete(socket)
    this.#withRequest.set(socket, Number.POSITIVE_INFINITY)
  }

  /** Closes the longest idle connection, of the address if one is given. It is counted until its `close` event. */
  #closeIdle(address: string | undefined): boolean {
    for (const [socket, own] of this.#idle) {
      if (address !== undefined && own !== address) continue
      this.#idle.delete(socket)
      socket.destroy()
      return true
    }
    return false
  }

  /**
   * Closes one connection of the address that has the most, preferring a connection that has sent no request, so that
   * no peer can lock out the others.
   */
  #evict(): void {
    const [address, sockets] = this.#byAddress.entries().reduce((a, b) => (b[1].size > a[1].size ? b : a))
    const socket = sockets.values().find((each) => !this.#withRequest.has(each)) ?? [...sockets][0]
    this.#remove(address, socket)
    socket.destroy()
  }

  #remove(address: string, socket: Socket): void {
    const sockets = this.#byAddress.get(address)
    if (sockets?.delete(socket) !== true) return
    this.#count--
    if (sockets.size === 0) this.#byAddress.delete(address)
  }
}

/**
 * Stops Node from parsing the rest of the received chunk, which may hold thousands of requests. The parser stops when
 * `onIncoming` returns the code for an upgrade.
 */
function closeWithoutParsing(socket: Socket & { parser?: { onIncoming: unknown } | null }): void {
  if (socket.parser) socket.parser.onIncoming = () => PARSER_STOPS
  socket.destroy()
}

function acceptWebSockets(
  server: Server,
  connections: Connections,
  onWebSocket: (upgrade: Upgrade) => Promise<void>
): void {
  server.on('upgrade', (request, socket, head) => {
    connections.onUpgrade(request.socket)
    const gone = new AbortController()
    socket.once('close', () => gone.abort())
    onWebSocket({ request, socket, head, signal: gone.signal }).catch(() => socket.end(() => socket.destroy()))
  })
}

async function respond(
  handler: HttpHandler,
  request: IncomingMessage,
  response: ServerResponse,
  { unreadMs, pending }: { unreadMs: number | undefined; pending: PendingResponses }
): Promise<void> {
  pending.add(response)
  const received = new ReceivedRequest(request, response)
  const { method } = received
  const served = await handler(received)
  const { body = '' } = served
  response.statusCode = served.status
  for (const [name, value] of Object.entries(served.headers ?? {})) response.setHeader(name, value)
  if (typeof body === 'string' && served.status === 413 && !request.complete) {
    pending.remove(response)
    response.setHeader('content-length', Buffer.byteLength(body)).flushHeaders()
    response.write(body)
    await discardRest(request)
    response.end()
    return
  }
  if (typeof body === 'string') {
    response.end(method === 'HEAD' ? undefined : body)
    if (response.writableLength > 0) closeUnlessRead(response, unreadMs)
    return
  }

  if (String(response.getHeader('content-type')).startsWith('text/event-stream')) pending.remove(response)
  const { signal } = received
  const bufferedMax = unreadMs === undefined ? response.writableHighWaterMark : UNREAD_BYTES_MAX
  for await (const piece of body) {
    // A destroyed socket fails each write immediately, but emits `close` only in a later event loop iteration.
    if (signal.aborted || request.socket.destroyed || method === 'HEAD') break
    const written = new Promise((resolve) => response.write(piece, resolve))
    if (response.writableLength < bufferedMax) continue
    const stopWatching = closeUnlessRead(response, unreadMs)
    await unlessAborted(written, signal)
    stopWatching()
  }
  response.end()
  if (response.writableLength > 0) closeUnlessRead(response, unreadMs)
}

/**
 * Many clients read the response only after they have sent the whole body. Closing the connection before that would
 * give them a broken pipe instead of the status.
 */
function discardRest(request: IncomingMessage): Promise<void> {
  return new Promise((resolve) => {
    const finish = (): void => {
      clearTimeout(idle)
      request.off('data', count)
      resolve()
    }
    let bytes = 0
    const count = (chunk: Buffer): void => {
      bytes += chunk.length
      if (bytes > DISCARDED.bytesMax) finish()
      else idle.refresh()
    }
    const idle = setTimeout(finish, DISCARDED.idleMs).unref()
    request.on('data', count).once('close', finish).resume()
  })
}

class ReceivedRequest implements ServedRequest {
  /**
   * Creating and aborting a signal is a large part of a small request's cost, so the signal is created lazily. The
   * getter is an own property of each request, so that a spread copy includes the signal.
   */
  static readonly #lazySignal = {
    enumerable: true,
    get(this: ReceivedRequest): AbortSignal {
      this.#signal ??= signalClose(this.#response)
      return this.#signal
    }
  }

  declare readonly signal: AbortSignal
  readonly method: string
  readonly url: string
  readonly headers: ServedRequest['headers']
  readonly address: string
  readonly certificate: Buffer | undefined
  readonly body: AsyncIterable<Buffer>
  readonly #response: ServerResponse
  #signal: AbortSignal | undefined

  constructor(request: IncomingMessage, response: ServerResponse) {
    const socket = request.socket as TLSSocket
    this.method = request.method ?? 'GET'
    this.url = request.url ?? '/'
    this.headers = request.headers
    this.address = plainAddress(socket.remoteAddress)
    this.certificate = socket.authorized ? socket.getPeerX509Certificate()?.raw : undefined
    this.body = readBody(request)
    this.#response = response
    Object.defineProperty(this, 'signal', ReceivedRequest.#lazySignal)
  }
}

function signalClose(response: ServerResponse): AbortSignal {
  if (response.closed) return AbortSignal.abort()
  const gone = new AbortController()
  response.once('close', () => gone.abort())
  return gone.signal
}

/** The socket's timeout restarts whenever the kernel accepts part of a long write. */
function closeUnlessRead(response: ServerResponse, unreadMs: number | undefined): () => void {
  if (unreadMs === undefined) return () => {}
  response.socket?.setTimeout(unreadMs)
  return () => response.socket?.setTimeout(0)
}

/** A handler that stops reading early can still respond: the rest of the body is discarded. */
async function* readBody(request: IncomingMessage): AsyncGenerator<Buffer> {
  try {
    // A small body arrives with its headers, and needs no costly iterator.
    const isWhole = request.readableLength > 0 && request.readableLength === Number(request.headers['content-length'])
    if (isWhole) yield request.read()
    else yield* request.iterator({ destroyOnReturn: false })
  } finally {
    request.resume()
  }
}
