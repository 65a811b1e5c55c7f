import { hash } from 'node:crypto'

/** The chance of one life. The same name gives the same throws. */
export class Dice {
  readonly #name: string
  #throws = 0

  constructor(name: string) {
    this.#name = name
  }

  below(bound: number): number {
    return hash('md5', `${this.#name} ${this.#throws++}`, 'buffer').readUInt32BE() % bound
  }

  oneIn(count: number): boolean {
    return this.below(count) === 0
  }

  pick<T>(items: readonly T[]): T {
    return items[this.below(items.length)]
  }
}
