// Timers for retry backoffs. Each expiry makes the owner scan all partitions, so backoffs that end at about the same
// time share one timer.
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

  /** Returns the monotonic time at which the backoff ends, in ms. The timer fires shortly afterwards. */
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
