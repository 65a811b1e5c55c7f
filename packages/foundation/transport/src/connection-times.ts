// The timers of one connection: idle time, time spent receiving one frame, throttling, and lingering before close.
import type { TimerHandle, World } from '@odradek/world'

/** How long a peer may take to read the last responses of a closing connection. */
const LINGER_MS = 5_000

export class ConnectionTimes {
  readonly #world: World
  #activeMs: number
  #frameBeganMs: number | undefined
  #bufferedAtCheck = 0
  #linger: TimerHandle | undefined
  #mute: { readonly timer: TimerHandle; readonly endMs: number } | undefined

  constructor(world: World) {
    this.#world = world
    this.#activeMs = world.clock.monotonicMs()
  }

  get isMuted(): boolean {
    return this.#mute !== undefined
  }

  onActive(): void {
    this.#activeMs = this.#world.clock.monotonicMs()
  }

  /** A peer that reads slowly is not idle. */
  idleMs(nowMs: number, bufferedBytes: number): number {
    if (bufferedBytes < this.#bufferedAtCheck) this.#activeMs = nowMs
    this.#bufferedAtCheck = bufferedBytes
    return nowMs - this.#activeMs
  }

  onIncompleteFrame(): void {
    this.#frameBeganMs ??= this.#world.clock.monotonicMs()
  }

  endFrame(): void {
    this.#frameBeganMs = undefined
  }

  frameAgeMs(nowMs: number): number {
    return nowMs - (this.#frameBeganMs ?? nowMs)
  }

  /** Does not shorten a mute that is already running. */
  mute(ms: number, onEnd: () => void): void {
    const endMs = this.#world.clock.monotonicMs() + ms
    if (this.#mute !== undefined && endMs <= this.#mute.endMs) return
    this.#mute?.timer.cancel()
    const timer = this.#world.timers.schedule(ms, () => {
      this.#mute = undefined
      onEnd()
    })
    this.#mute = { timer, endMs }
  }

  linger(onEnd: () => void): void {
    this.#linger?.cancel()
    this.#linger = this.#world.timers.schedule(LINGER_MS, onEnd)
  }

  cancel(): void {
    this.#mute?.timer.cancel()
    this.#linger?.cancel()
  }
}
