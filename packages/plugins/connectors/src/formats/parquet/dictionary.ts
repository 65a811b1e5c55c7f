// Dictionary encoding for one column chunk: its distinct values, and its pages as indexes into them.
//
// A column is encoded both as plain values and as indexes until its row group is complete, and the smaller encoding is
// stored. The dictionary is abandoned earlier if it grows too large or finds almost no repeats.

import { Bytes } from './plain.ts'

/** Includes the page header. */
export interface EncodedPage {
  readonly bytes: Buffer
  readonly uncompressedBytes: number
}

/** After this many values, at least this share of them must be repeats. */
const TRIAL = { values: 2000, repeats: 0.01 }
/** The approximate overhead of a dictionary page. */
const HEADER_BYTES = 50
const FIRST_SLOTS = 16
const OBJECT_BYTES = 600
const FNV_PRIME = 0x01000193
/** Limits probing, because values crafted to collide would make the lookups quadratic. */
const PROBES_MAX = 200

export class Dictionary {
  /** In the PLAIN encoding. */
  readonly values = new Bytes()
  readonly pages: EncodedPage[] = []
  size = 0
  readonly #width: number | undefined
  readonly #bytesMax: number
  /** A hash table with open addressing. Each slot has the index of a value plus one, or 0. */
  #slots = new Int32Array(FIRST_SLOTS)
  /** By index. */
  #starts = new Int32Array(FIRST_SLOTS / 2)
  #hashes = new Int32Array(FIRST_SLOTS / 2)
  #seen = 0
  #pageBytes = 0

  /** If `width` is undefined, values are length-prefixed. */
  constructor({ width, bytesMax }: { width: number | undefined; bytesMax: number }) {
    this.#width = width
    this.#bytesMax = bytesMax
  }

  get memoryBytes(): number {
    return OBJECT_BYTES + this.values.buffer.length + 2 * this.#slots.byteLength + this.#pageBytes
  }

  /** Returns the indexes of `count` PLAIN values, or undefined if the dictionary should be abandoned. */
  index(from: Bytes, count: number, { isOnlyPage }: { isOnlyPage: boolean }): Int32Array | undefined {
    const indexes = new Int32Array(count)
    for (let i = 0, at = 0; i < count; i++) {
      const width = this.#width ?? 4 + from.view.getInt32(at, true)
      indexes[i] = this.#find(from.buffer, at, width)
      if (indexes[i] < 0) return undefined
      at += width
    }

    this.#seen += count
    const hasFewRepeats = this.#seen >= TRIAL.values && this.#seen - this.size < TRIAL.repeats * this.#seen
    const savesNothing = isOnlyPage && this.values.length + HEADER_BYTES >= from.length
    return hasFewRepeats || savesNothing ? undefined : indexes
  }

  addPage(page: EncodedPage): void {
    this.pages.push(page)
    this.#pageBytes += OBJECT_BYTES / 2 + page.bytes.length
  }

  /** Returns the value's index, adding the value if it is new. Returns -1 if it cannot be added. */
  #find(from: Buffer, at: number, width: number): number {
    let hash = 0
    for (let i = at; i < at + width; i++) hash = Math.imul(hash ^ from[i], FNV_PRIME)
    hash = Math.imul(hash ^ (hash >>> 15), 0x85ebca6b)
    hash ^= hash >>> 13

    const mask = this.#slots.length - 1
    let slot = hash & mask
    for (let probes = 0; this.#slots[slot] !== 0; slot = (slot + 1) & mask) {
      const index = this.#slots[slot] - 1
      if (this.#hashes[index] === hash && this.#isAt(index, from, at, width)) return index
      if (++probes === PROBES_MAX) return -1
    }
    if (this.values.length + width > this.#bytesMax) return -1

    const index = this.size++
    this.#slots[slot] = index + 1
    this.#hashes[index] = hash
    this.#starts[index] = this.values.length
    this.values.append(from, at, width)
    if (this.size === this.#starts.length) this.#grow()
    return index
  }

  /** Values of different lengths differ in their first four bytes. */
  #isAt(index: number, from: Buffer, at: number, width: number): boolean {
    const { buffer } = this.values
    const start = this.#starts[index]
    for (let i = 0; i < width; i++) {
      if (buffer[start + i] !== from[at + i]) return false
    }
    return true
  }

  #grow(): void {
    const doubled = (array: Int32Array): Int32Array<ArrayBuffer> => {
      const grown = new Int32Array(2 * array.length)
      grown.set(array)
      return grown
    }
    this.#starts = doubled(this.#starts)
    this.#hashes = doubled(this.#hashes)
    this.#slots = new Int32Array(2 * this.#slots.length)

    const mask = this.#slots.length - 1
    for (let index = 0; index < this.size; index++) {
      let slot = this.#hashes[index] & mask
      while (this.#slots[slot] !== 0) slot = (slot + 1) & mask
      this.#slots[slot] = index + 1
    }
  }
}
