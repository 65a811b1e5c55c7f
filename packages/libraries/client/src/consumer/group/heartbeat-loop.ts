// Sends a member's heartbeats, one at a time. Each heartbeat returns the delay until the next. At most ten are sent
// back to back, so that the member cannot flood a coordinator whose state keeps changing.
import type { TimerHandle, World } from '@odradek/world'
import { coordinatorWaiter, instanceIdWaiter } from '../../health/cluster-waits.ts'
import type { Waiter } from '../../health/waits.ts'
import type { Cluster } from '../../network/cluster.ts'

const IMMEDIATE_HEARTBEATS_MAX = 10
const PACE_MS = 100

export class HeartbeatLoop {
  /** For the failures of heartbeats. `stop` ends its wait. */
  readonly waiter: Waiter
  readonly instanceIdWaiter: Waiter
  readonly #world: World
  readonly #beat: (signal: AbortSignal) => Promise<number>
  #timer: TimerHandle | undefined
  #isSending = false
  #isActive = false
  #closing = new AbortController()
  /** A token bucket of immediate heartbeats, which gains one token every PACE_MS. */
  #credit = IMMEDIATE_HEARTBEATS_MAX
  #creditAtMs = 0

  /** `beat` must not reject. `stop` aborts its signal. */
  constructor({ world, work }: Cluster, groupId: string, beat: (signal: AbortSignal) => Promise<number>) {
    this.waiter = coordinatorWaiter(work, groupId)
    this.instanceIdWaiter = instanceIdWaiter(work, groupId)
    this.#world = world
    this.#beat = beat
  }

  get isActive(): boolean {
    return this.#isActive
  }

  get signal(): AbortSignal {
    return this.#closing.signal
  }

  start(): void {
    if (this.#isActive) return
    this.#isActive = true
    if (this.#closing.signal.aborted) this.#closing = new AbortController()
    this.soon()
  }

  soon(): void {
    if (this.#isActive && !this.#isSending) this.#arm(0)
  }

  stop(): void {
    this.#isActive = false
    this.#timer?.cancel()
    this.#closing.abort()
    this.waiter.end()
    this.instanceIdWaiter.end()
  }

  #arm(delayMs: number): void {
    this.#timer?.cancel()
    this.#timer = this.#world.timers.schedule(
      Math.max(delayMs, this.#credit >= 1 ? 0 : PACE_MS),
      () => void this.#run()
    )
  }

  async #run(): Promise<void> {
    if (this.#isSending || !this.#isActive) return
    this.#isSending = true
    const now = this.#world.clock.monotonicMs()
    this.#credit = Math.min(IMMEDIATE_HEARTBEATS_MAX, this.#credit + (now - this.#creditAtMs) / PACE_MS) - 1
    this.#creditAtMs = now
    const delayMs = await this.#beat(this.#closing.signal)
    this.#isSending = false
    if (this.#isActive) this.#arm(delayMs)
  }
}
