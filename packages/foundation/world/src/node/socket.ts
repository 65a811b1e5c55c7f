// A TCP socket based on node:net. Data is read directly into the owner's buffer when there is one, otherwise into a
// buffer that all sockets of the network share. A write of several buffers becomes one writev. Every error leads to
// exactly one onClose: the socket has an 'error' listener from the beginning.

import * as net from 'node:net'
import type { TLSSocket } from 'node:tls'
import type { FileRegion, Socket, SocketHandlers } from '../ports.ts'
import { nodeScheduler } from './clock.ts'
import { realImmediate, realNextTick } from './real-time.ts'
import { isRegion, RegionSender } from './region-sender.ts'
import { knownTlsError } from './tls/known-tls-error.ts'
import { readInto, writeInSlices } from './tls/tls-streams.ts'
import { lowWaterMarks, type MarkedSocket, setLowWater } from './tuning/low-water.ts'
import { sendBuffers } from './tuning/send-buffers.ts'

/** `write` returns false when more bytes than this are queued. */
const HIGH_WATER_MARK = 256 * 1024
export const SOCKET_OPTIONS = {
  noDelay: true,
  keepAlive: true,
  // A host that vanishes does not close its connections, and by default the first probe is sent after two hours.
  keepAliveInitialDelay: 30_000,
  allowHalfOpen: false,
  highWaterMark: HIGH_WATER_MARK
}

/**
 * The buffer for one read; its content is valid until the next socket reads. It holds the five requests of 16 KB that a
 * producer has in flight by default.
 */
export const SCRATCH_BYTES = 128 * 1024
/** The size of a read that follows a full one. libuv repeats full reads 32 times before it serves another socket. */
const BACKLOG_READ_BYTES = 64 * 1024

/** Calls `onRead(bytes, buffer)` after each read into the buffer from `buffer()`. */
export interface ReadHook {
  buffer: () => Buffer
  callback: (bytes: number, buffer: Buffer) => boolean
}

/**
 * The read hook of a socket. node:net only accepts it when the socket is created, so it is connected to its {@link
 * NodeSocket} afterwards.
 */
export class ReadBuffers implements ReadHook {
  readonly #scratch: Buffer
  #hasBacklog = false
  handlers: SocketHandlers | undefined
  tuned: MarkedSocket | undefined
  isPaused = false

  constructor(scratch: Buffer) {
    this.#scratch = scratch
  }

  readonly buffer = (): Buffer =>
    this.handlers?.target?.(true) ?? (this.#hasBacklog ? this.#scratch.subarray(0, BACKLOG_READ_BYTES) : this.#scratch)

  readonly callback = (bytes: number, buffer: Buffer): boolean => {
    this.#hasBacklog = bytes === buffer.length
    const chunk = buffer.subarray(0, bytes)
    const handlers = this.handlers
    handlers?.onData(handlers.target === undefined ? Buffer.from(chunk) : chunk)
    if (this.tuned !== undefined) lowWaterMarks.onRead(this.tuned, bytes, handlers?.missingBytes?.() ?? 0)
    return !this.isPaused
  }

  /** Receives the data of sockets that cannot read into a given buffer. */
  readonly onData = (chunk: Buffer): void => this.handlers?.onData(chunk)
}

/**
 * Moves the connection of an accepted, paused socket to a new one that reads with `hook`, because servers have no
 * option for that. The handle is a private field, so test/node/network.test.ts fails when a release of Node changes it.
 */
export function adopt(accepted: net.Socket, options: net.SocketConstructorOpts, hook: ReadBuffers): net.Socket {
  // Bun's handle stays bound to its first socket.
  if (process.versions.bun !== undefined)
    return Object.assign(accepted, { allowHalfOpen: options.allowHalfOpen }).pause().on('data', hook.onData)
  const holder = accepted as unknown as { _handle: unknown }
  const handle = holder._handle
  holder._handle = null
  return new net.Socket({ ...options, handle, onread: hook, manualStart: true } as net.SocketConstructorOpts)
}

/** The socket of an accepted connection after its TLS handshake. */
export function securedSocket(secured: TLSSocket, scratch: Buffer): NodeSocket {
  const reads = new ReadBuffers(scratch)
  // Enabled only now, because nothing else would close a handshake whose peer has half-closed.
  secured.allowHalfOpen = true
  secured.pause()
  readInto(secured, reads)
  writeInSlices(secured)
  return new NodeSocket(secured, reads)
}

/** -1 after the close. */
export function socketDescriptor(socket: net.Socket): number {
  return (socket as unknown as { _handle: { fd: number } | null })._handle?.fd ?? -1
}

export class NodeSocket implements Socket, MarkedSocket {
  readonly remoteAddress: string
  readonly remotePort: number
  readonly localAddress: string
  readonly localPort: number
  readonly peerCertificate?: Buffer
  readonly sendsFiles: boolean
  readonly #socket: net.Socket
  readonly #reads: ReadBuffers
  #handlers: SocketHandlers | undefined
  #error: Error | undefined
  #isClosed = false
  #needsDrain = false
  /** Exists while a region is being sent; all writes then go through it. */
  #sender: RegionSender | undefined
  #endsAfterSender = false

