// Decides which connections of a node use threads, and starts and ends these. A thread costs memory, and a request that passes two threads
// takes longer, so only connections with many large requests or responses move, and only while the node has a load. TLS is the exception.
import { DESCRIPTOR_SHARES } from '@odradek/base'
import type { Inspection, Logger, NetworkThreadLimits, TlsListenerOptions } from '../../ports.ts'
import { type LinuxCalls, loadLinuxCalls } from '../linux-calls.ts'
import { AMPLE_CORES, idleCpuMs, type LoadSample, loopCpuMs, needsThreads } from './load-sample.ts'
import { NetworkThread } from './network-thread.ts'
import type { KeptFrame } from './thread-socket.ts'

const LOGGER = 'kafka.network.SocketServer'
const TICK_MS = 250
const LOAD_WINDOW_MS = 500
/** Connections return to the event loop after this time without a load. */
const QUIET_MS = 10_000
/** Threads wait longer for the next load, because a new one must compile its code again. */
const QUIET_TIMES_TO_END = 4
const RETRY_MS = 30_000
/** A thread above this utilization gets help, from another one with at least UTILIZATION_GAP less. */
const BUSY_UTILIZATION = 0.8
const UTILIZATION_GAP = 0.35
const UTILIZATION_PER_SOCKET = 0.1

export interface NetworkThreadsOptions {
  /** A module that calls `serveNetworkThread`. */
  readonly program: URL
  readonly quietMs?: number
  readonly needsThreads?: (sample: LoadSample) => boolean
  /** Called periodically while threads exist, and with false after the last one. */
  readonly onLoad?: (isOnThreads: boolean) => void
}

export class NetworkThreads {
  /** By their memory, which has a new identity after each transfer. */
  readonly keptFrames = new WeakMap<ArrayBufferLike, KeptFrame>()
  #limits: () => NetworkThreadLimits = () => ({ countMax: 0, startBytesPerSecond: 0 })
  readonly #options: NetworkThreadsOptions
  readonly #logger: Logger
  readonly #threads: NetworkThread[] = []
  readonly #tlsOptionsIds = new WeakMap<TlsListenerOptions, number>()
  #lastTlsOptionsId = 0
  #calls: LinuxCalls | string | undefined
  #ticker: NodeJS.Timeout | undefined
  #window: { readonly startMs: number; readonly loopMs: number; readonly idleMs: number; bytes: number } | undefined
  #loadedAtMs = Number.NEGATIVE_INFINITY
  #handshakeAtMs = Number.NEGATIVE_INFINITY
  #diedAtMs = Number.NEGATIVE_INFINITY
  #coreCount = Number.POSITIVE_INFINITY

  constructor(options: NetworkThreadsOptions, logger: Logger) {
    this.#options = options
    this.#logger = logger
  }

  setLimits(limits: () => NetworkThreadLimits): void {
    this.#limits = limits
    this.#startForAll()
  }

  /** Lets a thread recognise options for which it already has a server. */
  tlsOptionsId(options: TlsListenerOptions): number {
    const id = this.#tlsOptionsIds.get(options) ?? ++this.#lastTlsOptionsId
    this.#tlsOptionsIds.set(options, id)
    return id
  }

  get hasThreads(): boolean {
    return this.#threads.length > 0
  }

  /** True when all connections use threads, whatever their traffic. */
  get takesAll(): boolean {
    return this.#limits().startBytesPerSecond === 0
  }

