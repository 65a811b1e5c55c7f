// Reads and writes a record's schema id, which is either a prefix of the payload or a header.

import { DataError, type RawHeader, ServiceError } from '@odradek/connect'
import {
  hasSchemaId,
  type SchemaId,
  unframe as unframeConfluent,
  withSchemaIdHeader
} from '@odradek/schema-registry/wire-format'

export interface Framing {
  /** The size of the id in the payload prefix. */
  readonly idBytes: 4 | 8
  /** The name of the header with the id, such as `apicurio.value.globalId`. */
  readonly header?: string | undefined
  /** For reading Confluent's GUIDs, and its headers such as `__value_schema_id`. */
  readonly confluentPart?: 'key' | 'value'
}

const encodingHeader = (header: string): string => header.replace(/\w+$/, 'encoding')

/** Without `headers`, as when called from another converter, the id is written as a prefix. */
export function framer(
  { idBytes, header }: Framing,
  id: number
): (payload: Uint8Array, headers?: RawHeader[]) => Buffer {
  const long = Buffer.alloc(8)
  long.writeBigInt64BE(BigInt(id))
  const prefix = Buffer.concat([Buffer.of(0), long.subarray(8 - idBytes)])
  if (header === undefined) return (payload) => Buffer.concat([prefix, payload])
  const added = [
    { key: header, value: long },
    { key: encodingHeader(header), value: Buffer.from('BINARY') }
  ]
  return (payload, headers) => {
    headers?.push(...added)
    return Buffer.concat(headers === undefined ? [prefix, payload] : [payload])
  }
}

export function unframe(
  { idBytes, header, confluentPart }: Framing,
  given: Buffer,
  { topic, headers = [] }: { topic: string; headers: readonly RawHeader[] | undefined }
): { id: SchemaId; payload: Buffer } {
  const bytes = confluentPart === undefined ? given : withSchemaIdHeader(given, headers, confluentPart)
  if (confluentPart !== undefined && hasSchemaId(bytes)) return unframeConfluent(bytes)
  const last = (name: string): Buffer | null | undefined => headers.findLast(({ key }) => key === name)?.value
  const id = header === undefined ? undefined : last(header)
  if (header !== undefined && id?.length === 8) {
    if (String(last(encodingHeader(header))) === 'JSON') throw new ServiceError("Avro's JSON encoding is not supported")
    return { id: Number(id.readBigInt64BE()), payload: bytes }
  }
  if (bytes.length <= idBytes || bytes[0] !== 0)
    throw new DataError(
      `Unknown magic byte: a record of ${topic} was not written by the serializer of a schema registry`
    )
  return {
    id: idBytes === 4 ? bytes.readInt32BE(1) : Number(bytes.readBigInt64BE(1)),
    payload: bytes.subarray(1 + idBytes)
  }
}
