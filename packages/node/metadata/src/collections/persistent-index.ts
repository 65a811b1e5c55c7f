// An immutable secondary index: the keys of a PersistentMap, grouped by a property of their values. The keys of a group
// have the same order as in the map.
import { PersistentMap } from './persistent-map.ts'

/** Many groups have one key, which is stored without a map to save memory. */
type Group = string | PersistentMap<string, true>

export class PersistentIndex {
  readonly #groups: PersistentMap<string, Group>

  private constructor(groups: PersistentMap<string, Group>) {
    this.#groups = groups
  }

  static readonly EMPTY = new PersistentIndex(PersistentMap.empty())

  count(group: string): number {
    const keys = this.#groups.get(group)
    return typeof keys === 'string' ? 1 : (keys?.size ?? 0)
  }

  keys(group: string): string[] {
    const keys = this.#groups.get(group) ?? PersistentMap.empty()
    return typeof keys === 'string' ? [keys] : [...keys.keys()]
  }

  add(group: string, key: string): PersistentIndex {
    const before = this.#groups.get(group)
    if (before === undefined || before === key) return new PersistentIndex(this.#groups.set(group, key))
    const keys = typeof before === 'string' ? PersistentMap.empty<string, true>().set(before, true) : before
    return new PersistentIndex(this.#groups.set(group, keys.set(key, true)))
  }

  delete(group: string, key: string): PersistentIndex {
    const before = this.#groups.get(group)
    if (before === key) return new PersistentIndex(this.#groups.delete(group))
    if (before === undefined || typeof before === 'string') return this
    const keys = before.delete(key)
    return new PersistentIndex(this.#groups.set(group, keys.size === 1 ? [...keys.keys()][0] : keys))
  }
}
