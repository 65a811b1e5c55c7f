// An ordered list of changes to a map, packed into buffers. One object per change would cost more in garbage collection
// than writing the change to disk.
import { writeLong } from './bytes.ts'

const DELETED = -1
export const ENTRY_HEADER_BYTES = 8
const CHUNK_BYTES = 65_536

interface Chunk {
  /** For each change: the key length, the value length, the key and the value. */
  readonly buffer: Buffer
  end: number
}

/** Up to this size, copying in a loop is faster in V8 than creating a view or calling `set`. */
const SHORT_BYTES_MAX = 48

function copy(source: Buffer, target: Buffer, at: number): void {
  const { length } = source
  if (length > SHORT_BYTES_MAX) {
    target.set(source, at)
  } else {
    for (let index = 0; index < length; index++) target[at + index] = source[index]
  }
}

/** A reused buffer for each short length. */
class Scratch {
  readonly #bytes = Buffer.allocUnsafeSlow(SHORT_BYTES_MAX)
  readonly #views = Array.from({ length: SHORT_BYTES_MAX + 1 }, (_, length) => this.#bytes.subarray(0, length))

  /** The result is valid until the next call. */
  take(source: Buffer, start: number, length: number): Buffer {
    if (length > SHORT_BYTES_MAX) return source.subarray(start, start + length)
    const bytes = this.#bytes
    for (let index = 0; index < length; index++) bytes[index] = source[start + index]
    return this.#views[length]
  }
}

const scratch = { key: new Scratch(), value: new Scratch() }
const views = { take: (source: Buffer, start: number, length: number) => source.subarray(start, start + length) }

/** Creating a Buffer takes twice as long as creating a Uint8Array. */
const plainViews = {
  take: (source: Buffer, start: number, length: number) =>
    new Uint8Array(source.buffer, source.byteOffset + start, length)
}

interface Source<T> {
  take(source: Buffer, start: number, length: number): T
}

type Visit<V = Buffer> = (key: Buffer, value: V | null) => void

export function entryKey(buffer: Buffer, at: number): string {
  const start = at + ENTRY_HEADER_BYTES
  return buffer.toString('latin1', start, start + buffer.readInt32LE(at))
}

export function entryEnd(buffer: Buffer, at: number): number {
  return at + ENTRY_HEADER_BYTES + buffer.readInt32LE(at) + Math.max(0, buffer.readInt32LE(at + 4))
}

/** Compares the keys of two entries. A loop is faster than a native call for short keys. */
function isKeyBelow(a: Buffer, aAt: number, b: Buffer, bAt: number): boolean {
  const [aLength, bLength] = [a.readInt32LE(aAt), b.readInt32LE(bAt)]
  const end = ENTRY_HEADER_BYTES + Math.min(aLength, bLength)
  for (let index = ENTRY_HEADER_BYTES; index < end; index++) {
    if (a[aAt + index] !== b[bAt + index]) return a[aAt + index] < b[bAt + index]
  }
  return aLength < bLength
}

/** Consecutive changes with ascending keys. */
interface AscendingRange {
  readonly first: string
  last: string
  count: number
}

/** The chunks that `recycle` has returned, for any list. Tasks write in turn, so a few megabytes serve all of them. */
const recycled: Buffer[] = []
const RECYCLED_CHUNKS_MAX = 128

export class ChangeList {
  #chunks: Chunk[] = []
  /** The chunks of the last commit, kept for reuse because V8 frees an old buffer only in a full garbage collection. */
  #spare: Chunk[] = []
  /** The number of changes that were added since the list was last emptied. */
  addedCount = 0

  /** A view of the entries in `buffer`. */
  static of(buffer: Buffer): ChangeList {
    const list = new ChangeList()
    list.#chunks = [{ buffer, end: buffer.length }]
    return list
  }

  /** A view of the current entries, which `rewind` invalidates. */
  snapshot(): ChangeList {
    const list = new ChangeList()
    list.#chunks = this.#chunks.map((chunk) => ({ ...chunk }))
    return list
  }

