// Moves pending records to the end of the log, long before retention would delete them, and before DeleteRecords does.
import { localRetention } from '@odradek/storage'
import type { HeldGroup } from './held-group.ts'
import { APPEND_GROUPS, type HeldRecords } from './held-records.ts'

export class RetentionMoves {
  readonly #held: HeldRecords
  /** The first offset of the original records whose copies are not yet synced, and could be lost in a power failure. */
  #unsyncedFrom = Number.POSITIVE_INFINITY
  /** DeleteRecords is waiting for the pending records below this offset to be moved. */
  #vacateBelow = 0
  /**
   * Retention triggers no moves before this time. Otherwise, pending records that alone exceed the retention limit
   * would be moved forever.
   */
  #nextMoveMs = 0

  constructor(held: HeldRecords) {
    this.#held = held
  }

  /** After a jump of the clock or a burst of records, retention can run before the waiting records have moved. */
  get retainedFrom(): number {
    return Math.min(this.#unsyncedFrom, this.#held.firstNeededOffset)
  }

  /** Makes the next run move the records before `offset`. */
  request(offset: number): void {
    this.#vacateBelow = Math.max(this.#vacateBelow, offset)
  }

  /** After moving records, it ignores retention for `pauseMs`. */
  async run(pauseMs: number): Promise<void> {
    const held = this.#held
    const nowMs = held.world.clock.monotonicMs()
    const limit = Math.max(this.#vacateBelow, nowMs >= this.#nextMoveMs ? this.#findThreshold() : 0)
    this.#vacateBelow = 0

    while (held.isServing) {
      const old = this.#listMovable(limit)
      if (old.length === 0) break
      await this.move(old)
    }
    if (this.#unsyncedFrom === Number.POSITIVE_INFINITY) return

    await held.partition.log.flush()
    this.#unsyncedFrom = Number.POSITIVE_INFINITY
    this.#nextMoveMs = nowMs + pauseMs
  }

  /** The groups must be stable. Those of aborted transactions are dropped, and the copies belong to no transaction. */
  async move(groups: readonly HeldGroup[]): Promise<void> {
    const held = this.#held
    const selected = held.select(groups, await held.read(groups))
    if (selected.length === 0) return

    const moved = selected.map(({ group }) => group)
    const toHold = selected.flatMap(({ group, records }) => (records ? [{ ...group, producerId: -1, records }] : []))
    held.replace(moved, toHold)
    this.#unsyncedFrom = Math.min(this.#unsyncedFrom, ...moved.map(({ offset }) => offset))
  }

  #listMovable(limit: number): HeldGroup[] {
    const { lastStableOffset } = this.#held.partition.log
    const movable: HeldGroup[] = []
    for (const group of this.#held.open.values()) {
      if (group.offset >= limit || movable.length === APPEND_GROUPS) break
      if (group.originOffset < lastStableOffset) movable.push(group)
    }
    return movable
  }

  /** The offset below which records have used up half of the retention time or size. */
  #findThreshold(): number {
    const { config, state } = this.#held.partition.log
    const { bytes: retentionBytes, ms: retentionMs } = localRetention(config)
    const now = this.#held.world.clock.now()
    let bytesAfter = 0
    for (let i = state.segments.length - 1; i >= 0; i--) {
      const { largestTimestamp, size } = state.segments[i]
      const isOld = retentionMs >= 0 && now - largestTimestamp > retentionMs / 2
      if (isOld || (retentionBytes >= 0 && bytesAfter > retentionBytes / 2)) return state.segmentEnd(i)
      bytesAfter += size
    }
    // Pending records in tiered storage would keep remote segments from expiring.
    return state.localLogStartOffset
  }
}
