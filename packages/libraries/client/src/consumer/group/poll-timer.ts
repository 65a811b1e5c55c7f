// Enforces `max.poll.interval.ms`. A poll only records its time, because a new timer per poll would cost as much as
// processing many records.
import type { TimerHandle, World } from '@odradek/world'

export class PollTimer {
  readonly #world: World
  readonly #intervalMs: number
  readonly #onTimeout: () => void
  #dueMs = 0
  #timer: TimerHandle | undefined

  constructor(world: World, intervalMs: number, onTimeout: () => void) {
    this.#world = world
    this.#intervalMs = intervalMs
    this.#onTimeout = onTimeout
  }

  restart(): void {
    this.#dueMs = this.#world.clock.monotonicMs() + this.#intervalMs
    if (this.#timer === undefined) this.#schedule(this.#intervalMs)
  }

  cancel(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }

  #schedule(delayMs: number): void {
    this.#timer = this.#world.timers.schedule(delayMs, () => {
      this.#timer = undefined
      const leftMs = this.#dueMs - this.#world.clock.monotonicMs()
      if (leftMs > 0) this.#schedule(Math.ceil(leftMs))
      else this.#onTimeout()
    })
  }
}
