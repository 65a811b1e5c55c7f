// How many records of each partition may wait for a handler. The partitions that have waiting records share one limit
// equally, and a new one gets its share immediately, so a stuck partition cannot starve the others. The earlier ones
// keep what they have, so n partitions exceed the limit by a factor of at most 1 + ln n, or have SHARE_MIN each.
import type { PartitionState } from '../fetch/partition-state.ts'

/** A poll looks at all partitions, which would cost too much for single records. */
const SHARE_MIN = 8

export class HandlerBacklog {
  readonly #limit: number
  readonly #waiting = new Set<PartitionState>()

  constructor(limit: number) {
    this.#limit = limit
  }

  /** Returns the number of its records that wait now. */
  add(state: PartitionState, count: number): number {
    if (state.waitingCount === 0) this.#waiting.add(state)
    state.waitingCount += count
    if (state.waitingCount === 0) {
      this.#waiting.delete(state)
      state.isBlocked = false
    }
    return state.waitingCount
  }

  /**
   * The free capacity of each partition in one poll. A share is refilled when it is half empty, or quick handlers would
   * cause a poll for every few records. `isUrgent`: a further record may have work for an idle handler.
   */
  rooms(isUrgent: boolean): (state: PartitionState) => number {
    const added = new Set<PartitionState>()
    return (state) => {
      if (state.waitingCount === 0) added.add(state)
      return isUrgent || this.isHalfEmpty(state) ? this.#share(added.size) - state.waitingCount : 0
    }
  }

  isHalfEmpty(state: PartitionState): boolean {
    return state.waitingCount <= this.#share(0) / 2
  }

  /** If a handler is idle, the partitions that still have waiting records are blocked. */
  markBlocked(hasIdleHandler: boolean): void {
    for (const state of this.#waiting) state.isBlocked = hasIdleHandler
  }

  #share(addedCount: number): number {
    const equal = Math.ceil(this.#limit / (this.#waiting.size + addedCount))
    return Math.min(this.#limit, Math.max(SHARE_MIN, equal))
  }
}
