// Frees the buffer of a fetch response as soon as the fetcher holds none of its data.
//
// A prefetched response lives long enough to reach V8's old generation, where only a full collection would free it.
// Invariant: no record refers to a borrowed buffer, because `FetchedRecords` copies each batch that it opens.

export class ResponseLoan {
  readonly #giveBack: () => void
  /** The code that handles the response is the first holder. */
  #holders = 1

  constructor(giveBack: () => void) {
    this.#giveBack = giveBack
  }

  retain(): this {
    this.#holders++
    return this
  }

  release(): void {
    if (--this.#holders === 0) this.#giveBack()
  }
}
