import { createDiskError } from '../disk-error.ts'
import type { FileRegion, Socket, SocketHandlers } from '../ports.ts'
import type { Link, SimHost, SimListener, SimNetwork } from './network.ts'
import { Pipe } from './pipe.ts'
import type { SimProcess } from './process.ts'
import type { SimRegion } from './sim-region.ts'

/** Above this number of queued bytes `write` returns false, as in the real world. */
const HIGH_WATER_MARK = 256 * 1024
const END = Symbol('end of stream')

/** As in TCP: each side ends its own direction, and `closing` waits until the last queued bytes are sent. */
type State = 'established' | 'finSent' | 'finReceived' | 'closing' | 'closed' | 'vanished'

export function connectSockets(
  network: SimNetwork,
  process: SimProcess,
  listener: SimListener
): { client: SimSocket; server: SimSocket } {
  const client = new SimSocket(network, process, process.node.host.nextPort++)
  const server = new SimSocket(network, listener.process, listener.port)
  const portLink = network.portLink(client.host.name, server.host.name, listener.port)
  client.join(server, portLink)
  server.join(client, portLink)
  return { client, server }
}

/**
 * One end of a connection, which behaves like a real socket: when the peer closes its side, this side is closed too.
 */
export class SimSocket implements Socket {
  readonly host: SimHost
  readonly localAddress: string
  readonly localPort: number
  readonly sendsFiles = true
  outgoing!: Pipe
  peer!: SimSocket
  readonly #network: SimNetwork
  readonly #process: SimProcess
  #handlers: SocketHandlers | undefined
  readonly #unread: (Buffer | typeof END)[] = []
  #unreadBytes = 0
  #state: State = 'established'
  #isPaused = false
  #needsDrain = false
  #isFlushing = false
  #isDelivering = false
  /** Set when the socket closed before it had handlers. */
  #untold: { error: Error | undefined } | undefined

  constructor(network: SimNetwork, process: SimProcess, localPort: number) {
    this.#network = network
    this.#process = process
    this.host = process.node.host
    this.localAddress = this.host.address
    this.localPort = localPort
    this.host.sockets.add(this)
  }

  join(peer: SimSocket, portLink: Link): void {
    this.peer = peer
    this.outgoing = new Pipe(this.#network, this, peer, portLink)
  }

  get remoteAddress(): string {
    return this.peer.localAddress
  }

  get remotePort(): number {
    return this.peer.localPort
  }

  get bufferedBytes(): number {
    return this.outgoing.queuedBytes
  }

  get unreadBytes(): number {
    return this.#unreadBytes
  }

  get #isOpen(): boolean {
    return this.#state !== 'closed' && this.#state !== 'vanished'
  }

