// Caches data from the remote store, within a byte budget. Fully consumed ("spent") entries are evicted first, then the
// least recently used ones. Concurrent readers of a key share one load, and a failed load is not cached.
import type { World } from '@odradek/world'

export interface Sized {
  readonly sizeInBytes: number
}

interface Entry {
  readonly value: Sized
  usedMs: number
}

export class RemoteCache {
  readonly #clock: World['clock']
  readonly #budgetBytes: () => number
  readonly #onEvicted: ((value: Sized) => void) | undefined
  /** Least recently used first. */
  readonly #entries = new Map<string, Entry>()
  readonly #loading = new Map<string, Promise<Sized>>()
  /** The sizes of entries that were read ahead and not used yet. */
  readonly #unread = new Map<string, number>()
  readonly #spent = new Set<string>()
  #bytes = 0
  #unreadBytes = 0

  constructor(clock: World['clock'], budgetBytes: () => number, onEvicted?: (value: Sized) => void) {
    this.#onEvicted = onEvicted
    this.#clock = clock
    this.#budgetBytes = budgetBytes
  }

  get sizeInBytes(): number {
    return this.#bytes
  }

  /** True even while the entry is loading. */
  has(key: string): boolean {
    return this.#entries.has(key) || this.#loading.has(key)
  }

  /** Marks an entry as fully consumed by its reader. */
  markSpent(key: string): void {
    if (this.#entries.has(key)) this.#spent.add(key)
  }

  /** Each key has one type of value. */
  peek<T extends Sized>(key: string): T | undefined {
    return this.#entries.get(key)?.value as T | undefined
  }

  get<T extends Sized>(key: string, load: () => Promise<T>): T | Promise<T> {
    this.#markRead(key)
    const entry = this.#entries.get(key)
    if (entry === undefined) return this.#load(key, load)
    this.#entries.delete(key)
    this.#entries.set(key, entry)
    this.#spent.delete(key)
    entry.usedMs = this.#clock.monotonicMs()
    return entry.value as T
  }

  /**
   * Returns false if unread entries have used up their share of the budget, because more of them would evict each
   * other.
   */
  readAhead(key: string, bytes: number, load: () => Promise<Sized>): boolean {
    if (this.has(key)) return true
    if (this.#unreadBytes + bytes > this.#budgetBytes() / 4) return false
    this.#unread.set(key, bytes)
    this.#unreadBytes += bytes
    this.#load(key, load).catch(() => this.#markRead(key))
    return true
  }

  trim(idleMs: number): void {
    const usedMsMin = this.#clock.monotonicMs() - idleMs
    for (const [key, entry] of this.#entries) {
      if (entry.usedMs > usedMsMin) return
      this.#evict(key, entry)
    }
  }

  #load<T extends Sized>(key: string, load: () => Promise<T>): Promise<T> {
    const running = this.#loading.get(key)
    if (running !== undefined) return running as Promise<T>
    const loading = load()
      .finally(() => this.#loading.delete(key))
      .then((value) => {
        this.#add(key, value)
        return value
      })
    // A reader that does not wait for the value ignores its failure too.
    loading.catch(() => undefined)
    this.#loading.set(key, loading)
    return loading
  }

  /** An entry that exceeds the budget evicts all others but is still kept, because its reader needs it. */
  #add(key: string, value: Sized): void {
    for (const keys of [this.#spent, this.#entries.keys()]) {
      for (const oldKey of keys) {
        if (this.#bytes + value.sizeInBytes <= this.#budgetBytes()) break
        this.#evict(oldKey, this.#entries.get(oldKey) as Entry)
      }
    }
    this.#bytes += value.sizeInBytes - (this.#entries.get(key)?.value.sizeInBytes ?? 0)
    this.#entries.set(key, { value, usedMs: this.#clock.monotonicMs() })
  }

  #evict(key: string, { value }: Entry): void {
    this.#entries.delete(key)
    this.#spent.delete(key)
    this.#bytes -= value.sizeInBytes
    this.#onEvicted?.(value)
    this.#markRead(key)
  }

  #markRead(key: string): void {
    this.#unreadBytes -= this.#unread.get(key) ?? 0
    this.#unread.delete(key)
  }
}
