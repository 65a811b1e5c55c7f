// One request while it is handled. `RequestFacts` says who sent what, and never changes; the methods of
// `RequestContext` are what a handler can do to the connection besides returning a response. Both are one object,
// because this is the hot path.
import type { ProducerConnection } from '@odradek/coordinator'
import { ApiKey } from '@odradek/protocol'
import { anonymous, type Identity } from '@odradek/security'
import type { ReleaseFrame, ServerConnection } from '@odradek/transport'
import type { Pause, Socket } from '@odradek/world'
import type { Slicing } from './large-requests.ts'
import type { Parking } from './parking.ts'
import type { SaslSession } from './sasl-session.ts'

export interface RequestFacts {
  readonly apiKey: number
  readonly apiVersion: number
  readonly correlationId: number
  readonly clientId: string
  readonly listenerName: string
  readonly connectionId: string
  /** The key in a WeakMap for state that ends with the connection. */
  readonly connectionKey: object
  readonly identity: Identity
  readonly clientAddress: string
  readonly clientPort: number
  /** The software name and version that the client sent in ApiVersions. */
  readonly software: ServerConnection['software']
  /** The local address and port that the client connected to. */
  readonly localAddress: string
  readonly localPort: number
  /** The connection can send regions of files. */
  readonly sendsFiles: boolean
  /** The size of the request with its header. */
  readonly frameBytes: number
  /** Wall clock, ms, when the request was read. */
  readonly now: number
  /** True while any client of the node has a quota. */
  readonly hasQuotas: boolean
  /** True for requests before or during authentication. */
  readonly isLoggingIn: boolean
  /** True when the handler is called again after it has parked the request. */
  readonly isResumed: boolean
}

interface RequestHeader {
  readonly apiKey: number
  readonly apiVersion: number
  readonly correlationId: number
  readonly clientId: string | null
}

interface Connection
  extends ProducerConnection,
    Pick<ServerConnection, 'listenerName' | 'identity' | 'software' | 'muteFor' | 'requests' | 'isClosed'> {
  readonly socket: Pick<Socket, 'remoteAddress' | 'remotePort' | 'localAddress' | 'localPort' | 'sendsFiles'>
}

interface Arrival extends Pick<RequestFacts, 'frameBytes' | 'now' | 'hasQuotas' | 'isResumed'> {
  readonly release: ReleaseFrame
  readonly parking?: Parking | undefined
  readonly session?: SaslSession | undefined
  /** The client of a forwarded request; the connection belongs to its broker. */
  readonly sender?: Identity
}

export function isSaslRequest(apiKey: number): boolean {
  return apiKey === ApiKey.SASL_HANDSHAKE || apiKey === ApiKey.SASL_AUTHENTICATE
}

export class RequestContext implements RequestFacts {
  readonly apiKey: number
  readonly apiVersion: number
  readonly correlationId: number
  readonly clientId: string
  readonly listenerName: string
  readonly connectionId: string
  readonly identity: Identity
  readonly clientAddress: string
  readonly frameBytes: number
  readonly now: number
  readonly hasQuotas: boolean
  readonly isLoggingIn: boolean
  readonly isResumed: boolean
  /** A broker has sent the request in an envelope. */
  readonly isForwarded: boolean
  /** Exists on listeners with SASL, for its two requests. */
  readonly session: SaslSession | undefined
  /** Exists for a handler with `mayPark`. */
  readonly parking: Parking | undefined
  /**
   * A handler calls this once nothing refers to the request's bytes (`records` and other buffers are views of them).
   * The buffer may then be reused, and the next request starts if both requests have `mayOverlap`. A handler may await
   * before this call. A later call with `stored` removes the request from the request memory budget.
   */
  readonly releaseRequest: ReleaseFrame
  readonly #connection: Connection
  #onSent: (() => void) | undefined
  #onAbandoned: (() => void) | undefined
  #isAbandoned = false
  #isLast = false
  #laterWorkMs: number | undefined
  #pausedMs = 0
  #refusals = 0
  #slicing: Slicing | undefined

