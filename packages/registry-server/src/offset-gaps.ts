/** Finds the first offset that is neither a record nor the marker after a record of a transaction. */
export class OffsetGaps {
  firstOffset: number | undefined
  #nextOffset: number

  constructor(startOffset: number) {
    this.#nextOffset = startOffset
  }

  onRecord({ offset, isTransactional }: { offset: number; isTransactional: boolean | undefined }): void {
    this.onPosition(offset)
    this.#nextOffset = offset + (isTransactional ? 2 : 1)
  }

  onPosition(offset: number): void {
    if (offset <= this.#nextOffset) return
    this.firstOffset ??= this.#nextOffset
    this.#nextOffset = offset
  }
}
