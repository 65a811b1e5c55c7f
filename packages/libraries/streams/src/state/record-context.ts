// The context of a buffered record, in the changelog format of Kafka Streams' buffers.
import { assert } from '@odradek/base'
import type { RecordHeader } from '@odradek/protocol'
import type { RecordContext } from '../processor/record.ts'
import { readLong, writeLong } from './bytes.ts'

const NULL_SIZE = -1

export function intBytes(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(4)
  bytes.writeInt32BE(value)
  return bytes
}

/** Prefixes the bytes with their length, which is -1 for null. */
export function sized(bytes: Buffer | null): Buffer[] {
  return bytes === null ? [intBytes(NULL_SIZE)] : [intBytes(bytes.length), bytes]
}

/** Writes one field after the other into a buffer of the given size. */
export class FieldWriter {
  readonly #bytes: Buffer
  #position = 0

  constructor(size: number) {
    this.#bytes = Buffer.allocUnsafe(size)
  }

  long(value: number): this {
    writeLong(this.#bytes, value, this.#position)
    this.#position += 8
    return this
  }

  int(value: number): this {
    this.#position = this.#bytes.writeInt32BE(value, this.#position)
    return this
  }

  byte(value: number): this {
    this.#bytes[this.#position++] = value
    return this
  }

  /** Writes nothing for null. */
  raw(bytes: Buffer | null): this {
    if (bytes !== null) this.#bytes.set(bytes, this.#position)
    this.#position += bytes?.length ?? 0
    return this
  }

  sized(bytes: Buffer | null): this {
    return this.int(bytes?.length ?? NULL_SIZE).raw(bytes)
  }

  #text(text: string): this {
    const length = this.#bytes.write(text, this.#position + 4)
    this.int(length).#position += length
    return this
  }

  context({ timestamp, offset, topic, partition, headers }: RecordContext): this {
    this.long(timestamp)
      .long(offset)
      .#text(topic ?? '')
      .int(partition)
      .int(headers.length)
    for (const { key, value } of headers) this.#text(key).sized(value)
    return this
  }

  finish(): Buffer {
    assert(this.#position === this.#bytes.length, 'the fields fill their buffer')
    return this.#bytes
  }
}

/** The number of bytes that `FieldWriter.context` writes. */
export function measureContext({ topic, headers }: RecordContext): number {
  let size = 28 + Buffer.byteLength(topic ?? '')
  for (const { key, value } of headers) size += 8 + Buffer.byteLength(key) + (value?.length ?? 0)
  return size
}

/** Reads one field after the other. */
export class FieldReader {
  readonly bytes: Buffer
  position = 0

  constructor(bytes: Buffer) {
    this.bytes = bytes
  }

  long(): number {
    this.position += 8
    return readLong(this.bytes, this.position - 8)
  }

  int(): number {
    this.position += 4
    return this.bytes.readInt32BE(this.position - 4)
  }

  take(size: number): Buffer | null {
    if (size < 0) return null
    this.position += size
    return this.bytes.subarray(this.position - size, this.position)
  }

  sized(): Buffer | null {
    return this.take(this.int())
  }

  context(): RecordContext {
    const timestamp = this.long()
    const offset = this.long()
    const topic = String(this.sized() ?? '')
    const partition = this.int()
    const headers: RecordHeader[] = []
    for (let left = this.int(); left > 0; left--) headers.push({ key: String(this.sized()), value: this.sized() })
    return { topic: topic === '' ? null : topic, partition, offset, timestamp, headers }
  }
}

/** The memory size of a record's context, computed as in the Java library for buffer limits. */
export function sizeOfContext({ topic, headers }: RecordContext): number {
  return headers.reduce((size, { key, value }) => size + key.length + (value?.length ?? 0), 20 + (topic?.length ?? 0))
}
