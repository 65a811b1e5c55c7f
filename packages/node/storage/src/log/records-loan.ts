import { assert } from '@odradek/base'

/**
 * A reference count on the memory of a request or response, which its owner lends to the logs that it appends to. A log
 * without tail readers writes directly from that memory instead of copying it. After a failed or dropped write the loan
 * never ends, and the memory is garbage collected.
 */
export class RecordsLoan {
  readonly #onEnd: () => void
  /** Includes the owner. */
  #holders = 1

  constructor(onEnd: () => void) {
    this.#onEnd = onEnd
  }

  hold(): void {
    assert(this.#holders++ > 0, 'records are borrowed only before their loan ends')
  }

  /** Called by the owner after its appends, and once for each `hold`. Returns true when the loan has ended. */
  release(): boolean {
    if (--this.#holders > 0) return false
    this.#onEnd()
    return true
  }
}
