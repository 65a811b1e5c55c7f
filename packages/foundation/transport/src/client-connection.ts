// A client's TCP connection to a broker. Requests are pipelined, and responses arrive in request order.
//
// A response belongs to the oldest request in flight, and its correlation id must match. A mismatched id, an oversized
// frame or undecodable bytes close the connection, and that request fails with PROTOCOL_VIOLATION. If the connection
// closes for any other reason (either side closed it, it was idle, or a request timed out), the requests in flight fail
// with a retriable error.
//
// At most `inFlightMax` requests are in flight, and at most WAITING_MAX are queued. Nothing is sent while the kernel's
// buffer is full or the broker throttles the client (KIP-219). Requests from one event loop turn are sent in one
// vectored write. Each connection has one timer. The buffers of a request body are written without a copy, so the
// connection owns them until the request's promise settles.
import { assert, type BufferPool, errorText, OdradekError, VERSION } from '@odradek/base'
import {
  ApiKey,
  ApiVersionsRequest,
  ApiVersionsResponse,
  decodeResponseHeader,
  ErrorCode,
  encodeRequestFrame,
  type Input,
  type MessageCodec
} from '@odradek/protocol'
import {
  isTlsError,
  type Socket,
  type SocketBuffers,
  type TimerHandle,
  unlessAborted,
  type World
} from '@odradek/world'
import {
  BrokerApiVersions,
  checkingApiVersionsVersion,
  type HandshakeHistory,
  newestApiVersionsVersion
} from './api-versions.ts'
import {
  connectionBusy,
  connectionClosed,
  connectionFailed,
  protocolViolation,
  requestTimeout,
  tlsFailed
} from './client-errors.ts'
import type { ClientSecurity } from './client-security.ts'
import { FrameReader } from './frame-reader.ts'
import { authenticate, type ClientMechanism, type SaslChannel } from './sasl/authenticate.ts'

export interface ClientConnectionOptions {
  readonly world: World
  readonly host: string
  readonly port: number
  readonly clientId?: string | null
  /** Default: plain text. */
  readonly security?: ClientSecurity
  readonly socketBuffers?: SocketBuffers | undefined
  /** socket.connection.setup.timeout.ms. Default 10 s. */
  readonly connectTimeoutMs?: number
  /** request.timeout.ms, for requests without their own. Default 30 s. */
  readonly requestTimeoutMs?: number
  /** connections.max.idle.ms; a negative value means never. Default 9 min. */
  readonly idleMs?: number
  /** max.in.flight.requests.per.connection. Default 100. */
  readonly inFlightMax?: number
  /** The largest response; a larger one closes the connection. Default 256 MiB. */
  readonly responseBytesMax?: number
  /** The pool for buffers of large responses, which `onBorrowed` returns. */
  readonly buffers?: BufferPool
  /** The name and version of this client in ApiVersions (KIP-511). */
  readonly software?: { readonly name: string; readonly version: string }
  /** From Kafka 4.4 on, a broker other than the expected one rejects the connection (KIP-1242). */
  readonly expectedBroker?: { readonly clusterId: string; readonly nodeId: number } | undefined
  /** Shared by the connections of one client. Without it, a handshake always starts with the newest version. */
  readonly handshakes?: HandshakeHistory
  readonly observer?: ConnectionObserver
  /** Called with `responseDueAtMs` whenever that may have become earlier. */
  readonly onResponseDue?: (atMs: number) => void
  readonly signal?: AbortSignal
}

export interface SentRequest {
  readonly correlationId: number
  readonly apiKey: number
  readonly apiVersion: number
  readonly apiName: string
}

/** Events of a connection for metrics. Callbacks must not throw. */
export interface ConnectionObserver {
  onRequest(apiName: string, bytes: number): void
  /** `latencyMs` is the time since the request was passed to the socket. */
  onResponse(request: SentRequest, bytes: number, latencyMs: number, throttleTimeMs: number): void
  /** `waitedMs` is the timeout of the request. */
  onTimeout(request: SentRequest, waitedMs: number): void
  onAuthenticated(latencyMs: number, isAgain: boolean): void
  onAuthenticationFailed(isAgain: boolean): void
}

