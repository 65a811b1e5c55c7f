// Limits how long the loops that call a program's code hold its event loop. See docs/internals/foundations.md.
//
// All loops of a process share one time slice. It begins with the first check, and a deferred callback ends it, so a
// loop that waits for I/O finds a new slice and never yields. Loops that find the slice spent resume in order of
// arrival. One iteration of Node's event loop can hold two slices: one for I/O callbacks, and one for deferred callbacks.
// A loop that has waited for a long step of other work gets a slice as long as that step, so it keeps its share of a
// busy process.
import type { Clock, Timers, TurnBudget } from './ports.ts'

const SLICE_MS = 5
/** A frozen process looks like a long step. Afterwards, no slice may delay a heartbeat by more than its usual interval. */
const SLICE_MS_MAX = 3000
/** More records than this in one slice are so fast that a clock reading for each would cost several percent. */
const EXACT_CHECKS = 128
const SAMPLE_STRIDE = 8

interface WaitingLoop {
  readonly resume: () => void
  readonly sinceMs: number
  /** The longest time for which it has waited outside any slice. Waiting for a slice earns nothing, so none can grow. */
  owedMs: number
}

export class SlicedTurnBudget implements TurnBudget {
  readonly #clock: Pick<Clock, 'monotonicMs'>
  readonly #timers: Pick<Timers, 'defer'>
  /** Each loop waits at most once, which bounds this queue. */
  readonly #waiting: WaitingLoop[] = []
  #beginMs = 0
  #endMs = 0
  #isInSlice = false
  #sampledChecks = 0

  constructor(clock: Pick<Clock, 'monotonicMs'>, timers: Pick<Timers, 'defer'>) {
    this.#clock = clock
    this.#timers = timers
  }

  isSpent(): boolean {
    if (!this.#isInSlice) {
      this.#beginSlice()
      return false
    }
    if (this.#clock.monotonicMs() < this.#endMs) return false
    this.#sampledChecks = 0
    return true
  }

  isSpentSampled(): boolean {
    const count = ++this.#sampledChecks
    return (count <= EXACT_CHECKS || count % SAMPLE_STRIDE === 0) && this.isSpent()
  }

  nextSlice(): Promise<void> {
    if (!this.#isInSlice) this.#beginSlice()
    return new Promise((resume) => {
      this.#waiting.push({ resume, sinceMs: this.#clock.monotonicMs(), owedMs: 0 })
      this.#timers.defer(this.#resumeNext)
    })
  }

  #beginSlice(): void {
    const nowMs = this.#clock.monotonicMs()
    this.#timers.defer(this.#endSlice)
    for (const loop of this.#waiting) {
      loop.owedMs = Math.max(loop.owedMs, nowMs - Math.max(loop.sinceMs, this.#endMs))
      // Each loop gets a callback of its own, which runs after the promises of the loop before it.
      this.#timers.defer(this.#resumeNext)
    }

    this.#isInSlice = true
    this.#beginMs = nowMs
    this.#endMs = nowMs + SLICE_MS
  }

  /** The first waiting loop resumes here, before other deferred work can take the next slice. */
  readonly #endSlice = (): void => {
    this.#isInSlice = false
    this.#sampledChecks = 0
    this.#resumeNext()
  }

  readonly #resumeNext = (): void => {
    if (this.#waiting.length === 0 || this.isSpent()) return
    const { resume, owedMs } = this.#waiting[0]
    const endMs = this.#beginMs + Math.min(Math.max(owedMs, SLICE_MS), SLICE_MS_MAX)
    // The rest of another loop's long slice would give a slow handler a second step before any I/O.
    if (endMs < this.#endMs && this.#clock.monotonicMs() >= endMs) return

    this.#waiting.shift()
    this.#endMs = endMs
    // This loop may be slow, although the records before it were fast.
    this.#sampledChecks = 0
    resume()
  }
}
