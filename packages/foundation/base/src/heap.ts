// A binary heap. Equal entries leave it in the same order as a PriorityQueue of Java: Kafka Streams processes records
// of the same time in that order.

export class Heap<T> {
  readonly #entries: T[] = []
  readonly #compare: (a: T, b: T) => number

  constructor(compare: (a: T, b: T) => number) {
    this.#compare = compare
  }

  get first(): T | undefined {
    return this.#entries[0]
  }

  add(entry: T): void {
    const entries = this.#entries
    let at = entries.length
    while (at > 0) {
      const parent = (at - 1) >>> 1
      if (this.#compare(entry, entries[parent]) >= 0) break
      entries[at] = entries[parent]
      at = parent
    }
    entries[at] = entry
  }

  take(): T | undefined {
    const entries = this.#entries
    const [first] = entries
    const last = entries.pop()
    if (entries.length === 0 || last === undefined) return first
    let at = 0
    for (let child = 1; child < entries.length; child = 2 * at + 1) {
      if (child + 1 < entries.length && this.#compare(entries[child], entries[child + 1]) > 0) child++
      if (this.#compare(last, entries[child]) <= 0) break
      entries[at] = entries[child]
      at = child
    }
    entries[at] = last
    return first
  }
}
