// The stream time of a task whose partitions are idle. It advances with the wall clock, starting from the highest
// record timestamp, and lags by `idleMs` to leave a margin for records in transit.

export class IdleTime {
  readonly #idleMs: number
  /** The highest timestamp of a record, and the wall clock time at which it was seen. */
  #recordTime = -1
  #seenMs = 0
  #activeMs = Number.NEGATIVE_INFINITY

  constructor(idleMs: number) {
    this.#idleMs = idleMs
  }

  onRecord(timestamp: number, nowMs: number): void {
    this.onActivity(nowMs)
    if (timestamp <= this.#recordTime) return
    this.#recordTime = timestamp
    this.#seenMs = nowMs
  }

  /** Called while records are waiting in the task or on the broker. */
  onActivity(nowMs: number): void {
    this.#activeMs = nowMs
  }

  /** -1 before the first record, and while the task has not been idle for long enough. */
  streamTime(nowMs: number): number {
    if (this.#recordTime < 0 || nowMs - this.#activeMs < this.#idleMs) return -1
    return this.#recordTime + (nowMs - this.#seenMs) - this.#idleMs
  }
}