export interface SendOptions {
  /** Writes the request now instead of at the end of the turn, for a caller that sends one request at a time. */
  readonly isAlone?: boolean
  /** Default: the highest version that both sides support, between `minVersion` and `maxVersion`. */
  readonly version?: number
  readonly minVersion?: number
  readonly maxVersion?: number
  readonly timeoutMs?: number
  /** How long a healthy broker may hold the request, as in a long poll. Only affects `responseDueAtMs`. */
  readonly waitMs?: number
  readonly signal?: AbortSignal
  /** False for Produce with acks=0: resolves to undefined when the socket has accepted the bytes. */
  readonly expectsResponse?: boolean
  /**
   * Receives a function that returns the buffer of the response to the pool. Call it at most once, when no view of the
   * response is in use.
   */
  readonly onBorrowed?: (release: () => void) => void
  /** Replaces the connection's buffer pool. */
  readonly buffers?: BufferPool
}

type Decode = (frame: Buffer, offset: number) => unknown

interface Pending extends SentRequest {
  readonly buffers: readonly Buffer[]
  /** undefined for a request without a response. */
  readonly decode: Decode | undefined
  /** Authentication requests are sent before all others, which wait. */
  readonly isAuthentication: boolean
  sentAtMs: number
  readonly timeoutMs: number
  readonly waitMs: number
  readonly deadlineMs: number
  /** Does nothing after the caller has given up; the response is still read from the stream. */
  settle: { resolve(value: unknown): void; reject(error: unknown): void } | undefined
  detach: (() => void) | undefined
}

const WAITING_MAX = 10_000
/** How long the peer may take to close the connection after this side. */
const LINGER_MS = 1_000
/** However short `idleMs` is, the caller that has opened a connection must get to use it. */
const EXPIRY_MS_MIN = 1_000
/** The requests with which a group member keeps its membership or its share session. */
const SESSION_APIS: ReadonlySet<number | undefined> = new Set([
  ApiKey.JOIN_GROUP,
  ApiKey.HEARTBEAT,
  ApiKey.CONSUMER_GROUP_HEARTBEAT,
  ApiKey.SHARE_GROUP_HEARTBEAT,
  ApiKey.STREAMS_GROUP_HEARTBEAT,
  ApiKey.SHARE_FETCH
])
const DEFAULT_SOFTWARE = { name: 'odradek', version: VERSION }

export class ClientConnection {
  readonly host: string
  readonly port: number
  readonly #world: World
  readonly #socket: Socket
  readonly #reader: FrameReader
  readonly #clientId: string | null
  readonly #requestTimeoutMs: number
  readonly #idleMs: number
  readonly #inFlightMax: number
  readonly #inFlight: Pending[] = []
  readonly #waiting: Pending[] = []
  #outgoing: Pending[] = []
  readonly #closeListeners = new Set<(error: OdradekError) => void>()
  readonly #sasl: ClientMechanism | undefined
  readonly #observer: ConnectionObserver | undefined
  readonly #onResponseDue: ClientConnectionOptions['onResponseDue']
  /** When the oldest request in flight was sent or bytes last arrived, whichever is later. */
  #awaitedSinceMs = 0
  #apiVersions: BrokerApiVersions | undefined
  #isAuthenticating = false
  /** The next request after this time waits for a new authentication (KIP-368). */
  #reauthenticateAtMs = Infinity
  #correlationId = 0
  #isFlushScheduled = false
  #isDraining = false
  #throttledUntilMs = 0
  #lastActiveMs = 0
  #lastActiveWallMs = 0
  #hasSession = false
  #timer: TimerHandle | undefined
  #timerAtMs = Infinity
  #closeError: OdradekError | undefined
  #isClosedByUs = false
  #linger: TimerHandle | undefined

