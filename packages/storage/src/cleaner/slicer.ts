// Splits long work into slices: `pause` lets the event loop run when a slice is over, and limits the byte rate.

import type { World } from '@odradek/world'

const SLICE_MS = 8

export class Slicer {
  readonly #world: World
  readonly #maxBytesPerSecond: () => number
  readonly #isStopped: () => boolean
  /** The bytes of all slices. */
  totalBytes = 0
  #sliceStart: number
  #bytes = 0
  #bytesSince: number

  constructor(world: World, options: { maxBytesPerSecond: () => number; isStopped: () => boolean }) {
    this.#world = world
    this.#maxBytesPerSecond = options.maxBytesPerSecond
    this.#isStopped = options.isStopped
    this.#sliceStart = world.clock.monotonicMs()
    this.#bytesSince = this.#sliceStart
  }

  /** Undefined while the slice continues. Rejects with {@link Stopped} when the work has to end. */
  pause(bytes: number): Promise<void> | undefined {
    this.#bytes += bytes
    this.totalBytes += bytes
    const now = this.#world.clock.monotonicMs()
    const owedMs = (this.#bytes / this.#maxBytesPerSecond()) * 1000 - (now - this.#bytesSince)
    if (owedMs > 100) return this.#sleep(Math.min(owedMs, 1000))
    if (now - this.#sliceStart < SLICE_MS) return undefined
    return this.#sleep(0)
  }

  async #sleep(ms: number): Promise<void> {
    const { timers, clock } = this.#world
    await new Promise<void>((resolve) => (ms > 0 ? timers.schedule(ms, resolve) : timers.defer(resolve)))
    if (this.#isStopped()) throw new Stopped()
    this.#sliceStart = clock.monotonicMs()
    if (this.#sliceStart - this.#bytesSince > 10_000) {
      this.#bytes = 0
      this.#bytesSince = this.#sliceStart
    }
  }
}

/** The cleaner was stopped within a log; nothing has changed. */
export class Stopped extends Error {}
