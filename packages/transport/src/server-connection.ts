// One connection from a client: bytes are cut into frames, handlers answer them, and responses leave in the order of the requests.
//
// A frame is handled only after the previous one was answered (Kafka mutes the connection). Frames for which `mayOverlap` returns true
// (Produce) are handled as soon as the handler has released the previous frame; their responses still leave in order. The buffer of a frame
// is reused after its release, never before. Responses of one turn of the event loop are sent as one vectored write. Nothing is dropped and
// memory is bounded: while the peer does not read, no request is handled; while none is handled, at most PARKED_BYTES_MAX plus one frame
// is kept and the socket is paused. An error while decoding or handling closes only this connection; an AssertionError stops the node.
import { AssertionError, assert, type BufferPool, DecodeError } from '@odradek/base'
import type { Identity } from '@odradek/security'
import type { FileRegion, Socket, TimerHandle, World } from '@odradek/world'
import { FrameReader } from './frame-reader.ts'
import type { BudgetHolder, MemoryBudget, MemoryShare } from './memory-budget.ts'
import type { RateLimitedLog } from './rate-limited-log.ts'

type Chunk = Buffer | FileRegion

/** A response whose buffers can be reused after the kernel has accepted them. */
export interface ReleasableResponse {
  readonly buffers: readonly Chunk[]
  /** Called once when the bytes are sent; not at all when the connection closes first. */
  readonly onSent?: () => void
  /** The connection closes after this response. */
  readonly isLast?: boolean
}

/**
 * Bytes of a response (frames with their size), `none` when the request has no response, `close` when the connection must be closed. With
 * `later`, a request that may not overlap gets its response from {@link ServerConnection.answer}.
 */
export type FrameResult = readonly Chunk[] | ReleasableResponse | 'none' | 'close' | 'later'

export interface TimeRecorder {
  record(durationMs: number, nowMs: number): void
}

/**
 * Tells that nothing refers to the bytes of a frame any more. They count as memory for requests until the response, because a copy may wait
 * for the disk. `stored` ends that earlier, for a request that waits for requests of other connections, which need memory to be read.
 * `lent` lets the next frame start although the bytes are still in use; a call without a state follows.
 */
export type ReleaseFrame = (state?: 'stored' | 'lent') => void

export interface FrameHandler {
  /**
   * Call `release` when nothing refers to the bytes of the frame any more; the next frame can then be handled if it may overlap. It may be
   * called in `onFrame`, later or never: the bytes of a frame that is not released are left to the garbage collector.
   */
  onFrame(frame: Buffer, connection: ServerConnection, release: ReleaseFrame): FrameResult | Promise<FrameResult>
  /** True when this frame may be handled before the frames in front of it, all of this kind too, are answered. */
  mayOverlap(frame: Buffer): boolean
  /** Tells whether the current request waits for something that may take long, and whose response can be dropped. */
  isParked?(connection: ServerConnection): boolean
  /** The connection only awaits the responses to its current requests, so these should not wait for anything that may take long. */
  onClosing?(connection: ServerConnection): void
  /** Receives the time between the response to this frame and its write to the socket. Without a recorder the clock is not read. */
  responseQueueTimes?(frame: Buffer): TimeRecorder | undefined
  /** Receives the time between that write and the moment at which the socket has room again. Asked only with `responseQueueTimes`. */
  responseSendTimes?(frame: Buffer): TimeRecorder | undefined
  onClosed(connection: ServerConnection): void
}

export interface ConnectionOptions {
  readonly id: string
  readonly world: World
  readonly socket: Socket
  readonly listenerName: string
  readonly handler: FrameHandler
  readonly log: RateLimitedLog
  readonly identity: Identity | undefined
  readonly requestBytesMax: (connection: ServerConnection) => number
  readonly requestMemory: MemoryBudget
  readonly responseMemory: MemoryBudget
  /** The pool for buffers of large frames. */
  readonly buffers?: BufferPool
  readonly onClose: (connection: ServerConnection) => void
}

