// Converts keys, values and headers for display: as text if possible, and otherwise as base64. Long values are
// truncated in lists.
import { isUtf8 } from 'node:buffer'
import { stringifyWithBigints } from '@odradek/base'
import type { ConsumerRecord } from '@odradek/client'
import { coordinatorRecordReader, type JsonValue } from '@odradek/protocol'
import type { FindFields } from './filter.ts'
import { guess, isPlainText } from './guesses.ts'

export interface Content {
  readonly text?: string
  /** Replaces `text` for bytes that are not text. */
  readonly base64?: string
  /** The full size in bytes. */
  readonly size: number
  readonly isCut: boolean
  /** The decoded value, if a schema or Kafka's own format defines it, or if the bytes look like a known format. */
  readonly decoded?: Decoded
  /** Why bytes with a schema id could not be decoded. */
  readonly problem?: string
}

export interface Decoded {
  /** `Avro, schema 7` */
  readonly format: string
  /** JSON */
  readonly text: string
  /** Looks up fields using the schema. Set only during a search, and removed by `toPreview`. */
  readonly find?: FindFields
}

export interface RecordView {
  readonly partition: number
  readonly offset: number
  /** ms; -1 for a record without a timestamp. */
  readonly timestamp: number
  readonly key: Content | null
  readonly value: Content | null
  readonly headers: readonly { readonly key: string; readonly value: Content | null }[]
  /** The number of headers that are omitted in a list. */
  readonly omittedHeaders?: number
  /** Set for a record of a transaction. `pending`: its transaction, or an earlier one in the partition, is open. */
  readonly transaction?: 'committed' | 'aborted' | 'pending' | 'unknown'
}

/** The size limit of keys, values and headers in a list. */
export const PREVIEW_BYTES = 4096
const PREVIEW_HEADERS = 32

export function toContent(bytes: Uint8Array | null, bytesMax = Number.POSITIVE_INFINITY): Content | null {
  if (bytes === null) return null
  const size = bytes.length
  const isCut = size > bytesMax
  const shown = Buffer.from(bytes.buffer, bytes.byteOffset, isCut ? bytesMax : size)
  // Small binary integers are valid UTF-8, but browsers drop their zero bytes.
  if (!isUtf8(bytes) || bytes.includes(0)) return { base64: shown.toString('base64'), size, isCut }
  // An incomplete character at the end is omitted.
  return { text: new TextDecoder('utf-8', { ignoreBOM: true }).decode(shown, { stream: true }), size, isCut }
}

/** Decodes bytes in the schema registry's wire format. Rejects with the reason if it cannot. */
export type Decoder = (
  bytes: Buffer,
  subject: string,
  use?: { readonly isSearched?: boolean }
) => Promise<Decoded | undefined>

type AnyRecord = ConsumerRecord<unknown, unknown>

/** Converts the records of a topic for the pages. Only records with a schema need a promise. */
export function createViewer(
  topic: string,
  decoder: Decoder | undefined,
  use?: { readonly isSearched: boolean }
): (record: AnyRecord, bytesMax?: number) => RecordView | Promise<RecordView> {
  const read = coordinatorRecordReader(topic)
  return (record, bytesMax) => {
    const view = toRecordView(record, bytesMax)
    const key = record.rawKey && toBuffer(record.rawKey)
    const value = record.rawValue && toBuffer(record.rawValue)
    const own = read?.(key, value)
    if (own !== undefined) {
      const decoded = (part: JsonValue): Decoded => ({ format: own.name, text: toJson(part) })
      return {
        ...view,
        key: view.key && { ...view.key, decoded: decoded(own.key) },
        value: view.value && { ...view.value, decoded: decoded(own.value) }
      }
    }
    const [keyWithId, valueWithId] = [
      withSchemaId(key, record.header('__key_schema_id')),
      withSchemaId(value, record.header('__value_schema_id'))
    ]
    if (decoder === undefined || (keyWithId === undefined && valueWithId === undefined))
      return { ...view, key: guessed(view.key, key), value: guessed(view.value, value) }
    const open = async (
      part: 'key' | 'value',
      bytes: Buffer | null,
      withId: Buffer | undefined
    ): Promise<Content | null> => {
      const content = view[part]
      if (content === null || withId === undefined) return guessed(content, bytes)
      return await decoder(withId, `${topic}-${part}`, use).then(
        (decoded) => ({ ...content, decoded }),
        (error: Error) => guessed(content, bytes, error.message)
      )
    }
    return Promise.all([open('key', key, keyWithId), open('value', value, valueWithId)]).then(([key, value]) => ({
      ...view,
      key,
      value
    }))
  }
}

/** Schema ids start at 1, so a small int64 is not mistaken for a framed value. */
function readSchemaId(bytes: Buffer | null): number | undefined {
  const id = bytes !== null && bytes.length > 5 && bytes[0] === 0 ? bytes.readInt32BE(1) : 0
  return id > 0 ? id : undefined
}

/** The bytes prefixed with their schema id, which may come from a header. Undefined without an id. */
export function withSchemaId(bytes: Buffer | null, header: Buffer | null | undefined): Buffer | undefined {
  if (bytes === null) return undefined
  return header ? Buffer.concat([header, bytes]) : readSchemaId(bytes) === undefined ? undefined : bytes
}

export const NO_REGISTRY = 'the console runs without --schema-registry'

function guessed(content: Content | null, bytes: Buffer | null, reason = NO_REGISTRY): Content | null {
  if (content === null || bytes === null || isPlainText(bytes)) return content
  const decoded = guess(bytes)
  const id = readSchemaId(bytes)
  if (decoded !== undefined) return { ...content, decoded }
  return id === undefined
    ? content
    : { ...content, problem: `The first bytes may refer to schema ${id}, but ${reason}` }
}

/** Truncates the decoded key and value for a list, after a search has examined them in full. */
export function toPreview(view: RecordView): RecordView {
  const truncate = (content: Content | null): Content | null => {
    if (content?.decoded === undefined) return content
    const { format, text } = content.decoded
    if (text.length <= PREVIEW_BYTES) return { ...content, decoded: { format, text } }
    return { ...content, isCut: true, decoded: { format, text: `${text.slice(0, PREVIEW_BYTES)}…` } }
  }
  return { ...view, key: truncate(view.key), value: truncate(view.value) }
}

const toBuffer = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)

/** Numbers that JavaScript would round become strings. */
const toJson = (value: unknown): string =>
  JSON.stringify(value, (_, part: unknown) =>
    typeof part !== 'bigint' ? part : Number.isSafeInteger(Number(part)) ? Number(part) : String(part)
  ) ?? ''

function toRecordView(record: AnyRecord, bytesMax?: number): RecordView {
  const { partition, offset, timestamp, rawKey, rawValue } = record
  const omittedHeaders = bytesMax === undefined ? 0 : record.headers.length - PREVIEW_HEADERS
  const headers = omittedHeaders > 0 ? record.headers.slice(-PREVIEW_HEADERS) : record.headers
  return {
    partition,
    offset,
    timestamp,
    key: toContent(rawKey, bytesMax),
    value: toContent(rawValue, bytesMax),
    headers: headers.map(({ key, value }) => ({ key: key.slice(0, bytesMax), value: toContent(value, bytesMax) })),
    ...(omittedHeaders > 0 && { omittedHeaders })
  }
}

/** For a value that `json()` has read. Undefined stands for a value that is not JSON. */
export function toJsonContent(value: unknown): Content | null {
  const text = stringifyWithBigints(value)
  return toContent(text === undefined ? null : Buffer.from(text))
}
