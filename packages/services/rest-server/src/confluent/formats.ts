// The formats in which keys and values are embedded in JSON, and their media types.

import { limitToUtf8 } from '@odradek/java'
import { takeFirstJson } from '../json/parse.ts'
import type { JsonStyle } from '../json/values.ts'
import type { Work } from '../limits/work.ts'
import { ProxyCode, ProxyError } from './errors.ts'
import { decodeBase64, decodeUtf8 } from './fields.ts'
import type { ProxyTraits } from './traits.ts'

export const V2_FORMATS = ['binary', 'json', 'avro', 'jsonschema', 'protobuf'] as const
export const SCHEMA_TYPES = { avro: 'AVRO', jsonschema: 'JSON', protobuf: 'PROTOBUF' } as const
export const V2_JSON = 'application/vnd.kafka.v2+json'

export type V2Format = (typeof V2_FORMATS)[number]
export type SchemaFormat = keyof typeof SCHEMA_TYPES
export type PlainFormat = 'binary' | 'json' | 'string'
export type Part = 'key' | 'value'

interface PlainOptions {
  readonly traits: Pick<ProxyTraits, 'repairsText'>
  readonly style: JsonStyle
  readonly work: Work
}

export const hasSchema = (format: string): format is SchemaFormat => Object.hasOwn(SCHEMA_TYPES, format)

export const mediaType = (format: V2Format): string => `application/vnd.kafka.${format}.v2+json`

/** The formats listed in a Content-Type or Accept header. */
export function namedFormats(header: unknown): V2Format[] {
  const text = String(header).toLowerCase()
  return V2_FORMATS.filter((format) => text.includes(mediaType(format)))
}

/** `data` is not null. A string keeps its quotes in the format `json`. */
export function encodePlain(format: PlainFormat, data: unknown, part: Part, { style, traits }: PlainOptions): Buffer {
  if (format === 'binary') return decodeBase64(data, `The ${part}`)
  if (format === 'json') return Buffer.from(style.print(data))
  if (typeof data === 'string' && (traits.repairsText || data.isWellFormed())) return Buffer.from(limitToUtf8(data))
  throw new ProxyError(ProxyCode.BAD_REQUEST, `The ${part} is not a string`)
}

/** Returns JSON. Stored JSON is validated but not reformatted, so that numbers keep all their digits. */
export async function printPlain(format: 'binary' | 'json', bytes: Buffer, options: PlainOptions): Promise<string> {
  if (format === 'binary') return `"${bytes.toString('base64')}"`
  // Programs in C may store the terminator of a string.
  const text = decodeUtf8(bytes.subarray(0, bytes.findLastIndex((byte) => byte !== 0) + 1))
  try {
    JSON.parse(text)
  } catch (error) {
    if (!options.traits.repairsText) throw error
    return await takeFirstJson(text, options.work.pause).catch(() => Promise.reject(error))
  }
  return text
}