const SIZE_ADVICE = '; the limit is socket.request.max.bytes, and sasl.server.max.receive.size before a login'
/** The socket is paused when more than this number of received bytes is unhandled. */
const PARKED_BYTES_MAX = 256 * 1024
/** After this many bytes of responses in one turn, the connection writes them and yields to the event loop. */
const OUTGOING_BYTES_PER_TURN = 512 * 1024
const OVERLAPPING_MAX = 256
/** A connection starts no request while so many of its stored bytes are unanswered, so that it stays close to the followers. */
const STORED_BYTES_MAX = 16 * 1024 * 1024
/** A request up to this part of the memory for requests (16 KiB of 32 MiB) is small. */
const SMALL_REQUEST_SHARE = 1 / 2048
/** How long a peer may take to read the last responses of a closing connection. */
const LINGER_MS = 5_000

/**
 * The states in the only order in which they can follow each other. `peerDone`: the peer sends no more data, and its earlier requests are
 * still handled and answered. `closing`: only the requests in progress are answered.
 */
const STATES = ['open', 'peerDone', 'closing', 'closed'] as const
type ConnectionState = (typeof STATES)[number]

interface Slot {
  readonly overlaps: boolean
  readonly frameBytes: number
  readonly queueTimes: TimeRecorder | undefined
  readonly sendTimes: TimeRecorder | undefined
  respondedAtMs: number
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
  /** The identity of the client; undefined until it has authenticated. */
  identity: Identity | undefined
  /** The client's own name and version, if it has sent them. */
  software: { readonly name: string; readonly version: string } | undefined
  requests = 0
  responses = 0
  receivedBytes = 0
  sentBytes = 0
  readonly #options: ConnectionOptions
  readonly #reader: FrameReader
  #slots: Slot[] = []
  /** The slots while a request is answered `later`. They are reused, because new ones would live long enough to need a full collection. */
  #laterSlots: [Slot] | undefined
  #next: Buffer | undefined
  #outgoing: Chunk[] = []
  #outgoingBytes = 0
  /** The requests with a recorder whose responses are in #outgoing. */
  #timed: Slot[] = []
  /** Responds with a recorder that the socket has not taken yet. No request starts meanwhile, which limits their number. */
  #sending: { readonly sendTimes: TimeRecorder; readonly writtenAtMs: number }[] = []
  #sent: (() => void)[] = []
  #unwrittenBytes = 0
  #reservedBytes = 0
  /** The bytes of unanswered requests that no longer count as memory. */
  #storedBytes = 0
  /** The connection has sent a request that may overlap. */
  #isProducer = false
  /** The principal's share of the memory for requests. */
  #share: MemoryShare
  /** The owner's share of the memory for responses. */
  #responseShare: MemoryShare
  #paused = false
  #draining = false
  #pumping = false
  #state: ConnectionState = 'open'
  #lastActiveMs: number
  #frameStartedMs = -1
  #bufferedAtCheck = 0
  #linger: TimerHandle | undefined
  #mute: TimerHandle | undefined
  #muteEndMs = 0

  constructor(options: ConnectionOptions) {
    this.#options = options
    this.id = options.id
    this.listenerName = options.listenerName
    this.socket = options.socket
    this.identity = options.identity
    this.#share = options.requestMemory.join(this.#principal)
    this.#responseShare = options.responseMemory.join(this.identity?.owner ?? '')
    this.#reader = new FrameReader(() => options.requestBytesMax(this), options.buffers, SIZE_ADVICE)
    this.#lastActiveMs = options.world.clock.monotonicMs()
    options.socket.setHandlers({
      onData: (chunk) => this.#onData(chunk),
      onFrame: (frame) => this.#onData(frame, true),
      frameRestBytes: () => this.#reader.restBytes,
      target: (isForOneRead) => this.#reader.target(isForOneRead),
      onDrain: () => this.#onDrain(),
      onEnd: () => {
        this.#onEnd()
        return true
      },
      onClose: () => {
        this.#linger?.cancel()
        this.#onClosed()
      }
    })
  }

