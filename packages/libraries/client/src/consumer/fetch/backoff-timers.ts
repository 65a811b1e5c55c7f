// Timers for retry backoffs. Each expiry makes the owner scan all partitions, so backoffs that end at about the same
// time share one timer.
import type { TimerHandle, World } from '@odradek/world'

const RESOLUTION_MS = 10

export class BackoffTimers {
  readonly #world: World
  readonly #onExpiry: () => void
  readonly #timers = new Map<number, TimerHandle>()

  constructor(world: World, onExpiry: () => void) {
    this.#world = world
    this.#onExpiry = onExpiry
  }

  /** Returns the monotonic time at which the backoff ends, in ms. The timer fires shortly afterwards. */
  after(waitMs: number): number {
    const now = this.#world.clock.monotonicMs()
    const fireAtMs = Math.ceil((now + waitMs + 1) / RESOLUTION_MS) * RESOLUTION_MS
    if (!this.#timers.has(fireAtMs)) {
      const timer = this.#world.timers.schedule(fireAtMs - now, () => {
        this.#timers.delete(fireAtMs)
        this.#onExpiry()
      })
      this.#timers.set(fireAtMs, timer)
    }
    return now + waitMs
  }

  cancel(): void {
    for (const timer of this.#timers.values()) timer.cancel()
  }
}
