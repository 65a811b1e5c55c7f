// Finds the listeners of a record by its key, so that listeners of other keys add no cost per record.

/** Keys and prefixes are Latin-1 strings, with one character per byte. A record without a key matches no filter. */
export interface KeyFilter {
  readonly keys: readonly string[]
  readonly prefixes: readonly string[]
}

export function matchesFilter(filter: KeyFilter | undefined, key: string | undefined): boolean {
  if (filter === undefined) return true
  return key !== undefined && (filter.keys.includes(key) || filter.prefixes.some((prefix) => key.startsWith(prefix)))
}

export class KeyIndex<Listener extends { readonly filter: KeyFilter | undefined }> {
  readonly all = new Set<Listener>()
  readonly #unfiltered = new Set<Listener>()
  readonly #byKey = new Map<string, Set<Listener>>()
  readonly #byPrefix = new Map<string, Set<Listener>>()
  readonly #byPrefixLength = new Map<number, Set<Listener>>()

  add(listener: Listener): void {
    this.all.add(listener)
    if (listener.filter === undefined) this.#unfiltered.add(listener)
    this.#change(listener, (map, name) => map.set(name, (map.get(name) ?? new Set()).add(listener)))
  }

  delete(listener: Listener): void {
    this.all.delete(listener)
    this.#unfiltered.delete(listener)
    this.#change(listener, (map, name) => {
      map.get(name)?.delete(listener)
      if (map.get(name)?.size === 0) map.delete(name)
    })
  }

  /** The listeners without a filter, which receive every record. */
  get unfiltered(): ReadonlySet<Listener> {
    return this.#unfiltered
  }

  /**
   * Visits the listeners whose filter matches the key. A listener with several matching entries is visited repeatedly.
   */
  forKey(key: string, visit: (listener: Listener) => void): void {
    this.#byKey.get(key)?.forEach(visit)
    for (const length of this.#byPrefixLength.keys()) this.#byPrefix.get(key.slice(0, length))?.forEach(visit)
  }

  #change({ filter }: Listener, change: <Name>(map: Map<Name, Set<Listener>>, name: Name) => void): void {
    for (const key of filter?.keys ?? []) change(this.#byKey, key)
    for (const prefix of filter?.prefixes ?? []) {
      change(this.#byPrefix, prefix)
      change(this.#byPrefixLength, prefix.length)
    }
  }
}