  constructor(header: RequestHeader, connection: Connection, arrival: Arrival) {
    const { remoteAddress } = connection.socket
    this.apiKey = header.apiKey
    this.apiVersion = header.apiVersion
    this.correlationId = header.correlationId
    this.clientId = header.clientId ?? ''
    this.listenerName = connection.listenerName
    this.connectionId = connection.id
    this.identity = arrival.sender ?? connection.identity ?? anonymous(remoteAddress)
    this.clientAddress = arrival.sender?.host ?? remoteAddress
    this.frameBytes = arrival.frameBytes
    this.now = arrival.now
    this.hasQuotas = arrival.hasQuotas
    this.isLoggingIn = connection.identity === undefined || arrival.session !== undefined
    this.isResumed = arrival.isResumed
    this.isForwarded = arrival.sender !== undefined
    this.session = arrival.session
    this.parking = arrival.parking
    this.releaseRequest = arrival.release
    this.#connection = connection
  }

  get connectionKey(): object {
    return this.#connection
  }

  /** What the transaction coordinator needs to recognize a late request. */
  get producerConnection(): ProducerConnection {
    return this.#connection
  }

  get clientPort(): number {
    return this.#connection.socket.remotePort
  }

  get software(): ServerConnection['software'] {
    return this.#connection.software
  }

  get localAddress(): string {
    return this.#connection.socket.localAddress
  }

  get localPort(): number {
    return this.#connection.socket.localPort
  }

  get sendsFiles(): boolean {
    return this.#connection.socket.sendsFiles === true
  }

  /** The number of requests that the connection has started so far. */
  get connectionRequests(): number {
    return this.#connection.requests
  }

  /** Unlike `isAbandoned`, this also holds for a request that may overlap with others. */
  get isDisconnected(): boolean {
    return this.#connection.isClosed
  }

  /** The context of the request inside of this envelope. */
  forwarded(header: RequestHeader, sender: Identity): RequestContext {
    const { frameBytes, now, hasQuotas, releaseRequest: release } = this
    return new RequestContext(header, this.#connection, {
      frameBytes,
      now,
      hasQuotas,
      isResumed: false,
      release,
      sender
    })
  }

  // ---- the response

  /** For a response that contains borrowed buffers. */
  whenSent(callback: () => void): void {
    this.#onSent = callback
  }

  closeAfterResponse(): void {
    this.#isLast = true
  }

  /** The encoded response, with what the connection must do after it. */
  toFrameResult<Buffers>(
    buffers: Buffers
  ): Buffers | { buffers: Buffers; onSent: (() => void) | undefined; isLast: boolean } {
    return this.#onSent === undefined && !this.#isLast
      ? buffers
      : { buffers, onSent: this.#onSent, isLast: this.#isLast }
  }

  // ---- waiting

  /**
   * For a handler that waits on a promise: `callback` runs if the connection closes first. Pass undefined when the wait
   * ends.
   */
  whenAbandoned(callback: (() => void) | undefined): void {
    this.#onAbandoned = callback
  }

  get isWaiting(): boolean {
    return this.#onAbandoned !== undefined
  }

  /** True when the connection has closed. */
  get isAbandoned(): boolean {
    return this.#isAbandoned
  }

  abandon(): void {
    this.#isAbandoned = true
    this.#onAbandoned?.()
  }

  sliceWith(slicing: Slicing): void {
    this.#slicing = slicing
  }

  /** Exists for a large request, which may take several turns of the event loop. */
  get betweenSlices(): Pause | undefined {
    return this.#slicing?.pause
  }

  /** A read waits for the controller with this, so that the large reads of other clients do not wait too. */
  withoutPermit(wait: Promise<unknown>): Promise<unknown> {
    return this.#slicing?.withoutPermit(wait) ?? wait
  }

  // ---- quotas and metrics

  /**
   * A handler must call this before it returns a promise if it continues to do work afterwards, including on other
   * threads.
   */
  expectLaterWork(): void {
    this.#laterWorkMs ??= 0
  }

  /** Adds to the time of the request in its quota and in the metrics. */
  addLaterWork(ms: number): void {
    this.#laterWorkMs = (this.#laterWorkMs ?? 0) + ms
  }

  /** Undefined for a handler that only waits after its return. */
  get laterWorkMs(): number | undefined {
    return this.#laterWorkMs
  }

  /** Does not read from the connection for this time. */
  mute(ms: number): void {
    this.#connection.muteFor(ms)
  }

  /** Like `mute`, but at the start of the request. The response reports the throttle time. */
  pause(ms: number): void {
    this.#pausedMs = ms
    this.mute(ms)
  }

  get pausedMs(): number {
    return this.#pausedMs
  }

  countRefusal(): void {
    this.#refusals++
  }

  /** The number of resources of the request that the authorizer has refused. */
  get refusals(): number {
    return this.#refusals
  }
}
