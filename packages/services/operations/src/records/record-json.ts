// Converts a record to one line of JSON and back: `produce -i json` reads exactly what `consume -o json` writes. Bytes
// that are not UTF-8 are written as base64 in a separate field (`valueBase64`), so that nothing is lost. Invalid fields
// are rejected, because a record sent without them could not be restored.

import { isUtf8 } from 'node:buffer'
import { closest, OdradekError, parseExactly } from '@odradek/base'
import type { ConsumerRecord, Header, ProducerRecord } from '@odradek/client'
import { Refusal } from '../refusal.ts'

/** Written as text under `name`, or as bytes under `nameBase64`; null stays null. */
function put(target: Record<string, unknown>, name: string, bytes: Buffer | null): void {
  if (bytes === null) target[name] = null
  else if (isUtf8(bytes)) target[name] = bytes.toString()
  else target[`${name}Base64`] = bytes.toString('base64')
}

/** `jsonForm` marks a decoded record that is not in the raw form. */
export function toJson(record: ConsumerRecord<unknown, unknown>, jsonForm?: 'logical'): string {
  const { topic, partition, offset, timestamp, headers } = record
  const line: Record<string, unknown> = { topic, partition, offset, timestamp, jsonForm }
  put(line, 'key', record.rawKey)
  put(line, 'value', record.rawValue)
  if (headers.length > 0)
    line.headers = headers.map(({ key, value }) => {
      const header: Record<string, unknown> = { key }
      put(header, 'value', value === null ? null : Buffer.from(value))
      return header
    })
  return JSON.stringify(line)
}

export interface InputRecord extends ProducerRecord<Uint8Array | string, Uint8Array | string> {
  readonly topic?: string
}

type Fields = Readonly<Record<string, unknown>>

const fieldNames = [
  'topic',
  'partition',
  'offset',
  'timestamp',
  'key',
  'keyBase64',
  'value',
  'valueBase64',
  'headers',
  'jsonForm'
]

const contentNames = ['key', 'keyBase64', 'value', 'valueBase64', 'payload', 'headers']

/** kcat calls the value `payload` and the timestamp `ts`, and lists header names and values in one flat array. */
function fromKcatFields(line: Fields): Fields {
  if (!('payload' in line && 'offset' in line) || 'value' in line) return line
  const { payload: value, ts: timestamp, tstype: _type, broker: _broker, headers, ...rest } = line
  const pairs = (flat: readonly unknown[]) =>
    flat.flatMap((key, at) => (at % 2 === 0 ? [{ key, value: flat[at + 1] }] : []))
  return {
    ...rest,
    value,
    timestamp,
    headers: Array.isArray(headers) && headers.every(isText) ? pairs(headers) : headers
  }
}

/**
 * Reads lines, numbered from 1. An object without any field of a record is the value itself. An unknown field is
 * reported once, or is an error if `report` is 'refuse'. `parseTime` throws for a string that is not a time.
 */
export function createJsonReader(
  report: ((message: string) => void) | 'refuse',
  parseTime: (text: string, name: string) => number
): (line: Buffer, lineNumber: number) => InputRecord {
  const reported = new Set(fieldNames)
  return (line, lineNumber) => {
    const invalid = (why: string): OdradekError => new OdradekError('INPUT_INVALID', `Line ${lineNumber}: ${why}`)
    if (!isUtf8(line))
      throw invalid('it is not UTF-8 (it may be Windows-1252): save the file as UTF-8, or pipe it through iconv')
    const text = line.toString('utf8')
    const plain = fromKcatFields(parseObject(text, invalid))
    if (
      !Object.keys(plain).some(
        (name) => contentNames.includes(name) || (fieldNames.includes(name.toLowerCase()) && name !== 'timestamp')
      )
    )
      return { value: text.trim() }
    for (const name of Object.keys(plain)) {
      if (reported.has(name)) continue
      reported.add(name)
      const meant = closest(name, fieldNames)
      const problem = `Line ${lineNumber}: a record has no field ${name}`
      const hint = meant === undefined ? '' : `; did you mean ${meant}?`
      if (report === 'refuse') throw new Refusal('USAGE', problem + hint)
      report(`${problem}, which is ignored${hint}`)
    }
    return {
      ...toInputRecord(plain, hasOnlyStrings(plain) ? plain : fromKcatFields(parseExactly(text) as Fields), invalid),
      timestamp: readTimestamp(plain, parseTime, invalid)
    }
  }
}

/** The JSON form of a valid line's decoded key and value, if `consume` wrote the line. */
export function printedForm(line: Buffer): 'logical' | 'raw' | undefined {
  const fields: Fields = JSON.parse(line.toString())
  if (fields.jsonForm === 'logical') return 'logical'
  return 'offset' in fields && 'value' in fields && isText(fields.value) ? 'raw' : undefined
}

