/** A fixed number of slots with a limit per owner, so that one owner cannot lock out the others. */
export class Shares {
  readonly #totalMax: number
  readonly #shareMax: number
  readonly #counts = new Map<string, number>()
  #total = 0

  constructor(totalMax: number, shareMax: number) {
    this.#totalMax = totalMax
    this.#shareMax = shareMax
  }

  /** Takes a slot and returns a function that releases it, or returns undefined if this owner cannot have one. */
  take(owner: string): (() => void) | undefined {
    const count = this.#counts.get(owner) ?? 0
    if (this.#total >= this.#totalMax || count >= this.#shareMax) return undefined
    this.#total++
    this.#counts.set(owner, count + 1)
    let isHeld = true
    return () => {
      if (!isHeld) return
      isHeld = false
      this.#total--
      const left = (this.#counts.get(owner) ?? 1) - 1
      if (left === 0) this.#counts.delete(owner)
      else this.#counts.set(owner, left)
    }
  }
}