  constructor(socket: net.Socket, reads: ReadBuffers) {
    this.#socket = socket
    this.#reads = reads
    this.remoteAddress = plainAddress(socket.remoteAddress)
    this.remotePort = socket.remotePort ?? 0
    this.localAddress = plainAddress(socket.localAddress)
    this.localPort = socket.localPort ?? 0
    this.sendsFiles = !('getPeerX509Certificate' in socket)
    if ('getPeerX509Certificate' in socket) this.peerCertificate = (socket as TLSSocket).getPeerX509Certificate()?.raw
    socket.on('error', (error) => {
      this.#error ??= knownTlsError(error)
      // After a damaged record node:tls stays open, and keeps all later bytes in memory.
      socket.destroy()
    })
    socket.on('close', () => {
      this.#isClosed = true
      this.#sender?.abandon()
      sendBuffers.release(this)
      this.#handlers?.onClose(this.#error)
    })
  }

  /** Unlike the handlers, this listener does not change with the socket's owner. */
  whenClosed(listener: () => void): void {
    if (this.#isClosed) listener()
    else this.#socket.once('close', listener)
  }

  /** Enables low-water marks and a large send buffer. */
  tune(): this {
    this.#reads.tuned = this
    return this
  }

  get isTuned(): boolean {
    return this.#reads.tuned !== undefined
  }

  get isTls(): boolean {
    return !this.sendsFiles
  }

  get descriptor(): number {
    return socketDescriptor(this.#socket)
  }

  get bufferedBytes(): number {
    return this.#socket.writableLength + (this.#sender?.queuedBytes ?? 0)
  }

  setHandlers(handlers: SocketHandlers): void {
    const isFirst = this.#handlers === undefined
    this.#handlers = handlers
    this.#reads.handlers = handlers
    if (!isFirst) return
    if (this.#isClosed) {
      realImmediate(() => handlers.onClose(this.#error))
      return
    }
    this.#socket.on('drain', () => this.#onDrain())
    this.#socket.on('end', () => {
      // A server's sockets wait for the scheduler, because closing a thousand of them at once takes tens of ms.
      if (this.#socket.allowHalfOpen) void nodeScheduler.run('ends of connections', () => this.#onEnd())
      else this.#onEnd()
    })
    // Reading starts in the next tick, because a server may still pause the connection in this one.
    realNextTick(() => {
      if (!this.#reads.isPaused) this.#socket.resume()
    })
  }

  #onDrain(): void {
    if (!this.#needsDrain || this.#sender !== undefined) return
    this.#needsDrain = false
    this.#handlers?.onDrain()
  }

  #onSenderDone(): void {
    this.#sender = undefined
    if (this.#endsAfterSender) this.#socket.end()
    else if (!this.#socket.destroyed) this.#onDrain()
  }

  #onEnd(): void {
    if (this.#isClosed) return
    // After a TLS alert the stream ends too. onClose reports the error, so the end is ignored.
    const staysOpen = this.#error === undefined && this.#handlers?.onEnd() === true
    if (!staysOpen) this.end()
  }

  write(chunks: readonly (Buffer | FileRegion)[]): boolean {
    const socket = this.#socket
    if (!socket.writable || this.#endsAfterSender) return false
    const buffers = chunks as readonly Buffer[]
    if (this.#sender !== undefined || chunks.some(isRegion)) {
      this.#sender ??= new RegionSender(socket, this, () => this.#onSenderDone())
      this.#sender.write(chunks)
    } else if (buffers.length === 1) {
      socket.write(buffers[0])
    } else if (buffers.reduce(addLength, 0) <= JOINED_BYTES_MAX) {
      socket.write(Buffer.concat(buffers))
    } else {
      socket.cork()
      for (const buffer of buffers) {
        if (buffer.length > 0) socket.write(buffer)
      }
      socket.uncork()
    }
    // The result of the stream's `write` is not used, because it counts corked bytes that the kernel has accepted in
    // the meantime.
    if (this.bufferedBytes < socket.writableHighWaterMark) return true
    this.#needsDrain = true
    return false
  }

  pause(): void {
    this.#reads.isPaused = true
    this.#socket.pause()
  }

  resume(): void {
    this.#reads.isPaused = false
    this.#socket.resume()
  }

  setMark(bytes: number): boolean {
    return setLowWater(this.descriptor, bytes)
  }

  poll(): void {
    if (!this.#reads.isPaused && !this.#socket.destroyed) this.#socket.pause().resume()
  }

  end(): void {
    if (this.#sender === undefined) this.#socket.end()
    else this.#endsAfterSender = true
  }

  destroy(error?: Error): void {
    this.#socket.destroy(error)
  }
}

/** Copying this much into Node's pool costs less than a vectored write of its stream. */
const JOINED_BYTES_MAX = Math.min(16 * 1024, Buffer.poolSize / 4)

const addLength = (bytes: number, { length }: Buffer): number => bytes + length

/** Java shows an IPv4 peer of a dual-stack listener as IPv4, and so do quotas and ACLs by address. */
export function plainAddress(address: string | undefined): string {
  if (address === undefined) return ''
  return address.startsWith('::ffff:') && address.includes('.') ? address.slice(7) : address
}
