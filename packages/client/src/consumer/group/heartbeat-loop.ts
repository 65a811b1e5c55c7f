// The heartbeats of a member, one at a time. Each returns the time until the next one. Up to ten may follow one another
// without a pause, so that a coordinator with constant changes is not flooded.
import type { TimerHandle, World } from '@odradek/world'

const IMMEDIATE_HEARTBEATS_MAX = 10
const PACE_MS = 100

export class HeartbeatLoop {
  readonly #world: World
  readonly #beat: (signal: AbortSignal) => Promise<number>
  #timer: TimerHandle | undefined
  #isSending = false
  #isActive = false
  #closing = new AbortController()
  /** The number of immediate heartbeats; it grows by one each PACE_MS. */
  #credit = IMMEDIATE_HEARTBEATS_MAX
  #creditAtMs = 0

  /** `beat` must not reject. Its signal aborts with `stop`. */
  constructor(world: World, beat: (signal: AbortSignal) => Promise<number>) {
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
