// One thread per process, which sends the heartbeats of group members while the event loop is blocked. It starts with
// the first member, stops some time after the last member leaves, and never keeps the process alive. Each member has a
// separate message channel to the thread.
import { isIP } from 'node:net'
import type { MessagePort, Worker } from 'node:worker_threads'
import type {
  ConnectOptions,
  HeartbeatThread,
  LoginSocket,
  SocketHandlers,
  StandIn,
  StandInHeartbeat,
  StandInListener
} from '../../ports.ts'
import { HEARTBEAT_THREAD_SOURCE } from './heartbeat-thread-source.ts'

type ThreadEvent =
  | { readonly kind: 'ping' | 'sending' | 'disconnected' }
  | { readonly kind: 'response'; readonly response: Uint8Array | undefined }

/** How long the idle thread keeps running, so that a consumer that resubscribes can reuse it. */
const IDLE_MS = 10_000
const CONNECT_TIMEOUT_MS = 10_000

const threads = () => process.getBuiltinModule('node:worker_threads')
const asBuffer = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)

export class NodeHeartbeatThread implements HeartbeatThread {
  #worker: Worker | undefined
  #memberCount = 0
  #idleTimer: NodeJS.Timeout | undefined

  open(listener: StandInListener): StandIn {
    const worker = this.#worker ?? this.#start()
    const { port1, port2 } = new (threads().MessageChannel)()
    const deadline = new BigInt64Array(new SharedArrayBuffer(8))
    worker.postMessage({ port: port2, deadline }, [port2])
    this.#memberCount++
    clearTimeout(this.#idleTimer)
    port1.once('close', () => {
      if (--this.#memberCount === 0) this.#idleTimer = setTimeout(() => this.#stop(), IDLE_MS).unref()
    })
    return new ThreadStandIn(port1, deadline, listener)
  }

  #start(): Worker {
    // The flags and the environment of the process may load agents, which would cost more than the thread.
    const worker = new (threads().Worker)(HEARTBEAT_THREAD_SOURCE, {
      eval: true,
      name: 'heartbeats',
      execArgv: [],
      env: {},
      resourceLimits: { maxYoungGenerationSizeMb: 1 }
    })
    // Members detect a failure of the thread when their channels close.
    worker.on('error', () => {})
    worker.once('exit', () => {
      if (this.#worker === worker) this.#worker = undefined
    })
    worker.unref()
    this.#worker = worker
    return worker
  }

  #stop(): void {
    void this.#worker?.terminate()
    this.#worker = undefined
  }
}

class ThreadStandIn implements StandIn {
  isSending = false
  readonly #port: MessagePort
  readonly #deadline: BigInt64Array
  readonly #listener: StandInListener
  #isClosed = false

  constructor(port: MessagePort, deadline: BigInt64Array, listener: StandInListener) {
    this.#port = port
    this.#deadline = deadline
    this.#listener = listener
    port.on('message', (event: ThreadEvent) => this.#onEvent(event))
    port.once('close', () => {
      if (this.#isClosed) return
      if (this.isSending) this.#onEvent({ kind: 'response', response: undefined })
      listener.onFailure()
    })
    port.unref()
  }

  async setRoute(options: ConnectOptions): Promise<void> {
    // Without TLS, the route is posted to the thread synchronously.
    const route = options.tls === undefined ? plainRoute(options) : await tlsRoute(options)
    this.#port.postMessage({ kind: 'route', options: route })
  }

  async connect(given: ConnectOptions): Promise<LoginSocket> {
    const options = await tlsRoute(given)
    const { port1, port2 } = new (threads().MessageChannel)()
    this.#port.postMessage({ kind: 'login', options, port: port2 }, [port2])
    return new Promise((resolve, reject) => {
      port1.once('close', () => reject(new Error('the heartbeat thread cannot connect')))
      port1.once('message', () => resolve(loginSocket(port1, given)))
      port1.unref()
    })
  }

  setHeartbeat(heartbeat: StandInHeartbeat | undefined): void {
    this.#port.postMessage({ kind: 'heartbeat', heartbeat })
  }

  allowFor(durationMs: number): void {
    Atomics.store(this.#deadline, 0, process.hrtime.bigint() + BigInt(Math.ceil(durationMs)) * 1_000_000n)
  }

  receive(): void {
    for (;;) {
      const received = threads().receiveMessageOnPort(this.#port)
      if (received === undefined) return
      this.#onEvent(received.message)
    }
  }

  close(): void {
    this.#isClosed = true
    this.allowFor(0)
    this.#port.close()
  }

  #onEvent(event: ThreadEvent): void {
    if (this.#isClosed) return
    if (event.kind === 'response') {
      this.isSending = false
      this.#listener.onResponse(event.response && asBuffer(event.response))
    } else if (event.kind === 'ping') this.#port.postMessage({ kind: 'pong' })
    else if (event.kind === 'sending') this.isSending = true
    else this.#listener.onDisconnected()
  }
}

function plainRoute({ host, port, timeoutMs = CONNECT_TIMEOUT_MS }: ConnectOptions): object {
  return { host, port, timeoutMs }
}

/** The TLS options that the event loop's connections use, without the callback, which cannot be cloned. */
async function tlsRoute(options: ConnectOptions): Promise<object> {
  const { host, tls } = options
  if (tls === undefined) return plainRoute(options)
  const { checkServerIdentity: _, ...context } = (await import('../tls/tls.ts')).tlsContextOptions(tls)
  const name = tls.servername ?? host
  const checks = { name, servername: isIP(name) === 0 ? name : '', checksHostName: tls.checksHostName ?? true }
  return { ...plainRoute(options), tls: { ...context, ...checks } }
}

/** A login has a few small messages, so it needs no backpressure. */
function loginSocket(port: MessagePort, { host, port: remotePort }: ConnectOptions): LoginSocket {
  let isKept = false
  // The thread closes the channel of a connection that it keeps.
  const close = (): void => (isKept ? undefined : port.close())
  return {
    remoteAddress: host,
    remotePort,
    localAddress: '',
    localPort: 0,
    bufferedBytes: 0,
    setHandlers(handlers: SocketHandlers) {
      port.on('message', (chunk: Uint8Array) => handlers.onData(asBuffer(chunk)))
      port.once('close', () => handlers.onClose())
    },
    write(chunks) {
      port.postMessage(Buffer.concat(chunks as readonly Buffer[]))
      return true
    },
    keep() {
      isKept = true
      port.postMessage('keep')
    },
    pause() {},
    resume() {},
    end: close,
    destroy: close
  }
}
