// Holds a connection's waiting request, whose handler is called again when the wait ends.
//
// It holds as little as possible, because any object that lives for more than a few ms moves to V8's old generation.
// With promises and responses, a thousand waiting consumers caused a full garbage collection every second.
// In Apache Kafka: the purgatory of DelayedFetch.
import { assert } from '@odradek/base'
import type { MetadataImage } from '@odradek/metadata'
import type { DecodedRequestHeader } from '@odradek/protocol'
import type { FrameResult } from '@odradek/transport'

/** The response of a handler whose request waits in its {@link Parking}. */
export const PARKED = Symbol('parked')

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
  onResponse: ((response: FrameResult | Promise<FrameResult>) => void) | undefined
  /** Ends the wait, so that the dispatcher calls the handler again. */
  readonly wake: () => void
  header: DecodedRequestHeader | undefined
  /** The encoded request, unless the handler has called `keepDecoded`. */
  frame: Buffer = NO_BYTES
  request: unknown
  /** What the handler has derived from the request. */
  state: unknown
  #wait: Wait | undefined

  constructor(resume: () => void) {
    this.wake = () => {
      this.#wait = undefined
      resume()
    }
  }

  get isWaiting(): boolean {
    return this.#wait !== undefined
  }

  /** Keeps the frame of a request that may wait. Its handler must not release it. */
  keep(header: DecodedRequestHeader, frame: Buffer): void {
    this.clear()
    this.header = header
    this.frame = frame
  }

  keepDecoded(request: unknown, state: unknown): void {
    this.frame = NO_BYTES
    this.request = request
    this.state = state
  }

  /** Forgets the request after its response. */
  clear(): void {
    this.imageBefore = undefined
    this.keepDecoded(undefined, undefined)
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
