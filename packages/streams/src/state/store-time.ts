// The time by which the entries of a store expire: the highest one that was written. After a crash with at_least_once,
// a changelog is ahead of the committed offsets, and the records in between are processed again. Restored times
// therefore count only as far as the input has progressed. In Java they count at once, so that the join matches of
// those records have already expired.
import type { StoreContext } from './state-store.ts'

export class StoreTime {
  readonly #context: StoreContext
  #restored = -1
  /** -1 before the first write. */
  value = -1

  constructor(context: StoreContext) {
    this.#context = context
  }

  /** An earlier run has written an entry with this time. */
  onRestored(time: number): void {
    this.#restored = Math.max(this.#restored, time)
  }

  observe(time: number): void {
    if (time <= this.value) return
    const limit = time <= this.#restored ? this.#context.inputTime?.() : undefined
    this.value = Math.max(this.value, Math.min(time, limit ?? time))
  }
}
