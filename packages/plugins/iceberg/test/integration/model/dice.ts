import { hash } from 'node:crypto'

/** A random generator that is seeded by a name. */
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
