// Confluent's wire format: a zero byte, the four-byte schema id, and the payload. A Protobuf payload is preceded by the
// path of its message in the file: the number of indexes and the indexes as zigzag varints, or a single zero for the
// first message. A byte 1 and a GUID may replace the zero and the id. Everything before the payload may be in a record
// header instead.
import { readVarint, sizeOfVarint, writeVarint } from '@odradek/base'
import { serializationFailed } from './errors.ts'

const headerBytes = 5
const guidHeaderBytes = 17
/** Real messages are not nested more deeply; a longer list is invalid. */
const indexesMax = 100

export function frame(id: number, parts: readonly Uint8Array[]): Buffer {
  const bytes = Buffer.allocUnsafe(parts.reduce((size, part) => size + part.length, headerBytes))
  bytes[0] = 0
  let end = bytes.writeInt32BE(id, 1)
  for (const part of parts) {
    bytes.set(part, end)
    end += part.length
  }
  return bytes
}

/** Replaces the id in the result of `frame`. */
export function writeSchemaId(bytes: Buffer, id: number): void {
  bytes.writeInt32BE(id, 1)
}

/** A number, or a GUID. */
export type SchemaId = number | string

export function hasSchemaId(bytes: Buffer): boolean {
  return bytes[0] === 0 ? bytes.length >= headerBytes : bytes[0] === 1 && bytes.length >= guidHeaderBytes
}

export function unframe(bytes: Buffer): { id: SchemaId; payload: Buffer } {
  if (!hasSchemaId(bytes)) {
    const found = bytes.length < headerBytes ? `${bytes.length} bytes` : `bytes that begin with ${bytes[0]}`
    throw serializationFailed(
      `Bytes that a schema registry's serializer did not write: ${found}, not a zero and the id of a schema`
    )
  }
  return { id: readSchemaId(bytes), payload: bytes.subarray(bytes[0] === 0 ? headerBytes : guidHeaderBytes) }
}

/** The bytes must have a schema id (see `hasSchemaId`). */
export function readSchemaId(bytes: Buffer): SchemaId {
  if (bytes[0] === 0) return bytes.readInt32BE(1)
  return bytes.toString('hex', 1, guidHeaderBytes).replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
}

/**
 * Prepends the schema id from a record header to the key or value. If the header has no valid id, neither does the
 * result.
 */
export function withSchemaIdHeader(
  bytes: Buffer,
  headers: readonly { readonly key: string; readonly value: Buffer | null }[],
  part: 'key' | 'value'
): Buffer {
  const name = part === 'key' ? '__key_schema_id' : '__value_schema_id'
  const id = headers.findLast(({ key }) => key === name)?.value
  if (id === undefined || id === null) return bytes
  return hasSchemaId(id) ? Buffer.concat([id, bytes]) : id
}

/** `[0]`: the first message of the file; `[2, 1]`: the second inside of the third. */
export function encodeMessageIndexes(indexes: readonly number[]): Buffer {
  if (indexes.length === 1 && indexes[0] === 0) return Buffer.of(0)
  const values = [indexes.length, ...indexes]
  const bytes = Buffer.alloc(values.reduce((size, value) => size + sizeOfVarint(value), 0))
  let end = 0
  for (const value of values) end = writeVarint(bytes, end, value)
  return bytes
}

export function decodeMessageIndexes(payload: Buffer): { indexes: number[]; message: Buffer } {
  let { value: count, end } = readVarint(payload, 0)
  if (count === 0) return { indexes: [0], message: payload.subarray(end) }
  if (count < 0 || count > indexesMax) throw serializationFailed(`Protobuf bytes with ${count} message indexes`)
  const indexes: number[] = []
  for (; count > 0; count--) {
    const read = readVarint(payload, end)
    indexes.push(read.value)
    end = read.end
  }
  return { indexes, message: payload.subarray(end) }
}