  get isClosed(): boolean {
    return this.#state === 'closed'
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

  /** The time since the last activity on this connection; 0 while a request is being handled. Called periodically, not on each event. */
  idleMs(now: number): number {
    const buffered = this.socket.bufferedBytes
    if (buffered < this.#bufferedAtCheck) this.#lastActiveMs = now
    this.#bufferedAtCheck = buffered
    return this.#slots.length > 0 ? 0 : now - this.#lastActiveMs
  }

  /** True when the peer does not read its responses, and memory for them is scarce. */
  get isStalled(): boolean {
    return this.#draining && this.#responseShare.isScarce
  }

  /** The time since the first byte of an incomplete frame, ms; 0 without one. */
  frameAgeMs(now: number): number {
    return this.#frameStartedMs < 0 ? 0 : now - this.#frameStartedMs
  }

  /** Handles no requests for this time, because the client is throttled. A longer pause that has begun stays. */
  muteFor(ms: number): void {
    if (this.isClosed || ms <= 0) return
    const endMs = this.#options.world.clock.monotonicMs() + ms
    if (this.#mute !== undefined && endMs <= this.#muteEndMs) return
    this.#muteEndMs = endMs
    this.#mute?.cancel()
    this.#mute = this.#options.world.timers.schedule(ms, () => {
      this.#mute = undefined
      this.onBudget()
    })
  }

  /** Answers the request for which the handler has returned `later`. */
  respond(result: Promise<FrameResult>): void {
    if (this.isClosed) {
      result.catch((error) => this.#fail(error))
      return
    }
    const slot = { ...this.#slots[0] }
    this.#slots = [slot]
    this.#completeWith(slot, result)
  }

  /** Accepts no more requests. Existing responses are still sent; requests in progress are dropped. */
  close(reason?: string): void {
    if (this.isClosed) return
    if (reason !== undefined) {
      this.#options.log.log(
        'WARN',
        reason.split(':')[0],
        `Closing connection ${this.id} on listener ${this.listenerName}: ${reason}`
      )
    }
    this.#end()
  }

  /** Closes the connection immediately. */
  destroy(): void {
    if (this.isClosed) return
    this.#linger?.cancel()
    this.socket.destroy()
    this.#onClosed()
  }

  /** Accepts no more requests, answers the current ones, then closes the connection. */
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

  #onData(chunk: Buffer, mayKeep = false): void {
    if (!this.#takesRequests) return
    const now = this.#options.world.clock.monotonicMs()
    this.#lastActiveMs = now
    this.#releaseSent()
    if (!this.#reader.isMidFrame && this.#next === undefined) this.#frameStartedMs = now
    this.#reserve(chunk.length)
    this.receivedBytes += chunk.length
    if (mayKeep) this.#reader.adopt(chunk)
    else this.#reader.push(chunk)
    this.#pump()
    if (this.isClosed) return
    const parked = this.#reader.bufferedBytes
    const isMuted = this.#next !== undefined
    if ((isMuted && parked > PARKED_BYTES_MAX) || !this.#mayRead()) this.#pause()
  }

  #onDrain(): void {
    if (this.isClosed) return
    this.#draining = false
    if (this.#sending.length > 0) this.#recordSendTimes()
    this.#lastActiveMs = this.#options.world.clock.monotonicMs()
    this.#settleResponseMemory()
    this.#releaseSent()
    if (this.#state === 'closing') {
      this.#endIfDrained()
      return
    }
    this.#pump()
    this.#resumeIfRoom()
  }

  /**
   * After sending its requests, a client may disconnect (acks=0), or only read its responses. Neither can be distinguished from a client that
   * has crashed: waiting requests are dropped, and everything ends LINGER_MS after the last request.
   */
  #onEnd(): void {
    if (this.isClosed) return
    if (this.#state === 'open') this.#enter('peerDone')
    this.#lingerAnew()
    this.#pump()
    this.#endUnlessBusy()
  }

  #endUnlessBusy(): void {
    if (this.isClosed || this.#next !== undefined) return
    if (this.#slots.length === 0 || this.#options.handler.isParked?.(this) === true) this.#end()
  }

  /** The requests of a producer with acks=0 are still handled after it has disconnected. */
  #lingerAnew(): void {
    this.#linger?.cancel()
    this.#linger = this.#options.world.timers.schedule(LINGER_MS, () =>
      this.#isHeldUp ? this.#lingerAnew() : this.destroy()
    )
  }

  /** True while the peer is throttled, or the handler still works on the bytes of a request that may overlap. */
  get #isHeldUp(): boolean {
    const last = this.#slots.at(-1)
    return this.#mute !== undefined || (last?.overlaps === true && !last.isReleased && last.result === undefined)
  }

  #end(): void {
    this.#flush()
    this.socket.end()
    this.#linger?.cancel()
    this.#linger = this.#options.world.timers.schedule(LINGER_MS, () => this.socket.destroy())
    this.#onClosed()
  }

  #onClosed(): void {
    if (this.isClosed) return
    this.#enter('closed')
    this.#mute?.cancel()
    this.#share.part(this, this.#reservedBytes)
    this.#responseShare.part(this, this.#unwrittenBytes)
    this.#reservedBytes = 0
    this.#unwrittenBytes = 0
    this.#reader.clear()
    this.#next = undefined
    this.#outgoing = []
    this.#timed = []
    this.#sending = []
    this.#slots = []
    this.#options.onClose(this)
    this.#options.handler.onClosed(this)
  }

