// The ends of back-offs. Each ring makes its owner look at all partitions, so back-offs that end at about the same time
// share one timer.
import type { TimerHandle, World } from '@odradek/world'

const GRAIN_MS = 10

export class Alarms {
  readonly #world: World
  readonly #ring: () => void
  readonly #timers = new Map<number, TimerHandle>()

  constructor(world: World, ring: () => void) {
    this.#world = world
    this.#ring = ring
  }

  /** Returns the end of the wait, monotonic ms. The alarm rings shortly after it. */
  after(waitMs: number): number {
    const now = this.#world.clock.monotonicMs()
    const ringAtMs = Math.ceil((now + waitMs + 1) / GRAIN_MS) * GRAIN_MS
    if (!this.#timers.has(ringAtMs)) {
      const timer = this.#world.timers.schedule(ringAtMs - now, () => {
        this.#timers.delete(ringAtMs)
        this.#ring()
      })
      this.#timers.set(ringAtMs, timer)
    }
    return now + waitMs
  }

  cancel(): void {
    for (const timer of this.#timers.values()) timer.cancel()
  }
}
