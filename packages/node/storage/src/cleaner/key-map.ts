// The latest offset of every key in a dirty range, within a memory limit. It stores complete keys, so that two keys are
// never confused. Keys and tables are in buffers, because each full collection of V8 would visit millions of strings.
// There are many small tables instead of one, because the growth of a table with a million entries blocks the event
// loop.

const TABLE_BITS = 8
const TABLE_SHIFT = 32 - TABLE_BITS
/** A slot holds the hash of its key (0 in a free slot), and the chunk and the position of its entry. */
const SLOT_WORDS = 3
const FIRST_SLOTS = 8
const LOAD_MAX = 0.75
/** An entry is the offset, the length of the key, and the key. */
const LENGTH_AT = 8
const KEY_AT = 12
/** The overhead of an entry, excluding its key, just after its table has grown. */
const ENTRY_BYTES = KEY_AT + (2 * 4 * SLOT_WORDS) / LOAD_MAX
const CHUNK_BYTES_MIN = 4096
const CHUNK_BYTES_MAX = 1024 * 1024
const PRIME = 2 ** 31 - 1
const MULTIPLIERS = 2 ** 20
/** The sum of a block stays exact, below 2^53. */
const BLOCK_BYTES = 64
/** The number of offsets that the `#replaced` bitmap covers. It uses up to 16 MiB beyond the memory limit. */
const MARKED_OFFSETS_MAX = 2 ** 27

interface Table {
  slots: Int32Array
  size: number
}

