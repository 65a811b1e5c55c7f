// Routes a failed job to a worker that has not failed it, so that one broken worker cannot use up its attempts.
// Offers are in memory only. After a leader change, any worker may get the job.

export interface Offer {
  /** The failed attempts of the record. */
  readonly attempts: number
  /** The members that have offered the record. */
  readonly failedBy: readonly string[]
  /** Until this monotonic time, the record is reserved for other workers. */
  readonly untilMs: number
}

/** No job waits for a worker that has neither fetched nor renewed a lock for this long. */
const ACTIVE_MS = 30_000
/** A worker that only renews locks for this long may have a handler that hangs. */
const BUSY_MS_MAX = 15 * 60_000
const HEAD_START_MS = 1000
/** A job that fails on this many workers is not offered again. */
const WORKERS_MAX = 16

export function extendOffer(
  previous: Offer | undefined,
  by: { readonly memberId: string; readonly attempts: number; readonly isLastAttempt: boolean },
  nowMs: number
): Offer {
  return {
    attempts: by.attempts,
    failedBy: [...new Set(previous?.failedBy).add(by.memberId)],
    untilMs: by.isLastAttempt ? Infinity : nowMs + HEAD_START_MS
  }
}

/** The workers that fetch from one share partition. */
export class ActiveWorkers {
  readonly #workers = new Map<string, { readonly fetchedAtMs: number; seenAtMs: number }>()

  onFetch(memberId: string, nowMs: number): void {
    this.#workers.set(memberId, { fetchedAtMs: nowMs, seenAtMs: nowMs })
  }

  onLockRequest(memberId: string, nowMs: number): void {
    const worker = this.#workers.get(memberId)
    if (worker !== undefined) worker.seenAtMs = nowMs
  }

  onSessionEnd(memberId: string): void {
    this.#workers.delete(memberId)
  }

  /** True if the member must leave the record to another worker. */
  isWithheld({ failedBy, untilMs }: Offer, memberId: string, nowMs: number): boolean {
    if (nowMs >= untilMs || failedBy.length >= WORKERS_MAX || !failedBy.includes(memberId)) return false

    for (const [other, { fetchedAtMs, seenAtMs }] of this.#workers) {
      const isActive = nowMs - seenAtMs < ACTIVE_MS && nowMs - fetchedAtMs < BUSY_MS_MAX
      if (isActive && !failedBy.includes(other)) return true
    }
    return false
  }
}
