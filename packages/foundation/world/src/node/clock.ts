import { randomFillSync, randomInt } from 'node:crypto'
import type { Clock, Random, TimerHandle, Timers, TurnBudget } from '../ports.ts'
import { LaneScheduler } from '../scheduler.ts'
import { SlicedTurnBudget } from '../turn-budget.ts'
import { hasFakeTimers, realImmediate, realMonotonicMs, realTimeout, type Timeout } from './real-time.ts'

/** The longest delay of setTimeout; with a longer one Node fires immediately. */
const MAX_TIMEOUT_MS = 2 ** 31 - 1
/** A timer that fires this late shows that the process was busy or suspended. */
const LATE_MS = 20

export const nodeClock: Clock = {
  now: () => Date.now(),
  monotonicMs: () => performance.now()
}

export function threadCpuMs(): number {
  const { user, system } = process.threadCpuUsage()
  return (user + system) / 1000
}

/** The fake clock of Jest or Vitest, if it advances automatically. */
function advancingFake(): object | undefined {
  const clock: { attachedInterval?: unknown; tickMode?: { mode: string } } | undefined = Reflect.get(
    setTimeout,
    'clock'
  )
  const advances = clock?.tickMode ? clock.tickMode.mode === 'interval' : clock?.attachedInterval
  return advances ? clock : undefined
}

/** Reads an advancing fake clock if there is one, and otherwise the real one. Stays continuous when that changes. */
function createRunningTime(): () => number {
  let source: object | undefined
  let offsetMs = 0
  let aheadMs = 0
  return () => {
    const fake = advancingFake()
    const realMs = realMonotonicMs()
    if (fake !== undefined) {
      const fakeMs = performance.now()
      if (fake !== source) offsetMs = realMs + aheadMs - fakeMs
      source = fake
      aheadMs = fakeMs + offsetMs - realMs
      return fakeMs + offsetMs
    }
    source = undefined
    return realMs + aheadMs
  }
}

/**
 * Durations ignore a test's fake timers, unless they advance automatically.
 * The date follows a fake `Date`, because the test's clients take their
 * timestamps from it, and a broker with a different date would reject or expire their records.
 */
export const realClock: Clock = { now: nodeClock.now, monotonicMs: createRunningTime() }

interface TimeSource {
  monotonicMs(): number
  startTimeout(callback: () => void, delayMs: number): Timeout
}

function globalTimeout(callback: () => void, delayMs: number): Timeout {
  const timeout = setTimeout(callback, delayMs)
  // In jsdom and in browsers, a timeout is a number.
  return { cancel: () => clearTimeout(timeout), unref: () => timeout.unref?.() }
}

/** An advancing fake timer can fire first. The real one remains for when the test removes the fakes. */
function runningTimeout(callback: () => void, delayMs: number): Timeout {
  if (advancingFake() === undefined) return realTimeout(callback, delayMs)
  const clearFake = clearTimeout
  const cancel = (): void => {
    clearFake(fake)
    real.cancel()
  }
  const fire = (): void => {
    cancel()
    callback()
  }
  const fake = setTimeout(fire, delayMs)
  const real = realTimeout(fire, delayMs)
  return { cancel, unref: real.unref }
}

// Node's timers count whole milliseconds of the event loop's clock. They can fire slightly early, and fire immediately
// for a delay above 2^31-1; checking the clock corrects both. After the process resumes from a suspension, Node fires
// timers before it reads sockets. This timer lets pending data be read first, so that a response or heartbeat that has
// already arrived does not time out.
class NodeTimer implements TimerHandle {
  readonly #source: TimeSource
  readonly #deadline: number
  #callback: (() => void) | undefined
  #timeout: Timeout | undefined
  #hasWaited = false
  #isUnreferenced = false

  constructor(source: TimeSource, delayMs: number, callback: () => void) {
    this.#source = source
    this.#deadline = source.monotonicMs() + delayMs
    this.#callback = callback
    this.#arm(delayMs)
  }

  cancel(): void {
    this.#callback = undefined
    this.#timeout?.cancel()
    this.#timeout = undefined
  }

  unref(): void {
    this.#isUnreferenced = true
    this.#timeout?.unref()
  }

  #arm(delayMs: number): void {
    if (delayMs === Infinity) return
    this.#timeout = this.#source.startTimeout(() => this.#fire(), Math.min(Math.ceil(delayMs), MAX_TIMEOUT_MS))
    if (this.#isUnreferenced) this.#timeout.unref()
  }

  #fire(): void {
    const remaining = this.#deadline - this.#source.monotonicMs()
    if (remaining > 0) {
      this.#arm(remaining)
      return
    }
    if (remaining < -LATE_MS && !this.#hasWaited) {
      this.#hasWaited = true
      realImmediate(() => this.#fire())
      return
    }
    const callback = this.#callback
    this.#callback = undefined
    this.#timeout = undefined
    callback?.()
  }
}

/** Timers keep the process alive until they fire or are cancelled, so their owner must cancel them at shutdown. */
function createTimers(source: TimeSource): Timers {
  return {
    schedule(delayMs, callback) {
      if (!(delayMs >= 0)) throw new RangeError(`a timer's delay must be ≥ 0: ${delayMs}`)
      return new NodeTimer(source, delayMs, callback)
    },
    // With a fake setImmediate, a send would wait forever.
    defer(callback) {
      realImmediate(callback)
    }
  }
}

/** These follow a test's fake timers, as the rest of the application does. */
export const nodeTimers: Timers = createTimers({ monotonicMs: nodeClock.monotonicMs, startTimeout: globalTimeout })
export const realTimers: Timers = createTimers({ monotonicMs: realClock.monotonicMs, startTimeout: runningTimeout })

/** Shared by all nodes of the process, because it has one event loop. */
export const nodeScheduler = new LaneScheduler(nodeClock, realTimers)

export const realTurnBudget: TurnBudget = new SlicedTurnBudget({ monotonicMs: realMonotonicMs }, realTimers)

/** Never spent under fake timers: a test that advances them and awaits only promises would never end a yield. */
export const nodeTurnBudget: TurnBudget = {
  isSpent: () => realTurnBudget.isSpent() && !hasFakeTimers(),
  isSpentSampled: () => realTurnBudget.isSpentSampled() && !hasFakeTimers(),
  nextSlice: () => realTurnBudget.nextSlice()
}

export const nodeRandom: Random = {
  bytes: (size) => randomFillSync(Buffer.allocUnsafe(size)),
  below: (bound) => randomInt(bound)
}
