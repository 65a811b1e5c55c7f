// A connection from a client. It decides when each request starts, and keeps the responses in order.
//
// A frame is handled only after the previous frame has its response (Kafka mutes the connection). Frames that
// `mayOverlap` (Produce) are handled as soon as the handler has released the previous frame. A frame's buffer is reused
// only after its release. Nothing is dropped, and memory is bounded: while the peer is not reading, no request is
// handled, and while no request is handled, the socket is soon paused. A decoding or handling error closes only this
// connection, but an AssertionError stops the node.
//
// Sockets stay on the event loop, because socket threads cost more CPU than a second broker.
import { AssertionError, assert, type BufferPool, CONNECTION, DecodeError } from '@odradek/base'
import type { Identity } from '@odradek/security'
import type { Socket, World } from '@odradek/world'
import { ConnectionMemory, type MemoryBudgets } from './connection-memory.ts'
import { ConnectionTimes } from './connection-times.ts'
import { FrameReader } from './frame-reader.ts'
import type { BudgetHolder } from './memory-budget.ts'
import type { RateLimitedLog } from './rate-limited-log.ts'
import {
  type Chunk,
  type ReleasableResponse,
  type ResponseTimes,
  ResponseWriter,
  type TimeRecorder
} from './response-writer.ts'

/**
 * Bytes of a response (frames with their size), `none` when the request has no response, `close` when the connection
 * must be closed. With `later`, a request that may not overlap gets its response from {@link ServerConnection.respond}.
 */
export type FrameResult = readonly Chunk[] | ReleasableResponse | 'none' | 'close' | 'later'

/**
 * Signals that nothing refers to a frame's bytes any more. They still count towards the request memory budget until the
 * response, because a copy may be waiting for the disk. `stored` stops counting them earlier, for a request that waits
 * for other connections' requests, which need memory to be read. `lent` lets the next frame start while the bytes are
 * still in use, and is followed by a call without a state.
 */
export type ReleaseFrame = (state?: 'stored' | 'lent') => void

export interface FrameHandler {
  /**
   * Call `release` when nothing refers to the bytes of the frame any more; the next frame can then be handled if it may
   * overlap. It may be called in `onFrame`, later or never: the bytes of a frame that is not released are left to the
   * garbage collector.
   */
  onFrame(frame: Buffer, connection: ServerConnection, release: ReleaseFrame): FrameResult | Promise<FrameResult>
  /**
   * True if this frame may be handled while earlier frames, which must all be overlapping too, still await their
   * responses.
   */
  mayOverlap(frame: Buffer): boolean
  /** True if the current request is in a potentially long wait, and its response can be dropped. */
  isParked?(connection: ServerConnection): boolean
  /**
   * Called when the connection waits only for its current responses before it closes. Those requests should finish
   * without any long wait.
   */
  onClosing?(connection: ServerConnection): void
  /**
   * Receives the time between the response to this frame and its write to the socket. Without a recorder the clock is
   * not read.
   */
  responseQueueTimes?(frame: Buffer): TimeRecorder | undefined
  /**
   * Receives the time between that write and the moment at which the socket has room again. Asked only with
   * `responseQueueTimes`.
   */
  responseSendTimes?(frame: Buffer): TimeRecorder | undefined
  onClosed(connection: ServerConnection): void
}

export interface ConnectionOptions extends MemoryBudgets {
  readonly id: string
  readonly world: World
  readonly socket: Socket
  readonly listenerName: string
  readonly handler: FrameHandler
  readonly log: RateLimitedLog
  readonly identity: Identity | undefined
  readonly requestBytesMax: (connection: ServerConnection) => number
  /** The pool for buffers of large frames. */
  readonly buffers?: BufferPool
  readonly onClose: (connection: ServerConnection) => void
}

const SIZE_ADVICE = '; the limit is socket.request.max.bytes, and sasl.server.max.receive.size before a login'

/**
 * The connection states, in their only possible order. In `peerDone`, the peer sends no more data, but the requests
 * that it has already sent are still served. In `closing`, only the requests in progress are completed.
 */
