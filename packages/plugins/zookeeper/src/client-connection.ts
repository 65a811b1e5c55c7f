// A client connection. Splits incoming bytes into frames, and sends responses in order, each once the transactions that
// it depends on are committed. Reading pauses while too many responses are queued, which bounds memory.
import { DecodeError } from '@odradek/base'
import { FrameReader } from '@odradek/transport/frame-reader'
import type { Socket } from '@odradek/world'
import type { Identity } from './acl.ts'
import { UNREAD_BYTES_MAX } from './limits.ts'
import type { Client } from './request-processor.ts'

/** No more requests are read while more than this number of bytes waits to be sent. */
const UNSENT_BYTES_MAX = 1024 * 1024
/** The memory overhead of a queued frame. */
const FRAME_BYTES = 128
/** A connection yields to the others when its requests have taken this long. */
const BUSY_MS_MAX = 8

interface Unsent {
  readonly frame: Buffer
  readonly afterZxid: number
  readonly sinceMs: number
}

export interface ConnectionOwner {
  readonly committedZxid: number
  readonly requestBytesMax: number
  monotonicMs(): number
  /** Reads the first four bytes; true when they are a four-letter word and not a length. */
  onFourLetterWord(connection: ClientConnection, word: string): boolean
  /**
   * Called with a client's first bytes. Returns true when the connection is relayed to another server, which takes over
   * the socket.
   */
  relay(connection: ClientConnection, first: Buffer): boolean
  onFrame(connection: ClientConnection, frame: Buffer): void
  onBroken(connection: ClientConnection, reason: string): void
  onClose(connection: ClientConnection): void
  /** Called with the size of each response and event. */
  onSend(bytes: number): void
  /** Calls `flush` at the end of this event loop iteration. */
  flushSoon(connection: ClientConnection): void
  /** Calls `onCommitted` after each commit until it returns false. */
  await(connection: ClientConnection): void
}

export class ClientConnection implements Client {
  sessionId = 0
  timeoutMs = 0
  identities: readonly Identity[]
  readonly socket: Socket
  readonly address: string
  readonly connectedMs: number
  /** Statistics for the four-letter words `cons` and `srvr`. */
  received = 0
  sent = 0
  latencySumMs = 0
  latencyMaxMs = 0
  readonly #owner: ConnectionOwner
  readonly #reader: FrameReader
  /** The first four bytes, which distinguish a four-letter word from a length. */
  #head: Buffer | undefined = Buffer.alloc(0)
  /** Responses that are waiting for a commit, starting at index `#waitingHead`. */
  #waiting: Unsent[] = []
  #waitingHead = 0
  #unsentBytes = 0
  #readyFrames: Buffer[] = []
  #isPaused = false
  #isHandling = false
  /** `relayed`: another server serves this client. `finishing`: nothing more is read or queued. */
  #state: 'open' | 'relayed' | 'finishing' | 'closed' = 'open'

  /** For a connection that another server relays, `address` is the original client's address. */
  constructor(socket: Socket, owner: ConnectionOwner, address = socket.remoteAddress) {
    this.socket = socket
    this.address = address
    this.#owner = owner
    this.identities = [{ scheme: 'ip', id: address }]
    this.connectedMs = owner.monotonicMs()
    this.#reader = new FrameReader(() => owner.requestBytesMax)
    socket.setHandlers({
      onData: (chunk) => this.receive(chunk),
      onDrain: () => this.#resumeIfRoom(),
      onEnd: () => undefined,
      onClose: () => this.closed()
    })
  }

  /** Called when the socket has closed. */
  closed(): void {
    this.#state = 'closed'
    this.#owner.onClose(this)
  }

  get isClosed(): boolean {
    return this.#state === 'closed'
  }

  get isRelayed(): boolean {
    return this.#state === 'relayed'
  }

