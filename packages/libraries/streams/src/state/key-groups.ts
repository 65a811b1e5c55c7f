// Indexes the stored keys of a segment by record key. A sliding window reads one such group for each record. The index finds the
// group with one hash lookup, whereas a binary search over all keys would miss the CPU cache at every step.
import { assert } from '@odradek/base'
import { lowerBound } from './bytes.ts'
import { KeyTable } from './key-table.ts'

export class KeyGroups {
  readonly #suffixLength: number
  /** The sorted keys of each group. Many groups have one key, which needs no array. */
  readonly #groups = new KeyTable<string | string[]>()

  constructor(suffixLength: number, keys: Iterable<string>) {
    this.#suffixLength = suffixLength
    for (const key of keys) this.add(key)
  }

  /** The key must be new. */
  add(key: string): void {
    const prefix = key.slice(0, -this.#suffixLength)
    const known = this.#groups.get(prefix)
    assert(known !== key, 'a key is added to its group once')
    if (known === undefined) this.#groups.set(prefix, key)
    else if (typeof known === 'string') this.#groups.set(prefix, known < key ? [known, key] : [key, known])
    else if (known[known.length - 1] < key) known.push(key)
    else known.splice(lowerBound(known, key), 0, key)
  }

  /** The key must be present. */
  delete(key: string): void {
    const prefix = key.slice(0, -this.#suffixLength)
    const known = this.#groups.get(prefix)
    const keys = typeof known === 'string' ? [known] : (known ?? [])
    const at = keys[0] === key ? 0 : lowerBound(keys, key)
    assert(keys[at] === key, 'a deleted key is in its group')
    if (keys.length === 1) this.#groups.delete(prefix)
    else if (at === 0) keys.shift()
    else keys.splice(at, 1)
  }

  /** Returns a copy of the group's keys in the range [from, to). */
  within(prefix: string, from: string, to: string): string[] {
    const known = this.#groups.get(prefix) ?? []
    const keys = typeof known === 'string' ? [known] : known
    return keys.slice(lowerBound(keys, from), lowerBound(keys, to))
  }
}
