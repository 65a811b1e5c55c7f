// How much a thread writes in one transaction. A quota or a slow link limits the bytes that arrive before a transaction
// times out, so the attempt after a timeout must write less, and gets more time. Pure.

export interface Pace {
  /** The thread commits early when its output and its caches reach this size. */
  readonly bytesMax: number
  readonly timeoutMs: number
}

export interface Transaction {
  readonly bytes: number
  readonly durationMs: number
}

/** One batch of the producer. If a transaction of this size is slow, its size is not the cause. */
const BYTES_MIN = 16 * 1024
/** A quota allows a burst of about ten seconds. Faster growth would overshoot it with a single transaction. */
const GROWTH = 1.25

function isTooLarge({ timeoutMs }: Pace, { bytes, durationMs }: Transaction): boolean {
  return bytes > BYTES_MIN && durationMs >= timeoutMs / 3
}

export function paceAfterCommit(pace: Pace, transaction: Transaction): Pace {
  const { bytes } = transaction
  const bytesMax = isTooLarge(pace, transaction) ? bytes / 2 : Math.max(pace.bytesMax, GROWTH * bytes)
  return { ...pace, bytesMax: Math.max(BYTES_MIN, bytesMax) }
}

export function paceAfterAbort(pace: Pace, transaction: Transaction, slowTimeoutMs: number): Pace {
  return isTooLarge(pace, transaction) ? { bytesMax: BYTES_MIN, timeoutMs: slowTimeoutMs } : pace
}
