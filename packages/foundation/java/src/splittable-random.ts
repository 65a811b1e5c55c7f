// Java's SplittableRandom (SplitMix64): the same seed gives the same numbers.
const GAMMA = 0x9e3779b97f4a7c15n
const INT_MAX = 2 ** 31 - 1

export class SplittableRandom {
  readonly #state: BigUint64Array

  constructor(seed: bigint) {
    // A typed array keeps 64 bits without an allocation for each number.
    this.#state = BigUint64Array.of(seed)
  }

  /** A whole number in [0, bound). */
  nextInt(bound: number): number {
    if ((bound & (bound - 1)) === 0) return this.#next() & (bound - 1)
    // Numbers in the last, incomplete run of `bound` would favour small results. They are fewer than half of all.
    let number = this.#next() >>> 1
    while (number - (number % bound) + bound - 1 > INT_MAX) number = this.#next() >>> 1
    return number % bound
  }

  skip(count: number): void {
    this.#state[0] += BigInt.asUintN(64, GAMMA * BigInt(count))
  }

  #next(): number {
    this.#state[0] += GAMMA
    const seed = this.#state[0]
    const mixed = BigInt.asUintN(64, (seed ^ (seed >> 33n)) * 0x62a9d9ed799705f5n)
    return Number(BigInt.asUintN(64, (mixed ^ (mixed >> 28n)) * 0xcb24d0a5c88c35b3n) >> 32n)
  }
}