  /**
   * Resolves when the broker has sent its supported versions and accepted the credentials. Rejects with the retriable
   * CONNECTION_FAILED, or with permanent errors: SSL_AUTHENTICATION_FAILED, SASL_AUTHENTICATION_FAILED and similar
   * ones, PROTOCOL_VIOLATION.
   */
  static async connect(options: ClientConnectionOptions): Promise<ClientConnection> {
    const { world, host, port, signal, security = {}, socketBuffers } = options
    signal?.throwIfAborted()
    const tls = await security.tls?.()
    signal?.throwIfAborted()
    const connecting = world.network
      .connect({ host, port, timeoutMs: options.connectTimeoutMs ?? 10_000, tls, socketBuffers, signal })
      .catch((error) => {
        throw connectionFailed(`${host}:${port}`, error, tls !== undefined)
      })
    const socket = await unlessAborted(connecting, signal).catch((error: unknown) => {
      connecting.then(
        (late) => late.destroy(),
        () => {}
      )
      throw error
    })
    const connection = new ClientConnection(options, socket)
    const firstVersion = options.handshakes?.version ?? 0
    try {
      await connection.#handshake(options)
      if (security.sasl !== undefined) await unlessAborted(connection.#authenticate(security.sasl), signal)
    } catch (error) {
      // A frozen peer would never close its side.
      if (signal?.aborted) connection.destroy()
      else connection.close()
      const hasOlderVersion = (options.handshakes?.version ?? 0) < firstVersion
      if (hasOlderVersion && !signal?.aborted) return ClientConnection.connect(options)
      throw error
    }
    return connection
  }

  private constructor(options: ClientConnectionOptions, socket: Socket) {
    this.host = options.host
    this.port = options.port
    this.#world = options.world
    this.#socket = socket
    this.#clientId = options.clientId ?? null
    this.#sasl = options.security?.sasl
    this.#observer = options.observer
    this.#onResponseDue = options.onResponseDue
    this.#requestTimeoutMs = options.requestTimeoutMs ?? 30_000
    this.#idleMs = (options.idleMs ?? 540_000) < 0 ? Infinity : (options.idleMs ?? 540_000)
    this.#inFlightMax = options.inFlightMax ?? 100
    const responseBytesMax = options.responseBytesMax ?? 256 * 1024 * 1024
    this.#reader = new FrameReader(() => responseBytesMax, options.buffers)
    this.#markActive()
    socket.setHandlers({
      onData: (chunk) => this.#onData(chunk),
      target: () => this.#reader.target(),
      onDrain: () => this.#onDrain(),
      onEnd: () => this.#onEnd(),
      onClose: (error) => this.#onSocketClose(error)
    })
    this.#armAt(this.#lastActiveMs + this.#idleMs)
  }

  get address(): string {
    return `${this.host}:${this.port}`
  }

  get remoteAddress(): string {
    return this.#socket.remoteAddress
  }

  get localAddress(): string {
    return this.#socket.localAddress
  }

  get isClosed(): boolean {
    return this.#closeError !== undefined
  }

  /** Closed by `close` or for being idle, not by a failure. */
  get isClosedByUs(): boolean {
    return this.#isClosedByUs
  }

  /**
   * True if the connection has been idle for `idleMs`. After the process was frozen, a caller can run before the timer,
   * and the monotonic clock may have stood still, so the wall clock counts too.
   *
   * Only the timer closes a connection with a session. The broker would release the records of a share session. And a
   * member's overdue commit would be rejected on the new connection, before the member has learned that it must rejoin.
   */
  get isExpired(): boolean {
    if (this.#hasSession || this.inFlight > 0 || this.#outgoing.length > 0 || this.#isDraining) return false
    const wallMs = this.#world.clock.now() - this.#lastActiveWallMs
    return Math.max(this.#now() - this.#lastActiveMs, wallMs) >= Math.max(this.#idleMs, EXPIRY_MS_MIN)
  }

  /** The time until the connection authenticates again; Infinity when it never has to. */
  get authenticatedForMs(): number {
    return this.#reauthenticateAtMs - this.#now()
  }

  /** The number of requests without a response, including those that wait to be sent. */
  get inFlight(): number {
    return this.#inFlight.length + this.#waiting.length
  }

  /** The monotonic time from which the broker owes a response, or must read a full send buffer; otherwise Infinity. */
  get responseDueAtMs(): number {
    if (this.#inFlight.length === 0) return this.#isDraining ? this.#lastActiveMs : Infinity
    return Math.max(this.#awaitedSinceMs, this.#throttledUntilMs) + this.#inFlight[0].waitMs
  }

  get apiVersions(): BrokerApiVersions {
    if (this.#apiVersions === undefined) throw connectionClosed(this.address, 'it never opened')
    return this.#apiVersions
  }

  /** Features that the cluster runs (KIP-584): level by name. */
  get features(): ReadonlyMap<string, number> {
    return new Map(this.apiVersions.finalizedFeatures.map(({ name, maxVersionLevel }) => [name, maxVersionLevel]))
  }

  /** The highest common version of the request. Throws UNSUPPORTED_VERSION when there is none. */
  versionFor(codec: Pick<MessageCodec<unknown>, 'apiKey' | 'name'>, bounds?: { min?: number; max?: number }): number {
    return this.apiVersions.versionFor(codec, bounds)
  }

  send<Q, R>(
    request: MessageCodec<Q>,
    response: MessageCodec<R>,
    body: Input<Q>,
    options: SendOptions & { expectsResponse: false }
  ): Promise<undefined>
  send<Q, R>(request: MessageCodec<Q>, response: MessageCodec<R>, body: Input<Q>, options?: SendOptions): Promise<R>
  send<Q, R>(
    request: MessageCodec<Q>,
    response: MessageCodec<R>,
    body: Input<Q>,
    options: SendOptions = {}
  ): Promise<R | undefined> {
    let version: number
    try {
      version = options.version ?? this.versionFor(request, { min: options.minVersion, max: options.maxVersion })
    } catch (error) {
      return Promise.reject(error)
    }
    if (SESSION_APIS.has(request.apiKey)) this.#hasSession = true
    if (options.buffers !== undefined) this.#reader.pool = options.buffers
    const decodeResponse: Decode = (frame, offset) => {
      options.onBorrowed?.(this.#lend(frame))
      return response.decodeAt(frame, offset, version).value
    }
    const decode = options.expectsResponse === false ? undefined : decodeResponse
    return this.#enqueue(request, body, version, decode, options) as Promise<R | undefined>
  }

  #lend(frame: Buffer): () => void {
    let isLent = true
    return () => {
      assert(isLent, 'a buffer is given back once, because it may already contain another response')
      isLent = false
      this.#reader.recycle(frame)
    }
  }

  /** Called once when the connection closes, in the same turn; immediately when it is already closed. */
  onClose(listener: (error: OdradekError) => void): void {
    if (this.#closeError !== undefined) listener(this.#closeError)
    else this.#closeListeners.add(listener)
  }

  /**
   * Fails the requests in flight with a retriable error. Bytes that the socket already has are still sent. Can be
   * called twice.
   */
  close(): void {
    if (this.#closeError !== undefined) return
    this.#flush()
    this.#isClosedByUs = true
    this.#end(connectionClosed(this.address, 'closed by this client'))
    this.#socket.end()
    this.#linger = this.#world.timers.schedule(LINGER_MS, () => this.#socket.destroy())
  }

  /** Like `close`, without waiting for the peer. */
  destroy(): void {
    this.close()
    this.#socket.destroy()
  }

  /** Ends the connection as a failure, and sends nothing more. Its requests fail with a retriable error. */
  abort(reason: string): void {
    this.#fail(connectionClosed(this.address, reason))
  }

  async #handshake(options: ClientConnectionOptions): Promise<void> {
    const { software = DEFAULT_SOFTWARE, expectedBroker, handshakes } = options
    const body = { clientSoftwareName: software.name, clientSoftwareVersion: software.version, ...expectedBroker }
    let version =
      expectedBroker === undefined ? (handshakes?.version ?? newestApiVersionsVersion) : checkingApiVersionsVersion
    for (;;) {
      const decode: Decode = (frame, offset) => decodeApiVersions(frame, offset, version)
      const response = (await this.#enqueue(ApiVersionsRequest, body, version, decode, {
        signal: options.signal
      }).catch((error) => {
        if (error?.code === 'CONNECTION_CLOSED') handshakes?.onClosed()
        throw error
      })) as ApiVersionsResponse
      handshakes?.onResponse(version, response)
      if (response.errorCode === ErrorCode.NONE) {
        if (response.apiKeys.length === 0) throw protocolViolation(this.address, 'it supports no request')
        this.#apiVersions = new BrokerApiVersions(this.address, response)
        return
      }

      if (response.errorCode === ErrorCode.REBOOTSTRAP_REQUIRED && expectedBroker !== undefined)
        throw connectionClosed(
          this.address,
          `it is not broker ${expectedBroker.nodeId} of cluster ${expectedBroker.clusterId}`
        )
      if (response.errorCode !== ErrorCode.UNSUPPORTED_VERSION || version === 0)
        throw protocolViolation(this.address, `it responded to ApiVersions with error ${response.errorCode}`)

      // The response lists the supported versions. Brokers before 2.4 do not list them, and version 0 always works
      // there.
      const theirs = response.apiKeys.find(({ apiKey }) => apiKey === ApiVersionsRequest.apiKey)?.maxVersion ?? 0
      version = Math.max(0, Math.min(theirs, version - 1))
    }
  }

  /**
   * Other requests are queued during authentication. The requests in flight complete first, because a broker handles
   * one request at a time.
   */
  async #authenticate(mechanism: ClientMechanism): Promise<void> {
    const isAgain = this.#reauthenticateAtMs !== Infinity
    const beganMs = this.#now()
    this.#isAuthenticating = true

    const channel: SaslChannel = {
      address: this.address,
      host: this.host,
      port: this.port,
      request: (request, response, body) =>
        this.send(request, response, body, { minVersion: request.apiKey === ApiKey.SASL_HANDSHAKE ? 1 : 0 })
    }

    let lifetimeMs: number
    try {
      lifetimeMs = await authenticate(channel, mechanism)
    } catch (error) {
      this.#observer?.onAuthenticationFailed(isAgain)
      throw error
    }
    this.#observer?.onAuthenticated(this.#now() - beganMs, isAgain)

    // As in the Java client, a connection reauthenticates after a random 85 to 95 % of the session's lifetime.
    const share = 0.85 + this.#world.random.below(1001) / 10_000
    this.#reauthenticateAtMs = lifetimeMs > 0 ? this.#now() + lifetimeMs * share : Infinity
    this.#isAuthenticating = false
    this.#pump()
  }

  #enqueue<Q>(
    request: MessageCodec<Q>,
    body: Input<Q>,
    version: number,
    decode: Decode | undefined,
    options: SendOptions
  ): Promise<unknown> {
    const { signal } = options
    if (this.#closeError !== undefined) return Promise.reject(this.#closeError)
    if (signal?.aborted) return Promise.reject(signal.reason)
    if (this.#waiting.length >= WAITING_MAX) return Promise.reject(connectionBusy(this.address, WAITING_MAX))

    const correlationId = this.#correlationId
    this.#correlationId = (correlationId + 1) & 0x7fffffff
    const timeoutMs = options.timeoutMs ?? this.#requestTimeoutMs
    const deadlineMs = this.#now() + timeoutMs

    return new Promise((resolve, reject) => {
      const buffers = encodeRequestFrame(
        request,
        { apiVersion: version, correlationId, clientId: this.#clientId },
        body
      )
      const pending: Pending = {
        correlationId,
        apiKey: request.apiKey ?? -1,
        apiVersion: version,
        apiName: request.name,
        buffers,
        decode,
        sentAtMs: 0,
        isAuthentication: request.apiKey === ApiKey.SASL_HANDSHAKE || request.apiKey === ApiKey.SASL_AUTHENTICATE,
        timeoutMs,
        waitMs: options.waitMs ?? 0,
        deadlineMs,
        settle: { resolve, reject },
        detach: undefined
      }

      if (signal !== undefined) {
        const onAbort = (): void => this.#abandon(pending, signal.reason)
        signal.addEventListener('abort', onAbort, { once: true })
        pending.detach = () => signal.removeEventListener('abort', onAbort)
      }

      if (pending.isAuthentication) this.#waiting.unshift(pending)
      else this.#waiting.push(pending)
      this.#armAt(deadlineMs)
      this.#pump(options.isAlone)
    })
  }

  /** Sends waiting requests with the next write, as far as all limits allow. */
  #pump(flushesNow = false): void {
    if (this.#isDraining || this.#closeError !== undefined) return
    if (this.#throttledUntilMs > 0 && this.#throttledUntilMs > this.#now()) return
    if (this.#reauthenticateAtMs !== Infinity) this.#reauthenticateWhenDue()
    while (this.#waiting.length > 0 && this.#inFlight.length < this.#inFlightMax) {
      if (this.#isAuthenticating && !this.#waiting[0].isAuthentication) break
      const pending = this.#waiting.shift() as Pending
      if (this.#inFlight.length === 0) this.#awaitedSinceMs = this.#now()
      if (pending.decode !== undefined) this.#inFlight.push(pending)
      this.#outgoing.push(pending)
    }
    if (flushesNow) this.#flush()
    if (this.#outgoing.length === 0 || this.#isFlushScheduled) return
    this.#isFlushScheduled = true
    this.#world.timers.defer(() => {
      this.#isFlushScheduled = false
      this.#flush()
      // Requests that expect no response have freed their slots, and no response will trigger the next send.
      this.#pump()
    })
  }

  #reauthenticateWhenDue(): void {
    if (
      this.#sasl === undefined ||
      this.#isAuthenticating ||
      this.#waiting.length === 0 ||
      this.#now() < this.#reauthenticateAtMs
    )
      return
    this.#authenticate(this.#sasl).catch((error) => this.#fail(error))
  }

  #flush(): void {
    if (this.#closeError !== undefined || this.#outgoing.length === 0) return
    const sent = this.#outgoing
    this.#outgoing = []
    const buffers: Buffer[] = []
    this.#markActive()
    for (const pending of sent) {
      pending.sentAtMs = this.#lastActiveMs
      let bytes = 0
      for (const buffer of pending.buffers) {
        bytes += buffer.length
        buffers.push(buffer)
      }
      this.#observer?.onRequest(pending.apiName, bytes)
    }
    if (!this.#socket.write(buffers)) this.#isDraining = true
    this.#onResponseDue?.(this.responseDueAtMs)
    for (const pending of sent) {
      if (pending.decode === undefined) this.#resolve(pending, undefined)
    }
  }

  #onData(chunk: Buffer): void {
    if (this.#closeError !== undefined) return
    this.#markActive()
    this.#awaitedSinceMs = this.#lastActiveMs
    this.#reader.push(chunk)
    try {
      for (;;) {
        const frame = this.#reader.next()
        if (frame === undefined) break
        this.#onFrame(frame)
        if (this.isClosed) return
      }
    } catch (error) {
      // A TLS record starts with its type (21 for an alert) and the major version 3.
      if (this.#apiVersions === undefined && chunk[0] === 21 && chunk[1] === 3)
        this.#failProtocol('this listener expects TLS; set security.protocol to SSL or SASL_SSL', error)
      else this.#failProtocol(errorText(error), error)
    }
    this.#onResponseDue?.(this.responseDueAtMs)
    this.#pump()
  }

  #onFrame(frame: Buffer): void {
    const pending = this.#inFlight[0]
    if (pending === undefined) {
      this.#failProtocol('it sent a response without a request')
      return
    }

    const { value: header, error } = attempt(() => decodeResponseHeader(frame, pending))
    if (header === undefined || header.correlationId !== pending.correlationId) {
      this.#failProtocol(
        header === undefined
          ? 'a response has no header'
          : `a response to request ${header.correlationId} arrived for request ${pending.correlationId}`,
        error
      )
      return
    }

    const body = attempt(() => pending.decode?.(frame, header.bodyOffset))
    if (body.error !== undefined) {
      this.#failProtocol(
        `its response to ${pending.apiName} version ${pending.apiVersion} cannot be decoded`,
        body.error
      )
      return
    }

    this.#inFlight.shift()
    if (this.#inFlight.length === 0) this.#armAt(this.#lastActiveMs + this.#idleMs)
    const { throttleTimeMs = 0 } = body.value as { throttleTimeMs?: number }
    this.#observer?.onResponse(pending, frame.length, this.#lastActiveMs - pending.sentAtMs, throttleTimeMs)
    this.#throttle(throttleTimeMs)
    this.#resolve(pending, body.value)
  }

  #throttle(throttleTimeMs: number): void {
    if (throttleTimeMs <= 0) return
    this.#throttledUntilMs = this.#now() + throttleTimeMs
    this.#armAt(this.#throttledUntilMs)
  }

  #onDrain(): void {
    this.#isDraining = false
    this.#pump()
  }

  #onEnd(): void {
    // A killed broker may stop in the middle of a response.
    this.#fail(
      connectionClosed(this.address, `the broker closed it${this.#reader.isMidFrame ? ' during a response' : ''}`)
    )
  }

  #onSocketClose(error: Error | undefined): void {
    this.#linger?.cancel()
    // Under TLS 1.3 a server refuses a client's certificate after the client's part of the handshake.
    if (isTlsError(error) && this.#apiVersions === undefined) {
      for (const pending of this.#inFlight) this.#reject(pending, tlsFailed(this.address, error))
    }
    this.#end(connectionClosed(this.address, error?.message ?? 'the broker closed it', error))
  }

  /** Fails the oldest request in flight with a non-retriable error, because its response was invalid. */
  #failProtocol(what: string, cause?: unknown): void {
    const error = protocolViolation(this.address, what, cause)
    const [first] = this.#inFlight
    if (first !== undefined) this.#reject(first, error)
    this.#fail(error)
  }

  #fail(error: OdradekError): void {
    if (this.#closeError !== undefined) return
    this.#end(error)
    this.#socket.destroy()
  }

  #end(error: OdradekError): void {
    if (this.#closeError !== undefined) return
    const forOthers = error.retriable ? error : connectionClosed(this.address, error.message, error)
    this.#closeError = forOthers
    this.#timer?.cancel()
    this.#reader.clear()
    const pendings = [...this.#inFlight, ...this.#outgoing, ...this.#waiting]
    this.#inFlight.length = 0
    this.#outgoing = []
    this.#waiting.length = 0
    for (const pending of pendings) this.#reject(pending, forOthers)
    for (const listener of this.#closeListeners) listener(error)
    this.#closeListeners.clear()
  }

  #abandon(pending: Pending, reason: unknown): void {
    const at = this.#waiting.indexOf(pending)
    if (at >= 0) this.#waiting.splice(at, 1)
    this.#reject(pending, reason)
  }

  #resolve(pending: Pending, value: unknown): void {
    pending.detach?.()
    const { settle } = pending
    pending.settle = undefined
    settle?.resolve(value)
  }

  #reject(pending: Pending, error: unknown): void {
    pending.detach?.()
    const { settle } = pending
    pending.settle = undefined
    settle?.reject(error)
  }

  #armAt(atMs: number): void {
    if (atMs >= this.#timerAtMs || this.#closeError !== undefined) return
    this.#timer?.cancel()
    this.#timerAtMs = atMs
    this.#timer = this.#world.timers.schedule(Math.max(0, atMs - this.#now()), () => this.#onTimer())
  }

  #onTimer(): void {
    this.#timerAtMs = Infinity
    const now = this.#now()
    const late = this.#inFlight.filter(({ deadlineMs }) => deadlineMs <= now)
    if (late.length > 0) {
      // Responses arrive in order: when one is missing, all later ones are missing too.
      for (const pending of late) this.#timeOut(pending)
      this.#fail(connectionClosed(this.address, `no response to ${late[0].apiName} within ${late[0].timeoutMs} ms`))
      return
    }
    for (const pending of this.#waiting.filter(({ deadlineMs }) => deadlineMs <= now)) {
      this.#waiting.splice(this.#waiting.indexOf(pending), 1)
      this.#timeOut(pending)
    }
    if (this.inFlight === 0 && now - this.#lastActiveMs >= this.#idleMs) {
      this.close()
      return
    }
    this.#pump()
    this.#armAt(this.#nextDeadlineMs(now))
  }

  #timeOut(pending: Pending): void {
    this.#observer?.onTimeout(pending, pending.timeoutMs)
    this.#reject(pending, requestTimeout(this.address, pending.apiName, pending.timeoutMs))
  }

