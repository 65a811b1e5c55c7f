// Decides when a large TLS write pauses, and for how long.
//
// Yielding to the event loop is not enough on a machine without an idle core. The kernel deschedules a thread that never
// sleeps for milliseconds at a time, and all its other connections wait too. A bulk write therefore sleeps in proportion
// to the time that the event loop has waited for a core. With idle cores, it runs at full speed.
import { readFileSync } from 'node:fs'
import { LOOP } from '@odradek/base'

/** Smaller writes never sleep, because a producer may be waiting for them to reach a follower. */
const BULK_BYTES_MIN = 2 * 1024 * 1024
const BUDGET_MS_MIN = LOOP.waiterMs / 2
const SLEEP_PER_WAIT = 2
/** Limits the slowdown on a machine that is always overloaded. */
const SLEEP_PER_WORK_MAX = 3

let hasSchedulerStats = process.platform === 'linux'

/** The total time that this thread has waited for a core. Always 0 if the system does not report it. */
function readCoreWaitMs(): number {
  if (!hasSchedulerStats) return 0
  try {
    return Number(readFileSync('/proc/thread-self/schedstat', 'utf8').split(' ')[1]) / 1e6 || 0
  } catch {
    hasSchedulerStats = false
    return 0
  }
}

export class WritePacer {
  readonly #coreWaitMs: () => number
  #lastCoreWaitMs: number
  #budgetMs = BUDGET_MS_MIN
  #workedMs = 0
  #sleepDueMs = 0

  constructor(bytes: number, coreWaitMs: () => number = readCoreWaitMs) {
    this.#coreWaitMs = bytes < BULK_BYTES_MIN ? () => 0 : coreWaitMs
    this.#lastCoreWaitMs = this.#coreWaitMs()
  }

  charge(durationMs: number): void {
    this.#workedMs += durationMs
  }

  /** Returns the ms to sleep before the next slice, 0 to only yield, or undefined to continue. */
  pause(): number | undefined {
    if (this.#workedMs < this.#budgetMs) return undefined
    this.#countCoreWait()
    const sleepMs = Math.floor(Math.min(this.#sleepDueMs, SLEEP_PER_WORK_MAX * this.#workedMs, LOOP.turnMs))
    this.#sleepDueMs -= sleepMs
    this.#workedMs = 0
    return sleepMs
  }

  /** The write gets as much time as other work has added to its pause, so that producers cannot starve a follower. */
  resume(lateMs: number): void {
    this.#budgetMs = Math.min(Math.max(lateMs - this.#countCoreWait(), BUDGET_MS_MIN), LOOP.turnMs)
  }

  /** Returns the wait since the last call. */
  #countCoreWait(): number {
    const waitedMs = Math.max(0, this.#coreWaitMs() - this.#lastCoreWaitMs)
    this.#lastCoreWaitMs += waitedMs
    this.#sleepDueMs = Math.min(this.#sleepDueMs + SLEEP_PER_WAIT * waitedMs, LOOP.longTurnMs)
    return waitedMs
  }
}
