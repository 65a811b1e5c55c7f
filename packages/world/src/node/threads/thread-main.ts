// The program of a network thread. It owns copies of descriptors and no state of the node, so its end costs only its connections.

import * as net from 'node:net'
import type * as tls from 'node:tls'
import { type MessagePort, parentPort, workerData } from 'node:worker_threads'
import { Lru } from '@odradek/base'
import type { TlsListenerOptions, TlsOptions } from '../../ports.ts'
import { loadLinuxCalls } from '../linux-calls.ts'
import { NodeSocket, ReadBuffers, SCRATCH_BYTES, SOCKET_OPTIONS, securedSocket } from '../socket.ts'
import { secure } from '../tls/tls.ts'
import { serverFor, underlyingSocket } from '../tls/tls-server.ts'
import { ReadMemory } from './frame-assembler.ts'
import {
  type Command,
  type FrameKind,
  type FrameStream,
  Outbox,
  type ThreadData,
  type ThreadEvent
} from './messages.ts'
import { type Inspector, ServedSocket, type ThreadContext } from './served-socket.ts'

const TICK_MS = 250
/** One for each listener; those of replaced certificates give way. */
const TLS_SERVERS_MAX = 16

/** Called by the module that `NetworkThreadsOptions.program` names. */
export function serveNetworkThread(inspect: Inspector): void {
  // node:ffi warns on each thread.
  process.removeAllListeners('warning')
  const port = parentPort as MessagePort
  const thread = new ServingThread(port, inspect)
  port.on('message', (commands: readonly Command[]) => {
    for (const command of commands) thread.onCommand(command)
  })
  setInterval(() => thread.onTick(), TICK_MS)
  thread.outbox.send(['ready', 0])
}

class ServingThread implements ThreadContext {
  readonly outbox: Outbox<ThreadEvent>
  readonly memory = new ReadMemory()
  readonly calls: ThreadContext['calls']
  readonly inspect: Inspector
  readonly #scratch = Buffer.allocUnsafeSlow(SCRATCH_BYTES)
  readonly #sockets = new Map<number, ServedSocket>()
  readonly #handshakes = new Map<number, net.Socket>()
  readonly #ids = new WeakMap<net.Socket, number>()
  readonly #tlsServers = new Lru<number, tls.Server>(TLS_SERVERS_MAX)

  constructor(port: MessagePort, inspect: Inspector) {
    const calls = loadLinuxCalls()
    if (typeof calls === 'string') throw new Error(calls)
    this.calls = calls
    this.outbox = new Outbox(port)
    this.inspect = inspect
  }

  onCommand(command: Command): void {
    const [kind, id] = command
    if (kind === 'recycle') this.memory.pool.release(Buffer.from(command[2]))
    else if (kind === 'open') this.#open(id, command[2], command[3])
    else if (kind === 'handshake') this.#shakeHands(id, command[2], this.#tlsServer(command[3], command[4]))
    else if (kind === 'connect') this.#connect(id, command[2], command[3], command[4])
    else if (kind === 'destroy' && this.#handshakes.has(id)) this.#handshakes.get(id)?.destroy()
    else this.#sockets.get(id)?.onCommand(command)
  }

  onTick(): void {
    for (const socket of this.#sockets.values()) socket.onTick()
    this.memory.pool.trim(performance.now())
  }

  onClosed(id: number, error: NodeJS.ErrnoException | undefined): void {
    this.#sockets.delete(id)
    this.outbox.send(['closed', id, error && { message: error.message, code: error.code }])
  }

  #adopt(id: number, fd: number, options: object): net.Socket {
    Atomics.store((workerData as ThreadData).adoptedId, 0, BigInt(id))
    return new net.Socket({ ...SOCKET_OPTIONS, fd, ...options })
  }

  #open(id: number, descriptor: number, frames: FrameStream): void {
    const reads = new ReadBuffers(this.#scratch)
    const socket = new NodeSocket(
      this.#adopt(id, descriptor, { onread: reads, manualStart: true, allowHalfOpen: true }),
      reads
    )
    this.#sockets.set(id, new ServedSocket(id, socket, this, frames))
  }

  #beginHandshake(id: number, descriptor: number): net.Socket {
    const socket = this.#adopt(id, descriptor, { pauseOnCreate: true })
    socket.on('error', () => undefined)
    // The reason of a failure is reported in the same turn, and must come first.
    socket.once('close', () => setImmediate(() => this.#handshakes.delete(id) && this.onClosed(id, undefined)))
    this.#handshakes.set(id, socket)
    return socket
  }

  #connect(id: number, descriptor: number, host: string, options: TlsOptions): void {
    secure(this.#beginHandshake(id, descriptor), host, options).then(
      (secured) => this.#onSecure(id, secured, 'responses'),
      (error) => this.#handshakes.delete(id) && this.onClosed(id, error)
    )
  }

  #shakeHands(id: number, descriptor: number, server: tls.Server): void {
    const socket = this.#beginHandshake(id, descriptor)
    this.#ids.set(socket, id)
    // Reading the address keeps it for the time after the socket has closed.
    if (socket.remoteAddress === undefined) socket.destroy()
    else server.emit('connection', socket)
  }

  #tlsServer(optionsId: number, options: TlsListenerOptions): tls.Server {
    const known = this.#tlsServers.get(optionsId)
    if (known !== undefined) return known
    const server = serverFor(
      options,
      (address, reason, socket) =>
        this.outbox.send(['refused', (socket && this.#ids.get(socket)) ?? 0, address, reason]),
      (secured) => this.#onSecure(this.#ids.get(underlyingSocket(secured) as net.Socket) as number, secured, 'requests')
    )
    this.#tlsServers.set(optionsId, server)
    return server
  }

  #onSecure(id: number, secured: tls.TLSSocket, kind: FrameKind): void {
    this.#handshakes.delete(id)
    const socket = securedSocket(secured, this.#scratch)
    this.outbox.send(['secured', id, socket.peerCertificate && Uint8Array.from(socket.peerCertificate)])
    this.#sockets.set(id, new ServedSocket(id, socket, this, { kind, frameRestBytes: 0 }))
  }
}
