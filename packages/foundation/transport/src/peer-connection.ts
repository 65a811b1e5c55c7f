// A node's connection to another node in the cluster. The first request opens the connection, and it is reopened after
// each failure, with exponential backoff. Requests are pipelined, and responses arrive in order. A request fails with
// the error of its connection attempt, and is never resent, because only its caller knows whether a retry is safe.
//
// Each instance has one owner, such as a fetcher, a quorum member or the broker lifecycle. Components that must not
// block each other use separate instances.
import { type BufferPool, OdradekError } from '@odradek/base'
import type { Input, MessageCodec } from '@odradek/protocol'
import { type Backoff, backoffMs, sleep, unlessAborted, type World } from '@odradek/world'
import { ClientConnection, type ConnectionObserver, type SendOptions } from './client-connection.ts'
import type { ClientSecurity } from './client-security.ts'

export interface PeerConnectionOptions {
  readonly world: World
  readonly host: string
  readonly port: number
  /** Identifies this client in the peer's log and quotas. */
  readonly clientId: string
  /** Default: plain text. */
  readonly security?: ClientSecurity
  /** The timeout of requests without their own. Default 30 s. */
  readonly requestTimeoutMs?: number
  /** Default 10 s. */
  readonly connectTimeoutMs?: number
  /** Between attempts to connect. Default 50 ms, doubled up to 1 s. */
  readonly backoff?: Backoff
  readonly observer?: ConnectionObserver
  /** The pool for buffers of large responses. */
  readonly buffers?: BufferPool
}

const DEFAULT_BACKOFF: Backoff = { initialMs: 50, maxMs: 1_000 }

export class PeerConnection {
  readonly #options: PeerConnectionOptions
  readonly #closing = new AbortController()
  #connection: ClientConnection | undefined
  #opening: Promise<ClientConnection> | undefined
  /** Attempts to connect that failed in a row. */
  #failures = 0
  #retryAtMs = 0

  constructor(options: PeerConnectionOptions) {
    this.#options = options
  }

  get address(): string {
    return `${this.#options.host}:${this.#options.port}`
  }

  get isConnected(): boolean {
    return this.#connection !== undefined
  }

  /** The local address of the connection to the peer. Connects if necessary, and rejects like `request`. */
  async localAddress(): Promise<string> {
    return (this.#connection ?? (await this.#connected(undefined))).localAddress
  }

  /** Rejects with a retriable OdradekError if the peer is unreachable or the request times out. */
  request<Q, R>(
    request: MessageCodec<Q>,
    response: MessageCodec<R>,
    body: Input<Q>,
    options: SendOptions = {}
  ): Promise<R> {
    if (this.#connection !== undefined) return this.#connection.send(request, response, body, options)
    return this.#connected(options.signal).then((connection) => connection.send(request, response, body, options))
  }

  /** Fails all current and later requests. Idempotent. */
  close(): void {
    this.#closing.abort(
      new OdradekError('CONNECTION_CLOSED', `The connection to ${this.address} is closed by this node`)
    )
    this.#connection?.close()
    this.#connection = undefined
  }

  #connected(signal: AbortSignal | undefined): Promise<ClientConnection> {
    if (this.#closing.signal.aborted) return Promise.reject(this.#closing.signal.reason)
    this.#opening ??= this.#open().finally(() => {
      this.#opening = undefined
    })
    return unlessAborted(this.#opening, signal)
  }

  async #open(): Promise<ClientConnection> {
    const { world, host, port, clientId, security, requestTimeoutMs, connectTimeoutMs } = this.#options
    const backoff = this.#options.backoff ?? DEFAULT_BACKOFF
    const { signal } = this.#closing

    const waitMs = this.#retryAtMs - world.clock.monotonicMs()
    if (waitMs > 0) await sleep(world, waitMs, signal)

    try {
      const connection = await ClientConnection.connect({
        world,
        host,
        port,
        clientId,
        security,
        requestTimeoutMs,
        connectTimeoutMs,
        signal,
        observer: this.#options.observer,
        buffers: this.#options.buffers,
        idleMs: -1
      })

      this.#failures = 0
      this.#connection = connection
      connection.onClose(() => {
        if (this.#connection !== connection) return
        this.#connection = undefined
        this.#retryAtMs = world.clock.monotonicMs() + backoffMs(backoff, 0, world)
      })
      return connection
    } catch (error) {
      this.#retryAtMs = world.clock.monotonicMs() + backoffMs(backoff, this.#failures++, world)
      throw error
    }
  }
}
