// The index of one file of a join log. It has a row for each entry: the hash of the record key, the time and sequence
// number of the entry, and its location in the file. A search takes logarithmic time, however many rows share a hash.

import { countWhile } from '@odradek/base'
import { wordBits } from '../disk/group-filter.ts'

export const ROW_BYTES = 24
const [HASH, SEQUENCE, TIME, POSITION, LENGTH] = [0, 4, 8, 16, 20]
/** A sealed index keeps the first row of each page in memory. */
const PAGE_ROWS = 64
/** A full filter reports about one in 200 absent hashes. */
const ROWS_PER_FILTER_WORD = 2

export interface Row {
  readonly time: number
  readonly sequence: number
  readonly position: number
  readonly length: number
}

/** Both times are included. */
export interface Query {
  readonly hash: number
  readonly fromTime: number
  readonly toTime: number
  /** Requires `fromTime` to equal `toTime`. */
  readonly sequence: number | undefined
}

type Read = (position: number, length: number) => Buffer

/** The index of a file that still grows. It is entirely in memory. */
export class OpenIndex {
  #rows = toView(Buffer.alloc(4 * ROW_BYTES))
  /**
   * A table with linear probing, which misses the CPU cache less often than a Map. A slot has a hash and a reference:
   * 0 if it is free, the end of the hash's only row, or the negated number of its group.
   */
  #slots = new Int32Array(2 * 8)
  #hashCount = 0
  /** For each hash with several rows, their byte offsets by time and sequence. */
  readonly #groups: number[][] = [[]]
  rowCount = 0

  add(hash: number, { time, sequence, position, length }: Row): void {
    const at = this.rowCount * ROW_BYTES
    if (at === this.#rows.byteLength) this.#rows = toView(Buffer.concat([this.bytesFrom(0)], 2 * at))
    const rows = this.#rows
    rows.setInt32(at + HASH, hash)
    rows.setUint32(at + SEQUENCE, sequence)
    rows.setFloat64(at + TIME, time)
    rows.setUint32(at + POSITION, position)
    rows.setUint32(at + LENGTH, length)
    this.rowCount++

    if (4 * this.#hashCount === this.#slots.length) this.#growSlots()
    const slots = this.#slots
    const slot = this.#findSlot(hash)
    if (slots[slot + 1] === 0) {
      slots[slot] = hash
      slots[slot + 1] = at + ROW_BYTES
      this.#hashCount++
      return
    }

    const group = this.#group(slots[slot + 1])
    if (slots[slot + 1] > 0) slots[slot + 1] = 1 - this.#groups.push(group)
    const query = { hash, fromTime: time, toTime: time, sequence }
    const after = countWhile(group.length, (index) => compare(rows, group[index], query) <= 0)
    group.splice(after, 0, at)
  }

  #findSlot(hash: number): number {
    const slots = this.#slots
    let slot = (hash << 1) & (slots.length - 1)
    while (slots[slot + 1] !== 0 && slots[slot] !== hash) slot = (slot + 2) & (slots.length - 1)
    return slot
  }

  #growSlots(): void {
    const old = this.#slots
    this.#slots = new Int32Array(2 * old.length)
    for (let from = 0; from < old.length; from += 2) {
      if (old[from + 1] === 0) continue
      const to = this.#findSlot(old[from])
      this.#slots[to] = old[from]
      this.#slots[to + 1] = old[from + 1]
    }
  }

