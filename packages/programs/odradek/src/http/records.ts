// Converts records between the client's types and the service's JSON.
import { readTime, type TimeInput } from '@odradek/base/time-input'
import { requireNames, typeError } from './names.ts'

/** Bytes that are valid UTF-8 arrive as a string. */
export type Bytes = string | Uint8Array | null

export interface Header {
  readonly key: string
  readonly value: Bytes
}

export interface NewRecord {
  readonly key?: Bytes | undefined
  /** Null is a tombstone. */
  readonly value: Bytes
  /** A list keeps the order, and may repeat a name. */
  readonly headers?: readonly Header[] | Readonly<Record<string, Bytes>> | undefined
  readonly partition?: number | undefined
  readonly timestamp?: TimeInput | undefined
}

export interface Stored {
  readonly stored: 'yes'
  readonly partition: number
  /** -1 if the broker has recognised a retry, and no longer knows the offset. */
  readonly offset: number
  readonly timestamp: number
}

export interface RecordEvent {
  readonly type: 'record'
  readonly partition: number
  readonly offset: number
  readonly timestamp: number
  readonly key: Bytes
  readonly value: Bytes
  readonly headers: readonly Header[]
  /** Present if the record was sent with an id. Duplicates of one record have the same value. */
  readonly sendId?: string
}

/** The partition resumes at `to` instead of `from`, or at its end with `maxReplay`. An unknown `from` is -1. */
interface SkippedRange {
  readonly partition: number
  readonly from: number
  readonly to: number
}

/** Records may be missing, so reload any state that depends on them. */
export type GapEvent = { readonly type: 'gap' } & (
  | (SkippedRange & {
      readonly reason: 'deleted' | 'truncated' | 'compacted' | 'behind' | 'unavailable'
      readonly others?: readonly SkippedRange[]
    })
  | { readonly reason: 'recreated' }
)

/** The first event of each connection, and the heartbeat of an idle one. */
export interface PositionEvent {
  readonly type: 'position'
  /** The partitions whose leader is not responding. */
  readonly unavailable?: readonly number[]
}

/** `cursor` continues after this event. */
export type FollowEvent = (RecordEvent | GapEvent | PositionEvent) & { readonly cursor: string }

type Fields = Record<string, unknown>
type WireRecord = Fields & Omit<RecordEvent, 'key' | 'value' | 'headers'> & { headers: (Fields & { key: string })[] }
export type WireEvent = WireRecord | GapEvent | PositionEvent

/** The bytes of a key or value, whether it has arrived as a string or not. */
export const toBytes = (given: string | Uint8Array): Uint8Array =>
  typeof given === 'string' ? new TextEncoder().encode(given) : given

export function toBase64(bytes: Uint8Array): string {
  let text = ''
  for (let at = 0; at < bytes.length; at += 8192) text += String.fromCharCode(...bytes.subarray(at, at + 8192))
  return btoa(text)
}

export const fromBase64 = (text: string) => Uint8Array.from(atob(text), (letter) => letter.charCodeAt(0))

export function encodeRecord(record: NewRecord): Fields {
  requireNames('A record', record, 'key, value, headers, partition, timestamp')
  const { key = null, value, headers = [], partition } = record
  const timestamp = record.timestamp === undefined ? undefined : readTime('timestamp', record.timestamp, typeError)
  if (![partition, timestamp].every((number) => number === undefined || Number.isSafeInteger(number)))
    throw new TypeError('A partition or timestamp must be a whole number')
  // A Map or the Headers of fetch would look empty.
  if (Symbol.iterator in headers && !Array.isArray(headers))
    throw new TypeError('headers must be a list or a plain object')

  const list: Header[] = Array.isArray(headers)
    ? headers
    : Object.entries(headers).map(([key, value]) => ({ key, value }))
  return {
    ...encodeBytes('key', key),
    ...encodeBytes('value', value),
    headers: list.map((header) => ({ key: header.key, ...encodeBytes('value', header.value) })),
    partition,
    timestamp
  }
}

export function decodeEvent(event: WireEvent): RecordEvent | GapEvent | PositionEvent {
  if (event.type !== 'record') return event
  const { type, partition, offset, timestamp, sendId } = event
  return {
    type,
    partition,
    offset,
    timestamp,
    key: decodeBytes(event, 'key'),
    value: decodeBytes(event, 'value'),
    headers: event.headers.map((header) => ({ key: header.key, value: decodeBytes(header, 'value') })),
    ...(sendId !== undefined && { sendId })
  }
}

function encodeBytes(name: string, given: Bytes): Fields {
  if (given === null || typeof given === 'string') return { [name]: given }
  if (!ArrayBuffer.isView(given))
    throw new TypeError(`A ${name} must be a string, a Uint8Array or null: use JSON.stringify for an object`)
  return { [`${name}Base64`]: toBase64(new Uint8Array(given.buffer, given.byteOffset, given.byteLength)) }
}

function decodeBytes(fields: Fields, name: string): Bytes {
  const base64 = fields[`${name}Base64`]
  return typeof base64 === 'string' ? fromBase64(base64) : (fields[name] as string | null)
}
