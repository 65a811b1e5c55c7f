// Limits the byte rate of work that rewrites a log, and runs it in the scheduler's slices. In Apache Kafka: Throttler.

import { type Pause, sleep, type World } from '@odradek/world'

export class Slicer {
  readonly #world: World
  readonly #maxBytesPerSecond: () => number
  readonly #isStopped: () => boolean
  /** The bytes of all slices. */
  totalBytes = 0
  readonly #pause: Pause
  #bytes = 0
  #bytesSince: number

  constructor(world: World, options: { maxBytesPerSecond: () => number; isStopped: () => boolean }) {
    this.#world = world
    this.#maxBytesPerSecond = options.maxBytesPerSecond
    this.#isStopped = options.isStopped
    this.#pause = world.scheduler.slices('log rewrites')
    this.#bytesSince = world.clock.monotonicMs()
  }

  /** Undefined while the slice continues. Rejects with {@link Stopped} when the work has to end. */
  pause(bytes: number): Promise<void> | undefined {
    this.#bytes += bytes
    this.totalBytes += bytes
    const now = this.#world.clock.monotonicMs()
    const owedMs = (this.#bytes / this.#maxBytesPerSecond()) * 1000 - (now - this.#bytesSince)
    const waiting = owedMs > 100 ? sleep(this.#world, Math.min(owedMs, 1000)) : this.#pause()
    return waiting?.then(() => this.#onResumed())
  }

  #onResumed(): void {
    if (this.#isStopped()) throw new Stopped()
    const now = this.#world.clock.monotonicMs()
    if (now - this.#bytesSince <= 10_000) return
    this.#bytes = 0
    this.#bytesSince = now
  }
}

/** The cleaner was stopped within a log; nothing has changed. */
export class Stopped extends Error {}
