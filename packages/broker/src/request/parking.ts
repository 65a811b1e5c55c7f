// Holds a connection's waiting request. Only the encoded request is kept, and it is dispatched again when the wait
// ends.
//
// Any object that lives for more than a few ms moves to V8's old generation. With promises, the decoded requests and
// the responses of a thousand waiting consumers caused a full garbage collection every second, which delayed all
// clients.
// In Apache Kafka: the purgatory of DelayedFetch.
import { assert } from '@odradek/base'
import type { MetadataImage } from '@odradek/metadata'
import type { FrameResult } from '@odradek/transport'

/** The response of a handler whose request waits in its {@link Parking}. */
export const PARKED = Symbol('parked')

/** A connection keeps a buffer of up to this size between requests. */
const KEPT_BYTES_MAX = 4096
const BUFFER_STEP_BYTES = 256
const NO_BYTES = Buffer.alloc(0)

interface Wait {
  finish(): void
  abandon(): void
}

export class Parking {
  /** The times at which the first call of the handler began and returned, for the metrics. */
  startMs = 0
  localEndMs = 0
  /** The metadata at the start of the wait; undefined before it. */
  imageBefore: MetadataImage | undefined
  /** Receives the response instead of the connection. */
  onResponse: ((response: Promise<FrameResult>) => void) | undefined
  /** Ends the wait, so that the dispatcher calls the handler again. */
  readonly wake: () => void
  #buffer: Buffer = NO_BYTES
  #frameBytes = 0
  #wait: Wait | undefined

  constructor(resume: (frame: Buffer) => void) {
    this.wake = () => {
      const frame = this.#buffer.subarray(0, this.#frameBytes)
      this.#wait = undefined
      resume(frame)
    }
  }

  get isWaiting(): boolean {
    return this.#wait !== undefined
  }

  /** Keeps the frame of a request that may wait. Its handler must not release it. */
  keep(frame: Buffer): void {
    this.#frameBytes = frame.length
    if (frame.length > KEPT_BYTES_MAX) {
      this.#buffer = frame
      return
    }
    if (frame.length > this.#buffer.length)
      this.#buffer = Buffer.alloc(Math.ceil(frame.length / BUFFER_STEP_BYTES) * BUFFER_STEP_BYTES)
    this.#buffer.set(frame)
  }

  /** Forgets the frame after its response. */
  clear(): void {
    this.imageBefore = undefined
    if (this.#buffer.length > KEPT_BYTES_MAX) this.#buffer = NO_BYTES
  }

  /** `wait` calls {@link wake} when it ends, unless it is abandoned. */
  park(wait: Wait, image: MetadataImage): typeof PARKED {
    assert(this.#wait === undefined, 'a connection has one parked request at most')
    this.imageBefore = image
    this.#wait = wait
    return PARKED
  }

  /**
   * Gives the response to the caller of `run` instead of the connection, also when the request is parked in between.
   */
  untilResponse(run: () => FrameResult | Promise<FrameResult>): FrameResult | Promise<FrameResult> {
    const later = new Promise<FrameResult>((resolve) => {
      this.onResponse = resolve
    })
    const unlessLater = (result: FrameResult) => (result === 'later' ? later : result)
    const result = run()
    return result instanceof Promise ? result.then(unlessLater) : unlessLater(result)
  }

  /** Ends the wait early, with a response. */
  finishEarly(): void {
    this.#wait?.finish()
  }

  /** A client may ask for a wait of weeks and disconnect. */
  abandon(): void {
    this.#wait?.abandon()
    this.#wait = undefined
  }
}
