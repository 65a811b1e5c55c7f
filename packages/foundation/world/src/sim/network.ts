// The simulated network: hosts, listeners, connections and faults between two hosts. Links have a direction, so that a
// partition may be one-way. TCP keeps data for a broken link and sends it again when the link is repaired; lost data
// ends the connection and never leaves a gap.

import { isLocalOnly, isLoopback, type Prng } from '@odradek/base'
import { createDiskError } from '../disk-error.ts'
import type { ConnectOptions, HttpHandler, HttpRequest, HttpResponse, Listener, Network, Socket } from '../ports.ts'
import { createTlsError } from '../tls-error.ts'
import type { CrashKind } from './node.ts'
import type { Pipe } from './pipe.ts'
import type { SimProcess } from './process.ts'
import type { Simulation } from './simulation.ts'
import { connectSockets, type SimSocket } from './socket.ts'

export interface NetworkConditions {
  /** The range of the random delay of a segment. Default 0.05 to 1. */
  delayMs: readonly [low: number, high: number]
  /** The chance that a segment has the slow delay. Default 0.001. */
  slowChance: number
  /** Default 20 to 500. */
  slowDelayMs: readonly [low: number, high: number]
  /** The range of the random size of a segment; each order of magnitude is equally likely. Default 1 to 65536. */
  segmentBytes: readonly [low: number, high: number]
  /** The capacity of one direction of a connection, in transit and unread. Default 256 KiB. */
  windowBytes: number
  /** The chance of a reset, for each segment. Default 0. */
  resetChance: number
  /** The chance that a connection dies without a notice, for each segment. Default 0. */
  silentDropChance: number
  /** The chance that a connect is refused by an open port. Default 0. */
  refuseChance: number
  /** A connection to a silent peer fails with ETIMEDOUT after this time. Default 15 minutes. */
  giveUpMs: number
}

const DEFAULT_CONDITIONS: NetworkConditions = {
  delayMs: [0.05, 1],
  slowChance: 0.001,
  slowDelayMs: [20, 500],
  segmentBytes: [1, 65_536],
  windowBytes: 256 * 1024,
  resetChance: 0,
  silentDropChance: 0,
  refuseChance: 0,
  giveUpMs: 900_000
}

const CONNECT_TIMEOUT_MS = 127_000
const FIRST_EPHEMERAL_PORT = 49_152

/** A host's TLS identity: the names in its certificate, and the string that clients need in `ca` to trust it. */
export interface SimCertificate {
  readonly names: readonly string[]
  readonly issuer: string
}

/** A machine on the network; it outlives the processes on it. */
export class SimHost {
  readonly name: string
  readonly address: string
  readonly listeners = new Map<number, SimListener>()
  readonly sockets = new Set<SimSocket>()
  isUp = true
  nextPort = FIRST_EPHEMERAL_PORT
  /** When it is set, the host's ports use TLS and reset other connections. */
  certificate: SimCertificate | undefined
  /** Further names of the host. The first is the canonical one. */
  aliases: readonly string[] = []
  /** The handler of the latest HTTP server on each port, for a test to call. */
  readonly httpHandlers = new Map<number, HttpHandler>()
  /** Handles HTTP requests. */
  onRequest: ((request: HttpRequest) => HttpResponse | Promise<HttpResponse>) | undefined
  /** Connection attempts get a reset. */
  isRefusing = false
  /** Connects succeed, but the process does not receive the connections. */
  isStallingAccepts = false

  constructor(name: string, index: number) {
    this.name = name
    this.address = `10.0.${index >> 8}.${index & 255}`
  }
}

export class Link {
  isBlocked = false
  clogUntilMs = 0
  readonly stalled = new Set<Pipe>()
}

