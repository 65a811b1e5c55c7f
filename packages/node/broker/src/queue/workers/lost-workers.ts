// Removes a worker from its share group once its heartbeat connection has closed and it has missed two heartbeats. Its
// parked jobs stay locked while it is a member, so they would otherwise wait for its session to expire. A worker that
// is still alive rejoins. This state is only in memory, so after a coordinator change the session timeout applies.
import type { TimerHandle, World } from '@odradek/world'

interface Worker {
  readonly connectionId: string
  readonly heartbeatIntervalMs: number
  /** Takes the member out of its group. */
  readonly remove: () => unknown
}

/** The interval is very short while a worker has no partitions. */
const GRACE_MS_MIN = 10_000
/** Beyond this limit, the oldest workers are forgotten, and only their session timeout applies. */
const WORKERS_MAX = 10_000

export class LostWorkers {
  readonly #world: World
  readonly #workers = new Map<string, Worker & { timer?: TimerHandle }>()

  constructor(world: World) {
    this.#world = world
  }

  /** `worker` is undefined if the member has left or is not a worker. */
  onHeartbeat({ groupId, memberId }: Record<'groupId' | 'memberId', string>, worker: Worker | undefined): void {
    const key = JSON.stringify([groupId, memberId])
    this.#forget(key)
    if (worker === undefined) return

    const [oldest] = this.#workers.keys()
    if (this.#workers.size >= WORKERS_MAX) this.#forget(oldest)
    this.#workers.set(key, worker)
  }

  onDisconnected(connectionId: string): void {
    for (const [key, worker] of this.#workers) {
      if (worker.connectionId !== connectionId) continue

      worker.timer ??= this.#world.timers.schedule(Math.max(GRACE_MS_MIN, 2 * worker.heartbeatIntervalMs), () => {
        this.#workers.delete(key)
        worker.remove()
      })
    }
  }

  close(): void {
    for (const key of this.#workers.keys()) this.#forget(key)
  }

  #forget(key: string): void {
    this.#workers.get(key)?.timer?.cancel()
    this.#workers.delete(key)
  }
}