  get #isWritable(): boolean {
    return this.#state === 'established' || this.#state === 'finReceived'
  }

  // ---- interface for processes

  setHandlers(handlers: SocketHandlers): void {
    this.#handlers = handlers
    const untold = this.#untold
    this.#untold = undefined
    if (untold !== undefined) this.#process.after(0, 'net.close', () => handlers.onClose(untold.error))
    else this.#deliverSoon()
  }

  write(chunks: readonly (Buffer | FileRegion)[]): boolean {
    if (!this.#process.effect() || !this.#isWritable) return false
    this.outgoing.write(chunks as readonly (Buffer | SimRegion)[])
    if (this.outgoing.queuedBytes < HIGH_WATER_MARK) return true
    this.#needsDrain = true
    return false
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    if (!this.#isPaused) return
    this.#isPaused = false
    this.#deliverSoon()
  }

  end(): void {
    if (!this.#isWritable || !this.#process.effect()) return
    this.#state = this.#state === 'established' ? 'finSent' : 'closing'
    this.outgoing.end()
    this.#closeWhenDone()
  }

  destroy(error?: Error): void {
    if (!this.#isOpen || !this.#process.effect()) return
    this.#leave()
    this.#emitClose(error)
  }

  // ---- events of the kernel and the network

  onSegment(data: Buffer): void {
    if (!this.#isOpen) {
      // The socket no longer has an owner, so the kernel responds with a reset.
      const { simulation } = this.#network
      simulation.schedule(this.#network.drawDelayMs(), 'net.reset', () => this.peer.reset('ECONNRESET'))
      return
    }
    this.#unread.push(data)
    this.#unreadBytes += data.length
    this.#deliver()
  }

  onFin(): void {
    if (!this.#isOpen) return
    this.#unread.push(END)
    this.#deliver()
  }

  /** The connection broke: queued and unread data is lost. */
  reset(code: string): void {
    if (!this.#isOpen) return
    this.outgoing.clear()
    this.#close()
    this.#emitClose(
      createDiskError(code, `connection ${this.localPort} of ${this.host.name} with ${this.peer.host.name}`)
    )
  }

  /** The process died; its kernel closes the connection. */
  closeByKernel(): void {
    if (this.#isOpen) this.#leave()
  }

  /** The machine lost power: neither side is notified. */
  vanish(): void {
    this.outgoing.dropQueue()
    this.#state = 'vanished'
  }

  onProcessResumed(): void {
    this.#deliverSoon()
    if (this.outgoing.queuedBytes > 0) this.flushSoon()
  }

  /** The window has space again, so the process sends queued data. */
  flushSoon(): void {
    if (this.#isFlushing || !this.#isOpen) return
    this.#isFlushing = true
    this.#process.after(0, 'net.flush', () => {
      this.#isFlushing = false
      if (!this.#isOpen) return
      this.outgoing.flush()
      if (this.#needsDrain && this.outgoing.queuedBytes === 0) {
        this.#needsDrain = false
        this.#handlers?.onDrain()
      }
      this.#closeWhenDone()
    })
  }

  #deliverSoon(): void {
    if (this.#isDelivering || this.#unread.length === 0) return
    this.#isDelivering = true
    this.#process.after(0, 'net.deliver', () => {
      this.#isDelivering = false
      this.#deliver()
    })
  }

  /** Passes one unread piece to the handlers, if they accept it now. */
  #deliver(): void {
    const handlers = this.#handlers
    if (
      handlers === undefined ||
      this.#isPaused ||
      !this.#isOpen ||
      this.#process.isSuspended ||
      !this.#process.isAlive
    )
      return
    const piece = this.#unread.shift()
    if (piece === undefined) return
    if (piece === END) {
      this.#state = this.#isWritable ? 'finReceived' : 'closing'
      if (handlers.onEnd() !== true) this.end()
      this.#closeWhenDone()
      return
    }
    this.#unreadBytes -= piece.length
    // Frees the space in the sender's window.
    if (this.peer.outgoing.queuedBytes > 0) this.peer.flushSoon()
    handlers.onData(handlers.target === undefined ? piece : lend(piece, handlers.target()))
    this.#deliverSoon()
  }

  #closeWhenDone(): void {
    if (this.#state !== 'closing' || !this.outgoing.isEndSent) return
    this.#close()
    this.#emitClose(undefined)
  }

  /** Closes this side; the peer sees the end of the stream, or a reset if unread bytes remain. */
  #leave(): void {
    const hasUnread = this.#unreadBytes > 0
    this.#close()
    if (hasUnread) {
      this.outgoing.clear()
      this.#network.simulation.schedule(this.#network.drawDelayMs(), 'net.reset', () => this.#resetPeer())
    } else {
      this.outgoing.dropQueue()
      this.outgoing.end()
    }
  }

  #resetPeer(): void {
    if (!this.outgoing.isBlocked && !this.outgoing.isDead) this.peer.reset('ECONNRESET')
  }

  #close(): void {
    this.#state = 'closed'
    this.#unread.length = 0
    this.#unreadBytes = 0
    this.host.sockets.delete(this)
  }

  #emitClose(error: Error | undefined): void {
    this.#process.after(0, 'net.close', () => {
      if (this.#handlers === undefined) this.#untold = { error }
      else this.#handlers.onClose(error)
    })
  }
}

/** Copies the data to the owner's buffer as far as it fits, so that code cannot rely on keeping it. */
function lend(piece: Buffer, target: Buffer | undefined): Buffer {
  if (target === undefined || target.length < piece.length) return piece
  piece.copy(target)
  return target.subarray(0, piece.length)
}
