// Sends a member's heartbeats while synchronous code blocks the event loop. The member passes its next heartbeat to the
// world's heartbeat thread, which sends it on a separate connection until max.poll.interval.ms after the last poll. A
// frozen process sends no heartbeats. Without SASL, the thread connects on demand. A SASL login may call application
// code, so the event loop authenticates the thread's connection in advance. If the thread fails, the member still sends
// heartbeats from the event loop.
import { decodeResponseHeader, encodeRequestFrame, type Input, type MessageCodec } from '@odradek/protocol'
import { ClientConnection } from '@odradek/transport'
import type { ConnectOptions, LoginSocket, StandIn } from '@odradek/world'
import type { Endpoint } from '../network/bootstrap.ts'
import type { Cluster } from '../network/cluster.ts'
import { endsWithin } from '../network/retry.ts'

export interface BackgroundHeartbeatOptions<R> {
  readonly cluster: Cluster
  readonly groupId: string
  readonly maxPollIntervalMs: number
  readonly response: MessageCodec<R>
  /** Called with undefined if the response was lost, in which case the coordinator may have applied the heartbeat. */
  readonly onResponse: (response: R | undefined) => void
}

interface Coordinator extends Endpoint {
  /** The IP address at which the event loop reached the coordinator. The host's other addresses may be unreachable. */
  readonly remoteAddress: string
  readonly version: number
}

/** The connection is renewed, because brokers close it after ten idle minutes, and certificate files can change. */
const RENEWAL_MS = 240_000
const RETRY_MS = 30_000
/** The maximum time for which the first records are held back until the thread's first login. */
const FIRST_LOGIN_MS = 3000

export class BackgroundHeartbeat<R> {
  readonly #options: BackgroundHeartbeatOptions<R>
  #thread: StandIn | undefined
  #closing = new AbortController()
  #coordinator: Coordinator | undefined
  /** The address for which the thread is prepared. */
  #address = ''
  #renewAtMs = 0
  #retryAtMs = 0
  #hasWarned = false
  #isPreparing = false
  #firstPreparation: Promise<unknown> | undefined

  constructor(options: BackgroundHeartbeatOptions<R>) {
    this.#options = options
  }

  /** True while the thread has a heartbeat in flight. */
  get isSending(): boolean {
    return this.#thread?.isSending === true
  }

  /** Undefined unless the first records have to wait for the thread's connection. */
  get ready(): Promise<unknown> | undefined {
    return this.#firstPreparation
  }

  /** Sets the thread's next heartbeat. If the body has `memberEpoch`, the thread updates it from its responses. */
  update<Q>(request: MessageCodec<Q>, body: Input<Q> & object, intervalMs: number): void {
    const { cluster, groupId } = this.#options
    const thread = this.#thread ?? this.#open()
    if (thread === undefined) return
    const connection = cluster.peekCoordinator('group', groupId)
    if (connection !== undefined) {
      const { host, port, remoteAddress } = connection
      this.#coordinator = { host, port, remoteAddress: remoteAddress || host, version: connection.versionFor(request) }
    }
    if (this.#coordinator === undefined) return
    const { clientId = null } = cluster.connectionOptions()
    const header = { apiVersion: this.#coordinator.version, correlationId: 0, clientId }
    const encode = (input: Input<Q>): Buffer => Buffer.concat(encodeRequestFrame(request, header, input))
    const frame = encode(body)
    // Find the epoch's position in the frame: it is the first byte that changes when the epoch is encoded as -1.
    const other = 'memberEpoch' in body ? encode({ ...body, memberEpoch: -1 }) : undefined
    const epochAt = other && frame.findIndex((byte, at) => byte !== other[at])
    this.#prepareWhenDue(thread, this.#coordinator)
    thread.setHeartbeat({ frame, epochAt, intervalMs, timeoutMs: cluster.requestTimeoutMs })
  }

  /** Stops the background heartbeats while the member is not in the group. */
  withdraw(): void {
    this.#thread?.setHeartbeat(undefined)
  }

  onPoll(): void {
    this.#thread?.allowFor(this.#options.maxPollIntervalMs)
  }

  /** Delivers the thread's pending responses now, instead of in a later event loop iteration. */
  receive(): void {
    this.#thread?.receive()
  }

  readonly close = (): void => {
    this.#options.cluster.closing.removeEventListener('abort', this.close)
    this.#closing.abort()
    this.#thread?.close()
    this.#thread = undefined
    this.#address = ''
    this.#isPreparing = false
  }

  #open(): StandIn | undefined {
    const { cluster, onResponse } = this.#options
    const { heartbeatThread } = cluster.world
    if (heartbeatThread === undefined || cluster.isClosed || this.#now() < this.#retryAtMs) return undefined
    try {
      this.#thread = heartbeatThread.open({
        onResponse: (frame) => onResponse(frame && this.#decode(frame)),
        onDisconnected: () => {
          if (cluster.connectionOptions().security?.sasl !== undefined) this.#renewAtMs = 0
        },
        onFailure: () => {
          this.close()
          this.#onFailure(new Error('the thread has ended'), RETRY_MS)
        }
      })
    } catch (error) {
      this.#onFailure(error, Number.POSITIVE_INFINITY)
      return undefined
    }
    this.#closing = new AbortController()
    cluster.closing.addEventListener('abort', this.close)
    this.onPoll()
    return this.#thread
  }

  #decode(frame: Buffer): R | undefined {
    const { response } = this.#options
    const apiVersion = this.#coordinator?.version ?? 0
    try {
      const { bodyOffset } = decodeResponseHeader(frame, { apiKey: response.apiKey ?? -1, apiVersion })
      return response.decodeAt(frame, bodyOffset, apiVersion).value
    } catch {
      return undefined
    }
  }