  /** Handles complete frames as far as their order, the client's reading and the memory limits allow it. */
  #pump(): void {
    if (this.#pumping) return
    this.#pumping = true
    let frames = 0
    try {
      while (this.#takesRequests) {
        const frame = this.#next ?? this.#reader.next()
        if (frame === undefined) break
        this.#next = frame
        if (!this.#mayStart(frame)) break
        if (this.#outgoingBytes >= OUTGOING_BYTES_PER_TURN) {
          this.#options.world.timers.defer(this.onBudget)
          break
        }
        this.#next = undefined
        frames++
        this.requests++
        this.#startTimed(frame)
      }
      this.#frameStartedMs = this.#next === undefined && this.#reader.isMidFrame ? this.#frameStart(frames) : -1
    } catch (error) {
      this.#fail(error)
    } finally {
      this.#pumping = false
    }
    if (this.#state === 'peerDone') {
      if (frames > 0) this.#lingerAnew()
      this.#endUnlessBusy()
    }
  }

  /** The time at which the incomplete frame began: now, unless it is the same frame as in the previous turn. */
  #frameStart(framesTaken: number): number {
    return framesTaken === 0 && this.#frameStartedMs >= 0
      ? this.#frameStartedMs
      : this.#options.world.clock.monotonicMs()
  }

