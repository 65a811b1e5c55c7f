// A socket that holds back its writes while a gate is closed. The gate is checked at the moment of each write, so it
// also covers retries, and batches that a producer buffered long ago. The client's limits on requests in flight and its
// request timeout bound what is held.

import type { Socket, SocketHandlers } from '@odradek/world'

type Chunks = Parameters<Socket['write']>[0]

export interface Gate {
  isOpen(): boolean
  /** The sockets that hold writes. The gate's owner calls `flush` on them when the gate opens. */
  readonly waiting: Set<GatedSocket>
}

export class GatedSocket implements Socket {
  readonly remoteAddress: string
  readonly remotePort: number
  readonly localAddress: string
  readonly localPort: number
  readonly peerCertificate: Buffer | undefined
  readonly #socket: Socket
  readonly #gate: Gate
  readonly #held: Chunks[] = []
  #handlers: SocketHandlers | undefined

  constructor(socket: Socket, gate: Gate) {
    this.#socket = socket
    this.#gate = gate
    this.remoteAddress = socket.remoteAddress
    this.remotePort = socket.remotePort
    this.localAddress = socket.localAddress
    this.localPort = socket.localPort
    this.peerCertificate = socket.peerCertificate
  }

  get bufferedBytes(): number {
    return this.#held.flat().reduce((sum, { length }) => sum + length, this.#socket.bufferedBytes)
  }

  setHandlers(handlers: SocketHandlers): void {
    this.#handlers = handlers
    this.#socket.setHandlers({
      onData: (chunk) => handlers.onData(chunk),
      ...(handlers.target && { target: handlers.target.bind(handlers) }),
      onDrain: () => (this.#held.length === 0 ? handlers.onDrain() : undefined),
      onEnd: () => handlers.onEnd(),
      onClose: (error) => {
        this.#gate.waiting.delete(this)
        handlers.onClose(error)
      }
    })
  }

  write(chunks: Chunks): boolean {
    if (this.#held.length === 0 && this.#gate.isOpen()) return this.#socket.write(chunks)
    this.#held.push([...chunks])
    this.#gate.waiting.add(this)
    return false
  }

  flush(): void {
    if (!this.#gate.isOpen()) return
    this.#gate.waiting.delete(this)
    if (this.#socket.write(this.#held.splice(0).flat())) this.#handlers?.onDrain()
  }

  pause(): void {
    this.#socket.pause()
  }

  resume(): void {
    this.#socket.resume()
  }

  end(): void {
    this.#gate.waiting.delete(this)
    this.#socket.end()
  }

  destroy(error?: Error): void {
    this.#gate.waiting.delete(this)
    this.#socket.destroy(error)
  }
}
