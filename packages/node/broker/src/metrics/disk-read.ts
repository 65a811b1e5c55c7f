// A read that a scrape needs from a disk. A scrape must not wait for a hanging disk, because that is when the metrics
// matter most. Only one read runs at a time, so that repeated scrapes do not occupy more and more threads.
import { endsWithin, type World } from '@odradek/world'

const WAIT_MS = 1000

export class DiskRead<T> {
  readonly #world: World
  readonly #read: () => Promise<T>
  readonly #waitMs: number
  #running: Promise<T | undefined> | undefined
  #succeededAtMs: number

  constructor(world: World, read: () => Promise<T>, waitMs = WAIT_MS) {
    this.#world = world
    this.#read = read
    this.#waitMs = waitMs
    this.#succeededAtMs = world.clock.monotonicMs()
  }

  /** The time since the last successful read, or since the construction if there was none. */
  get ageMs(): number {
    return this.#world.clock.monotonicMs() - this.#succeededAtMs
  }

  /** Undefined if the read fails or is late. While it is late, further calls do not wait. */
  get(): Promise<T | undefined> {
    this.#running ??= this.#start()
    return this.#running
  }

  async #start(): Promise<T | undefined> {
    const read = this.#read()
      .then((value) => {
        this.#succeededAtMs = this.#world.clock.monotonicMs()
        return value
      })
      .catch(() => undefined)
      .finally(() => {
        this.#running = undefined
      })
    return (await endsWithin(this.#world, read, this.#waitMs)) ? read : undefined
  }
}