  #mayStart(frame: Buffer): boolean {
    return (
      !this.#draining &&
      this.#mute === undefined &&
      this.#isItsTurn(frame) &&
      this.#options.world.scheduler.mayRun(this.identity?.owner ?? '', this.onBudget) &&
      this.#responseShare.mayGrow(this)
    )
  }

  #isItsTurn(frame: Buffer): boolean {
    const inFlight = this.#slots.length
    if (inFlight === 0) return true
    const last = this.#slots[inFlight - 1]
    const isPassable = last.overlaps && (last.isReleased || last.result !== undefined)
    const hasRoom = inFlight < OVERLAPPING_MAX && this.#storedBytes < STORED_BYTES_MAX
    return isPassable && hasRoom && this.#options.handler.mayOverlap(frame)
  }

  #startTimed(frame: Buffer): void {
    const { world } = this.#options
    const owner = this.identity?.owner ?? ''
    const beganMs = world.clock.monotonicMs()
    try {
      this.#start(frame)
    } finally {
      world.scheduler.charge(owner, world.clock.monotonicMs() - beganMs)
    }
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
      respondedAtMs: 0,
      frame,
      isReleased: false,
      isCounted: true,
      result: undefined
    }
    if (slot.overlaps) this.#isProducer = true
    const result = handler.onFrame(frame, this, (state) =>
      state === 'stored' ? this.#onStored(slot) : this.#onReleased(slot, state === 'lent')
    )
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
    if (frame !== undefined && !isLent && this.socket.recycle?.(frame) !== true) this.#reader.recycle(frame)
    if (!isLent) slot.frame = undefined
    slot.isReleased = true
    if (isReleased || this.isClosed || this.#pumping) return
    this.#pump()
    this.#resumeIfRoom()
  }

  #onStored(slot: Slot): void {
    if (this.isClosed || !slot.isCounted) return
    slot.isCounted = false
    this.#storedBytes += slot.frameBytes
    this.#release(slot.frameBytes)
    // The exemption from a full budget goes to others, because this connection may now be waiting for them.
    this.#share.leave(this)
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
    slots.splice(0, done)
    this.#lastActiveMs = this.#options.world.clock.monotonicMs()
    if (this.#state === 'closing') {
      this.#endIfDrained()
      return
    }
    this.#pump()
    this.#resumeIfRoom()
  }

  #setResult(slot: Slot, result: FrameResult): void {
    slot.result = result
    if (slot.queueTimes !== undefined) slot.respondedAtMs = this.#options.world.clock.monotonicMs()
  }

  #emit(slot: Slot): void {
    const result = slot.result as Exclude<FrameResult, 'later'>
    const { isCounted, frameBytes } = slot
    slot.isCounted = false
    if (isCounted) this.#release(frameBytes)
    else this.#storedBytes -= frameBytes
    if (result === 'none') {
      this.#settleResponseMemory()
      return
    }
    if (result === 'close') {
      this.close()
      return
    }
    this.responses++
    if (slot.queueTimes !== undefined) this.#timed.push(slot)
    const isFlushDue = this.#outgoing.length > 0
    for (const chunk of this.#responseBuffers(result)) {
      this.#outgoing.push(chunk)
      this.#outgoingBytes += chunk.length
    }
    if ('isLast' in result && result.isLast === true) this.closeAfterResponses()
    if (this.isClosed) return
    // No other response can share the write, and the end of a busy turn is milliseconds away.
    const isAlone = (this.#slots.at(-1) ?? slot) === slot && this.#next === undefined && !this.#reader.isMidFrame
    if (isAlone && this.#takesRequests) this.#flush()
    if (isFlushDue || this.#outgoing.length === 0) return
    this.#options.world.timers.defer(() => {
      this.#flush()
      this.#endIfDrained()
    })
  }

  #responseBuffers(response: readonly Chunk[] | ReleasableResponse): readonly Chunk[] {
    if (!('buffers' in response)) return response
    if (response.onSent !== undefined) this.#sent.push(response.onSent)
    return response.buffers
  }

  #releaseSent(): void {
    if (this.#sent.length === 0 || this.#outgoing.length > 0 || this.socket.bufferedBytes > 0) return
    for (const onSent of this.#sent.splice(0)) onSent()
  }

  #flush(): void {
    if (this.isClosed || this.#outgoing.length === 0) return
    // The list itself is old, and would keep the responses alive until a full collection if it were handed over.
    const buffers = this.#outgoing.splice(0)
    const writtenBytes = this.#outgoingBytes
    this.sentBytes += writtenBytes
    this.#outgoingBytes = 0
    if (this.#timed.length > 0) {
      const nowMs = this.#options.world.clock.monotonicMs()
      for (const { queueTimes, sendTimes, respondedAtMs } of this.#timed.splice(0)) {
        queueTimes?.record(nowMs - respondedAtMs, nowMs)
        if (sendTimes !== undefined) this.#sending.push({ sendTimes, writtenAtMs: nowMs })
      }
    }
    const hasRoom = this.socket.write(buffers)
    if (!hasRoom) this.#draining = true
    else if (this.#sending.length > 0) this.#recordSendTimes()
    this.#settleResponseMemory(writtenBytes)
    this.#releaseSent()
  }

  #recordSendTimes(): void {
    const nowMs = this.#options.world.clock.monotonicMs()
    for (const { sendTimes, writtenAtMs } of this.#sending) sendTimes.record(nowMs - writtenAtMs, nowMs)
    this.#sending.length = 0
  }

  /** Counts the bytes of responses that the kernel has not taken. */
  #settleResponseMemory(writtenBytes = 0): void {
    if (this.isClosed) return
    const unwritten = this.#draining ? Math.min(this.socket.bufferedBytes, this.#unwrittenBytes + writtenBytes) : 0
    const change = unwritten - this.#unwrittenBytes
    this.#unwrittenBytes = unwritten
    if (change > 0) this.#responseShare.reserve(change)
    else if (change < 0) this.#responseShare.release(-change)
    if (unwritten === 0) this.#responseShare.endExemption(this)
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
      this.close(`invalid request: ${error.message}`)
      return
    }
    this.#options.world.logger.log('ERROR', 'kafka.network.Processor', `Request on connection ${this.id} failed`, error)
    this.close('request failed')
  }

  /**
   * A connection with running requests needs no exemption from a full budget, because their responses wake it. Small requests of
   * connections that do not produce never wait: heartbeats and the fetches of followers must not depend on producers or on the disk.
   */
  #mayRead(): boolean {
    if (!this.#share.isFull) return true
    // A connection whose request waits without memory is read, so that its end is noticed.
    if (this.#slots.length > 0) return this.#reservedBytes === 0 && !this.#isProducer
    const isSmall = this.#reservedBytes <= this.#options.requestMemory.limitBytes * SMALL_REQUEST_SHARE
    return (isSmall && !this.#isProducer) || this.#share.mayGrow(this)
  }

  #reserve(bytes: number): void {
    if (this.#share.principal !== this.#principal) this.#changeShare()
    this.#reservedBytes += bytes
    this.#share.reserve(bytes)
  }

  /** All clients that have not authenticated share one principal. */
  get #principal(): string {
    return this.identity?.name ?? ''
  }

  /** The client has authenticated, or has changed its identity. */
  #changeShare(): void {
    const [requests, responses] = [this.#share, this.#responseShare]
    this.#share = this.#options.requestMemory.join(this.#principal)
    this.#responseShare = this.#options.responseMemory.join(this.identity?.owner ?? '')
    this.#share.reserve(this.#reservedBytes)
    this.#responseShare.reserve(this.#unwrittenBytes)
    // A release may wake this connection, which changes its bytes.
    const unwrittenBytes = this.#unwrittenBytes
    requests.part(this, this.#reservedBytes)
    responses.part(this, unwrittenBytes)
  }

  #release(bytes: number): void {
    this.#reservedBytes -= bytes
    this.#share.release(bytes)
    if (!this.#reader.isMidFrame && this.#next === undefined) this.#share.leave(this)
  }

  #pause(): void {
    if (this.#paused) return
    this.#paused = true
    this.socket.pause()
  }

  #resumeIfRoom(): void {
    if (!this.#paused || !this.#takesRequests) return
    if (this.#next !== undefined && this.#reader.bufferedBytes > PARKED_BYTES_MAX) return
    if (!this.#mayRead()) return
    this.#paused = false
    this.socket.resume()
  }
}
