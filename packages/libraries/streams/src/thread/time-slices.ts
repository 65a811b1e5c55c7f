// How Streams waits for the process's turn budget, which it shares with all other loops. Heartbeats depend on these yields.
import type { World } from '@odradek/world'
import type { TimeSlicer } from '../processor/agenda.ts'

/** How long a thread works or waits for its tasks before it looks at its other duties, such as polling. */
export const CHECK_INTERVAL_MS = 10

export class TimeSlices implements TimeSlicer {
  /** The longest time for which the user's functions have blocked the event loop, and with it the heartbeats. */
  longestBlockMs = 0
  readonly #world: World
  #wake: (() => void) | undefined

  constructor(world: World) {
    this.#world = world
  }

  monotonicMs(): number {
    return this.#world.clock.monotonicMs()
  }

  isSliceOver(): boolean {
    return this.#world.turnBudget?.isSpent() === true
  }

  /** Runs synchronous work that calls user functions. */
  measure<T>(work: () => T): T {
    const beginMs = this.monotonicMs()
    const result = work()
    this.longestBlockMs = Math.max(this.longestBlockMs, this.monotonicMs() - beginMs)
    return result
  }

  /** Makes a pending `sleep` return early. */
  readonly wake = (): void => this.#wake?.()

  /** Yields for at least one event loop iteration. */
  yield(): Promise<void> {
    const { turnBudget, timers } = this.#world
    return turnBudget?.nextSlice() ?? new Promise((resolve) => timers.defer(resolve))
  }

  async yieldIfOver(): Promise<void> {
    if (this.isSliceOver()) await this.yield()
  }

  /** Runs the steps of a long loop, and returns its result. */
  async run<T>(steps: Iterator<unknown, T>): Promise<T> {
    for (;;) {
      const step = steps.next()
      if (step.done) return step.value
      if (this.isSliceOver()) await this.yield()
    }
  }

  /**
   * Waits for `wake`, for at most `ms`, and then yields once. The yield lets further calls settle, and keeps promises
   * that do no I/O from starving timers.
   */
  async sleep(ms: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = this.#world.timers.schedule(ms, resolve)
    this.#wake = resolve
    await promise
    this.#wake = undefined
    timer.cancel()
    await this.yield()
  }
}
