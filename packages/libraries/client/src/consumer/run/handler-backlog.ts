// Limits how many records of each partition may be queued for a handler. The partitions with queued records share one
// limit equally, and a newly active partition gets its share immediately, so a stuck partition cannot starve the
// others. Records that are already queued stay, so n partitions exceed the limit by a factor of at most 1 + ln n, or
// have SHARE_MIN records each.
import type { PartitionState } from '../fetch/partition-state.ts'
import { recordBytes, type SizedRecord } from '../fetch/record-bytes.ts'

/** The minimum share. A poll scans all partitions, which would be too expensive for single records. */
const SHARE_MIN = 8

interface Queued {
  readonly state: PartitionState
  readonly record: SizedRecord
}

export class HandlerBacklog {
  /** The size of all queued records. */
  bytes = 0
  readonly #limit: number
  readonly #waiting = new Set<PartitionState>()

  constructor(limit: number) {
    this.#limit = limit
  }

  add({ state, record }: Queued): void {
    if (state.waitingCount++ === 0) this.#waiting.add(state)
    this.bytes += recordBytes(record)
  }

  /** Returns the partition's new number of queued records. */
  remove({ state, record }: Queued): number {
    this.bytes -= recordBytes(record)
    if (--state.waitingCount === 0) {
      this.#waiting.delete(state)
      state.isBlocked = false
    }
    return state.waitingCount
  }

  /**
   * Returns a function that gives each partition's free capacity in one poll. A share is refilled only when it is half
   * empty, because fast handlers would otherwise cause a poll every few records. `isUrgent` refills it anyway, because
   * another record may give an idle handler work.
   */
  capacities(isUrgent: boolean): (state: PartitionState) => number {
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