  /** Counts the traffic of a connection that is worth a thread. */
  countLoad(bytes: number, nowMs: number): void {
    this.#window ??= { startMs: nowMs, loopMs: loopCpuMs(), idleMs: idleCpuMs(), bytes: 0 }
    const window = this.#window
    window.bytes += bytes
    if (nowMs - window.startMs < LOAD_WINDOW_MS) return
    this.#window = undefined
    const elapsedMs = nowMs - window.startMs
    if ((window.bytes * 1000) / elapsedMs < this.#limits().startBytesPerSecond) return
    const sample = {
      coreCount: process.getBuiltinModule('node:os').availableParallelism(),
      loop: (loopCpuMs() - window.loopMs) / elapsedMs,
      threads: this.#threads.reduce((sum, { utilization }) => sum + utilization, 0),
      idle: (idleCpuMs() - window.idleMs) / elapsedMs
    }
    if (!(this.#options.needsThreads ?? needsThreads)(sample)) return
    this.#loadedAtMs = nowMs
    if (this.#threads.length === 0) this.#start(nowMs)
  }

  /** The thread for one more connection; undefined without a load. */
  choose(): NetworkThread | undefined {
    this.#startForAll()
    const thread = this.#isQuiet(this.#loadedAtMs) ? undefined : this.#byUtilization()[0]
    if (thread !== undefined) thread.utilization += UTILIZATION_PER_SOCKET
    return thread
  }

  /**
   * A TLS session cannot move, and clients keep theirs for days. Where cores are ample it therefore begins on a thread without a load,
   * and the sessions are spread over all threads.
   */
  chooseForHandshake(): NetworkThread | undefined {
    if (process.getBuiltinModule('node:os').availableParallelism() < AMPLE_CORES) return this.choose()
    this.#handshakeAtMs = performance.now()
    if (this.#threads.every(({ sockets }) => sockets.size > 0)) this.#start(this.#handshakeAtMs)
    const isBusy = ({ utilization }: NetworkThread): number => Number(utilization >= BUSY_UTILIZATION)
    const usable = this.#threads.slice(0, this.#countMax)
    return usable.sort((a, b) => isBusy(a) - isBusy(b) || a.sockets.size - b.sockets.size)[0]
  }

  /** A connection without TLS keeps two descriptors while it is on a thread. */
  get hasSpareDescriptor(): boolean {
    const used = this.#threads.reduce((sum, { sockets }) => sum + sockets.size, 0)
    return typeof this.#calls !== 'object' || used < this.#calls.descriptorsMax * DESCRIPTOR_SHARES.networkThreads
  }

  inspection(part: Buffer): Inspection | undefined {
    const frame = this.keptFrames.get(part.buffer)
    frame?.socket.onAsked()
    return frame
  }

  recycle({ buffer }: Buffer): boolean {
    this.keptFrames.get(buffer)?.socket.thread.giveBack(buffer as ArrayBuffer)
    return this.keptFrames.delete(buffer)
  }

  onDied(thread: NetworkThread, error: unknown): void {
    this.#threads.splice(this.#threads.indexOf(thread), 1)
    this.#onFailure(`A network thread has failed, which closes its ${thread.sockets.size} connections`, error)
  }

  #onFailure(message: string, error: unknown): void {
    this.#diedAtMs = performance.now()
    this.#logger.log('ERROR', LOGGER, `${message}. No thread starts for ${RETRY_MS / 1000} s`, error)
  }

  get #countMax(): number {
    return Math.min(this.#limits().countMax, this.#coreCount)
  }

  #isQuiet(sinceMs: number, times = 1): boolean {
    return !this.takesAll && performance.now() - sinceMs >= times * (this.#options.quietMs ?? QUIET_MS)
  }

  #byUtilization(): NetworkThread[] {
    const usable = this.#threads.slice(0, this.#countMax).filter(({ state }) => state === 'running')
    return usable.sort((a, b) => a.utilization - b.utilization)
  }

  #startForAll(): void {
    if (this.#threads.length === 0 && this.takesAll) this.#start(performance.now())
  }

  #start(nowMs: number): void {
    if (this.#threads.length >= this.#countMax || nowMs - this.#diedAtMs < RETRY_MS) return
    this.#calls ??= this.#load()
    if (typeof this.#calls === 'string') return
    try {
      this.#threads.push(new NetworkThread(this, this.#calls, this.#options.program))
      this.#ticker ??= setInterval(() => this.#onTick(), TICK_MS).unref()
    } catch (error) {
      this.#onFailure('A network thread could not be started', error)
    }
  }

  #load(): LinuxCalls | string {
    this.#coreCount = process.getBuiltinModule('node:os').availableParallelism()
    const calls = this.#coreCount === 1 && !this.takesAll ? 'the process has one core' : loadLinuxCalls()
    const message =
      typeof calls === 'string'
        ? `All connections stay on the event loop, without network threads: ${calls}`
        : `Busy connections use up to ${this.#countMax} network threads (num.network.threads)`
    this.#logger.log('INFO', LOGGER, message)
    return calls
  }

  #onTick(): void {
    const isQuiet = this.#isQuiet(this.#loadedAtMs)
    const mayEnd = this.#isQuiet(Math.max(this.#loadedAtMs, this.#handshakeAtMs), QUIET_TIMES_TO_END)
    for (const [index, thread] of [...this.#threads].entries()) {
      const isSpare = isQuiet || index >= this.#countMax
      thread.measure()
      for (const socket of thread.sockets.values()) if (isSpare || this.#isQuiet(socket.heavyAtMs)) socket.leave()
      if (thread.sockets.size > 0 || (index < this.#countMax && !mayEnd)) continue
      this.#threads.splice(this.#threads.indexOf(thread), 1)
      thread.end()
    }
    this.#options.onLoad?.(!isQuiet && this.#threads.length > 0)
    if (this.#threads.length > 0) this.#balance()
    else {
      clearInterval(this.#ticker)
      this.#ticker = undefined
    }
  }

  /** A connection that leaves a busy thread soon moves to the least busy one. */
  #balance(): void {
    const threads = this.#byUtilization()
    const busiest = threads.at(-1)
    if (busiest === undefined || busiest.utilization < BUSY_UTILIZATION || busiest.sockets.size < 2) return
    if (busiest.utilization - threads[0].utilization >= UTILIZATION_GAP) {
      const movable = [...busiest.sockets.values()].filter(({ onLeft }) => onLeft !== undefined)
      const flushed = movable.filter(({ bufferedBytes }) => bufferedBytes === 0)
      for (const socket of flushed.slice(0, Math.ceil(movable.length / 4))) socket.leave()
    } else if (threads.length === this.#threads.length) this.#start(performance.now())
  }
}
