// Validates the records of a send. Strings and Base64 have separate fields, so the encoding is never guessed.
import type { Header } from '@odradek/client'
import { HttpError } from '@odradek/http'
import { isMembers, type JsonMembers, orderNames, printJson, readDigits } from '../json/values.ts'
import type { Work } from '../limits/work.ts'

export interface NewRecord {
  readonly key: string | Buffer | null
  readonly value: string | Buffer | null
  readonly headers: readonly Header[] | undefined
  readonly partition: number | undefined
  readonly timestamp: number | undefined
}

export const RECORDS_MAX = 10_000
export const RECORD_FIELDS = [
  'key',
  'keyBase64',
  'value',
  'valueBase64',
  'valueJson',
  'headers',
  'partition',
  'timestamp'
]
const HEADER_FIELDS = ['key', 'value', 'valueBase64']

/** Throws for the first invalid record, so that such a request stores nothing. */
export async function parseRecords(text: string, work: Work): Promise<{ records: NewRecord[]; isList: boolean }> {
  const body = await work.parse(text, ['valueJson', 'value', 'key'])
  const isList = isMembers(body) && body.has('records')
  const records = await work.map(isList ? listRecords(body) : [body], (record, index) =>
    parseRecord(record, work).catch((error: unknown) => {
      throw isList && error instanceof HttpError ? invalid(`records[${index}]: ${error.message}`) : error
    })
  )
  return { records, isList }
}

function listRecords(body: JsonMembers): unknown[] {
  requireFields(body, ['records'], 'A list of records')
  const records = body.get('records')
  if (!Array.isArray(records)) throw invalid('records must be a list')
  if (records.length > RECORDS_MAX) throw new HttpError(413, `A request may have at most ${RECORDS_MAX} records`)
  return records
}

async function parseRecord(record: unknown, work: Work): Promise<NewRecord> {
  if (!isMembers(record)) throw invalid('A record is an object such as {"value":"text"}, and a list is {"records":[…]}')
  requireFields(record, RECORD_FIELDS, 'A record')

  let value = parseBytes(record.get('value'), record.get('valueBase64'), 'value')
  if (record.has('valueJson')) {
    if (value !== undefined) throw invalid('valueJson is not allowed beside another value')
    value = printJson(record.get('valueJson'))
  }
  if (value === undefined) throw invalid('A record needs value, valueJson or valueBase64. A tombstone has "value":null')

  return {
    key: parseBytes(record.get('key'), record.get('keyBase64'), 'key') ?? null,
    value,
    headers: record.has('headers') ? await parseHeaders(record.get('headers'), work) : undefined,
    partition: parseWholeNumber(record.get('partition'), 'partition'),
    timestamp: parseWholeNumber(record.get('timestamp'), 'timestamp')
  }
}

function parseHeaders(headers: unknown, work: Work): Promise<Header[]> {
  if (isMembers(headers)) return work.map(orderNames(headers), (key) => parseHeader({ key, text: headers.get(key) }))
  if (!Array.isArray(headers)) throw invalid('headers must be a list of {"key":…,"value":…}, or an object of strings')

  return work.map(headers, (header: unknown) => {
    if (!isMembers(header)) throw invalid('A header must be an object with a key and a value')
    requireFields(header, HEADER_FIELDS, 'A header')
    return parseHeader({ key: header.get('key'), text: header.get('value'), base64: header.get('valueBase64') })
  })
}

function parseHeader({ key, text, base64 }: { key: unknown; text: unknown; base64?: unknown }): Header {
  if (typeof key !== 'string') throw invalid("A header's key must be a string")
  const value = parseBytes(text, base64, "header's value")
  if (value === undefined) throw invalid('A header needs value or valueBase64')
  return { key: requireWellFormed(key, "header's key"), value }
}

function parseBytes(text: unknown, base64: unknown, name: string): string | Buffer | null | undefined {
  if (base64 === undefined) {
    if (typeof text === 'string') return requireWellFormed(text, name)
    if (text === null || text === undefined) return text
    throw invalid(`The ${name} must be a text string or null${name === 'value' ? '. Give JSON as valueJson' : ''}`)
  }
  if (text !== undefined) throw invalid(`The ${name} is given twice: as text and as Base64`)

  // Node ignores invalid Base64 characters, which would silently store the wrong bytes.
  const bytes = typeof base64 === 'string' ? Buffer.from(base64, 'base64') : undefined
  if (bytes === undefined || bytes.toString('base64') !== base64)
    throw invalid(`The ${name} is not Base64 with padding and without line breaks`)
  return bytes
}

function requireWellFormed(text: string, name: string): string {
  if (text.isWellFormed()) return text
  throw invalid(`The ${name} has half of a surrogate pair, which UTF-8 cannot store`)
}

function parseWholeNumber(value: unknown, name: string): number | undefined {
  if (value === undefined) return undefined
  const number = Number(readDigits(value))
  if (Number.isSafeInteger(number) && number >= 0) return number
  throw invalid(`The ${name} must be a non-negative whole number`)
}

function requireFields(object: JsonMembers, known: readonly string[], what: string): void {
  for (const name of object.keys()) {
    if (!known.includes(name)) throw invalid(`${what} has no field ${name.slice(0, 100)}, only ${known.join(', ')}`)
  }
}

const invalid = (message: string): HttpError => new HttpError(400, message)
