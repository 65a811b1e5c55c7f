// Shares the event loop: work runs for a short time, then sockets, timers and other threads get a turn. Heartbeats need
// those turns.
import type { World } from '@odradek/world'
import type { Pace } from '../processor/agenda.ts'

export const SLICE_MS = 10

export class TimeSlices implements Pace {
  /** The longest time for which the user's functions have blocked the event loop, and with it the heartbeats. */
  longestBlockMs = 0
  readonly #world: World
  #endMs = 0
  #wake: (() => void) | undefined

  constructor(world: World) {
    this.#world = world
  }

  monotonicMs(): number {
    return this.#world.clock.monotonicMs()
  }

  begin(): void {
    this.#endMs = this.monotonicMs() + SLICE_MS
  }

  isSliceOver(): boolean {
    return this.monotonicMs() >= this.#endMs
  }

  /** Runs synchronous work that calls user functions. */
  measure<T>(work: () => T): T {
    const beginMs = this.monotonicMs()
    const result = work()
    this.longestBlockMs = Math.max(this.longestBlockMs, this.monotonicMs() - beginMs)
    return result
  }

  /** Ends the wait of `sleep`. */
  readonly wake = (): void => this.#wake?.()

  /** Gives the event loop one turn. */
  yield(): Promise<void> {
    return new Promise((resolve) => this.#world.timers.defer(resolve))
  }

  /**
   * Waits for `wake`, at most `ms`. The turn after it lets further calls end, and promises without I/O cannot starve
   * the timers.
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
