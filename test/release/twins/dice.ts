// The random choices from which scenarios are generated.
import { createPrng, type Prng } from '@odradek/base'

export class Dice {
  readonly #prng: Prng

  constructor(seed: string) {
    this.#prng = createPrng(seed)
  }

  /** Repeat a choice to make it more likely. */
  pick<const T extends readonly unknown[]>(...choices: T): T[number] {
    return this.#prng.pick(choices)
  }

  maybe<const T extends readonly unknown[]>(chance: number, ...choices: T): T[number] | undefined {
    const choice = this.pick(...choices)
    return this.#prng.chance(chance) ? choice : undefined
  }

  /** Sets each property with the given chance, to one of its choices. */
  some<const T extends Record<string, readonly unknown[]>>(
    chance: number,
    table: T
  ): { [K in keyof T]?: T[K][number] } {
    const entries = Object.entries(table).map(([name, choices]) => [name, this.maybe(chance, ...choices)])
    return Object.fromEntries(entries.filter(([, value]) => value !== undefined))
  }

  weighted<K extends string>(entries: readonly (readonly [K, { readonly weight: number }])[]): K {
    return this.#prng.pick(entries.flatMap(([name, { weight }]) => Array<K>(weight).fill(name)))
  }

  shuffle<T>(items: readonly T[]): T[] {
    return this.#prng.shuffle([...items])
  }
}
