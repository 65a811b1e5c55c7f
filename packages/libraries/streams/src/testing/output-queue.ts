// The unread records of a topic under test. Their bytes share one buffer, because the garbage collector would otherwise
// spend more time on the unread records than the topology on processing them.
import type { RecordHeader } from '@odradek/protocol'

export interface RecordBytes {
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly timestamp: number | null
  readonly headers: readonly RecordHeader[]
}

export class OutputQueue {
  /** The key length, value length and timestamp of each record; -1 stands for null. */
  readonly #numbers: number[] = []
  readonly #headers: RecordBytes['headers'][] = []
  #taken = 0
  #bytes = Buffer.alloc(0)
  #start = 0
  #end = 0

  get length(): number {
    return this.#headers.length - this.#taken
  }

  push({ key, value, timestamp, headers }: RecordBytes): void {
    this.#numbers.push(this.#write(key), this.#write(value), timestamp ?? -1)
    this.#headers.push(headers)
  }

  shift(): RecordBytes | undefined {
    if (this.length === 0) return undefined
    const [keyBytes, valueBytes, time] = this.#numbers.slice(this.#taken * 3, this.#taken * 3 + 3)
    const headers = this.#headers[this.#taken++]
    if (this.length === 0) {
      this.#numbers.length = 0
      this.#headers.length = 0
      this.#taken = 0
    }
    return { key: this.#read(keyBytes), value: this.#read(valueBytes), timestamp: time === -1 ? null : time, headers }
  }

  #write(bytes: Buffer | null): number {
    if (bytes === null) return -1
    if (this.#end + bytes.length > this.#bytes.length) {
      const unread = this.#bytes.subarray(this.#start, this.#end)
      this.#bytes = Buffer.concat([unread], 2 * (unread.length + bytes.length))
      this.#start = 0
      this.#end = unread.length
    }
    this.#bytes.set(bytes, this.#end)
    this.#end += bytes.length
    return bytes.length
  }

  #read(length: number): Buffer | null {
    if (length === -1) return null
    this.#start += length
    return this.#bytes.subarray(this.#start - length, this.#start)
  }
}
