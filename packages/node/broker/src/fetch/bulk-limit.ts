// Lets small records pass bulk traffic on their way to one follower. The follower has one fetch in flight, so a record
// waits for the transfer of the previous response and of its own. This file uses no clock or I/O.
//
// - The partition that has waited longest is always read first, so none starves, whatever the size of its batches.
// - Nearly caught-up partitions come next. The others, the bulk partitions, share a soft limit.
// - There is no soft limit if bulk traffic is alone, or if the follower's place in an ISR is at stake.

/** A partition whose follower lacks more than this is a bulk partition. */
export const SMALL_BACKLOG_BYTES = 64 * 1024
/** The soft limit for each ms of a round trip, because a fixed limit would cap the throughput of a distant follower. */
const BULK_BYTES_PER_MS = 256 * 1024
/** How long small records and bulk traffic count as active after they were last seen. */
const ACTIVE_MS = 500
/** A longer round trip raises the estimate by at most this factor. A shorter one replaces it. */
const RISE_MAX = 1.125

export interface Backlogs<P> {
  /** The bytes that the follower lacks. Any number above SMALL_BACKLOG_BYTES will do for a larger backlog. */
  bytes(partition: P): number
  /** True if the follower is outside the ISR, or in danger of leaving it. */
  isLagging(partition: P): boolean
}

/** The partitions from `fromIndex` on get no records once the response has `bytes`. */
export interface SoftLimit {
  readonly fromIndex: number
  readonly bytes: number
}

export interface ReadPlan<P> {
  readonly entries: readonly P[]
  readonly softLimit: SoftLimit | undefined
}

export class BulkLimit<P extends object> {
  /** The last time at which each partition had a bulk backlog. */
  readonly #bulkAtMs = new WeakMap<P, number>()
  #smallAtMs = -Infinity
  /** The time from a response to the next request, without the transfer of bulk data. */
  #roundTripMs = Infinity
  #respondedMs = -Infinity
  #hasSentBulk = false

  onRequest(nowMs: number): void {
    const elapsedMs = Math.max(1, nowMs - this.#respondedMs)
    this.#roundTripMs = Math.min(elapsedMs, this.#roundTripMs * (this.#hasSentBulk ? 1 : RISE_MAX))
  }

  onResponse(nowMs: number): void {
    this.#respondedMs = nowMs
  }

  /** `queue` begins with the partition that has waited longest. */
  plan(queue: readonly P[], backlogs: Backlogs<P>, nowMs: number): ReadPlan<P> {
    const entries: P[] = []
    const bulk: P[] = []
    let smallBytes = 0
    let isLagging = false
    this.#hasSentBulk = false

    for (const partition of queue) {
      const bytes = backlogs.bytes(partition)
      const isBulk = bytes > SMALL_BACKLOG_BYTES
      const isFirst = smallBytes === 0 && !this.#hasSentBulk
      if (isBulk && !isFirst) bulk.push(partition)
      else entries.push(partition)

      if (isBulk) {
        this.#bulkAtMs.set(partition, nowMs)
        this.#hasSentBulk = true
        isLagging ||= backlogs.isLagging(partition)
      } else if (bytes > 0) {
        smallBytes += bytes
        // The remainder of an import's backlog is not a small record.
        if (nowMs - (this.#bulkAtMs.get(partition) ?? -Infinity) > ACTIVE_MS) this.#smallAtMs = nowMs
      }
    }

    if (bulk.length === 0) return { entries, softLimit: undefined }
    const isLimited = !isLagging && nowMs - this.#smallAtMs <= ACTIVE_MS
    const bytes = smallBytes + BULK_BYTES_PER_MS * this.#roundTripMs
    return { entries: entries.concat(bulk), softLimit: isLimited ? { fromIndex: entries.length, bytes } : undefined }
  }
}
