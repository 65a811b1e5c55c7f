// The growth of the metadata log in records a second, since the previous reading.

export interface QuorumPosition {
  readonly isLeader: boolean
  readonly logEndOffset: number
}

export class QuorumRates {
  #before: { readonly nowMs: number; readonly logEndOffset: number } | undefined

  /** A leader counts appended records, all others count fetched ones. */
  read(
    { isLeader, logEndOffset }: QuorumPosition,
    nowMs: number
  ): { readonly appended: number; readonly fetched: number } {
    const before = this.#before
    this.#before = { nowMs, logEndOffset }
    const seconds = before === undefined ? 0 : (nowMs - before.nowMs) / 1000
    // The growth of a truncated log is 0.
    const rate = before === undefined || seconds <= 0 ? 0 : Math.max(0, logEndOffset - before.logEndOffset) / seconds
    return { appended: isLeader ? rate : 0, fetched: isLeader ? 0 : rate }
  }
}
