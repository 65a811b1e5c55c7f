// Finds the branches of an `anyOf` or `oneOf` that may accept a writer's schema, so that comparing two long lists does
// not take a step for each pair of branches.
import { sortKeys } from '../json.ts'

/** Equal JSON values have the same key. */
export const valueKey = (value: unknown): string => JSON.stringify(sortKeys(value))

export class Branches {
  readonly #byValue = new Map<string, unknown[]>()
  /** The branches that do not list their values. */
  readonly #open: unknown[] = []
  #lastMatch = 0

  constructor(branches: readonly unknown[], listValues: (branch: unknown) => readonly unknown[] | undefined) {
    for (const branch of branches) {
      const values = listValues(branch)
      if (values === undefined) this.#open.push(branch)

      for (const key of new Set(values?.map(valueKey))) {
        this.#byValue.getOrInsert(key, []).push(branch)
      }
    }
  }

  /** Every branch that may accept this value. */
  candidates(value: unknown): unknown[] {
    return [...this.#listing(value), ...this.#open]
  }

  /** `values` are those that the writer lists. A branch that lists its own must have all of them. */
  some(values: readonly unknown[] | undefined, accepts: (branch: unknown) => boolean): boolean {
    if (values !== undefined && this.#listing(values[0]).some(accepts)) return true

    // Versions mostly keep the order of their branches, so the search continues at the previous match.
    const start = this.#lastMatch
    for (let step = 0; step < this.#open.length; step++) {
      const at = (start + step) % this.#open.length
      if (!accepts(this.#open[at])) continue
      this.#lastMatch = at
      return true
    }
    return false
  }

  #listing(value: unknown): readonly unknown[] {
    return this.#byValue.get(valueKey(value)) ?? []
  }
}
