// The batches of a .log or .checkpoint file, one in memory at a time. A file may be truncated or damaged anywhere.
import { closeSync, fstatSync, openSync, readSync } from 'node:fs'
import { LOG_OVERHEAD, RECORD_BATCH_OVERHEAD, RecordBatch } from '@odradek/protocol'
import type { FileChanges } from '@odradek/storage'
import { ToolError } from '../tool/tool.ts'

/** The smallest value of the length field in any version. */
const SMALLEST_LENGTH = 14

export interface BatchAt {
  readonly batch: RecordBatch
  /** The position in the file. */
  readonly position: number
}

export class LogFile {
  readonly #fd: number
  readonly #name: string
  readonly #changes: FileChanges | undefined
  readonly size: number

  /** `changes`: the journal's records for this file. Throws the error of the file system. */
  constructor(path: string, changes: FileChanges | undefined, name = path) {
    this.#name = name
    this.#changes = changes
    this.#fd = openSync(path, 'r')
    this.size = changes?.size ?? fstatSync(this.#fd).size
  }

  [Symbol.dispose](): void {
    closeSync(this.#fd)
  }

  /**
   * Yields the complete batches from `start` on, and returns the position after the last. Throws for an impossible
   * batch length.
   */
  *batches(start: number, bytesMax: number): Generator<BatchAt, number> {
    const end = Math.min(this.size, start + bytesMax)
    let position = start
    while (position + LOG_OVERHEAD + 5 <= end) {
      const prefix = this.#read(position, LOG_OVERHEAD + 5)
      const size = LOG_OVERHEAD + prefix.readInt32BE(8)
      if (size < LOG_OVERHEAD + SMALLEST_LENGTH) {
        const what = `Found record size ${size - LOG_OVERHEAD} smaller than minimum record overhead (${SMALLEST_LENGTH})`
        throw new ToolError(`${what} in file ${this.#name}.`, 'org.apache.kafka.common.errors.CorruptRecordException')
      }
      const smallest = prefix[16] === 2 ? RECORD_BATCH_OVERHEAD : LOG_OVERHEAD + SMALLEST_LENGTH
      if (size < smallest || position + size > end) break
      yield { batch: new RecordBatch(this.#read(position, size), 0), position }
      position += size
    }
    return position
  }

  /** The complete batch at `position`; undefined without one. */
  batchAt(position: number): RecordBatch | undefined {
    const first = this.batches(position, Number.POSITIVE_INFINITY).next()
    return first.done === true ? undefined : first.value.batch
  }

  #read(position: number, size: number): Buffer {
    const bytes = Buffer.allocUnsafe(size)
    const storedCount = Math.min(size, (this.#changes?.storedBytes ?? Infinity) - position)
    for (let read = 0; read < storedCount;) {
      const count = readSync(this.#fd, bytes, read, storedCount - read, position + read)
      if (count === 0) throw new Error('the file became shorter while it was read')
      read += count
    }
    this.#changes?.applyTo(bytes, position)
    return bytes
  }
}
