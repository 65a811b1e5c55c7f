// Parses the `deliverAt` header, with which clients set a record's delivery time.
import { DELIVER_AT_HEADER, type DeliverAt, parseDeliverAt, type RecordReader } from '@odradek/protocol'

/** Batches without these bytes have no such header. */
export const headerBytes = Buffer.from(DELIVER_AT_HEADER)

/**
 * The time that the record waits for; undefined for records without the header. As in Kafka, the last of several
 * headers counts.
 */
export function readDeliverAt(reader: RecordReader): DeliverAt | undefined {
  if (reader.headerCount === 0) return undefined
  const { position } = reader
  let found: DeliverAt | undefined
  reader.position = reader.headersStart
  for (let i = 0; i < reader.headerCount; i++) {
    const name = readNullableBytes(reader)
    const value = readNullableBytes(reader)
    if (name?.equals(headerBytes)) found = parseDeliverAt(value)
  }
  reader.position = position
  return found
}

function readNullableBytes(reader: RecordReader): Buffer | null {
  const length = reader.varint(true)
  if (length < 0) return null
  const start = reader.position
  reader.position += length
  return reader.buffer.subarray(start, reader.position)
}