type CreateError = (why: string) => OdradekError

function parseObject(text: string, invalid: CreateError): Fields {
  let line: unknown
  const array = text.trimStart().startsWith('[') ? "; jq -c '.[]' makes lines of an array" : ''
  try {
    line = JSON.parse(text)
  } catch (error) {
    throw invalid(`not JSON: ${(error as Error).message}; a record is one line${array}`)
  }
  if (typeof line !== 'object' || line === null || Array.isArray(line))
    throw invalid(`expected an object, with one line for each record${array}`)
  return line as Fields
}

const isText = (value: unknown): boolean => value === undefined || value === null || typeof value === 'string'

/** Keys and values are strings, so JavaScript cannot change numbers in them. */
function hasOnlyStrings({ key, value, headers }: Fields): boolean {
  if (!isText(key) || !isText(value)) return false
  if (Array.isArray(headers)) return headers.every((header: Fields | null) => isText(header?.value))
  return typeof headers !== 'object' || headers === null || Object.values(headers).every(isText)
}

function toInputRecord(plain: Fields, exact: Fields, invalid: CreateError): InputRecord {
  const value = readBytes(exact, 'value', invalid)
  if (value === undefined)
    throw invalid('it has no value; a tombstone is "value": null, and -i objects sends each line as it is')
  const { topic, headers } = exact
  if (!isText(topic)) throw invalid('topic must be a string')
  return {
    topic: (topic as string | null) ?? undefined,
    key: readBytes(exact, 'key', invalid) ?? null,
    value,
    headers: headers === undefined || headers === null ? undefined : readHeaders(headers, invalid),
    partition: readPartition(plain, invalid)
  }
}

/** The text of `name`, or the bytes of `nameBase64`. A value that is JSON itself remains JSON. */
function readBytes(from: Fields, name: string, invalid: CreateError): Buffer | string | null | undefined {
  const plain = from[name]
  const encoded = from[`${name}Base64`]
  if (encoded !== undefined) {
    if (plain !== undefined) throw invalid(`it has both ${name} and ${name}Base64`)
    const text = typeof encoded === 'string' ? encoded.replace(/\s+/g, '').replace(/={1,2}$/, '') : '?'
    if (!/^[\w+/-]*$/.test(text) || text.length % 4 === 1) throw invalid(`${name}Base64 is not base64`)
    return Buffer.from(text, 'base64')
  }
  if (typeof plain === 'string' && !plain.isWellFormed())
    throw invalid(`${name} has an unpaired UTF-16 surrogate (\\ud800 to \\udfff)`)
  return isText(plain) ? (plain as string | null | undefined) : JSON.stringify(plain)
}

function readTimestamp(
  { timestamp, offset }: Fields,
  parseTime: (text: string, name: string) => number,
  invalid: CreateError
): number | undefined {
  // Kafka writes -1 for a missing timestamp
  if (timestamp === undefined || timestamp === null || timestamp === -1) return undefined
  const isNumber = typeof timestamp === 'number' && Number.isSafeInteger(timestamp) && timestamp >= 0
  if (!isNumber && typeof timestamp !== 'string')
    throw invalid(`timestamp must be a whole number of ms or ISO 8601, not ${JSON.stringify(timestamp)}`)
  // A line written by `consume` contains the offset, and its timestamp is exact.
  if (offset === undefined && /^\d{10}$/.test(String(timestamp)))
    throw invalid(
      `timestamp ${timestamp} is in January 1970: timestamps are in milliseconds, so multiply by 1000 if this value is in seconds`
    )
  if (isNumber) return timestamp
  try {
    return parseTime(timestamp as string, 'timestamp')
  } catch (error) {
    throw invalid((error as Error).message)
  }
}

function readPartition({ partition }: Fields, invalid: CreateError): number | undefined {
  if (partition === undefined || partition === null) return undefined
  const number = typeof partition === 'string' && /^\d+$/.test(partition) ? Number(partition) : partition
  if (typeof number !== 'number' || number !== (number | 0) || number < 0)
    throw invalid(`partition must be a whole number of at least 0, not ${JSON.stringify(partition)}`)
  return number
}

function readHeaders(given: unknown, invalid: CreateError): Header[] {
  if (Array.isArray(given))
    return given.map((header: Fields | null) => {
      if (typeof header?.key !== 'string') throw invalid('headers must be a list of {"key", "value"}, or an object')
      return { key: header.key, value: readBytes(header, 'value', invalid) ?? null }
    })
  if (typeof given !== 'object') throw invalid('headers must be a list of {"key", "value"}, or an object')
  return Object.entries(given as object).map(([key, value]) => ({
    key,
    value: readBytes({ value }, 'value', invalid) ?? null
  }))
}
