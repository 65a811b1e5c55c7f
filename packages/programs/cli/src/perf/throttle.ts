// Limits a sender's rate in records per second. A negative rate means no limit, and 0 blocks forever.
import { setImmediate, setTimeout } from 'node:timers/promises'

/** Shorter waits are accumulated. */
const SHORTEST_WAIT_MS = 2
/** The longest time without a pause. Responses are only read during pauses. */
const YIELD_MS = 2
const FOR_EVER_MS = 2 ** 30

export class Throttle {
  readonly #startMs: number
  readonly #gapMs: number
  #lastYieldMs: number

  constructor(perSecond: number, startMs: number) {
    this.#startMs = startMs
    this.#lastYieldMs = startMs
    this.#gapMs = perSecond < 0 ? 0 : perSecond === 0 ? FOR_EVER_MS : 1000 / perSecond
  }

  /**
   * Called after record number `index`. Returns a promise when the next record has to wait. `nowMs` is the time of
   * sending.
   */
  after(index: number, nowMs: number, signal?: AbortSignal): Promise<unknown> | undefined {
    const aheadMs = Math.min(FOR_EVER_MS, this.#startMs + (index + 1) * this.#gapMs - nowMs)
    if (this.#gapMs > 0 && aheadMs >= SHORTEST_WAIT_MS)
      return setTimeout(aheadMs, undefined, { signal }).catch(interrupted)
    if (nowMs - this.#lastYieldMs < YIELD_MS) return undefined
    this.#lastYieldMs = nowMs
    return setImmediate()
  }
}

/** The waiting caller checks the signal itself. */
const interrupted = (): void => {}
