// Delays a broker's metadata updates, as in a real cluster, where CreateTopics can succeed before a Metadata response
// includes the topic. Metadata images are applied in order, even if the delay changes.
import { OdradekError } from '@odradek/base'
import type { TimerHandle, Timers } from '@odradek/world'

interface HeldImage {
  readonly apply: () => void
  readonly timer: TimerHandle
  isDue: boolean
}

export class MetadataDelay {
  readonly #timers: Timers
  readonly #held: HeldImage[] = []
  #delayMs = 0

  constructor(timers: Timers) {
    this.#timers = timers
  }

  get delayMs(): number {
    return this.#delayMs
  }

  /** 0 applies the held images at once. */
  set delayMs(delayMs: number) {
    if (!(Number.isFinite(delayMs) && delayMs >= 0))
      throw new OdradekError('CONFIG_INVALID', `metadataDelayMs is ${delayMs}: it must be 0 or more`)
    this.#delayMs = delayMs
    if (delayMs > 0) return
    for (const { timer, apply } of this.#held.splice(0)) {
      timer.cancel()
      apply()
    }
  }

  onImage(apply: () => void): void {
    if (this.#delayMs === 0) {
      apply()
      return
    }
    const timer = this.#timers.schedule(this.#delayMs, () => {
      image.isDue = true
      while (this.#held[0]?.isDue) this.#held.shift()?.apply()
    })
    const image: HeldImage = { apply, timer, isDue: false }
    this.#held.push(image)
  }
}
