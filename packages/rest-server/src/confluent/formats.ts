// The formats in which keys and values are embedded in JSON, and their media types.

import { printJson } from '../json/values.ts'
import { ProxyCode, ProxyError } from './errors.ts'
import { decodeBase64, decodeUtf8 } from './fields.ts'

export const V2_FORMATS = ['binary', 'json', 'avro', 'jsonschema', 'protobuf'] as const
export const SCHEMA_TYPES = { avro: 'AVRO', jsonschema: 'JSON', protobuf: 'PROTOBUF' } as const
export const V2_JSON = 'application/vnd.kafka.v2+json'

export type V2Format = (typeof V2_FORMATS)[number]
export type SchemaFormat = keyof typeof SCHEMA_TYPES
export type PlainFormat = 'binary' | 'json' | 'string'
export type Part = 'key' | 'value'

export const hasSchema = (format: string): format is SchemaFormat => Object.hasOwn(SCHEMA_TYPES, format)

export const mediaType = (format: V2Format): string => `application/vnd.kafka.${format}.v2+json`

/** The formats listed in a Content-Type or Accept header. */
export function namedFormats(header: unknown): V2Format[] {
  const text = String(header).toLowerCase()
  return V2_FORMATS.filter((format) => text.includes(mediaType(format)))
}

/** `data` is not null. A string keeps its quotes in the format `json`. */
export function encodePlain(format: PlainFormat, data: unknown, part: Part): Buffer {
  if (format === 'binary') return decodeBase64(data, `The ${part}`)
  if (format === 'json') return Buffer.from(printJson(data))
  if (typeof data === 'string' && data.isWellFormed()) return Buffer.from(data)
  throw new ProxyError(ProxyCode.BAD_REQUEST, `The ${part} is not a string`)
}

/** Returns JSON. Stored JSON is validated but not reformatted, so that numbers keep all their digits. */
export function printPlain(format: 'binary' | 'json', bytes: Buffer): string {
  if (format === 'binary') return `"${bytes.toString('base64')}"`
  const text = decodeUtf8(bytes)
  JSON.parse(text)
  return text
}
