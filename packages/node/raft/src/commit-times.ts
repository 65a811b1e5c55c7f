// The time from a leader's append to its commit, for metrics. One batch is timed at a time, so that no queue is needed.

export class CommitTimes {
  count = 0
  totalMs = 0
  /** The longest time since a reader has reset it. */
  maxMs = 0
  #timed: { readonly baseOffset: number; readonly atMs: number } | undefined

  onAppend(baseOffset: number, atMs: number): void {
    this.#timed ??= { baseOffset, atMs }
  }

  onHighWatermark(offset: number, nowMs: number): void {
    if (this.#timed === undefined || offset <= this.#timed.baseOffset) return
    this.count++
    this.totalMs += nowMs - this.#timed.atMs
    this.maxMs = Math.max(this.maxMs, nowMs - this.#timed.atMs)
    this.#timed = undefined
  }

  onResigned(): void {
    this.#timed = undefined
  }
}
