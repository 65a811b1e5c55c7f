// Applies `task.timeout.ms` to a thread's failures. A process that was suspended has not been retrying, so a timer
// checks that the process was running when the timeout ended.
import { KafkaError } from '@odradek/client'
import type { TimerHandle, World } from '@odradek/world'

/** A timer that is later than this, beyond the application's synchronous calls, shows a suspension. */
const LATE_MS_MAX = 10_000

/** Whether the brokers cannot be reached. A new process could not work either, so such a failure restarts the timeout. */
export function isClusterOutage(error: unknown): boolean {
  return error instanceof KafkaError && (error.code === 'BROKER_NOT_AVAILABLE' || isClusterOutage(error.cause))
}

export class RetryTimeout {
  readonly #world: World
  readonly #timeoutMs: number
  #running: { readonly dueMs: number; readonly timer: TimerHandle; firedMs?: number } | undefined

  constructor(world: World, timeoutMs: number) {
    this.#world = world
    this.#timeoutMs = timeoutMs
  }

  /** `first` starts the timeout. `blockMs` is the longest time for which the application has blocked the event loop. */
  onFailure(blockMs: number): 'first' | 'repeated' | 'expired' {
    const { clock, timers } = this.#world
    const nowMs = clock.monotonicMs()
    if (this.#running !== undefined) {
      const { dueMs, firedMs = nowMs } = this.#running
      if (firedMs - dueMs <= LATE_MS_MAX + blockMs) return nowMs > dueMs ? 'expired' : 'repeated'
    }

    this.reset()
    const timer = timers.schedule(this.#timeoutMs, () => {
      if (this.#running !== undefined) this.#running.firedMs = clock.monotonicMs()
    })
    this.#running = { dueMs: nowMs + this.#timeoutMs, timer }
    return 'first'
  }

  reset(): void {
    this.#running?.timer.cancel()
    this.#running = undefined
  }
}
