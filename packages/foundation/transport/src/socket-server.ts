// One listener. It accepts connections within the quotas, owns them, and regularly looks for connections that are idle,
// that send a frame too slowly, or that do not read their responses while memory for responses is short.
import { BufferPool } from '@odradek/base'
import { anonymous, type Identity } from '@odradek/security'
import type { Listener, ListenOptions, Socket, TimerHandle, World } from '@odradek/world'
import type { ConnectionQuotas } from './connection-quotas.ts'
import type { MemoryBudget } from './memory-budget.ts'
import { RateLimitedLog } from './rate-limited-log.ts'
import { type FrameHandler, ServerConnection } from './server-connection.ts'

export interface SocketServerOptions {
  readonly world: World
  readonly listenerName: string
  readonly host: string
  readonly port: number
  readonly isIpv4Only?: boolean
  /** socket.listen.backlog.size. Default: that of the system. */
  readonly backlog?: number
  /** Default: plain text. */
  readonly tls?: ListenOptions['tls']
  readonly onTlsRefused?: ListenOptions['onTlsRefused']
  readonly handler: FrameHandler
  readonly quotas: ConnectionQuotas
  readonly requestMemory: MemoryBudget
  readonly responseMemory: MemoryBudget
  /**
   * Returns the identity of a new connection, undefined when the client must authenticate first, or 'unknown' to refuse
   * it. Default: every connection is accepted.
   */
  readonly identify?: (socket: Socket) => Identity | 'unknown' | undefined
  readonly requestBytesMax: (connection: ServerConnection) => number
  /** connections.max.idle.ms */
  readonly idleMs: () => number
  /** How long an incomplete frame may take. */
  readonly frameDeadlineMs?: () => number
}

/** Unused buffers for large frames kept for the next ones. */
const FRAME_POOL_BYTES = 32 * 1024 * 1024
const FRAME_DEADLINE_MS = 30_000
/**
 * How long a connection may make no progress on its responses while others wait for response memory. Shorter than a
 * client's timeout.
 */
const STALL_MS = 5_000
const SWEEP_MS = 1_000
/** Clients that have not authenticated are disconnected soon, so that they do not use up connections. */
const UNKNOWN_IDLE_MS = 10_000

export class SocketServer {
  readonly listenerName: string
  /** The traffic counters cover closed connections only. Open connections keep their own counters. */
  readonly counts = { accepted: 0, refusedTls: 0, requests: 0, responses: 0, receivedBytes: 0, sentBytes: 0 }
  readonly #options: SocketServerOptions
  readonly #log: RateLimitedLog
  readonly #connections = new Set<ServerConnection>()
  readonly #buffers = new BufferPool(FRAME_POOL_BYTES)
  #listener: Listener | undefined
  #sweep: TimerHandle | undefined
  #onEmpty: (() => void) | undefined
  #isStopping = false
  /** Connections from before `open` wait unread, like in the backlog of a socket. */
  #held: Set<ServerConnection> | undefined = new Set()
  /** Connections above the rate limit, which wait unread. */
  readonly #delayed = new Map<ServerConnection, TimerHandle>()
  readonly #opened = Promise.withResolvers<void>()
  #sequence = 0

  static async listen(options: SocketServerOptions): Promise<SocketServer> {
    const server = new SocketServer(options)
    const { host, port, isIpv4Only, backlog, tls } = options
    const onTlsRefused = (address: string): void => {
      server.counts.refusedTls++
      options.onTlsRefused?.(address)
    }
    const listening = {
      host,
      port,
      isIpv4Only,
      backlog,
      tls,
      onTlsRefused,
      whenOpen: server.#opened.promise
    }
    server.#listener = await options.world.network.listen(listening, (socket) => server.#onAccept(socket))
    return server
  }

  private constructor(options: SocketServerOptions) {
    this.#options = options
    this.listenerName = options.listenerName
    this.#log = new RateLimitedLog(options.world, 'kafka.network.SocketServer')
  }

  get host(): string {
    return this.#listener?.host ?? this.#options.host
  }

  get port(): number {
    return this.#listener?.port ?? this.#options.port
  }

  get connections(): ReadonlySet<ServerConnection> {
    return this.#connections
  }

  /** Starts to read requests. */
  open(): void {
    const held = this.#held
    this.#held = undefined
    this.#opened.resolve()
    for (const connection of held ?? []) {
      if (!connection.isClosed) connection.socket.resume()
    }
  }

