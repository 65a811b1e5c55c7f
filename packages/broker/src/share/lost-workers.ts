// Removes a worker from its share group when the connection of its heartbeats has closed, and it has missed two of
// them. The jobs that it has set aside are its own while it is a member, so they would wait for the end of its session.
// A worker that is alive after all joins again. This is in memory only: under a new coordinator the session decides.
import type { TimerHandle, World } from '@odradek/world'

interface Worker {
  readonly connectionId: string
  readonly heartbeatIntervalMs: number
  /** Takes the member out of its group. */
  readonly remove: () => unknown
}

/** The interval is very short while a worker has no partitions. */
const GRACE_MS_MIN = 10_000
/** Beyond this, the oldest are forgotten and left to their sessions. */
const WORKERS_MAX = 10_000

export class LostWorkers {
  readonly #world: World
  readonly #workers = new Map<string, Worker & { timer?: TimerHandle }>()

  constructor(world: World) {
    this.#world = world
  }

  /** Without `worker`, the member has left or is no worker. */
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
