// The stream time of a task whose partitions are idle. It follows the wall clock from the record with the highest
// timestamp on, and stays `idleMs` behind, which is the margin for records that are in transit.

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

  /** Records are waiting, here or on the broker. */
  onActivity(nowMs: number): void {
    this.#activeMs = nowMs
  }

  /** -1 before the first record, and while the task has not been idle for long enough. */
  streamTime(nowMs: number): number {
    if (this.#recordTime < 0 || nowMs - this.#activeMs < this.#idleMs) return -1
    return this.#recordTime + (nowMs - this.#seenMs) - this.#idleMs
  }
}
