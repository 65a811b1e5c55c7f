// A limit shared by several owners. One owner may use all of it, but at most three quarters of the limit count against
// the others, so that one owner cannot lock them out. The total can therefore exceed the limit by up to a quarter.
export const COUNTED_SHARE = 0.75

export class FairShare {
  readonly #limit: () => number
  readonly #used = new Map<string, number>()
  #total = 0

  constructor(limit: () => number) {
    this.#limit = limit
  }

  get total(): number {
    return this.#total
  }

  hasRoom(owner: string, amount: number): boolean {
    const limit = this.#limit()
    if (this.#total + amount <= limit) return true
    let counted = amount
    for (const [other, used] of this.#used)
      counted += other === owner ? used : Math.min(used, Math.ceil(limit * COUNTED_SHARE))
    return counted <= limit
  }

  /** A negative amount releases. */
  add(owner: string, amount: number): void {
    const used = (this.#used.get(owner) ?? 0) + amount
    if (used === 0) this.#used.delete(owner)
    else this.#used.set(owner, used)
    this.#total += amount
  }
}