  get #isEnding(): boolean {
    return this.#state === 'finishing' || this.#state === 'closed'
  }

  /** The number of requests without a response. */
  get outstanding(): number {
    return this.#waiting.length - this.#waitingHead
  }

  get unreadBytes(): number {
    return this.#isEnding ? 0 : this.#unsentBytes + this.socket.bufferedBytes
  }

  // ---- receiving

  receive(chunk: Buffer): void {
    if (this.#isEnding) return
    let rest = chunk
    if (this.#head !== undefined) {
      this.#head = Buffer.concat([this.#head, chunk])
      if (this.#head.length < 4) return
      rest = this.#head
      this.#head = undefined
      if (this.#owner.onFourLetterWord(this, rest.toString('latin1', 0, 4))) return
      if (this.#owner.relay(this, rest)) {
        if (!this.#isEnding) this.#state = 'relayed'
        return
      }
    }
    this.#reader.push(rest)
    this.#handle()
  }

  #handle(): void {
    if (this.#isHandling) return
    this.#isHandling = true
    const endMs = this.#owner.monotonicMs() + BUSY_MS_MAX
    try {
      while (!this.#isEnding && !this.#isPaused) {
        const frame = this.#reader.next()
        if (frame === undefined) return
        this.received++
        this.#owner.onFrame(this, frame)
        if (this.#owner.monotonicMs() < endMs) continue
        // The flush resumes the connection.
        this.#pause()
        this.#owner.flushSoon(this)
      }
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error
      this.#owner.onBroken(this, error.message)
    } finally {
      this.#isHandling = false
    }
  }

  #pause(): void {
    if (this.#isPaused) return
    this.#isPaused = true
    this.socket.pause()
  }

  #resumeIfRoom(): void {
    if (!this.#isPaused || this.#unsentBytes > UNSENT_BYTES_MAX / 2 || this.socket.bufferedBytes > UNSENT_BYTES_MAX)
      return
    this.#isPaused = false
    this.socket.resume()
    this.#handle()
  }

  // ---- sending

  send(frame: Buffer, afterZxid: number): void {
    if (this.#isEnding) return
    this.sent++
    if (this.outstanding === 0 && afterZxid <= this.#owner.committedZxid) {
      if (this.#readyFrames.length === 0) this.#owner.flushSoon(this)
      this.#readyFrames.push(frame)
    } else {
      if (this.outstanding === 0) this.#owner.await(this)
      this.#waiting.push({ frame, afterZxid, sinceMs: this.#owner.monotonicMs() })
    }
    this.#unsentBytes += FRAME_BYTES + frame.length
    if (this.#unsentBytes > UNSENT_BYTES_MAX) this.#pause()
    // Watch events are sent without requests, so pausing reads does not limit them.
    if (this.unreadBytes > UNREAD_BYTES_MAX) this.#owner.onBroken(this, 'the client is not reading its responses')
    this.#owner.onSend(FRAME_BYTES + frame.length)
  }

  /** Sends the responses that are ready. Returns true while more remain. */
  onCommitted(zxid: number): boolean {
    const nowMs = this.#owner.monotonicMs()
    while (this.#waitingHead < this.#waiting.length && this.#waiting[this.#waitingHead].afterZxid <= zxid) {
      const { frame, sinceMs } = this.#waiting[this.#waitingHead++]
      if (this.#readyFrames.length === 0) this.#owner.flushSoon(this)
      this.#readyFrames.push(frame)
      this.latencySumMs += nowMs - sinceMs
      this.latencyMaxMs = Math.max(this.latencyMaxMs, nowMs - sinceMs)
    }
    if (this.#waitingHead < this.#waiting.length) return true
    this.#waiting = []
    this.#waitingHead = 0
    return false
  }

  flush(): void {
    if (this.isClosed) return
    const frames = this.#readyFrames
    this.#readyFrames = []
    for (const { length } of frames) this.#unsentBytes -= FRAME_BYTES + length
    const hasRoom = frames.length === 0 || this.socket.write(frames)
    if (this.#state === 'finishing' && this.outstanding === 0) this.socket.end()
    else if (hasRoom) this.#resumeIfRoom()
    else this.#pause()
  }

  /** Sends unframed text, and closes the connection. */
  say(text: string): void {
    if (!this.isClosed) this.#state = 'finishing'
    this.socket.write([Buffer.from(text)])
    this.socket.end()
  }

  finish(): void {
    if (this.#isEnding) return
    this.#state = 'finishing'
    this.#owner.flushSoon(this)
  }

  abort(reason: string): void {
    this.#owner.onBroken(this, reason)
  }

  /** Drops the requests that are still buffered, because their session may have expired. */
  destroy(): void {
    if (!this.isClosed) this.#state = 'finishing'
    this.socket.destroy()
  }
}