export class SimNetwork {
  readonly simulation: Simulation
  /** May be changed while the simulation runs. */
  readonly conditions: NetworkConditions
  readonly #hosts = new Map<string, SimHost>()
  readonly #links = new Map<string, Link>()
  readonly #delays: Prng
  readonly #segments: Prng
  readonly #resets: Prng
  readonly #drops: Prng
  readonly #refusals: Prng

  constructor(simulation: Simulation, conditions: Partial<NetworkConditions>) {
    this.simulation = simulation
    this.conditions = { ...DEFAULT_CONDITIONS, ...conditions }
    const prng = simulation.prng.fork('network')
    this.#delays = prng.fork('delays')
    this.#segments = prng.fork('segments')
    this.#resets = prng.fork('resets')
    this.#drops = prng.fork('drops')
    this.#refusals = prng.fork('refusals')
  }

  // ---- faults

  /** Cuts all links between the hosts, both ways, until {@link heal}. */
  partition(left: readonly string[] | string, right: readonly string[] | string): void {
    this.cut(left, right)
    this.cut(right, left)
  }

  /** Cuts only the links from `from` to `to`. */
  cut(from: readonly string[] | string, to: readonly string[] | string): void {
    for (const source of [from].flat()) {
      for (const target of [to].flat()) {
        if (source !== target) this.link(source, target).isBlocked = true
      }
    }
  }

  /** Cuts the connections that `from` opens to one port of `to`, as a firewall rule does. */
  cutPort(from: readonly string[] | string, to: readonly string[] | string, port: number): void {
    for (const source of [from].flat()) {
      for (const target of [to].flat()) {
        if (source !== target) this.portLink(source, target, port).isBlocked = true
      }
    }
  }

  /** Disconnects a host from all currently known hosts. */
  isolate(name: string): void {
    for (const other of this.#hosts.keys()) {
      if (other !== name) this.partition(name, other)
    }
  }

  /** Repairs all cut or clogged links, or those of one host, or those between two. */
  heal(left?: string, right?: string): void {
    for (const [key, link] of this.#links) {
      const ends = key.split('>')
      if ((left !== undefined && !ends.includes(left)) || (right !== undefined && !ends.includes(right))) continue
      link.isBlocked = false
      link.clogUntilMs = 0
      this.#wake(link.stalled)
    }
  }

  /** Delays all data from `from` to `to` by `ms`. */
  clog(from: string, to: string, ms: number): void {
    const link = this.link(from, to)
    link.clogUntilMs = Math.max(link.clogUntilMs, this.simulation.nowMs + ms)
  }