const STATES = ['open', 'peerDone', 'closing', 'closed'] as const
type ConnectionState = (typeof STATES)[number]

interface Slot extends ResponseTimes {
  readonly overlaps: boolean
  readonly frameBytes: number
  /** Undefined after its release, so that a request that waits does not keep its buffer. */
  frame: Buffer | undefined
  isReleased: boolean
  /** False once the frame no longer counts as memory for requests. */
  isCounted: boolean
  /** The response; undefined while the handler runs. */
  result: FrameResult | undefined
}

export class ServerConnection implements BudgetHolder {
  readonly id: string
  readonly listenerName: string
  readonly socket: Socket
  /** The monotonic time at which the connection was accepted. */
  readonly openedMs: number
  /** The monotonic time of the last response before the latest bytes arrived; `openedMs` without one. */
  quietSinceMs: number
  /** The identity of the client; undefined until it has authenticated. */
  identity: Identity | undefined
  /** The client's own name and version, if it has sent them. */
  software: { readonly name: string; readonly version: string } | undefined
  requests = 0
  responses = 0
  receivedBytes = 0
  readonly #options: ConnectionOptions
  readonly #reader: FrameReader
  readonly #writer: ResponseWriter
  readonly #memory: ConnectionMemory
  readonly #times: ConnectionTimes
  #slots: Slot[] = []
  /**
   * The slots for a request that responds `later`. They are reused, because new objects would live long enough to need
   * a full garbage collection.
   */
  #laterSlots: [Slot] | undefined
  #next: Buffer | undefined
  /** The bytes of unanswered requests that no longer count as memory. */
  #storedBytes = 0
  #respondedMs: number
  #paused = false
  #pumping = false
  #state: ConnectionState = 'open'

  constructor(options: ConnectionOptions) {
    this.#options = options
    this.id = options.id
    this.listenerName = options.listenerName
    this.socket = options.socket
    this.identity = options.identity
    this.openedMs = options.world.clock.monotonicMs()
    this.quietSinceMs = this.openedMs
    this.#respondedMs = this.openedMs
    this.#memory = new ConnectionMemory(options, this)
    this.#times = new ConnectionTimes(options.world)
    this.#writer = new ResponseWriter(options.socket, options.world.clock, this.#memory)
    this.#reader = new FrameReader(() => options.requestBytesMax(this), options.buffers, SIZE_ADVICE)
    options.socket.setHandlers({
      onData: (chunk) => this.#onData(chunk),
      target: (isForOneRead) => this.#reader.target(isForOneRead),
      missingBytes: () => this.#reader.missingBytes,
      onDrain: () => this.#onDrain(),
      onEnd: () => {
        this.#onEnd()
        return true
      },
      onClose: () => {
        this.#times.cancel()
        this.#onClosed()
      }
    })
  }

  get isClosed(): boolean {
    return this.#state === 'closed'
  }

  /** True when the peer has closed its side, or the whole connection is closed. */
  get hasPeerClosed(): boolean {
    return this.#state === 'peerDone' || this.#state === 'closed'
  }

  get sentBytes(): number {
    return this.#writer.sentBytes
  }

