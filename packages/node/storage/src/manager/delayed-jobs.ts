// Storage work that runs after a delay. `stop` cancels jobs that have not started and waits for running ones, so that
// nothing touches a directory after its lock is released.

import type { TimerHandle, World } from '@odradek/world'

export class DelayedJobs {
  readonly #world: World
  readonly #timers = new Set<TimerHandle>()
  readonly #running = new Set<Promise<void>>()
  isStopped = false

  constructor(world: World) {
    this.#world = world
  }

  /** A job must handle its own failures; a rejection is a bug. */
  after(delayMs: number, job: () => Promise<void>): void {
    if (this.isStopped) return
    const handle = this.#world.timers.schedule(delayMs, () => {
      this.#timers.delete(handle)
      const run = job().catch((error: unknown) => this.#world.halt('a job of log management failed', error))
      this.#running.add(run)
      void run.finally(() => this.#running.delete(run))
    })
    this.#timers.add(handle)
  }

  async stop(): Promise<void> {
    this.isStopped = true
    for (const timer of this.#timers) timer.cancel()
    this.#timers.clear()
    await Promise.all(this.#running)
  }
}
