import type { World } from '@odradek/world'

/** Remembers whether an event happened in the current turn of the event loop. */
export class Turn {
  readonly #world: World
  readonly #onEnd: (() => void) | undefined
  #isNow = false

  constructor(world: World, onEnd?: () => void) {
    this.#onEnd = onEnd
    this.#world = world
  }

  get isNow(): boolean {
    return this.#isNow
  }

  mark(): void {
    if (this.#isNow) return
    this.#isNow = true
    this.#world.timers.defer(() => {
      this.#isNow = false
      this.#onEnd?.()
    })
  }
}
