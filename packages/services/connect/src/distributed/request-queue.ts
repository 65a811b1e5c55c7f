// Runs the herder's requests one at a time, from a queue. A request that waits too long is rejected.

import type { World } from '@odradek/world'
import { RestError } from '../plugins.ts'

interface Waiting {
  readonly run: () => Promise<void>
  readonly refuse: (error: Error) => void
}

const TIMEOUT_MS = 90_000

export class RequestQueue {
  readonly #world: Pick<World, 'timers'>
  readonly #wake: () => void
  readonly #waiting: Waiting[] = []
  #isClosed = false
  /** The herder's current activity, for the error message of requests that time out. */
  stage = 'starting'

  constructor(world: Pick<World, 'timers'>, wake: () => void) {
    this.#world = world
    this.#wake = wake
  }

  run<T>(work: () => T | Promise<T>): Promise<T> {
    if (this.#isClosed) return Promise.reject(stopping())

    const { promise, resolve, reject } = Promise.withResolvers<T>()
    const waiting: Waiting = {
      run: async () => {
        timer.cancel()
        try {
          resolve(await work())
        } catch (error) {
          reject(error)
        }
      },
      refuse: (error) => {
        timer.cancel()
        reject(error)
      }
    }

    const timer = this.#world.timers.schedule(TIMEOUT_MS, () => {
      this.#waiting.splice(this.#waiting.indexOf(waiting), 1)
      reject(
        new RestError(
          this.stage === REBALANCING ? 409 : 500,
          `Request timed out. The worker is currently ${this.stage}.`
        )
      )
    })

    this.#waiting.push(waiting)
    this.#wake()
    return promise
  }

  /** Rejects the queued requests and cancels their timers, which would otherwise keep the process alive. */
  close(): void {
    this.#isClosed = true
    for (const waiting of this.#waiting.splice(0)) waiting.refuse(stopping())
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0
  }

  async runNext(): Promise<void> {
    await this.#waiting.shift()?.run()
  }
}

const stopping = (): RestError => new RestError(503, 'The worker is stopping.')

export const REBALANCING = 'joining its group, which rebalances'
