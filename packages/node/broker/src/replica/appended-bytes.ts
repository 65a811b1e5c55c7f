// Counts the bytes that the high watermark passes, so that a waiting fetch can check its minimum without a read.

/** Processed entries are removed in groups of this size. */
const DROPPED_AT_ONCE = 1024

export class AppendedBytes {
  /** Pairs of an end offset and the total number of appended bytes up to it, for records that are not on disk yet. */
  #entries: number[] = []
  #head = 0
  #total = 0
  #taken = 0

  get total(): number {
    return this.#total
  }

  add(endOffset: number, bytes: number): void {
    this.#total += bytes
    this.#entries.push(endOffset, this.#total)
  }

  /** Returns the bytes up to `offset` that were not returned before. */
  take(offset: number): number {
    const entries = this.#entries
    const before = this.#taken
    let head = this.#head
    while (head < entries.length && entries[head] <= offset) {
      this.#taken = entries[head + 1]
      head += 2
    }

    if (head === entries.length) {
      this.#entries = []
      head = 0
    } else if (head > DROPPED_AT_ONCE) {
      entries.splice(0, head)
      head = 0
    }

    this.#head = head
    return this.#taken - before
  }

  /** Records that are not on disk are lost. */
  clear(): void {
    this.#entries.length = 0
    this.#head = 0
  }
}