export class KeyMap {
  readonly #budgetBytes: number
  readonly #powers: Float64Array
  readonly #tables: Table[] = Array.from({ length: 1 << TABLE_BITS }, () => ({
    slots: new Int32Array(FIRST_SLOTS * SLOT_WORDS),
    size: 0
  }))
  readonly #chunks: DataView[] = []
  /** The used bytes of the last chunk. */
  #filled = 0
  #usedBytes = 0
  #viewed: Buffer | undefined
  #view = new DataView<ArrayBufferLike>(new ArrayBuffer(0))
  #firstOffset = Number.POSITIVE_INFINITY
  /** One bit per added record, set if a later record replaced it. This avoids a hash lookup and its cache miss. */
  #replaced = new Uint8Array(0)
  /** The largest offset of all added keys and of all batches that were read completely; -1 without any. */
  latestOffset = -1
  size = 0

  /** `seed` is an integer that producers cannot predict, so that they cannot choose keys with colliding hashes. */
  constructor(budgetBytes: number, seed = 0) {
    this.#budgetBytes = budgetBytes
    this.#powers = multiplierPowers(MULTIPLIERS + (seed & (MULTIPLIERS - 1)))
  }

  /** The used share of the memory limit. */
  get utilization(): number {
    return this.#usedBytes / this.#budgetBytes
  }

  get isFull(): boolean {
    return this.#usedBytes >= this.#budgetBytes
  }

  /** Keys come in ascending order of their offsets. */
  put(bytes: Buffer, start: number, end: number, offset: number): void {
    const source = this.#viewOf(bytes)
    const hash = hashKey(source, start, end, this.#powers)
    const table = this.#tables[hash >>> TABLE_SHIFT]

    const { slots } = table
    const at = this.#find(slots, hash, source, start, end)
    if (slots[at] === 0) {
      slots[at] = hash
      slots[at + 2] = this.#store(source, start, end)
      slots[at + 1] = this.#chunks.length - 1
      if (++table.size * SLOT_WORDS >= slots.length * LOAD_MAX) table.slots = doubled(slots)
    } else {
      this.#markReplaced(this.#chunks[slots[at + 1]].getFloat64(slots[at + 2], true))
    }

    if (offset < this.#firstOffset) this.#firstOffset = offset
    this.#chunks[slots[at + 1]].setFloat64(slots[at + 2], offset, true)
    if (offset > this.latestOffset) this.latestOffset = offset
  }

  /** True when a later record has this key. The record is one of the added ones, or lies before them. */
  isReplaced(bytes: Buffer, start: number, end: number, offset: number): boolean {
    const bit = offset - this.#firstOffset
    const isMarked = bit >= 0 && bit < MARKED_OFFSETS_MAX
    if (!isMarked) return offset < this.get(bytes, start, end)
    return bit >>> 3 < this.#replaced.length && (this.#replaced[bit >>> 3] & (1 << (bit & 7))) !== 0
  }

  /** -1 for an unknown key. */
  get(bytes: Buffer, start: number, end: number): number {
    const source = this.#viewOf(bytes)
    const hash = hashKey(source, start, end, this.#powers)
    const { slots } = this.#tables[hash >>> TABLE_SHIFT]
    const at = this.#find(slots, hash, source, start, end)
    return slots[at] === 0 ? -1 : this.#chunks[slots[at + 1]].getFloat64(slots[at + 2], true)
  }

  #markReplaced(offset: number): void {
    const bit = offset - this.#firstOffset
    if (bit >= MARKED_OFFSETS_MAX) return

    const at = bit >>> 3
    if (at >= this.#replaced.length) {
      const grown = new Uint8Array(Math.min(2 * (at + 1), MARKED_OFFSETS_MAX / 8))
      grown.set(this.#replaced)
      this.#replaced = grown
    }
    this.#replaced[at] |= 1 << (bit & 7)
  }

  /** A DataView reads several bytes in one instruction. The keys of a batch share one. */
  #viewOf(bytes: Buffer): DataView {
    if (bytes !== this.#viewed) {
      this.#viewed = bytes
      this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
    }
    return this.#view
  }

  /** The slot of this key, or the free one for it. A table is never full. */
  #find(slots: Int32Array, hash: number, source: DataView, start: number, end: number): number {
    for (let at = homeSlot(hash, slots); ; at = nextSlot(at, slots)) {
      if (slots[at] === 0) return at
      if (slots[at] === hash && entryMatches(this.#chunks[slots[at + 1]], slots[at + 2], source, start, end)) return at
    }
  }

  /** Adds an entry to the last chunk, and returns its position. */
  #store(source: DataView, start: number, end: number): number {
    const length = KEY_AT + end - start
    let chunk = this.#chunks.at(-1)
    if (chunk === undefined || this.#filled + length > chunk.byteLength) {
      this.#usedBytes += chunk === undefined ? 0 : chunk.byteLength - this.#filled
      const usualBytes = Math.max(CHUNK_BYTES_MIN, Math.min(Math.floor(this.#usedBytes / 8), CHUNK_BYTES_MAX))
      chunk = new DataView(new ArrayBuffer(Math.max(length, usualBytes)))
      this.#chunks.push(chunk)
      this.#filled = 0
    }

    const position = this.#filled
    chunk.setInt32(position + LENGTH_AT, end - start, true)
    let from = start
    let to = position + KEY_AT
    for (; from + 4 <= end; from += 4, to += 4) chunk.setInt32(to, source.getInt32(from, true), true)
    while (from < end) chunk.setUint8(to++, source.getUint8(from++))

    this.#filled += length
    this.#usedBytes += ENTRY_BYTES + end - start
    this.size++
    return position
  }
}

function entryMatches(chunk: DataView, position: number, source: DataView, start: number, end: number): boolean {
  if (chunk.getInt32(position + LENGTH_AT, true) !== end - start) return false
  let from = start
  let at = position + KEY_AT
  for (; from + 4 <= end; from += 4, at += 4) {
    if (chunk.getInt32(at, true) !== source.getInt32(from, true)) return false
  }
  while (from < end) {
    if (chunk.getUint8(at++) !== source.getUint8(from++)) return false
  }
  return true
}

/** A power of the multiplier modulo the prime for each word of a block, and for the two before it. */
function multiplierPowers(multiplier: number): Float64Array {
  const powers = new Float64Array(2 + BLOCK_BYTES / 2).fill(multiplier)
  for (let index = 1; index < powers.length; index++) powers[index] = (powers[index - 1] * multiplier) % PRIME
  return powers
}

/**
 * Each block of 16-bit words, after the two halves of the sum before it, is a polynomial modulo a prime. Two keys have
 * the same hash only for a few of the multipliers. Never 0.
 */
function hashKey(source: DataView, start: number, end: number, powers: Float64Array): number {
  let sum = end - start
  for (let at = start; at < end;) {
    const blockEnd = Math.min(at + BLOCK_BYTES, end)
    let index = 2
    sum = (sum & 0xffff) * powers[0] + (sum >>> 16) * powers[1]
    for (; at + 2 <= blockEnd; at += 2) sum += source.getUint16(at, true) * powers[index++]
    if (at < blockEnd) sum += source.getUint8(at++) * powers[index]
    sum -= Math.floor(sum / PRIME) * PRIME
  }
  // Sequential keys have adjacent sums, which would cluster in the table.
  const mixed = Math.imul(sum ^ (sum >>> 15), 0x9e3779b1)
  return mixed ^ (mixed >>> 16) || 1
}

function homeSlot(hash: number, slots: Int32Array): number {
  return (hash & (((slots.length / SLOT_WORDS) | 0) - 1)) * SLOT_WORDS
}

function nextSlot(at: number, slots: Int32Array): number {
  return at + SLOT_WORDS < slots.length ? at + SLOT_WORDS : 0
}

function doubled(slots: Int32Array): Int32Array {
  const grown = new Int32Array(2 * slots.length)
  for (let from = 0; from < slots.length; from += SLOT_WORDS) {
    if (slots[from] === 0) continue
    let at = homeSlot(slots[from], grown)
    while (grown[at] !== 0) at = nextSlot(at, grown)
    for (let word = 0; word < SLOT_WORDS; word++) grown[at + word] = slots[from + word]
  }
  return grown
}
