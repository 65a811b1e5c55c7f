import { randomFillSync, randomInt } from 'node:crypto'
// A test's fake timers replace the global function, and a send would then wait forever.
import { setImmediate } from 'node:timers'
import type { Clock, Random, TimerHandle, Timers } from '../ports.ts'
import { LaneScheduler } from '../scheduler.ts'

/** The longest delay of setTimeout; with a longer one Node fires immediately. */
const MAX_TIMEOUT_MS = 2 ** 31 - 1
/** A timer that fires this late shows that the process was busy or suspended. */
const LATE_MS = 20

export const nodeClock: Clock = {
  now: () => Date.now(),
  monotonicMs: () => performance.now()
}

// Node's timers count whole milliseconds of the event loop's clock. They can fire slightly early, and fire immediately
// for a delay above 2^31-1; checking the clock corrects both. After the process resumes from a suspension, Node fires
// timers before it reads sockets. This timer lets pending data be read first, so that a response or heartbeat that has
// already arrived does not time out.
class NodeTimer implements TimerHandle {
  readonly #deadline: number
  #callback: (() => void) | undefined
  #timeout: NodeJS.Timeout | undefined
  #hasWaited = false
  #isUnreferenced = false

  constructor(delayMs: number, callback: () => void) {
    this.#deadline = performance.now() + delayMs
    this.#callback = callback
    this.#arm(delayMs)
  }

  cancel(): void {
    this.#callback = undefined
    clearTimeout(this.#timeout)
    this.#timeout = undefined
  }

  unref(): void {
    this.#isUnreferenced = true
    this.#timeout?.unref()
  }

  #arm(delayMs: number): void {
    if (delayMs === Infinity) return
    this.#timeout = setTimeout(fireTimer, Math.min(Math.ceil(delayMs), MAX_TIMEOUT_MS), this)
    if (this.#isUnreferenced) this.#timeout.unref()
  }

  fire(): void {
    const remaining = this.#deadline - performance.now()
    if (remaining > 0) {
      this.#arm(remaining)
      return
    }
    if (remaining < -LATE_MS && !this.#hasWaited) {
      this.#hasWaited = true
      setImmediate(fireTimer, this)
      return
    }
    const callback = this.#callback
    this.#callback = undefined
    this.#timeout = undefined
    callback?.()
  }
}

function fireTimer(timer: NodeTimer): void {
  timer.fire()
}

/** Timers keep the process alive until they fire or are cancelled, so their owner must cancel them at shutdown. */
export const nodeTimers: Timers = {
  schedule(delayMs, callback) {
    if (!(delayMs >= 0)) throw new RangeError(`a timer's delay must be ≥ 0: ${delayMs}`)
    return new NodeTimer(delayMs, callback)
  },
  defer(callback) {
    setImmediate(callback)
  }
}

/** Shared by all nodes of the process, because it has one event loop. */
export const nodeScheduler = new LaneScheduler(nodeClock, nodeTimers)

export const nodeRandom: Random = {
  bytes: (size) => randomFillSync(Buffer.allocUnsafe(size)),
  below: (bound) => randomInt(bound)
}
