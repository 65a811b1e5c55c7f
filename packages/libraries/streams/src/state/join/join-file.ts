// One append-only file of a join log. Appended bytes stay in memory until a commit has written them, so a store in
// memory is a file that is never written. Each commit ends with index rows, from which the file is reopened without
// reading its entries. docs/internals/streams-state.md has the format.
import { assert, countWhile } from '@odradek/base'
import { OpenIndex, type Query, ROW_BYTES, type Row, SealedIndex } from './join-index.ts'

/** An entry begins with the length of its key, which is negative for a deletion. */
const HEADER_BYTES = 4
/** The rows of a commit are followed by the previous size of the file, and by their length. */
const TRAILER_BYTES = 8
const BLOCK_BYTES_MIN = 512
const BLOCK_BYTES_MAX = 262_144

/** What a checkpoint records about a file. Bytes beyond `size` belong to no commit. */
export interface SavedFile {
  readonly id: number
  readonly segment: number
  readonly size: number
  readonly timeMin: number
  readonly timeMax: number
  /** Only for a sealed file. */
  readonly rowCount?: number | undefined
}

export interface FileWrite {
  readonly position: number
  readonly buffers: readonly Buffer[]
  /** Call it once the buffers are durable. */
  onWritten(): void
}

/** Fills `target` from the file with this id, or throws. */
export type ReadFile = (id: number, position: number, target: Buffer) => void

export interface LogEntry {
  readonly key: string
  /** null for a deletion. */
  readonly value: Buffer | null
}

interface Block {
  readonly position: number
  readonly bytes: Buffer
  length: number
}

export class JoinFile {
  readonly id: number
  readonly segment: number
  readonly #readFile: ReadFile
  #index: OpenIndex | SealedIndex = new OpenIndex()
  /** The bytes from `#writtenSize` on. No entry spans two blocks. */
  #blocks: Block[] = []
  #writtenSize = 0
  /** The size and the number of rows at the last checkpoint. */
  #indexed = { size: 0, rowCount: 0 }
  size = 0
  timeMin = Number.POSITIVE_INFINITY
  timeMax = Number.NEGATIVE_INFINITY
  /** An iteration may outlive its file, and then finds nothing more in it. */
  isDropped = false

  constructor({ id, segment }: Pick<SavedFile, 'id' | 'segment'>, readFile: ReadFile) {
    this.id = id
    this.segment = segment
    this.#readFile = readFile
  }

  static load(saved: SavedFile, readFile: ReadFile): JoinFile {
    const { size, timeMin, timeMax, rowCount } = saved
    const file = Object.assign(new JoinFile(saved, readFile), { size, timeMin, timeMax })
    file.#writtenSize = size
    file.#index = rowCount === undefined ? file.#loadOpenIndex() : new SealedIndex(file.#read, { end: size, rowCount })
    file.#indexed = { size, rowCount: file.rowCount }
    return file
  }

  #loadOpenIndex(): OpenIndex {
    const commits: Buffer[] = []
    for (let end = this.size; end > 0;) {
      const trailer = this.#read(end - TRAILER_BYTES, TRAILER_BYTES)
      const [previousEnd, length] = [trailer.readUInt32BE(0), trailer.readUInt32BE(4)]
      const start = end - TRAILER_BYTES - length
      if (length === 0 || length % ROW_BYTES !== 0 || start <= previousEnd) throw new RangeError('its index is damaged')
      commits.push(this.#read(start, length))
      end = previousEnd
    }

    const index = new OpenIndex()
    for (const rows of commits.reverse()) index.addBytes(rows)
    return index
  }

  get rowCount(): number {
    return this.#index.rowCount
  }

  get isSealed(): boolean {
    return this.#index instanceof SealedIndex
  }

  get unwrittenBytes(): number {
    return this.size - this.#writtenSize + (this.rowCount - this.#indexed.rowCount) * ROW_BYTES
  }

