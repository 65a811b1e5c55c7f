// A Bloom filter of the record keys in one segment of a store on disk. Many reads find nothing, and the
// filter answers them without a search of the disk. It may report a key that was never added, but misses none.
import { hashKey, keySeed } from '../key-table.ts'

const WORDS_MIN = 256
/** 4 MB. A level of this size takes all further keys, and only becomes less selective. */
const WORDS_MAX = 1_048_576
const GROWTH = 8
/** A full level reports about one in 200 absent keys. */
const KEYS_PER_WORD = 2

export class GroupFilter {
  readonly #seed = keySeed()
  /** The largest first. Keys cannot be read back from a level, so a full one stays. */
  readonly #levels = [new Int32Array(WORDS_MIN)]
  #count = 0

  add(key: string): void {
    if (this.mayHave(key)) return
    const { length } = this.#levels[0]
    if (++this.#count > length * KEYS_PER_WORD && length < WORDS_MAX) {
      this.#levels.unshift(new Int32Array(length * GROWTH))
      this.#count = 1
    }
    const words = this.#levels[0]
    const hash = hashKey(key, this.#seed)
    words[hash & (words.length - 1)] |= wordBits(hash)
  }

  mayHave(key: string): boolean {
    const hash = hashKey(key, this.#seed)
    const bits = wordBits(hash)
    for (const words of this.#levels) {
      if ((words[hash & (words.length - 1)] & bits) === bits) return true
    }
    return false
  }
}

/** All bits of a key are in one word, so a level costs one memory access. A shift uses the low 5 bits of its count. */
export function wordBits(hash: number): number {
  const mixed = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  return (1 << (mixed >>> 27)) | (1 << (mixed >>> 22)) | (1 << (mixed >>> 17)) | (1 << (mixed >>> 12))
}