  /** Accepts no more connections, waits up to `graceMs` for requests in progress, then closes all connections. */
  async close(graceMs: number): Promise<void> {
    if (this.#isStopping) return
    this.#isStopping = true
    const closed = this.#listener?.close()
    const response = this.#whenEmpty()
    for (const connection of [...this.#connections]) connection.closeAfterResponses()
    const { timers } = this.#options.world
    const deadline = timers.schedule(graceMs, () => {
      for (const connection of [...this.#connections]) connection.destroy()
    })
    await response
    deadline.cancel()
    this.#sweep?.cancel()
    await closed
  }

  #whenEmpty(): Promise<void> {
    if (this.#connections.size === 0) return Promise.resolve()
    return new Promise((resolve) => {
      this.#onEmpty = resolve
    })
  }

  #onAccept(socket: Socket): void {
    if (this.#isStopping) {
      socket.destroy()
      return
    }
    const { identify = ({ remoteAddress }: Socket) => anonymous(remoteAddress) } = this.#options
    const identity = identify(socket)
    if (identity === 'unknown') {
      socket.destroy()
      return
    }
    const { clock, scheduler } = this.#options.world
    const now = clock.monotonicMs()
    const admission = this.#options.quotas.admit(this.listenerName, socket.remoteAddress, now)
    if ('refused' in admission) {
      this.#log.log(
        'WARN',
        'refused',
        `Rejected connection from ${socket.remoteAddress} on listener ${this.listenerName}: ${admission.refused}`
      )
      socket.destroy()
      return
    }

    // An owner that opens many connections makes its own requests wait, not those of others.
    const connection = this.#connect(socket, identity)
    scheduler.charge(identity?.owner ?? '', clock.monotonicMs() - now)

    if (this.#held !== undefined) {
      this.#held.add(connection)
      socket.pause()
      return
    }
    if (admission.delayMs === 0) return
    this.#log.log(
      'INFO',
      'delayed',
      `New connections come faster than allowed; ${socket.remoteAddress} waits ${admission.delayMs} ms`
    )
    socket.pause()
    const turn = this.#options.world.timers.schedule(admission.delayMs, () => {
      this.#delayed.delete(connection)
      socket.resume()
    })
    this.#delayed.set(connection, turn)
  }

  #connect(socket: Socket, identity: Identity | undefined): ServerConnection {
    const { world, handler, requestBytesMax, requestMemory, responseMemory, quotas } = this.#options
    const id = `${socket.localAddress}:${socket.localPort}-${socket.remoteAddress}:${socket.remotePort}-${this.#sequence++}`
    const connection = new ServerConnection({
      id,
      world,
      socket,
      listenerName: this.listenerName,
      handler,
      log: this.#log,
      identity,
      requestBytesMax,
      requestMemory,
      responseMemory,
      buffers: this.#buffers,
      onClose: (closed) => {
        this.#connections.delete(closed)
        for (const key of ['requests', 'responses', 'receivedBytes', 'sentBytes'] as const)
          this.counts[key] += closed[key]
        this.#delayed.get(closed)?.cancel()
        this.#delayed.delete(closed)
        quotas.release(this.listenerName, socket.remoteAddress, world.clock.monotonicMs())
        if (this.#connections.size === 0) this.#onEmpty?.()
      }
    })

    this.#connections.add(connection)
    this.counts.accepted++
    this.#scheduleSweep()
    return connection
  }

  #scheduleSweep(): void {
    if (this.#sweep !== undefined || this.#isStopping) return
    const { idleMs, frameDeadlineMs, world } = this.#options
    const limitsMs = [idleMs(), frameDeadlineMs?.() ?? FRAME_DEADLINE_MS].filter((ms) => ms > 0)
    const everyMs = Math.max(1, Math.min(SWEEP_MS, Math.min(...limitsMs) / 2))
    this.#sweep = world.timers.schedule(everyMs, () => {
      this.#sweep = undefined
      this.#closeExpired()
      this.#buffers.trim(world.clock.monotonicMs())
      if (this.#connections.size > 0) this.#scheduleSweep()
      else this.#buffers.clear()
    })
  }

  #closeExpired(): void {
    const { world } = this.#options
    const now = world.clock.monotonicMs()
    const knownIdleMs = this.#options.idleMs()
    const frameDeadlineMs = this.#options.frameDeadlineMs?.() ?? FRAME_DEADLINE_MS

    for (const connection of [...this.#connections]) {
      const quietMs = connection.idleMs(now)
      const idleMs =
        connection.identity !== undefined
          ? knownIdleMs
          : Math.min(knownIdleMs > 0 ? knownIdleMs : UNKNOWN_IDLE_MS, UNKNOWN_IDLE_MS)

      if (connection.frameAgeMs(now) > frameDeadlineMs) {
        this.#log.log(
          'WARN',
          'slow frame',
          `Closing connection ${connection.id}: a request took longer than ${frameDeadlineMs} ms to arrive`
        )
        connection.destroy()
      } else if (connection.isStalled && quietMs > STALL_MS) {
        this.#log.log(
          'WARN',
          'stalled',
          `Closing connection ${connection.id}: it does not read its responses and memory for responses is short`
        )
        connection.destroy()
      } else if (idleMs > 0 && quietMs > idleMs) {
        connection.destroy()
      }
    }
  }
}
