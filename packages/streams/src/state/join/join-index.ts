// The index of one file of a join log. It has a row for each entry: the hash of the record key, the time and sequence
// number of the entry, and its location in the file. A search takes logarithmic time, however many rows share a hash.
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
  /** The byte offsets of each hash's rows, by time and sequence. Many hashes have one row, which needs no array. */
  readonly #byHash = new Map<number, number | number[]>()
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

    const known = this.#byHash.get(hash)
    if (known === undefined) return void this.#byHash.set(hash, at)
    const group = typeof known === 'number' ? [known] : known
    const query = { hash, fromTime: time, toTime: time, sequence }
    const after = countWhile(group.length, (index) => compare(rows, group[index], query) <= 0)
    group.splice(after, 0, at)
    this.#byHash.set(hash, group)
  }

  /** Adds rows in the format of `bytesFrom`. */
  addBytes(bytes: Buffer): void {
    const rows = toView(bytes)
    for (let at = 0; at < bytes.length; at += ROW_BYTES) this.add(rows.getInt32(at + HASH), readRow(rows, at))
  }

  /** Returns the matches by time and sequence, and then in the order in which they were added. */
  find(query: Query): Row[] | undefined {
    const known = this.#byHash.get(query.hash)
    if (known === undefined) return undefined
    const rows = this.#rows
    if (typeof known === 'number') return compare(rows, known, query) === 0 ? [readRow(rows, known)] : undefined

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

    let end = 0
    for (const hash of new Int32Array(this.#byHash.keys()).sort()) {
      const word = filterWord(filter, hash)
      filter.setInt32(word, filter.getInt32(word) | wordBits(hash))
      const known = this.#byHash.get(hash) as number | number[]
      for (const at of typeof known === 'number' ? [known] : known) {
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

/** A binary search for the number of leading indexes that pass the test. */
export function countWhile(length: number, test: (index: number) => boolean): number {
  let low = 0
  for (let high = length; low < high; ) {
    const middle = (low + high) >>> 1
    if (test(middle)) low = middle + 1
    else high = middle
  }
  return low
}
