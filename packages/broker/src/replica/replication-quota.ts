// The rate at which throttled replicas of a reassignment are copied. Bytes are counted after they were sent; once they exceed the allowance
// of one window, copying pauses. The quota owns no timer.

export interface ReplicationQuotaOptions {
  /** Monotonic. */
  readonly nowMs: () => number
  readonly bytesPerSecond: () => number
  /** The length of the quota window. The allowance of one window may be sent as a burst. */
  readonly windowSeconds: () => number
}

export class ReplicationQuota {
  /** All bytes that the quota has counted. */
  totalBytes = 0
  readonly #options: ReplicationQuotaOptions
  /** Bytes that were sent beyond the rate. */
  #owed = 0
  #sinceMs: number

  constructor(options: ReplicationQuotaOptions) {
    this.#options = options
    this.#sinceMs = options.nowMs()
  }

  get isExceeded(): boolean {
    const { bytesPerSecond, windowSeconds } = this.#options
    this.#settle()
    return this.#owed >= bytesPerSecond() * windowSeconds()
  }

  record(bytes: number): void {
    this.#settle()
    this.#owed += bytes
    this.totalBytes += bytes
  }

  #settle(): void {
    const { nowMs, bytesPerSecond } = this.#options
    const now = nowMs()
    this.#owed = Math.max(0, this.#owed - ((now - this.#sinceMs) / 1000) * bytesPerSecond())
    this.#sinceMs = now
  }
}

/** Whether `leader.` or `follower.replication.throttled.replicas` names the replica: `*`, or `partition:broker` each. */
export function isThrottled(replicas: readonly string[], partition: number, brokerId: number): boolean {
  return replicas.some((entry) => entry.trim() === '*' || entry.trim() === `${partition}:${brokerId}`)
}