  #nextDeadlineMs(now: number): number {
    let next = this.inFlight === 0 ? this.#lastActiveMs + this.#idleMs : Infinity
    for (const { deadlineMs } of this.#inFlight) next = Math.min(next, deadlineMs)
    for (const { deadlineMs } of this.#waiting) next = Math.min(next, deadlineMs)
    if (this.#throttledUntilMs > now) next = Math.min(next, this.#throttledUntilMs)
    return next === Infinity ? now + this.#idleMs : next
  }

  #markActive(): void {
    this.#lastActiveMs = this.#now()
    this.#lastActiveWallMs = this.#world.clock.now()
  }

  #now(): number {
    return this.#world.clock.monotonicMs()
  }
}

/** A response with error 35 always has version 0, whichever version was requested (KIP-35). */
function decodeApiVersions(frame: Buffer, offset: number, version: number): ApiVersionsResponse {
  const isRefused = frame.length >= offset + 2 && frame.readInt16BE(offset) === ErrorCode.UNSUPPORTED_VERSION
  return ApiVersionsResponse.decodeAt(frame, offset, isRefused ? 0 : version).value
}

/** Invalid bytes are a normal result here; a bug still throws. */
function attempt<T>(decode: () => T): { value?: T; error?: OdradekError } {
  try {
    return { value: decode() }
  } catch (error) {
    if (error instanceof OdradekError) return { error }
    throw error
  }
}
