// Cheaper reads and writes for TLS connections. By itself node:tls allocates a buffer for every TLS record
// that it reads, and joins all buffers of a write into one more before it encrypts them at once.
import { setImmediate } from 'node:timers'
import type { TLSSocket } from 'node:tls'
import { realImmediate, realTimeout } from '../real-time.ts'
import type { ReadBuffers, ReadHook } from '../socket.ts'
import { WritePacer } from './write-pacer.ts'

/** A slice stays in the processor's cache, and the peer decrypts it while the next one is encrypted. */
const SLICE_BYTES = 256 * 1024
/** Smaller buffers are concatenated, because a separate write costs more than the copy. */
const ALONE_BYTES = 64 * 1024

/**
 * node:tls ignores `onread` for accepted connections, so this sets the private fields directly; a runtime without them
 * keeps using `data` events. Already decrypted bytes then arrive even while the socket is paused, so this mode is only
 * used for an owner with a `target` handler, which must accept them.
 */
export function readInto(socket: TLSSocket, reads: ReadBuffers): void {
  const onChunk = (): void => {
    if (reads.handlers?.target === undefined || socket.readableLength > 0 || reads.isPaused) return
    socket.off('data', onChunk)
    const own = Object.getOwnPropertySymbols(socket)
    const [current, next, callback] = ['kBuffer', 'kBufferGen', 'kBufferCb'].map((name) =>
      own.find(({ description }) => description === name)
    )
    const handle = (socket as { _handle?: { useUserBuffer?(buffer: Buffer): void } | null })._handle
    if (current === undefined || next === undefined || callback === undefined || handle?.useUserBuffer === undefined)
      return
    const hook = new JoinedReads(reads)
    Object.assign(socket, { [current]: hook.buffer(), [next]: hook.buffer, [callback]: hook.callback })
    handle.useUserBuffer(hook.buffer())
  }
  socket.on('data', reads.onData)
  // Bun and Deno imitate some of these private fields, with their own implementation behind them.
  if (process.versions.bun === undefined && process.versions.deno === undefined) socket.on('data', onChunk)
}

/**
 * Coalesces the TLS records that fill one of the owner's buffers into one callback, because librdkafka sends a TLS
 * record every one or two kilobytes.
 */
class JoinedReads implements ReadHook {
  readonly #reads: ReadBuffers
  /**
   * The part of the owner's buffer that is not reported yet; undefined while bytes go to the buffer that all sockets
   * share.
   */
  #target: Buffer | undefined
  #filled = 0
  #isReportDue = false

  constructor(reads: ReadBuffers) {
    this.#reads = reads
  }

  readonly buffer = (): Buffer => {
    this.#target ??= this.#reads.handlers?.target?.()
    return this.#target?.subarray(this.#filled) ?? this.#reads.buffer()
  }

  readonly callback = (bytes: number, buffer: Buffer): boolean => {
    if (this.#target === undefined) return this.#reads.callback(bytes, buffer)
    this.#filled += bytes
    if (this.#filled === this.#target.length) this.#report()
    else if (!this.#isReportDue) {
      this.#isReportDue = true
      setImmediate(() => {
        this.#isReportDue = false
        this.#report()
      })
    }
    return !this.#reads.isPaused
  }

  #report(): void {
    const target = this.#target
    const bytes = this.#filled
    if (target === undefined || bytes === 0) return
    this.#target = bytes < target.length ? target.subarray(bytes) : undefined
    this.#filled = 0
    this.#reads.callback(bytes, target)
  }
}

/**
 * Encrypts a large write in slices, and lets the event loop poll between them. While the kernel accepts the slices,
 * node:tls runs their callbacks back to back, so a fast reader would block all other sockets for its whole response.
 */
export function writeInSlices(socket: TLSSocket): void {
  const writev = socket._writev?.bind(socket)
  if (writev === undefined) return
  socket._writev = (chunks, done) => {
    const slices = sliceBuffers(chunks.map(({ chunk }) => chunk))
    const pacer = new WritePacer(chunks.reduce((bytes, { chunk }) => bytes + chunk.length, 0))

    const writeNext = (error?: Error | null): void => {
      const slice = error || socket.destroyed ? undefined : slices.shift()
      const parts = slice?.map((chunk) => ({ chunk, encoding: 'buffer' as BufferEncoding }))
      const beganMs = performance.now()
      if (parts === undefined) done(error)
      else writev(parts, onWritten)
      pacer.charge(performance.now() - beganMs)
    }
    const onWritten = (error?: Error | null): void => {
      const sleepMs = error || socket.destroyed || slices.length === 0 ? undefined : pacer.pause()
      const nowMs = performance.now()
      if (sleepMs === undefined) writeNext(error)
      else if (sleepMs > 0) realTimeout(() => resume(nowMs + sleepMs), sleepMs)
      // This callback runs just before the immediates, so only a second immediate comes after a poll.
      else realImmediate(() => realImmediate(() => resume(nowMs)))
    }
    const resume = (dueMs: number): void => {
      pacer.resume(performance.now() - dueMs)
      writeNext()
    }
    writeNext()
  }
}

function sliceBuffers(buffers: readonly Buffer[]): Buffer[][] {
  const slices: Buffer[][] = []
  let room = 0
  for (const buffer of buffers) {
    if (buffer.length >= ALONE_BYTES) {
      for (let at = 0; at < buffer.length; at += SLICE_BYTES) slices.push([buffer.subarray(at, at + SLICE_BYTES)])
      room = 0
    } else if (buffer.length < room) {
      slices[slices.length - 1].push(buffer)
      room -= buffer.length
    } else {
      slices.push([buffer])
      room = SLICE_BYTES - buffer.length
    }
  }
  return slices
}
