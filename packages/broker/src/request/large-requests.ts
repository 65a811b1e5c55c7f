// Admission control for large requests. Each step of a large request gets its own event loop turn, and owners are
// served round-robin. A request is large if it has many elements, or if its response will have. A queued request with
// many elements is still undecoded, and counts towards the request memory budget. A connection has at most one queued
// request.
import { LARGE_REQUESTS, LOOP, Semaphore, SerialQueue } from '@odradek/base'
import { ApiKey } from '@odradek/protocol'
import type { Pause, World } from '@odradek/world'

/**
 * These requests wait for other requests, or other requests wait for them. They therefore never queue behind a request
 * in progress, and do not count as one.
 */
const WAITING_APIS: readonly number[] = [
  ApiKey.PRODUCE,
  ApiKey.FETCH,
  ApiKey.SHARE_FETCH,
  ApiKey.JOIN_GROUP,
  ApiKey.SYNC_GROUP
]

/** A response with more elements takes longer than a turn of the event loop should. */
export const LARGE_RESPONSE_ELEMENTS = 5_000

export function isCountedRequest(apiKey: number): boolean {
  return !WAITING_APIS.includes(apiKey)
}

export class LargeRequests {
  readonly #world: Pick<World, 'clock' | 'scheduler'>
  readonly #running = new Semaphore(() => LARGE_REQUESTS.runningMax)
  readonly #runningByOwner = new Map<string, Semaphore>()
  /** An owner has one step at a time in the scheduler's lane. */
  readonly #steps = new SerialQueue()

  constructor(world: Pick<World, 'clock' | 'scheduler'>) {
    this.#world = world
  }

  /** Calls `handle` in the request's turn. With a `pause`, it may take further turns. */
  async run<T>(owner: string, apiKey: number, handle: (pause?: Pause) => T | Promise<T>): Promise<T> {
    const { clock, scheduler } = this.#world
    let endMs = 0
    const turn = async (): Promise<void> => {
      await this.#steps.run(() => scheduler.turn('large requests', { rests: true }), owner)
      endMs = clock.monotonicMs() + LOOP.turnMs
    }
    if (!isCountedRequest(apiKey)) return turn().then(() => handle())
    const pause: Pause = () => (clock.monotonicMs() < endMs ? undefined : turn())
    const own = this.#runningByOwner.get(owner) ?? new Semaphore(() => LARGE_REQUESTS.runningPerOwnerMax)
    this.#runningByOwner.set(owner, own)
    try {
      return await own.run(() => this.#running.run(() => turn().then(() => handle(pause))))
    } finally {
      if (this.#runningByOwner.get(owner)?.isIdle) this.#runningByOwner.delete(owner)
    }
  }
}
