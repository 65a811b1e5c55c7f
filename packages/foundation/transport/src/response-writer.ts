// Writes one connection's responses to its socket, several per vectored write. It tracks their memory and their queue
// and send times, and releases their buffers once the kernel has accepted them.
import { assert } from '@odradek/base'
import type { Clock, FileRegion, Socket } from '@odradek/world'
import type { ConnectionMemory } from './connection-memory.ts'

export type Chunk = Buffer | FileRegion

/** A response whose buffers can be reused after the kernel has accepted them. */
export interface ReleasableResponse {
  readonly buffers: readonly Chunk[]
  /** Called once when the bytes are sent; not at all when the connection closes first. */
  readonly onSent?: () => void
  /** The connection closes after this response. */
  readonly isLast?: boolean
}

export interface TimeRecorder {
  record(durationMs: number, nowMs: number): void
}

export interface ResponseTimes {
  readonly queueTimes: TimeRecorder | undefined
  readonly sendTimes: TimeRecorder | undefined
  /** The time of the response, and then that of its write. */
  sinceMs: number
}

export class ResponseWriter {
  queuedBytes = 0
  sentBytes = 0
  /** `draining`: the peer does not read. No request starts meanwhile, which limits the lists below. */
  state: 'open' | 'draining' | 'closed' = 'open'
  readonly #socket: Socket
  readonly #clock: Clock
  readonly #memory: ConnectionMemory
  readonly #queued: Chunk[] = []
  readonly #queuedTimes: ResponseTimes[] = []
  readonly #writtenTimes: ResponseTimes[] = []
  readonly #onSent: (() => void)[] = []

  constructor(socket: Socket, clock: Clock, memory: ConnectionMemory) {
    this.#socket = socket
    this.#clock = clock
    this.#memory = memory
  }

  get isEmpty(): boolean {
    return this.#queued.length === 0
  }

  add(response: readonly Chunk[] | ReleasableResponse, times: ResponseTimes): void {
    assert(this.state !== 'closed', 'a closed connection gets no response')
    if (times.queueTimes !== undefined) this.#queuedTimes.push(times)
    if ('buffers' in response && response.onSent !== undefined) this.#onSent.push(response.onSent)
    for (const chunk of 'buffers' in response ? response.buffers : response) {
      this.#queued.push(chunk)
      this.queuedBytes += chunk.length
    }
  }

  flush(): void {
    if (this.isEmpty) return
    const bytes = this.queuedBytes
    this.sentBytes += bytes
    this.queuedBytes = 0
    this.#recordQueueTimes()
    // Pass a copy. The list itself is in V8's old generation, and would keep the responses alive until a full garbage
    // collection.
    if (this.#socket.write(this.#queued.splice(0))) this.#recordSendTimes()
    else if (this.state === 'open') this.state = 'draining'
    this.settle(bytes)
  }

  onDrain(): void {
    this.state = 'open'
    this.#recordSendTimes()
    this.settle()
  }

  /** Updates the connection's response memory usage. */
  settle(writtenBytes = 0): void {
    if (this.state === 'closed') return
    const bufferedBytes = this.state === 'draining' ? this.#socket.bufferedBytes : 0
    this.#memory.setResponseBytes(Math.min(bufferedBytes, this.#memory.responseBytes + writtenBytes))
    this.releaseSent()
  }

  releaseSent(): void {
    if (this.#onSent.length === 0 || !this.isEmpty || this.#socket.bufferedBytes > 0) return
    for (const onSent of this.#onSent.splice(0)) onSent()
  }

  close(): void {
    this.state = 'closed'
    for (const list of [this.#queued, this.#queuedTimes, this.#writtenTimes, this.#onSent]) list.length = 0
  }

  #recordQueueTimes(): void {
    if (this.#queuedTimes.length === 0) return
    const nowMs = this.#clock.monotonicMs()
    for (const times of this.#queuedTimes.splice(0)) {
      times.queueTimes?.record(nowMs - times.sinceMs, nowMs)
      times.sinceMs = nowMs
      this.#writtenTimes.push(times)
    }
  }

  #recordSendTimes(): void {
    if (this.#writtenTimes.length === 0) return
    const nowMs = this.#clock.monotonicMs()
    for (const { sendTimes, sinceMs } of this.#writtenTimes) sendTimes?.record(nowMs - sinceMs, nowMs)
    this.#writtenTimes.length = 0
  }
}
