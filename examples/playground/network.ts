// The network of a browser tab: sockets that hand their bytes to each other. It replaces the network of `@odradek/world/node`, and has
// one host, no TLS and no limit on buffered bytes.
import type { Network, Socket, SocketHandlers } from '@odradek/world'

const HOST = '127.0.0.1'
const listeners = new Map<number, (socket: Socket) => void>()
let nextPort = 20_000

const failure = (code: string, message: string): Error => Object.assign(new Error(`${code}: ${message}`), { code })

class TabSocket implements Socket {
  readonly remoteAddress = HOST
  readonly localAddress = HOST
  readonly bufferedBytes = 0
  readonly localPort: number
  peer!: TabSocket
  /** Null stands for the end of the peer's data. */
  readonly #received: (Buffer | null)[] = []
  #handlers: SocketHandlers | undefined
  #isPaused = false
  #hasEnded = false
  #isPeerEnded = false
  #isClosed = false

  constructor(localPort: number) {
    this.localPort = localPort
  }

  get remotePort(): number {
    return this.peer.localPort
  }

  setHandlers(handlers: SocketHandlers): void {
    this.#handlers = handlers
    this.#deliverSoon()
  }

  write(buffers: readonly Buffer[]): boolean {
    if (this.#hasEnded) return false
    // The receiver gets a copy, because a broker writes offsets into the batches that it receives.
    this.#send(Buffer.concat(buffers))
    return true
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    this.#deliverSoon()
  }

  end(): void {
    if (this.#isPeerEnded) this.destroy()
    else this.#send(null)
  }

  destroy(error?: Error): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#send(null)
    setImmediate(() => this.#handlers?.onClose(error))
  }

  #send(chunk: Buffer | null): void {
    if (this.#hasEnded) return
    this.#hasEnded = chunk === null
    this.peer.#received.push(chunk)
    this.peer.#deliverSoon()
  }

  #deliverSoon(): void {
    setImmediate(() => {
      while (this.#handlers !== undefined && !this.#isPaused && !this.#isClosed) {
        const chunk = this.#received.shift()
        if (chunk === undefined) return
        this.#isPeerEnded = chunk === null
        if (chunk !== null) this.#handlers.onData(chunk)
        else if (this.#handlers.onEnd() !== true || this.#hasEnded) this.destroy()
      }
    })
  }
}

/** Reserves `count` consecutive ports. A tab never uses them again. */
export async function reservePorts(_host: string, count: number): Promise<{ port: number; release(): void }> {
  nextPort += count
  return { port: nextPort - count, release: () => undefined }
}

/** A tab runs no built-in services. */
export const isServiceConnection = (): boolean => false

export const createNodeNetwork = (): Network => ({
  async listen({ host, port: wanted, tls }, onConnection) {
    if (tls !== undefined) throw failure('ENOTSUP', 'a browser tab has no TLS')
    const port = wanted || nextPort++
    if (listeners.has(port)) throw failure('EADDRINUSE', `port ${port} is in use`)
    listeners.set(port, onConnection)
    return { host, port, close: async () => void (listeners.get(port) === onConnection && listeners.delete(port)) }
  },
  async connect({ port }) {
    const accept = listeners.get(port)
    if (accept === undefined) throw failure('ECONNREFUSED', `no broker of this tab listens at port ${port}`)
    const client = new TabSocket(nextPort++)
    const server = new TabSocket(port)
    client.peer = server
    server.peer = client
    accept(server)
    return client
  },
  canonicalNames: async (host) => [host],
  addresses: async () => [HOST],
  serveHttp: () => Promise.reject(failure('ENOTSUP', 'the broker of a browser tab serves no HTTP')),
  request: () => Promise.reject(failure('ENOTSUP', 'the broker of a browser tab makes no HTTP requests'))
})
