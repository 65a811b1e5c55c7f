// A clock that runs like the machine's and can be moved forward, so that tests need not wait for timeouts.
import { SerialQueue } from '@odradek/base'
import type { Clock, TimerHandle, Timers } from '../ports.ts'
import { nodeClock, nodeTimers } from './clock.ts'

/** More timers than this in one step mean an endless loop. */
const FIRED_MAX = 1_000_000
/** The number of turns of the event loop that a timer's work (answers in memory, waiting requests) gets before the time advances. */
const TURNS = 3

export class TestClock implements Clock, Timers {
  #leapMs = 0
  readonly #pending = new Set<TestTimer>()
  readonly #advances = new SerialQueue()
  #speedMax = Infinity

  now(): number {
    return nodeClock.now() + Math.ceil(this.#leapMs)
  }

  monotonicMs(): number {
    return nodeClock.monotonicMs() + this.#leapMs
  }

  schedule(delayMs: number, callback: () => void): TimerHandle {
    if (!(delayMs >= 0)) throw new RangeError(`a timer's delay must be ≥ 0: ${delayMs}`)
    const timer = new TestTimer(this.monotonicMs() + delayMs, callback, this.#pending)
    timer.arm(delayMs)
    return timer
  }

  defer(callback: () => void): void {
    nodeTimers.defer(callback)
  }

  /**
   * The largest speed compared with the machine's clock: nodes need real time for their requests to each other, and would otherwise
   * consider each other dead.
   */
  limitSpeed(speedMax: number): void {
    this.#speedMax = Math.min(this.#speedMax, speedMax)
  }

  /**
   * Moves the wall clock and the monotonic clock forward by `ms`. Timers in between fire in order and at their time; resolves after all of
   * their work. Concurrent calls run one after the other.
   */
  advance(ms: number): Promise<void> {
    if (!(ms >= 0 && ms < Infinity))
      return Promise.reject(new RangeError(`the time can be moved forward only, by ms: ${ms}`))
    return this.#advances.run(() => this.#advance(this.monotonicMs() + ms))
  }

  async #advance(targetMs: number): Promise<void> {
    try {
      await this.#fireUpTo(targetMs)
      this.#leapTo(targetMs)
    } finally {
      const now = this.monotonicMs()
      for (const timer of this.#pending) timer.arm(Math.max(0, timer.dueMs - now))
    }
  }

  async #fireUpTo(targetMs: number): Promise<void> {
    let fired = 0
    const began = { leapMs: this.#leapMs, machineMs: nodeClock.monotonicMs() }
    for (let next = this.#nextDue(targetMs); next !== undefined; next = this.#nextDue(targetMs)) {
      if (++fired > FIRED_MAX)
        throw new RangeError(`more than ${FIRED_MAX} timers became due in one step: advance in smaller steps`)
      this.#leapTo(next.dueMs)
      const aheadMs = (this.#leapMs - began.leapMs) / this.#speedMax - (nodeClock.monotonicMs() - began.machineMs)
      if (aheadMs >= 1) await new Promise<void>((resolve) => nodeTimers.schedule(aheadMs, resolve))
      next.fire()
      for (let turn = 0; turn < TURNS; turn++) await new Promise<void>((resolve) => nodeTimers.defer(resolve))
    }
  }

  #leapTo(ms: number): void {
    this.#leapMs += Math.max(0, ms - this.monotonicMs())
  }

  #nextDue(targetMs: number): TestTimer | undefined {
    let next: TestTimer | undefined
    for (const timer of this.#pending) {
      if (timer.dueMs <= targetMs && (next === undefined || timer.dueMs < next.dueMs)) next = timer
    }
    return next
  }
}

class TestTimer implements TimerHandle {
  readonly dueMs: number
  readonly #callback: () => void
  readonly #pending: Set<TestTimer>
  #handle: TimerHandle | undefined

  constructor(dueMs: number, callback: () => void, pending: Set<TestTimer>) {
    this.dueMs = dueMs
    this.#callback = callback
    this.#pending = pending
    pending.add(this)
  }

  arm(delayMs: number): void {
    this.#handle?.cancel()
    this.#handle = nodeTimers.schedule(delayMs, () => this.fire())
  }

  fire(): void {
    // It may have been cancelled while a clock with a limited speed has waited for it.
    if (!this.#pending.has(this)) return
    this.cancel()
    this.#callback()
  }

  cancel(): void {
    this.#pending.delete(this)
    this.#handle?.cancel()
  }
}
