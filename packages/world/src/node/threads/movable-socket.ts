// A socket that measures its traffic and, without TLS, moves between the event loop and a network thread. Only one side reads
// and writes at a time: it leaves the event loop inside a read, with nothing queued, and returns when the thread has handed over all.
import type { FileRegion, Socket, SocketHandlers } from '../../ports.ts'
import { NodeSocket } from '../socket.ts'
import type { FrameKind } from './messages.ts'
import type { NetworkThreads } from './network-threads.ts'
import { ThreadSocket } from './thread-socket.ts'

/** Traffic is worth a thread when this many bytes pass within SAMPLE_MS_MAX, in reads and writes of AVERAGE_BYTES_MIN. */
const SAMPLE_BYTES = 256 * 1024
const SAMPLE_MS_MAX = 2_000
const AVERAGE_BYTES_MIN = 4096
const SIZE_BYTES = 4

export class MovableSocket implements Socket {
  readonly remoteAddress: string
  readonly remotePort: number
  readonly localAddress: string
  readonly localPort: number
  readonly peerCertificate: Buffer | undefined
  readonly sendsFiles: boolean
  readonly #threads: NetworkThreads
  readonly #reads: FrameKind
  /** The socket that reports the close. With TLS it is the only one, because a session cannot change its thread. */
  readonly #home: NodeSocket | ThreadSocket
  #current: NodeSocket | ThreadSocket
  #handlers: SocketHandlers | undefined
  #isPaused = false
  #wantsThread: boolean
  #sample = { startMs: performance.now(), bytes: 0, count: 0 }

  constructor(home: NodeSocket | ThreadSocket, threads: NetworkThreads, reads: FrameKind = 'requests') {
    this.#reads = reads
    this.#home = home
    this.#current = home
    this.#threads = threads
    this.#wantsThread = threads.takesAll
    this.remoteAddress = home.remoteAddress
    this.remotePort = home.remotePort
    this.localAddress = home.localAddress
    this.localPort = home.localPort
    this.peerCertificate = home.peerCertificate
    this.sendsFiles = home instanceof NodeSocket && home.sendsFiles
  }

  get bufferedBytes(): number {
    return this.#current.bufferedBytes
  }

  setHandlers(handlers: SocketHandlers): void {
    this.#handlers = handlers
    this.#home.setHandlers(this.#handlersFor(this.#home, handlers))
    if (this.#current !== this.#home) this.#current.setHandlers(this.#handlersFor(this.#current, handlers))
  }

  write(chunks: readonly (Buffer | FileRegion)[]): boolean {
    let bytes = 0
    for (const chunk of chunks) bytes += chunk.length
    this.#count(bytes)
    return this.#current.write(chunks)
  }

  pause(): void {
    this.#isPaused = true
    this.#current.pause()
  }

  resume(): void {
    this.#isPaused = false
    this.#current.resume()
  }

  end(): void {
    this.#current.end()
  }

  destroy(error?: Error): void {
    if (this.#current !== this.#home) this.#current.destroy(error)
    this.#home.destroy(error)
  }

  recycle(frame: Buffer): boolean {
    return this.#threads.recycle(frame)
  }

  #handlersFor(socket: Socket, handlers: SocketHandlers): SocketHandlers {
    const { target, onFrame } = handlers
    return {
      // The event loop keeps the buffer for its next read. After a move that read comes much later, when the buffer has another use.
      target: target && ((isForOneRead) => (this.#current === socket ? target(isForOneRead) : undefined)),
      onData: (chunk) => {
        if (this.#current !== socket) {
          this.destroy(new Error('two threads have read from one socket'))
          return
        }
        this.#count(chunk.length)
        // A consumer's socket is idle only before its request, because the response to a fetch begins at once.
        if (this.#mayMove && isOneFrame(chunk) && handlers.frameRestBytes?.() === 0) this.#move(0)
        handlers.onData(chunk)
        if (this.#mayMove) this.#move(handlers.frameRestBytes?.())
      },
      onFrame:
        onFrame &&
        ((frame) => {
          this.#count(frame.length)
          onFrame(frame)
        }),
      onDrain: () => handlers.onDrain(),
      onEnd: () => handlers.onEnd(),
      onClose: (error) => (socket === this.#home ? handlers.onClose(error) : this.#home.destroy(error))
    }
  }

  #count(bytes: number): void {
    const sample = this.#sample
    sample.bytes += bytes
    sample.count++
    if (sample.bytes < SAMPLE_BYTES) return
    const nowMs = performance.now()
    const isHeavy = nowMs - sample.startMs <= SAMPLE_MS_MAX && sample.bytes >= sample.count * AVERAGE_BYTES_MIN
    if (isHeavy) this.#threads.countLoad(sample.bytes, nowMs)
    if (isHeavy && this.#current instanceof ThreadSocket) this.#current.heavyAtMs = nowMs
    this.#wantsThread = (isHeavy && this.#threads.hasThreads) || this.#threads.takesAll
    sample.startMs = nowMs
    sample.bytes = 0
    sample.count = 0
  }

  get #mayMove(): boolean {
    return this.#wantsThread && this.#current === this.#home
  }

  #move(frameRestBytes: number | undefined): void {
    const home = this.#home
    const handlers = this.#handlers as SocketHandlers
    const descriptor = home instanceof NodeSocket ? home.idleDescriptor : undefined
    if (descriptor === undefined || frameRestBytes === undefined || this.#isPaused) return
    this.#wantsThread = this.#threads.takesAll
    if (!this.#threads.hasSpareDescriptor) return
    const socket = this.#threads
      .choose()
      ?.adopt(descriptor, this, (id, copy) => ['open', id, copy, { kind: this.#reads, frameRestBytes }])
    if (socket === undefined) return
    home.pause()
    this.#current = socket
    socket.onLeft = () => {
      this.#current = home
      if (!this.#isPaused) home.resume()
    }
    socket.setHandlers(this.#handlersFor(socket, handlers))
  }
}

function isOneFrame(chunk: Buffer): boolean {
  return chunk.length > SIZE_BYTES && chunk.length === SIZE_BYTES + chunk.readInt32BE(0)
}
