// A clock that follows real time and can also be advanced, so that tests need not wait for timeouts.
//
// An idle broker fires half a million timers a day. A long advance therefore moves in large steps (strides), and a
// repeating timer fires only once per stride. Timers that were set before the advance always fire on time.
import { type DurationInput, readDuration, SerialQueue } from '@odradek/base'
import type { Clock, TimerHandle, Timers } from '../ports.ts'
import { nodeClock, nodeTimers, realClock, realTimers } from './clock.ts'

/** More timers than this in one step mean an endless loop. */
const FIRED_MAX = 1_000_000
/**
 * The number of event loop iterations that a timer's work (in-memory responses, pending requests) may use before the
 * clock advances.
 */
const TURNS = 3
/** The longest advance without strides. */
const EXACT_MS_MAX = 15 * 60_000
const STRIDES = 24
const STRIDE_MS_MIN = 5 * 60_000
/** The first and last part of an advance, which run without strides. */
const EDGE_MS = 10_000
/** The time after a stride in which the work that it has caused runs with exact timers. */
const SETTLE_MS = 50
/** Real time allowed for requests that clients were about to send when an advance began, such as acknowledgements. */
const GRACE_MS = 25
/** A shorter delay is lost to rounding, so a timer for the remainder of a wait would never reach its deadline. */
const DELAY_MS_MIN = 0.001

export class TestClock implements Clock, Timers {
  readonly #clock: Clock
  readonly #timers: Timers
  #leapMs = 0
  readonly #pending = new Set<TestTimer>()
  readonly #advances = new SerialQueue()
  #speedMax = Infinity
  #racing: PromiseWithResolvers<void> | undefined

  /** By default, a test runner's fake timers stop and advance this clock. */
  constructor({ ignoresFakeTimers = false }: { readonly ignoresFakeTimers?: boolean } = {}) {
    this.#clock = ignoresFakeTimers ? realClock : nodeClock
    this.#timers = ignoresFakeTimers ? realTimers : nodeTimers
  }

  /** @internal Set while the time passes too fast for any client to keep a lock. Resolves when that advance ends. */
  get racing(): Promise<void> | undefined {
    return this.#racing?.promise
  }

  now(): number {
    return this.#clock.now() + Math.ceil(this.#leapMs)
  }

  monotonicMs(): number {
    return this.#clock.monotonicMs() + this.#leapMs
  }

  schedule(delayMs: number, callback: () => void): TimerHandle {
    if (!(delayMs >= 0)) throw new RangeError(`a timer's delay must be ≥ 0: ${delayMs}`)
    const dueMs = this.monotonicMs() + (delayMs > 0 ? Math.max(delayMs, DELAY_MS_MIN) : 0)
    const timer = new TestTimer({ dueMs, delayMs }, callback, this.#pending)
    timer.arm(this.#timers, delayMs)
    return timer
  }

  defer(callback: () => void): void {
    nodeTimers.defer(callback)
  }

  /**
   * @internal Limits the speed relative to real time. Nodes need real time to exchange requests, and would otherwise
   * consider each other dead.
   */
  limitSpeed(speedMax: number): void {
    this.#speedMax = Math.min(this.#speedMax, speedMax)
  }

  /**
   * Moves the wall clock and the monotonic clock forward by `ms`, and fires the timers in between in order. Beyond 15
   * minutes, those that repeat fire less often. Resolves after their work. Concurrent calls run one after the other.
   */
  async advance(duration: DurationInput): Promise<void> {
    const ms = readDuration('advance()', duration, (message) => new RangeError(message))
    if (!(ms >= 0 && ms < Infinity)) throw new RangeError(`the time can be moved forward only, by ms: ${ms}`)
    return this.#advances.run(() => this.#advance(ms))
  }

  async #advance(ms: number): Promise<void> {
    const startMs = this.monotonicMs()
    const targetMs = startMs + ms
    const earlier = new Set(this.#pending)

    try {
      if (ms > EDGE_MS && this.#speedMax === Infinity) {
        await this.#fireUpTo(startMs + EDGE_MS)
        await sleepOnMachine(this.#timers, GRACE_MS)
        this.#racing = Promise.withResolvers()
        if (ms > EXACT_MS_MAX) await this.#strideTo(targetMs - EDGE_MS, earlier)
      }
      await this.#fireUpTo(targetMs)
      this.#leapTo(targetMs)
    } finally {
      this.#racing?.resolve()
      this.#racing = undefined
      const now = this.monotonicMs()
      for (const timer of this.#pending) timer.arm(this.#timers, Math.max(0, timer.dueMs - now))
    }
  }

  /** A stride ends early at each timer of `exact`. */
  async #strideTo(targetMs: number, exact: ReadonlySet<TestTimer>): Promise<void> {
    const strideMs = Math.max(STRIDE_MS_MIN, (targetMs - this.monotonicMs()) / STRIDES)

    while (this.monotonicMs() < targetMs) {
      let endMs = Math.min(targetMs, this.monotonicMs() + strideMs)
      for (const timer of this.#pending.intersection(exact)) endMs = Math.min(endMs, timer.dueMs)
      this.#leapTo(endMs)

      // Fire the shortest delays first, and disarm the real timers: a heartbeat must run before the expiry of the
      // session that it would have kept renewing.
      const due = [...this.#pending].filter(({ dueMs }) => dueMs <= endMs).sort((a, b) => a.delayMs - b.delayMs)
      for (const timer of due) timer.disarm()
      for (const timer of due) await fireAndYield(timer)

      await this.#fireUpTo(this.monotonicMs() + SETTLE_MS)
      await sleepOnMachine(this.#timers, 1)
    }
  }

  async #fireUpTo(targetMs: number): Promise<void> {
    let fired = 0
    const began = { leapMs: this.#leapMs, machineMs: this.#clock.monotonicMs() }
    for (let next = this.#nextDue(targetMs); next !== undefined; next = this.#nextDue(targetMs)) {
      if (++fired > FIRED_MAX)
        throw new RangeError(`more than ${FIRED_MAX} timers became due in one step: advance in smaller steps`)
      this.#leapTo(next.dueMs)
      const aheadMs = (this.#leapMs - began.leapMs) / this.#speedMax - (this.#clock.monotonicMs() - began.machineMs)
      if (aheadMs >= 1) await sleepOnMachine(this.#timers, aheadMs)
      await fireAndYield(next)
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

function sleepOnMachine(timers: Timers, ms: number): Promise<void> {
  return new Promise((resolve) => timers.schedule(ms, resolve))
}

async function fireAndYield(timer: TestTimer): Promise<void> {
  timer.fire()
  for (let turn = 0; turn < TURNS; turn++) await new Promise<void>((resolve) => nodeTimers.defer(resolve))
}

class TestTimer implements TimerHandle {
  readonly delayMs: number
  readonly dueMs: number
  readonly #callback: () => void
  readonly #pending: Set<TestTimer>
  #handle: TimerHandle | undefined
  #isUnreferenced = false

  constructor({ dueMs, delayMs }: { dueMs: number; delayMs: number }, callback: () => void, pending: Set<TestTimer>) {
    this.dueMs = dueMs
    this.delayMs = delayMs
    this.#callback = callback
    this.#pending = pending
    pending.add(this)
  }

  arm(timers: Timers, delayMs: number): void {
    this.#handle?.cancel()
    this.#handle = timers.schedule(delayMs, () => this.fire())
    if (this.#isUnreferenced) this.unref()
  }

  unref(): void {
    this.#isUnreferenced = true
    this.#handle?.unref?.()
  }

  disarm(): void {
    this.#handle?.cancel()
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