  get #hasUnhandledBytes(): boolean {
    return this.#next !== undefined || this.#reader.isMidFrame
  }

  get #takesRequests(): boolean {
    return this.#state === 'open' || this.#state === 'peerDone'
  }

  #enter(state: ConnectionState): void {
    assert(STATES.indexOf(state) > STATES.indexOf(this.#state), 'a connection never returns to an earlier state')
    this.#state = state
  }

  /** The number of requests in progress, including waiting ones. */
  get inFlight(): number {
    return this.#slots.length
  }

  /**
   * The time since the last activity on this connection; 0 while a request is being handled. Called periodically, not
   * on each event.
   */
  idleMs(now: number): number {
    const idleMs = this.#times.idleMs(now, this.socket.bufferedBytes)
    return this.#slots.length > 0 ? 0 : idleMs
  }

  /** True when the peer does not read its responses, and memory for them is scarce. */
  get isStalled(): boolean {
    return this.#writer.state === 'draining' && this.#memory.isScarceForResponses
  }

  /** The time since the first byte of an incomplete frame, ms; 0 without one. */
  frameAgeMs(now: number): number {
    return this.#takesRequests ? this.#times.frameAgeMs(now) : 0
  }

  /** Handles no requests for this time, because the client is throttled. */
  muteFor(ms: number): void {
    if (!this.isClosed && ms > 0) this.#times.mute(ms, this.onBudget)
  }

  /**
   * True once an old client has sent a valid Kerberos ticket as a raw token. It may send an empty token next, and sends
   * its first request right after its last token.
   */
  get hasTicket(): boolean {
    return this.#reader.allowsEmpty
  }

  set hasTicket(hasTicket: boolean) {
    this.#reader.allowsEmpty = hasTicket
  }

  /** Sends the response to the request for which the handler returned `later`. This may start the next request. */
  respond(result: FrameResult | Promise<FrameResult>): void {
    if (this.isClosed) {
      if (result instanceof Promise) result.catch((error) => this.#fail(error))
      return
    }
    const slot = { ...this.#slots[0] }
    this.#slots = [slot]
    if (result instanceof Promise) this.#completeWith(slot, result)
    else this.#complete(slot, result)
  }

  /** Accepts no more requests. Existing responses are still sent; requests in progress are dropped. */
  close(reason?: string, cause?: Error): void {
    if (this.isClosed) return
    if (reason !== undefined) {
      this.#options.log.log(
        'WARN',
        reason,
        `Closing connection ${this.id} on listener ${this.listenerName}: ${reason}${cause ? `: ${cause.message}` : ''}`
      )
    }
    this.#end()
  }

  /** Closes the connection immediately. */
  destroy(): void {
    if (this.isClosed) return
    this.#times.cancel()
    this.socket.destroy()
    this.#onClosed()
  }

  /** Accepts no more requests, completes the current ones, and then closes the connection. */
  closeAfterResponses(): void {
    if (!this.#takesRequests) return
    this.#enter('closing')
    this.#reader.clear()
    this.#next = undefined
    this.#options.handler.onClosing?.(this)
    this.#endIfDrained()
  }

  readonly onBudget = (): void => {
    if (this.isClosed) return
    this.#pump()
    this.#resumeIfRoom()
  }

  #onData(chunk: Buffer): void {
    if (!this.#takesRequests) return
    this.#times.onActive()
    this.#writer.releaseSent()
    this.#memory.reserve(chunk.length)
    this.receivedBytes += chunk.length
    this.quietSinceMs = this.#respondedMs
    this.#reader.push(chunk)
    this.#pump()
    if (this.isClosed || this.#mayRead() || this.#paused) return
    this.#paused = true
    this.socket.pause()
  }

  #onDrain(): void {
    if (this.isClosed) return
    this.#writer.onDrain()
    this.#onProgress()
  }

  #onProgress(): void {
    // The idle time begins with the last response.
    if (this.#slots.length === 0) this.#times.onActive()
    if (this.#state === 'closing') this.#endIfDrained()
    else this.onBudget()
  }

  /**
   * After sending its requests, a client may disconnect (acks=0), or half-close and keep reading. Neither can be
   * distinguished from a crash, so parked requests are dropped, and the connection closes a few seconds after the last
   * request.
   */
  #onEnd(): void {
    if (this.isClosed) return
    if (this.#state === 'open') this.#enter('peerDone')
    this.#restartLinger()
    this.#pump()
    this.#endUnlessBusy()
  }

  #endUnlessBusy(): void {
    if (this.isClosed || this.#next !== undefined) return
    if (this.#slots.length === 0 || this.#options.handler.isParked?.(this) === true) this.#end()
  }

  /** The requests of a producer with acks=0 are still handled after it has disconnected. */
  #restartLinger(): void {
    this.#times.linger(() => (this.#isHeldUp ? this.#restartLinger() : this.destroy()))
  }

  /** True while the peer is throttled, or the handler still works on the bytes of a request that may overlap. */
  get #isHeldUp(): boolean {
    const last = this.#slots.at(-1)
    return this.#times.isMuted || (last?.overlaps === true && !last.isReleased && last.result === undefined)
  }

  #end(): void {
    this.#writer.flush()
    this.socket.end()
    this.#times.cancel()
    this.#times.linger(() => this.socket.destroy())
    this.#onClosed()
  }

  #onClosed(): void {
    if (this.isClosed) return
    this.#enter('closed')
    this.#writer.close()
    this.#memory.close()
    this.#reader.clear()
    this.#next = undefined
    this.#slots = []
    this.#options.onClose(this)
    this.#options.handler.onClosed(this)
  }

  /** Handles complete frames as far as their order, the client's reading and the memory limits allow it. */
  #pump(): void {
    if (this.#pumping) return
    this.#pumping = true

    let frames = 0
    let nowMs: number | undefined
    try {
      while (this.#takesRequests) {
        const frame = this.#next ?? this.#reader.next()
        if (frame === undefined) break
        this.#next = frame
        this.#times.endFrame()
        if (!this.#mayStart(frame)) break
        if (this.#writer.queuedBytes >= CONNECTION.writeBytes) {
          this.#options.world.timers.defer(this.onBudget)
          break
        }

        this.#next = undefined
        frames++
        this.requests++
        nowMs = this.#startTimed(frame, nowMs ?? this.#options.world.clock.monotonicMs())
      }
      if (this.#next === undefined && this.#reader.isMidFrame) this.#times.onIncompleteFrame()
    } catch (error) {
      this.#fail(error)
    } finally {
      this.#pumping = false
    }

    if (this.#state === 'peerDone') {
      if (frames > 0) this.#restartLinger()
      this.#endUnlessBusy()
    }
  }

  #mayStart(frame: Buffer): boolean {
    return (
      this.#writer.state === 'open' &&
      !this.#times.isMuted &&
      this.#isItsTurn(frame) &&
      this.#options.world.scheduler.mayRun(this.identity?.owner ?? '', this.onBudget) &&
      this.#memory.mayRespond()
    )
  }

  #isItsTurn(frame: Buffer): boolean {
    const inFlight = this.#slots.length
    if (inFlight === 0) return true
    const last = this.#slots[inFlight - 1]
    const isPassable = last.overlaps && (last.isReleased || last.result !== undefined)
    const hasRoom = inFlight < CONNECTION.overlappingMax && this.#storedBytes < CONNECTION.storedBytesMax
    return isPassable && hasRoom && this.#options.handler.mayOverlap(frame)
  }

  /** Returns the time at which the handler returned. */
  #startTimed(frame: Buffer, beganMs: number): number {
    const { world } = this.#options
    const owner = this.identity?.owner ?? ''
    let endedMs: number
    try {
      this.#start(frame)
    } finally {
      endedMs = world.clock.monotonicMs()
      world.scheduler.charge(owner, endedMs - beganMs)
    }
    return endedMs
  }

  #start(frame: Buffer): void {
    const { handler } = this.#options
    const inFlight = this.#slots.length
    const queueTimes = handler.responseQueueTimes?.(frame)
    const slot: Slot = {
      overlaps: inFlight > 0 || handler.mayOverlap(frame),
      frameBytes: frame.length + 4,
      queueTimes,
      sendTimes: queueTimes && handler.responseSendTimes?.(frame),
      sinceMs: 0,
      frame,
      isReleased: false,
      isCounted: true,
      result: undefined
    }
    if (slot.overlaps) this.#memory.isProducer = true

    const result = handler.onFrame(frame, this, (state) =>
      state === 'stored' ? this.#onStored(slot) : this.#onReleased(slot, state === 'lent')
    )

    // Responses leave in the order of their requests, so a result is sent at once only when no earlier one waits.
    if (result instanceof Promise) {
      this.#slots.push(slot)
      this.#completeWith(slot, result)
    } else if (result === 'later') {
      this.#laterSlots ??= [slot]
      Object.assign(this.#laterSlots[0], slot).frame = undefined
      this.#slots = this.#laterSlots
    } else if (inFlight === 0) {
      this.#setResult(slot, result)
      this.#emit(slot)
    } else {
      this.#setResult(slot, result)
      this.#slots.push(slot)
    }
  }

  /** A second call must not release the buffer again, because it may already contain another frame. */
  #onReleased(slot: Slot, isLent: boolean): void {
    const { frame, isReleased } = slot
    if (frame !== undefined && !isLent) this.#reader.recycle(frame)
    if (!isLent) slot.frame = undefined
    slot.isReleased = true
    if (!isReleased && !this.#pumping) this.onBudget()
  }

  #onStored(slot: Slot): void {
    if (this.isClosed || !slot.isCounted) return
    slot.isCounted = false
    this.#storedBytes += slot.frameBytes
    this.#memory.release(slot.frameBytes)
    // The exemption from a full budget goes to others, because this connection may now be waiting for them.
    this.#memory.leave()
    this.#resumeIfRoom()
  }

  #completeWith(slot: Slot, result: Promise<FrameResult>): void {
    result.then(
      (value) => this.#complete(slot, value),
      (error) => this.#fail(error)
    )
  }

  #complete(slot: Slot, result: FrameResult): void {
    if (this.isClosed || result === 'later') return
    this.#setResult(slot, result)
    const slots = this.#slots
    if (slots[0] !== slot) return
    let done = 0
    while (done < slots.length && slots[done].result !== undefined) {
      this.#emit(slots[done])
      if (this.isClosed) return
      done++
    }
    if (done === 1) slots.shift()
    else slots.splice(0, done)
    this.#onProgress()
  }

  #setResult(slot: Slot, result: FrameResult): void {
    slot.result = result
    if (slot.queueTimes !== undefined) slot.sinceMs = this.#options.world.clock.monotonicMs()
  }

  #emit(slot: Slot): void {
    // The handler may have closed the connection, which has released all its memory.
    if (this.isClosed) return

    const result = slot.result as Exclude<FrameResult, 'later'>
    const { isCounted, frameBytes } = slot
    slot.isCounted = false
    if (isCounted) this.#memory.release(frameBytes)
    else this.#storedBytes -= frameBytes
    if (isCounted && !this.#hasUnhandledBytes) this.#memory.leave()
    // The release wakes other connections, whose requests may close this one.
    if (this.isClosed) return

    this.#respondedMs = this.#options.world.clock.monotonicMs()
    if (result === 'none') {
      this.#writer.settle()
      return
    }
    if (result === 'close') {
      this.close()
      return
    }

    this.responses++
    const isFlushDue = !this.#writer.isEmpty
    this.#writer.add(result, slot)
    if ('isLast' in result && result.isLast === true) this.closeAfterResponses()
    if (this.isClosed) return

    // Flush now if no other response can share the write, because the end of a busy event loop turn is milliseconds
    // away.
    const isAlone = (this.#slots.at(-1) ?? slot) === slot && !this.#hasUnhandledBytes
    if (isAlone && this.#takesRequests) this.#writer.flush()
    if (isFlushDue || this.#writer.isEmpty) return
    this.#options.world.timers.defer(() => {
      this.#writer.flush()
      this.#endIfDrained()
    })
  }

  #endIfDrained(): void {
    if (this.#state !== 'closing' || this.#slots.length > 0) return
    this.#end()
  }

  #fail(error: unknown): void {
    if (error instanceof AssertionError) {
      this.#options.world.halt('an assertion failed while a request was handled', error)
      return
    }
    if (this.isClosed) return
    if (error instanceof DecodeError) {
      this.close('invalid request', error)
      return
    }
    this.#options.world.logger.log('ERROR', 'kafka.network.Processor', `Request on connection ${this.id} failed`, error)
    this.close('request failed')
  }

  #mayRead(): boolean {
    if (this.#next !== undefined && this.#reader.bufferedBytes > CONNECTION.unhandledBytesMax) return false
    return this.#memory.mayRead(this.inFlight)
  }

  #resumeIfRoom(): void {
    if (!this.#paused || !this.#takesRequests || !this.#mayRead()) return
    this.#paused = false
    this.socket.resume()
  }
}
