// A hash table for the keys of stores. It replaces Map, because V8 also enters each string key of a Map into one table
// for the whole process, and doubling that table blocks the thread for seconds once there are millions of keys.
//
// Entries are adjacent, in the order of insertion, except that the last entry takes the position of a deleted one.
// The hash therefore affects only speed: no order, result or stored byte depends on its seed.
import { assert } from '@odradek/base'

const NONE = -1
const CAPACITY_MIN = 8

let nextSeed = 0

/** Seeds the tables that are created from now on, so that a producer cannot choose keys that share a bucket. */
export function seedKeyTables(seed: number): void {
  nextSeed = seed
}

export function keySeed(): number {
  return nextSeed
}

export class KeyTable<V> {
  #seed = nextSeed
  readonly #keys: string[] = []
  readonly #values: V[] = []
  /** The position of the first entry of each bucket. */
  #buckets = new Int32Array(CAPACITY_MIN).fill(NONE)
  /** Two numbers for each entry: its hash, and the position of the next entry of its bucket. */
  #links = new Int32Array(2 * CAPACITY_MIN)

  get size(): number {
    return this.#keys.length
  }

  /** Valid until the next change. */
  get keys(): readonly string[] {
    return this.#keys
  }

  /** Valid until the next change. */
  get values(): readonly V[] {
    return this.#values
  }

  get(key: string): V | undefined {
    const at = this.#find(key, hashKey(key, this.#seed))
    return at === NONE ? undefined : this.#values[at]
  }

  /** Returns true if the key is new. */
  set(key: string, value: V): boolean {
    const hash = hashKey(key, this.#seed)
    const at = this.#find(key, hash)
    if (at === NONE) this.#append(key, hash, value)
    else this.#values[at] = value
    return at === NONE
  }

  delete(key: string): boolean {
    const at = this.#find(key, hashKey(key, this.#seed))
    if (at !== NONE) this.#remove(at)
    return at !== NONE
  }

  /** Returns the entries below `key` and the other entries, as new tables. */
  splitAt(key: string): [lower: KeyTable<V>, upper: KeyTable<V>] {
    const [lower, upper] = [new KeyTable<V>(), new KeyTable<V>()]
    for (const table of [lower, upper]) {
      // The entries keep their hashes.
      table.#seed = this.#seed
      table.#resize(this.#buckets.length)
    }
    for (let at = 0; at < this.#keys.length; at++) {
      const target = this.#keys[at] < key ? lower : upper
      target.#append(this.#keys[at], this.#links[2 * at], this.#values[at])
    }
    return [lower, upper]
  }

  #find(key: string, hash: number): number {
    const links = this.#links
    let at = this.#buckets[hash & (this.#buckets.length - 1)]
    while (at !== NONE && (links[2 * at] !== hash || this.#keys[at] !== key)) at = links[2 * at + 1]
    return at
  }

  #append(key: string, hash: number, value: V): void {
    const at = this.#keys.length
    if (at === this.#buckets.length) this.#resize(2 * at)
    this.#keys.push(key)
    this.#values.push(value)
    this.#link(at, hash)
  }

  #remove(at: number): void {
    const last = this.#keys.length - 1
    this.#unlink(at)
    if (at !== last) {
      this.#unlink(last)
      this.#keys[at] = this.#keys[last]
      this.#values[at] = this.#values[last]
      this.#link(at, this.#links[2 * last])
    }
    this.#keys.pop()
    this.#values.pop()
    const capacity = this.#buckets.length
    if (capacity > CAPACITY_MIN && last < capacity / 8) this.#resize(capacity / 2)
  }

  #link(at: number, hash: number): void {
    const bucket = hash & (this.#buckets.length - 1)
    this.#links[2 * at] = hash
    this.#links[2 * at + 1] = this.#buckets[bucket]
    this.#buckets[bucket] = at
  }

  #unlink(at: number): void {
    const links = this.#links
    const bucket = links[2 * at] & (this.#buckets.length - 1)
    let before = this.#buckets[bucket]
    if (before === at) {
      this.#buckets[bucket] = links[2 * at + 1]
      return
    }
    while (links[2 * before + 1] !== at) {
      before = links[2 * before + 1]
      assert(before !== NONE, 'an entry is in its bucket')
    }
    links[2 * before + 1] = links[2 * at + 1]
  }

  #resize(capacity: number): void {
    const links = this.#links
    this.#buckets = new Int32Array(capacity).fill(NONE)
    this.#links = new Int32Array(2 * capacity)
    for (let at = 0; at < this.#keys.length; at++) this.#link(at, links[2 * at])
  }
}

/** A record looks up its key, and the key of its entry, in several tables, so the last two hashes are kept. */
let newer = { key: '', seed: 0, hash: 0 }
let older = { ...newer }

export function hashKey(key: string, seed: number): number {
  if (key === newer.key && seed === newer.seed) return newer.hash
  const other = older
  older = newer
  newer = other
  if (key !== other.key || seed !== other.seed) {
    other.key = key
    other.seed = seed
    other.hash = computeHash(key, seed)
  }
  return other.hash
}

/** Each step folds the high bits into the low ones. Otherwise, collisions would depend on only the seed's low bits. */
function computeHash(key: string, seed: number): number {
  let hash = seed | 0
  for (let at = 0; at < key.length; at++) {
    hash = Math.imul(hash ^ key.charCodeAt(at), 0x9e3779b1)
    hash ^= hash >>> 15
  }
  return hash
}