  #prepareWhenDue(thread: StandIn, coordinator: Coordinator): void {
    const { cluster } = this.#options
    const address = `${coordinator.host}/${coordinator.remoteAddress}:${coordinator.port}`
    const now = this.#now()
    if (this.#isPreparing || (address === this.#address && now < Math.max(this.#renewAtMs, this.#retryAtMs))) return
    const isFirst = this.#address === ''
    const { signal } = this.#closing
    this.#address = address
    this.#isPreparing = true
    const preparing = this.#prepare(thread, coordinator, signal)
      .catch((error) => signal.aborted || this.#onConnectFailure(error, coordinator))
      .then(() => {
        if (!signal.aborted) this.#isPreparing = false
      })
    const { tls, sasl } = cluster.connectionOptions().security ?? {}
    if (!isFirst || (tls === undefined && sasl === undefined)) return
    const aborted = new Promise((resolve) => signal.addEventListener('abort', resolve))
    this.#firstPreparation = endsWithin(cluster.world, Promise.race([preparing, aborted]), FIRST_LOGIN_MS).then(() => {
      this.#firstPreparation = undefined
    })
  }

  async #prepare(thread: StandIn, { host, port, remoteAddress }: Coordinator, signal: AbortSignal): Promise<void> {
    const { cluster } = this.#options
    const options = cluster.connectionOptions()
    const { tls, sasl } = options.security ?? {}
    const route = (given: ConnectOptions): ConnectOptions => ({
      ...given,
      host: remoteAddress,
      tls: given.tls && { ...given.tls, servername: given.tls.servername ?? host }
    })

    if (sasl === undefined) {
      await thread.setRoute(route({ host, port, tls: tls && (await tls()) }))
      this.#renewAtMs = this.#now() + RENEWAL_MS
      return
    }

    // The login runs here over a socket of the thread, which keeps that socket afterwards.
    let socket: LoginSocket | undefined
    const connect = async (given: ConnectOptions): Promise<LoginSocket> => {
      socket = await thread.connect(route(given))
      return socket
    }
    const world = { ...cluster.world, network: { ...cluster.world.network, connect } }
    const connection = await ClientConnection.connect({ ...options, host, port, world, signal })
    socket?.keep()
    connection.close()
    // Renewing early leaves the rest of the session's lifetime for a blocked event loop.
    this.#renewAtMs = this.#now() + Math.min(RENEWAL_MS, connection.authenticatedForMs / 4)
  }

  /** If the event loop has lost that coordinator too, as in a rolling restart, the thread is not at fault. */
  #onConnectFailure(error: unknown, { host, port }: Coordinator): void {
    const { cluster, groupId } = this.#options
    const connection = cluster.peekCoordinator('group', groupId)
    if (connection?.host === host && connection.port === port) this.#onFailure(error, RETRY_MS)
    else this.#retryAtMs = this.#now() + RETRY_MS
  }

  #onFailure(error: unknown, retryMs: number): void {
    const level = this.#hasWarned ? 'DEBUG' : 'WARN'
    this.#hasWarned = true
    this.#retryAtMs = this.#now() + retryMs
    const message =
      'No thread sends heartbeats, so this consumer loses its partitions if synchronous code blocks for longer than the session timeout'
    this.#options.cluster.world.logger.log(level, 'odradek.client.Consumer', message, error)
  }

  #now(): number {
    return this.#options.cluster.world.clock.monotonicMs()
  }
}