  #group(reference: number): number[] {
    return reference > 0 ? [reference - ROW_BYTES] : this.#groups[-reference]
  }

  /** Adds rows in the format of `bytesFrom`. */
  addBytes(bytes: Buffer): void {
    const rows = toView(bytes)
    for (let at = 0; at < bytes.length; at += ROW_BYTES) this.add(rows.getInt32(at + HASH), readRow(rows, at))
  }

  /** Returns the matches by time and sequence, and then in the order in which they were added. */
  find(query: Query): Row[] | undefined {
    const reference = this.#slots[this.#findSlot(query.hash) + 1]
    if (reference === 0) return undefined
    const rows = this.#rows
    const known = this.#group(reference)
    const found: Row[] = []
    let index = countWhile(known.length, (each) => compare(rows, known[each], query) < 0)
    while (index < known.length && compare(rows, known[index], query) === 0) found.push(readRow(rows, known[index++]))
    return found
  }

  all(): Iterable<Row> {
    return readRows(this.bytesFrom(0))
  }

  bytesFrom(firstRow: number): Buffer {
    const start = this.#rows.byteOffset + firstRow * ROW_BYTES
    return Buffer.from(this.#rows.buffer, start, (this.rowCount - firstRow) * ROW_BYTES)
  }

  /** Returns the bytes of a sealed index: the sorted rows, the first row of each page, and a Bloom filter. */
  seal(): Buffer {
    const { rowBytes, fenceBytes, filterBytes } = sealedLayout(this.rowCount)
    const bytes = Buffer.alloc(rowBytes + fenceBytes + filterBytes)
    const [source, target, filter] = [this.#rows, toView(bytes), toView(bytes.subarray(-filterBytes))]

    const slots = this.#slots
    const hashes = new Int32Array(this.#hashCount)
    for (let slot = 0, count = 0; slot < slots.length; slot += 2) {
      if (slots[slot + 1] !== 0) hashes[count++] = slots[slot]
    }

    let end = 0
    for (const hash of hashes.sort()) {
      const word = filterWord(filter, hash)
      filter.setInt32(word, filter.getInt32(word) | wordBits(hash))
      for (const at of this.#group(slots[this.#findSlot(hash) + 1])) {
        for (let field = 0; field < ROW_BYTES; field += 4) target.setInt32(end + field, source.getInt32(at + field))
        end += ROW_BYTES
      }
    }
    for (let at = 0; at < fenceBytes; at += ROW_BYTES)
      bytes.copy(bytes, rowBytes + at, at * PAGE_ROWS, at * PAGE_ROWS + ROW_BYTES)
    return bytes
  }
}

/** The index of a file that is complete. Its rows stay in the file, and it needs 2 to 4 bytes of memory for each. */
export class SealedIndex {
  readonly rowCount: number
  readonly #read: Read
  readonly #start: number
  readonly #fences: DataView
  readonly #filter: DataView

  /** The result of `seal` ends at the position `end` of the file. */
  constructor(read: Read, { end, rowCount }: { readonly end: number; readonly rowCount: number }) {
    const { rowBytes, fenceBytes, filterBytes } = sealedLayout(rowCount)
    this.rowCount = rowCount
    this.#read = read
    this.#start = end - filterBytes - fenceBytes - rowBytes
    this.#fences = toView(read(end - filterBytes - fenceBytes, fenceBytes))
    this.#filter = toView(read(end - filterBytes, filterBytes))
  }

  /** Returns the matches in the same order as an open index. */
  find(query: Query): Row[] | undefined {
    const bits = wordBits(query.hash)
    if ((this.#filter.getInt32(filterWord(this.#filter, query.hash)) & bits) !== bits) return undefined

    const fences = this.#fences
    const pageCount = fences.byteLength / ROW_BYTES
    const pagesBefore = countWhile(pageCount, (page) => compare(fences, page * ROW_BYTES, query) < 0)
    const pagesUpTo = countWhile(pageCount, (page) => compare(fences, page * ROW_BYTES, query) <= 0)
    // The last page that starts before the matches may end with some of them.
    const first = Math.max(0, pagesBefore - 1) * PAGE_ROWS
    const count = Math.min(pagesUpTo * PAGE_ROWS, this.rowCount) - first
    const rows = toView(this.#read(this.#start + first * ROW_BYTES, count * ROW_BYTES))

    const found: Row[] = []
    for (let at = 0; at < rows.byteLength; at += ROW_BYTES) {
      if (compare(rows, at, query) === 0) found.push(readRow(rows, at))
    }
    return found
  }

  all(): Iterable<Row> {
    return readRows(this.#read(this.#start, this.rowCount * ROW_BYTES))
  }
}

/** Negative for a row before the query's matches, 0 for a match, and positive for a row after them. */
function compare(rows: DataView, at: number, { hash, fromTime, toTime, sequence }: Query): number {
  const rowHash = rows.getInt32(at + HASH)
  if (rowHash !== hash) return rowHash < hash ? -1 : 1
  const time = rows.getFloat64(at + TIME)
  if (time < fromTime) return -1
  if (time > toTime) return 1
  return sequence === undefined ? 0 : rows.getUint32(at + SEQUENCE) - sequence
}

function readRow(rows: DataView, at: number): Row {
  return {
    time: rows.getFloat64(at + TIME),
    sequence: rows.getUint32(at + SEQUENCE),
    position: rows.getUint32(at + POSITION),
    length: rows.getUint32(at + LENGTH)
  }
}

function* readRows(bytes: Buffer): Generator<Row> {
  const rows = toView(bytes)
  for (let at = 0; at < bytes.length; at += ROW_BYTES) yield readRow(rows, at)
}

function sealedLayout(rowCount: number): Record<'rowBytes' | 'fenceBytes' | 'filterBytes', number> {
  const filterWords = 2 ** (32 - Math.clz32(Math.ceil(rowCount / ROWS_PER_FILTER_WORD) - 1))
  return {
    rowBytes: rowCount * ROW_BYTES,
    fenceBytes: Math.ceil(rowCount / PAGE_ROWS) * ROW_BYTES,
    filterBytes: 4 * filterWords
  }
}

function filterWord(filter: DataView, hash: number): number {
  return (hash << 2) & (filter.byteLength - 1)
}

function toView({ buffer, byteOffset, length }: Buffer): DataView {
  return new DataView(buffer, byteOffset, length)
}