  /** Resets the open connections between two hosts; queued bytes are lost. */
  resetConnections(left: string, right: string): void {
    for (const socket of this.#between(left, right)) socket.reset('ECONNRESET')
  }

  /** The open connections between two hosts stop working: no more data arrives, and neither side is notified. */
  dropConnections(left: string, right: string): void {
    for (const socket of this.#between(left, right)) socket.outgoing.isDead = true
  }

  /**
   * Delays what `from` sends on its open connections to `to`, even if it closes them, while new connections work. TCP
   * does this after an outage, because its retransmissions back off.
   */
  holdConnections(from: string, to: string, ms: number): void {
    for (const socket of this.host(from).sockets) {
      if (socket.peer.host.name === to) socket.outgoing.heldUntilMs = this.simulation.nowMs + ms
    }
  }

  refuseConnections(name: string, isRefusing = true): void {
    this.host(name).isRefusing = isRefusing
  }

  /** With false, waiting connections are accepted. */
  stallAccepts(name: string, isStalling = true): void {
    const host = this.host(name)
    host.isStallingAccepts = isStalling
    if (!isStalling) {
      for (const listener of host.listeners.values()) listener.acceptAll()
    }
  }

  // ---- for nodes and pipes

  addHost(name: string): SimHost {
    const host = new SimHost(name, this.#hosts.size + 1)
    this.#hosts.set(name, host)
    return host
  }

  host(name: string): SimHost {
    const host = this.#hosts.get(name)
    if (host === undefined) throw new Error(`no node is called ${name}`)
    return host
  }

  link(from: string, to: string): Link {
    const key = linkKey(from, to)
    let link = this.#links.get(key)
    if (link === undefined) {
      link = new Link()
      this.#links.set(key, link)
    }
    return link
  }

  /** Carries both directions of the connections from `client` to a port of `server`. */
  portLink(client: string, server: string, port: number): Link {
    return this.link(client, linkKey(server, String(port)))
  }

  drawDelayMs(): number {
    const { delayMs, slowChance, slowDelayMs } = this.conditions
    const isSlow = this.#delays.chance(slowChance)
    const range = isSlow ? slowDelayMs : delayMs
    return range[0] + this.#delays.float() * (range[1] - range[0])
  }

  drawSegmentBytes(): number {
    const [low, high] = this.conditions.segmentBytes
    return Math.floor(low * (high / low) ** this.#segments.float())
  }

  drawsReset(): boolean {
    return this.#resets.chance(this.conditions.resetChance)
  }

  drawsSilentDrop(): boolean {
    return this.#drops.chance(this.conditions.silentDropChance)
  }

  /** After a kill the kernel ends the connections of the process; after a power loss there is no kernel. */
  onProcessDeath(process: SimProcess, kind: CrashKind): void {
    const { host } = process.node
    host.listeners.clear()
    if (kind === 'power-loss') host.isUp = false
    for (const socket of [...host.sockets]) {
      if (kind === 'power-loss') socket.vanish()
      else socket.closeByKernel()
    }
    host.sockets.clear()
  }

  onHostUp(host: SimHost): void {
    host.isUp = true
    for (const [key, link] of this.#links) {
      if (key.endsWith(`>${host.name}`)) this.#wake(link.stalled)
    }
  }

  onProcessResumed(process: SimProcess): void {
    for (const socket of process.node.host.sockets) socket.onProcessResumed()
  }

  // ---- interface for processes

  createPort(process: SimProcess): Network {
    const { name, address } = process.node.host
    return {
      machine: async () => ({ name, canonicalName: name, addresses: [address] }),
      listen: (options, onConnection) => this.#listen(process, options, onConnection),
      connect: (options) => new Connector(this, process, options, this.#refusals).start(),
      canonicalNames: (host) => this.#lookup(process, host, ({ aliases, name }) => aliases[0] ?? name),
      addresses: (host) => this.#lookup(process, host, ({ address }) => address),
      request: (request) => this.#request(process, request),
      // A simulation has no HTTP parser, so the server only occupies its port.
      serveHttp: ({ host, port }, handler) => {
        process.node.host.httpHandlers.set(port, handler)
        return this.#listen(process, { host, port }, (socket) => socket.destroy())
      }
    }
  }

  /** The host with that name or address, from the view of `from`. */
  resolve(name: string, from: SimHost): SimHost | undefined {
    if (isLocalOnly(name)) return from
    const host = this.#hosts.get(name)
    if (host !== undefined) return host
    for (const each of this.#hosts.values()) {
      if (each.address === name || each.aliases.includes(name)) return each
    }
    return undefined
  }

  /** Resolves to one result for each host with that name or alias. */
  #lookup(process: SimProcess, name: string, what: (host: SimHost) => string): Promise<readonly string[]> {
    const names = [...this.#hosts.values()]
      .filter((host) => host.name === name || host.aliases.includes(name))
      .map(what)
    // A machine resolves its own name without a network round trip.
    if (name === process.node.host.name) return Promise.resolve(names)
    return new Promise((resolve, reject) => {
      process.after(this.drawDelayMs(), 'net.lookup', () =>
        names.length > 0 ? resolve(names) : reject(createDiskError('ENOTFOUND', `lookup of ${name}`))
      )
    })
  }

  /** Sends one request and returns its response; an unreachable or closed host refuses it. */
  #request(process: SimProcess, request: HttpRequest): Promise<HttpResponse> {
    const source = process.node.host
    const target = this.resolve(new URL(request.url).hostname, source)
    return new Promise((resolve, reject) => {
      process.after(this.drawDelayMs() + this.drawDelayMs(), 'net.request', () => {
        if (target?.onRequest === undefined || !target.isUp || this.link(source.name, target.name).isBlocked)
          reject(createDiskError(target === undefined ? 'ENOTFOUND' : 'ECONNREFUSED', `request to ${request.url}`))
        else resolve(target.onRequest(request))
      })
    })
  }

  async #listen(
    process: SimProcess,
    options: { host: string; port: number },
    onConnection: (socket: Socket) => void
  ): Promise<Listener> {
    const { host } = process.node
    if (!process.effect()) return new Promise(() => {})
    let { port } = options
    while (port === 0 || (options.port === 0 && host.listeners.has(port))) port = host.nextPort++
    if (host.listeners.has(port)) throw createDiskError('EADDRINUSE', `${host.name}:${port} is in use`)
    const listener = new SimListener(process, { host: options.host, port }, onConnection)
    host.listeners.set(port, listener)
    return {
      host: options.host,
      port,
      async close() {
        if (host.listeners.get(port) !== listener) return
        host.listeners.delete(port)
        listener.close()
      }
    }
  }

  *#between(left: string, right: string): Generator<SimSocket> {
    for (const name of [left, right]) {
      const other = name === left ? right : left
      for (const socket of [...this.host(name).sockets]) {
        if (socket.peer.host.name === other) yield socket
      }
    }
  }

  #wake(pipes: Set<Pipe>): void {
    for (const pipe of [...pipes]) {
      pipes.delete(pipe)
      pipe.schedule()
    }
  }
}

export class SimListener {
  readonly process: SimProcess
  readonly port: number
  /** True if the listener rejects connections from other machines. */
  readonly isLoopback: boolean
  readonly #onConnection: (socket: Socket) => void
  readonly #waiting: SimSocket[] = []

