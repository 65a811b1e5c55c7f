// A size-limited map whose keys are chosen by clients. Above the limit, the owner with the most bytes loses its oldest
// entries, so a client that generates many keys evicts only its own entries.

interface Holding<K> {
  readonly owner: string
  readonly keys: Set<K>
  bytes: number
}

interface Entry<K, V> {
  readonly value: V
  readonly holding: Holding<K>
  readonly bytes: number
}

/** Eviction frees a little more than necessary, because finding the largest owner scans all owners. */
const FILL_AFTER_EVICTION = 0.99

export class FairCache<K, V> {
  readonly #bytesMax: () => number
  readonly #entries = new Map<K, Entry<K, V>>()
  readonly #holdings = new Map<string, Holding<K>>()
  #bytes = 0

  constructor(bytesMax: () => number) {
    this.#bytesMax = bytesMax
  }

  get size(): number {
    return this.#entries.size
  }

  get(key: K): V | undefined {
    return this.#entries.get(key)?.value
  }

  set(key: K, value: V, { owner, bytes }: { readonly owner: string; readonly bytes: number }): void {
    const known = this.#entries.get(key)
    if (known?.value === value && known.bytes === bytes) {
      known.holding.keys.delete(key)
      known.holding.keys.add(key)
      return
    }
    this.delete(key)
    const holding = this.#holdings.getOrInsertComputed(owner, () => ({ owner, keys: new Set<K>(), bytes: 0 }))
    this.#entries.set(key, { value, holding, bytes })
    holding.keys.add(key)
    holding.bytes += bytes
    this.#bytes += bytes
    while (this.#bytes > this.#bytesMax()) this.#evictFromLargest()
  }

  delete(key: K): void {
    const entry = this.#entries.get(key)
    if (entry === undefined) return
    const { holding, bytes } = entry
    this.#entries.delete(key)
    this.#bytes -= bytes
    holding.bytes -= bytes
    holding.keys.delete(key)
    if (holding.keys.size === 0) this.#holdings.delete(holding.owner)
  }

  *[Symbol.iterator](): Generator<[K, V]> {
    for (const [key, { value }] of this.#entries) yield [key, value]
  }

  #evictFromLargest(): void {
    const largest = this.#holdings.values().reduce((a, b) => (b.bytes > a.bytes ? b : a))
    for (const key of largest.keys) {
      this.delete(key)
      if (this.#bytes <= this.#bytesMax() * FILL_AFTER_EVICTION) return
    }
  }
}
