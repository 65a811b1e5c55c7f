// Parses the `deliverAt` header, with which clients set a record's delivery time, and the headers of jobs with ids.
import {
  DELIVER_AT_HEADER,
  type DeliverAt,
  JOB_ID_HEADER,
  parseDeliverAt,
  type RecordBatch,
  type RecordHeader,
  type RecordReader
} from '@odradek/protocol'
import type { LogConfig } from '@odradek/storage'

/** Batches without these bytes have no such header. */
export const headerBytes = Buffer.from(DELIVER_AT_HEADER)
export const jobIdBytes = Buffer.from(JOB_ID_HEADER)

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

/** The values share the reader's memory. */
export function readHeaders(reader: RecordReader): RecordHeader[] {
  const { position } = reader
  const headers: RecordHeader[] = []
  reader.position = reader.headersStart
  for (let i = 0; i < reader.headerCount; i++) {
    const keyBytes = reader.varint(true)
    const key = reader.buffer.toString('utf8', reader.position, reader.position + keyBytes)
    reader.position += keyBytes
    headers.push({ key, value: readNullableBytes(reader) })
  }
  reader.position = position
  return headers
}

export function findDeliverAt(headers: readonly RecordHeader[]): RecordHeader | undefined {
  return headers.findLast(({ key }) => key === DELIVER_AT_HEADER)
}

/** The options of a batch of delivered records, which their producer had compressed with `original`. */
export function deliveryOptions(config: LogConfig, original: RecordBatch['compression'], now: number) {
  const { compressionType, messageTimestampType } = config
  const configured = compressionType === 'uncompressed' ? 'none' : compressionType
  return {
    compression: configured === 'producer' ? original : configured,
    ...(messageTimestampType === 'LogAppendTime' ? { logAppendTimeMs: now } : {})
  }
}

function readNullableBytes(reader: RecordReader): Buffer | null {
  const length = reader.varint(true)
  if (length < 0) return null
  const start = reader.position
  reader.position += length
  return reader.buffer.subarray(start, reader.position)
}