  constructor(
    process: SimProcess,
    { host, port }: { host: string; port: number },
    onConnection: (socket: Socket) => void
  ) {
    this.process = process
    this.port = port
    this.isLoopback = isLoopback(host)
    this.#onConnection = onConnection
  }

  add(socket: SimSocket): void {
    this.#waiting.push(socket)
    if (!this.process.node.host.isStallingAccepts) this.acceptAll()
  }

  /** Refuses connections that were not accepted yet. */
  close(): void {
    for (const socket of this.#waiting.splice(0)) socket.reset('ECONNRESET')
  }

  acceptAll(): void {
    for (const socket of this.#waiting.splice(0)) this.process.after(0, 'net.accept', () => this.#onConnection(socket))
  }
}

/** One call of connect: like TCP, it repeats the request until it gets a response. */
class Connector {
  readonly #network: SimNetwork
  readonly #process: SimProcess
  readonly #options: ConnectOptions
  readonly #refusals: Prng
  readonly #deadlineMs: number
  #settle!: { resolve: (socket: Socket) => void; reject: (error: Error) => void }
  #retryMs = 1000

  constructor(network: SimNetwork, process: SimProcess, options: ConnectOptions, refusals: Prng) {
    this.#network = network
    this.#process = process
    this.#options = options
    this.#refusals = refusals
    this.#deadlineMs = network.simulation.nowMs + (options.timeoutMs ?? CONNECT_TIMEOUT_MS)
  }

  start(): Promise<Socket> {
    return new Promise((resolve, reject) => {
      const { signal } = this.#options
      signal?.throwIfAborted()
      const onAbort = (): void => reject(signal?.reason)
      signal?.addEventListener('abort', onAbort, { once: true })
      this.#settle = {
        resolve(socket) {
          signal?.removeEventListener('abort', onAbort)
          if (signal?.aborted) socket.destroy()
          else resolve(socket)
        },
        reject(error) {
          signal?.removeEventListener('abort', onAbort)
          reject(error)
        }
      }

      if (!this.#process.effect()) return
      const target = this.#network.resolve(this.#options.host, this.#process.node.host)
      if (target === undefined) this.#fail(1, 'ENOTFOUND')
      else this.#attempt(target)
    })
  }

  #attempt(target: SimHost): void {
    const { simulation } = this.#network
    const source = this.#process.node.host
    const clogMs = this.#network.link(source.name, target.name).clogUntilMs - simulation.nowMs
    simulation.schedule(this.#network.drawDelayMs() + Math.max(0, clogMs), 'net.connect', () => {
      if (!this.#process.isAlive || this.#options.signal?.aborted) return
      const isCut =
        this.#network.link(source.name, target.name).isBlocked || this.#network.link(target.name, source.name).isBlocked
      const isFiltered = this.#network.portLink(source.name, target.name, this.#options.port).isBlocked
      if (isCut || isFiltered || !target.isUp) this.#retry(target)
      else this.#arrive(target)
    })
  }

  #retry(target: SimHost): void {
    const { simulation } = this.#network
    const leftMs = this.#deadlineMs - simulation.nowMs
    if (leftMs <= this.#retryMs) {
      this.#fail(Math.max(0, leftMs), 'ETIMEDOUT')
      return
    }
    const waitMs = this.#retryMs
    this.#retryMs *= 2
    simulation.schedule(waitMs, 'net.retry', () => this.#attempt(target))
  }

  #arrive(target: SimHost): void {
    const isRefused = this.#refusals.chance(this.#network.conditions.refuseChance) || target.isRefusing
    const listener = target.listeners.get(this.#options.port)
    const backMs = this.#network.drawDelayMs()
    if (listener === undefined || isRefused || (listener.isLoopback && target !== this.#process.node.host)) {
      this.#fail(backMs, 'ECONNREFUSED')
      return
    }
    if (this.#network.simulation.nowMs + backMs > this.#deadlineMs) {
      this.#fail(Math.max(0, this.#deadlineMs - this.#network.simulation.nowMs), 'ETIMEDOUT')
      return
    }
    const { tls } = this.#options
    if (tls !== undefined || target.certificate !== undefined) {
      // The TLS handshake takes one more round trip.
      const handshakeMs = backMs + this.#network.drawDelayMs() + this.#network.drawDelayMs()
      const refusal = this.#tlsRefusal(target)
      if (tls === undefined || target.certificate === undefined) this.#fail(handshakeMs, 'ECONNRESET')
      else if (refusal !== undefined)
        this.#process.after(handshakeMs, 'net.tls', () => this.#settle.reject(createTlsError(refusal)))
      else this.#accept(listener, handshakeMs)
      return
    }
    this.#accept(listener, backMs)
  }

  #tlsRefusal({ certificate }: SimHost): string | undefined {
    const { host, tls = {} } = this.#options
    if (tls.rejectUnauthorized === false || certificate === undefined) return undefined
    if (!tls.ca?.some((text) => text.toString() === certificate.issuer)) return 'unable to verify the first certificate'
    const isNamed = tls.checksHostName === false || certificate.names.includes(tls.servername ?? host)
    return isNamed ? undefined : `the certificate is for ${certificate.names.join(', ')}`
  }

  #accept(listener: SimListener, backMs: number): void {
    const { client, server } = connectSockets(this.#network, this.#process, listener)
    listener.add(server)
    this.#process.after(backMs, 'net.connected', () => this.#settle.resolve(client))
  }

  #fail(delayMs: number, code: string): void {
    const { host, port } = this.#options
    this.#process.after(delayMs, `net.${code}`, () =>
      this.#settle.reject(createDiskError(code, `connect to ${host}:${port}`))
    )
  }
}

function linkKey(from: string, to: string): string {
  return `${from}>${to}`
}
