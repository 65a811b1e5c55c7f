// Decides where a large write runs. A trip to one of libuv's threads costs as much CPU as copying 200 KB into the page cache, so the event
// loop writes by itself while it has time to spare and the disk takes writes at the speed of memory.
import { performance } from 'node:perf_hooks'

const BYTES_MAX = 2 * 1024 * 1024
/** The event loop begins large writes for at most SHARE_MS within each WINDOW_MS. */
const SHARE_MS = 2
const WINDOW_MS = 4
/** Above this utilization the event loop limits the throughput, and threads are worth their cost. */
const UTILIZATION_MAX = 0.8
const SAMPLE_MS = 50
/** The kernel lets writers sleep when the disk falls behind. */
const SLOW_MS = 10
/** After a slow write, threads take over for this multiple of its duration. */
const AVOID_FACTOR = 50
const AVOID_MS_MAX = 60_000

export class LoopWrites {
  /** While network threads run, all work that grows with bytes leaves the event loop. */
  networkThreadCount = 0
  readonly #idleMs: () => number
  #windowStartMs = 0
  #spentMs = 0
  #avoidedUntilMs = 0
  #sample = { startMs: 0, idleMs: 0 }
  #isBusy = false

  constructor(idleMs = (): number => performance.nodeTiming.idleTime) {
    this.#idleMs = idleMs
  }

  allows(bytes: number, nowMs: number): boolean {
    if (bytes > BYTES_MAX || this.networkThreadCount > 0 || nowMs < this.#avoidedUntilMs) return false
    if (nowMs - this.#sample.startMs >= SAMPLE_MS) {
      const idleMs = this.#idleMs()
      this.#isBusy = 1 - (idleMs - this.#sample.idleMs) / (nowMs - this.#sample.startMs) > UTILIZATION_MAX
      this.#sample = { startMs: nowMs, idleMs }
    }
    if (nowMs - this.#windowStartMs >= WINDOW_MS) {
      this.#windowStartMs = nowMs
      this.#spentMs = 0
    }
    return !this.#isBusy && this.#spentMs < SHARE_MS
  }

  onWritten(where: 'loop' | 'thread', durationMs: number, nowMs: number): void {
    if (where === 'loop') this.#spentMs += durationMs
    if (durationMs < SLOW_MS) return
    this.#avoidedUntilMs = Math.max(this.#avoidedUntilMs, nowMs + Math.min(durationMs * AVOID_FACTOR, AVOID_MS_MAX))
  }
}

/** Shared by all disks of the process, because it has one event loop. */
export const loopWrites = new LoopWrites()
