/** A FIFO queue with amortized constant-time operations. `shift` on a long array would copy the array. */
export class Queue<T> {
  #newest: T[] = []
  /** In reverse order. */
  #oldest: T[] = []

  get length(): number {
    return this.#newest.length + this.#oldest.length
  }

  get first(): T | undefined {
    return this.#oldest.length > 0 ? this.#oldest[this.#oldest.length - 1] : this.#newest[0]
  }

  toArray(): T[] {
    return this.#oldest.toReversed().concat(this.#newest)
  }

  push(item: T): void {
    this.#newest.push(item)
  }

  shift(): T | undefined {
    if (this.#oldest.length === 0) {
      const empty = this.#oldest
      this.#oldest = this.#newest.reverse()
      this.#newest = empty
    }
    return this.#oldest.pop()
  }
}
