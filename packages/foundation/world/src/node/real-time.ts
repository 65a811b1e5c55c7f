// Node's timers and monotonic clock, unaffected by a test's fake timers.
//
// Test runners replace the globals, and some also replace the exports of node:timers. The functions are therefore
// captured when this module loads. If they are already fakes by then, the methods of the scheduler's prototype take
// their place: they are slower, but no runner replaces them.
import { performance } from 'node:perf_hooks'
import timers from 'node:timers'
import timerPromises from 'node:timers/promises'

export interface Timeout {
  cancel(): void
  unref(): void
}

/** The fakes of Jest and Vitest have a `clock`, and those of node:test have different names. */
function unlessFake<F extends { readonly name: string }>(candidate: F, name: string): F | undefined {
  return candidate.name === name && !('clock' in candidate) ? candidate : undefined
}

/** Recognizes the fakes of Jest, Vitest and node:test, but not the wrapper of a tracing library. */
export function hasFakeTimers(): boolean {
  const current = globalThis.setTimeout
  return 'clock' in current || '_isMockFunction' in current || current.name === 'bound #createTimer'
}

const setTimeout = unlessFake(timers.setTimeout, 'setTimeout')
const clearTimeout = unlessFake(timers.clearTimeout, 'clearTimeout')

const schedulerMethods = (): typeof timerPromises.scheduler => Object.getPrototypeOf(timerPromises.scheduler)

export const realMonotonicMs: () => number = (Object.getPrototypeOf(performance).now ?? performance.now).bind(
  performance
)

export const realImmediate: (callback: () => void) => void =
  unlessFake(timers.setImmediate, 'setImmediate') ??
  ((callback) => void schedulerMethods().yield.call(timerPromises.scheduler).then(callback))

export const realNextTick: (callback: () => void) => void =
  unlessFake(process.nextTick, 'nextTick') ?? ((callback) => void Promise.resolve().then(callback))

export function realTimeout(callback: () => void, delayMs: number): Timeout {
  if (setTimeout === undefined || clearTimeout === undefined) return schedulerTimeout(callback, delayMs)
  const timeout = setTimeout(callback, delayMs)
  return { cancel: () => clearTimeout(timeout), unref: () => timeout.unref?.() }
}

function schedulerTimeout(callback: () => void, delayMs: number): Timeout {
  const dueMs = realMonotonicMs() + delayMs
  const wait = (ref: boolean): AbortController => {
    const controller = new AbortController()
    const options = { ref, signal: controller.signal }
    schedulerMethods()
      .wait.call(timerPromises.scheduler, Math.max(1, Math.ceil(dueMs - realMonotonicMs())), options)
      .then(callback, () => {}) // it rejects only when it is cancelled
    return controller
  }

  let waiting = wait(true)
  return {
    cancel: () => waiting.abort(),
    unref() {
      waiting.abort()
      waiting = wait(false)
    }
  }
}