  append({ key, value }: LogEntry, { hash, fromTime: time, sequence = 0 }: Query): void {
    assert(this.#index instanceof OpenIndex, 'a sealed file takes no entries')
    const length = HEADER_BYTES + key.length + (value?.length ?? 0)
    const block = this.#blockWithRoom(length)
    const { bytes, length: at } = block
    bytes.writeInt32BE(value === null ? -key.length : key.length, at)
    bytes.write(key, at + HEADER_BYTES, 'latin1')
    if (value !== null) bytes.set(value, at + HEADER_BYTES + key.length)

    this.#index.add(hash, { time, sequence, position: this.size, length })
    block.length += length
    this.size += length
    this.timeMin = Math.min(this.timeMin, time)
    this.timeMax = Math.max(this.timeMax, time)
  }

  /** Blocks grow with the unwritten bytes, so that a quiet store needs little memory. */
  #blockWithRoom(length: number): Block {
    const last = this.#blocks.at(-1)
    if (last !== undefined && last.length + length <= last.bytes.length) return last
    const usualBytes = Math.min(BLOCK_BYTES_MAX, Math.max(BLOCK_BYTES_MIN, this.size - this.#writtenSize))
    const bytes = Buffer.allocUnsafeSlow(4 * length > BLOCK_BYTES_MAX ? length : Math.max(length, usualBytes))
    const block = { position: this.size, bytes, length: 0 }
    this.#blocks.push(block)
    return block
  }

  /** The rows may belong to several keys with the same hash. */
  find(query: Query): Row[] | undefined {
    return query.toTime < this.timeMin || query.fromTime > this.timeMax ? undefined : this.#index.find(query)
  }

  rows(): Iterable<Row> {
    return this.isDropped ? [] : this.#index.all()
  }

  /** The value is a copy. */
  entry({ position, length }: Pick<Row, 'position' | 'length'>): LogEntry | undefined {
    if (this.isDropped) return undefined
    const bytes = this.#read(position, length)
    const keyLength = bytes.readInt32BE(0)
    const keyEnd = HEADER_BYTES + Math.abs(keyLength)
    return { key: bytes.toString('latin1', HEADER_BYTES, keyEnd), value: keyLength < 0 ? null : bytes.subarray(keyEnd) }
  }

  readonly #read = (position: number, length: number): Buffer => {
    const target = Buffer.allocUnsafe(length)
    if (position < this.#writtenSize) this.#readFile(this.id, position, target)
    else {
      const blocks = this.#blocks
      const block = blocks[countWhile(blocks.length, (index) => blocks[index].position <= position) - 1]
      block.bytes.copy(target, 0, position - block.position, position - block.position + length)
    }
    return target
  }

  /** Appends the sorted index, and releases the rows in memory. */
  seal(): void {
    if (!(this.#index instanceof OpenIndex)) return
    const { rowCount } = this
    this.#appendBlock(this.#index.seal())
    this.#index = new SealedIndex(this.#read, { end: this.size, rowCount })
    this.#indexed = { size: this.size, rowCount }
  }

  /** Appends the new rows. The result is valid once the bytes of `pendingWrite` are durable. */
  checkpoint(): SavedFile {
    const { id, segment, timeMin, timeMax, rowCount } = this
    if (this.#index instanceof OpenIndex && rowCount > this.#indexed.rowCount) {
      const rows = this.#index.bytesFrom(this.#indexed.rowCount)
      const bytes = Buffer.concat([rows], rows.length + TRAILER_BYTES)
      bytes.writeUInt32BE(this.#indexed.size, rows.length)
      bytes.writeUInt32BE(rows.length, rows.length + 4)
      this.#appendBlock(bytes)
      this.#indexed = { size: this.size, rowCount }
    }
    return { id, segment, size: this.size, timeMin, timeMax, rowCount: this.isSealed ? rowCount : undefined }
  }

  #appendBlock(bytes: Buffer): void {
    this.#blocks.push({ position: this.size, bytes, length: bytes.length })
    this.size += bytes.length
  }

  /** Call it right after `checkpoint`. The last block is then full, so later entries change none of the buffers. */
  pendingWrite(): FileWrite | undefined {
    const { size } = this
    if (size === this.#writtenSize) return undefined
    const buffers = this.#blocks.map(({ bytes, length }) => bytes.subarray(0, length))
    const onWritten = (): void => {
      this.#blocks = this.#blocks.slice(buffers.length)
      this.#writtenSize = size
    }
    return { position: this.#writtenSize, buffers, onWritten }
  }
}
