// The context of a buffered record, in the changelog format of Kafka Streams' buffers.
import type { RecordHeader } from '@odradek/protocol'
import type { RecordContext } from '../processor/record.ts'
import { longBytes, readLong } from './bytes.ts'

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

export function encodeContext({ timestamp, offset, topic, partition, headers }: RecordContext): Buffer {
  const parts = headers.flatMap(({ key, value }) => [...sized(Buffer.from(key)), ...sized(value)])
  return Buffer.concat([
    longBytes(timestamp),
    longBytes(offset),
    ...sized(Buffer.from(topic ?? '')),
    intBytes(partition),
    intBytes(headers.length),
    ...parts
  ])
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
