// A set of keys in a fixed amount of memory, with what a topic has for each of them. It keeps 53-bit hashes instead of
// the keys. Two keys with the same hash share their marks, so a collision can keep a deleted row, but deletes none.

/** What a topic has for a key. A value outranks a tombstone. */
export const Mark = { NOTHING: 1, TOMBSTONE: 2, VALUE: 3 } as const
export type Mark = (typeof Mark)[keyof typeof Mark]

const FREE = 0
const LOAD_MAX = 0.75

export class KeyMarks {
  readonly #hashes: Float64Array
  readonly #marks: Uint8Array
  #room: number

  /** Takes 12 bytes for each key of the capacity. */
  constructor(capacity: number) {
    const slotCount = Math.ceil(capacity / LOAD_MAX) + 1
    this.#hashes = new Float64Array(slotCount)
    this.#marks = new Uint8Array(slotCount)
    this.#room = capacity
  }

  /** The number of keys that can still be added. */
  get room(): number {
    return this.#room
  }

  add(key: string): void {
    const hash = hashKey(key)
    const slot = this.#findSlot(hash)
    if (this.#marks[slot] !== FREE) return
    this.#hashes[slot] = hash
    this.#marks[slot] = Mark.NOTHING
    this.#room--
  }

  /** Returns true if the key was added and had a lower mark. */
  raise(key: string, mark: Mark): boolean {
    const slot = this.#findSlot(hashKey(key))
    if (this.#marks[slot] === FREE || this.#marks[slot] >= mark) return false
    this.#marks[slot] = mark
    return true
  }

  /** Undefined for a key that was not added. */
  get(key: string): Mark | undefined {
    const mark = this.#marks[this.#findSlot(hashKey(key))]
    return mark === FREE ? undefined : (mark as Mark)
  }

  #findSlot(hash: number): number {
    const { length } = this.#hashes
    let slot = hash % length
    while (this.#marks[slot] !== FREE && this.#hashes[slot] !== hash) slot = slot + 1 === length ? 0 : slot + 1
    return slot
  }
}

/** Two 32-bit hashes with different multipliers. CRCs are linear, so similar keys would collide in both. */
function hashKey(key: string): number {
  let high = 0x811c9dc5
  let low = key.length
  for (let at = 0; at < key.length; at++) {
    const byte = key.charCodeAt(at)
    high = Math.imul(high ^ byte, 0x85ebca6b)
    high ^= high >>> 13
    low = Math.imul(low ^ byte, 0x9e3779b1)
    low ^= low >>> 15
  }
  return (high >>> 11) * 2 ** 32 + (low >>> 0)
}