  /** A copy of all entries. */
  toBuffer(): Buffer {
    return Buffer.concat(this.#chunks.map(({ buffer, end }) => buffer.subarray(0, end)))
  }

  /** Splits the list wherever a key is below the previous one. Returns undefined for more than `rangesMax` ranges. */
  ascendingRanges(rangesMax: number): AscendingRange[] | undefined {
    const ranges: AscendingRange[] = []
    let previous: Buffer | undefined
    let previousAt = 0
    const endRange = (): void => {
      if (previous !== undefined) ranges[ranges.length - 1].last = entryKey(previous, previousAt)
    }
    for (const { buffer, end } of this.#chunks) {
      for (let at = 0; at < end; at = entryEnd(buffer, at)) {
        if (previous === undefined || isKeyBelow(buffer, at, previous, previousAt)) {
          endRange()
          if (ranges.push({ first: entryKey(buffer, at), last: '', count: 0 }) > rangesMax) return undefined
        }
        ranges[ranges.length - 1].count++
        previous = buffer
        previousAt = at
      }
    }
    endRange()
    return ranges
  }

  /** null deletes the key. Strings have one character per byte. */
  add(key: string, value: Buffer | string | null): void {
    const chunk = this.#chunkFor(8 + key.length + (value?.length ?? 0))
    const { buffer } = chunk
    let at = buffer.writeInt32LE(value?.length ?? DELETED, buffer.writeInt32LE(key.length, chunk.end))
    for (let index = 0; index < key.length; index++) buffer[at++] = key.charCodeAt(index)
    if (typeof value === 'string') buffer.write(value, at, 'latin1')
    else if (value !== null) buffer.set(value, at)
    chunk.end = at + (value?.length ?? 0)
    this.addedCount++
  }

  /** If `timestamp` is given, it is prepended to the value. Returns the total size of the key and value. */
  addBytes(key: Buffer, value: Buffer, timestamp: number | undefined): number {
    const valueLength = value.length + (timestamp === undefined ? 0 : 8)
    const chunk = this.#chunkFor(8 + key.length + valueLength)
    const { buffer } = chunk
    const at = buffer.writeInt32LE(valueLength, buffer.writeInt32LE(key.length, chunk.end))
    copy(key, buffer, at)
    if (timestamp !== undefined) writeLong(buffer, timestamp, at + key.length)
    chunk.end = at + key.length + valueLength
    copy(value, buffer, chunk.end - value.length)
    this.addedCount++
    return key.length + valueLength
  }

  /** Key and value are views, which `rewind` invalidates. */
  replay(visit: Visit): void {
    this.#replay(visit, views, views)
  }

  /** The key and value are valid only during the call to `visit`. */
  replayInPlace(visit: Visit): void {
    this.#replay(visit, scratch.key, scratch.value)
  }

  /** The key is valid only during the call to `visit`, and the value is valid until `rewind`. */
  replayWithLastingValues(visit: Visit<Uint8Array>): void {
    this.#replay(visit, scratch.key, plainViews)
  }

  #replay<V>(visit: Visit<V>, keys: Source<Buffer>, values: Source<V>): void {
    for (const { buffer, end } of this.#chunks) {
      for (let at = 0; at < end;) {
        const keyLength = buffer.readInt32LE(at)
        const valueLength = buffer.readInt32LE(at + 4)
        const valueStart = at + 8 + keyLength
        visit(
          keys.take(buffer, at + 8, keyLength),
          valueLength === DELETED ? null : values.take(buffer, valueStart, valueLength)
        )
        at = valueStart + Math.max(0, valueLength)
      }
    }
  }

  /** Empties the list, and keeps its buffers for the next changes. */
  rewind(): void {
    this.#spare = this.#chunks.filter(({ buffer }) => buffer.length === CHUNK_BYTES)
    this.#chunks = []
    this.addedCount = 0
  }

  /** Empties a list that is not used again, and offers its buffers to other lists. */
  recycle(): void {
    this.rewind()
    for (const { buffer } of this.#spare.splice(0, RECYCLED_CHUNKS_MAX - recycled.length)) recycled.push(buffer)
  }

  /** Empties the list without reusing its buffers, so existing views stay valid. */
  clear(): void {
    this.#spare = []
    this.#chunks = []
    this.addedCount = 0
  }

  #chunkFor(bytes: number): Chunk {
    const last = this.#chunks.at(-1)
    if (last !== undefined && last.end + bytes <= last.buffer.length) return last
    const buffer =
      (bytes <= CHUNK_BYTES && (this.#spare.pop()?.buffer ?? recycled.pop())) ||
      Buffer.allocUnsafeSlow(Math.max(bytes, CHUNK_BYTES))
    const chunk = { buffer, end: 0 }
    this.#chunks.push(chunk)
    return chunk
  }
}
