import type { World } from '@odradek/world'

/** Tracks whether an event has occurred in the current event loop iteration. */
export class EventLoopTurn {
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
