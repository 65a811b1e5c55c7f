// Parses request parameters and fields, for the pages and the HTTP API.
import {
  parseStartPosition,
  parseTime,
  type RecordToSend,
  readRecord,
  type Skip,
  wholeNumber
} from '@odradek/operations'
import { HttpError, readFlag } from '../http.ts'
import type { Call } from '../router.ts'
import type { Fields } from './openapi.ts'

const LIMIT = 50
export const LIMIT_MAX = 500

export function readBoolean(fields: Fields, name: string, otherwise: boolean): boolean {
  const value = fields[name] === undefined ? otherwise : fields[name]
  if (typeof value !== 'boolean') throw new HttpError(400, `${name} must be true or false, without quotes`)
  return value
}

export function parseSkip(group: string, field: (name: string) => string): Skip {
  const [partition, offset] = ['partition', 'offset'].map((name) => wholeNumber(field(name), name))
  if (partition === undefined || offset === undefined)
    throw new HttpError(400, 'Specify the partition and the offset of the record')
  return { group, topic: field('topic'), partition, offset, deadLetterTopic: field('deadLetterTopic') || undefined }
}

export const parsePosition = ({ params }: Call) => ({
  topic: params.topic,
  partition: wholeNumber(params.partition, 'partition') ?? 0,
  offset: wholeNumber(params.offset, 'offset') ?? 0
})

export const recordAt = (call: Call) => readRecord(call.clients, parsePosition(call), call.request.signal)

export const parseTopicQuery = (query: URLSearchParams) => ({
  search: query.get('search') ?? '',
  page: wholeNumber(query.get('page'), 'page', { least: 1 }) ?? 1,
  isFresh: readFlag(query, 'fresh'),
  sort: query.get('sort')?.replace(/^name$/, '') || undefined,
  hasInternal: readFlag(query, 'internal')
})

export const parseRecordQuery = (topic: string, query: URLSearchParams) => ({
  topic,
  from: parseStartPosition(query.get('from')),
  partition: wholeNumber(query.get('partition'), 'partition'),
  search: query.get('search')?.trim() || undefined,
  isCommittedOnly: readFlag(query, 'committed'),
  after: query.get('after') ?? undefined,
  limit: wholeNumber(query.get('limit'), 'limit', { least: 1, most: LIMIT_MAX }) ?? LIMIT
})

export const parseTopicsQuery = (query: URLSearchParams) => ({
  search: query.get('search')?.trim() ?? '',
  isWholeId: !readFlag(query, 'partial'),
  topics: query.getAll('topics').flatMap((names) => names.match(/[^\s,]+/g) ?? []),
  since: query.get('since') ? parseTime(query.get('since') ?? '', 'since') : undefined,
  isCommittedOnly: readFlag(query, 'committed'),
  after: query.get('after') ?? undefined,
  limit: wholeNumber(query.get('limit'), 'limit', { least: 1, most: LIMIT_MAX }) ?? LIMIT_MAX
})

export function readCount(value: unknown, name: string): number | undefined {
  return value === undefined || value === null ? undefined : wholeNumber(String(value), name, { least: 1 })
}

export function readTexts(value: unknown, name: string): Record<string, string> {
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    throw new HttpError(400, `${name} must be an object of strings`)
  return Object.fromEntries(
    Object.entries(value).map(([key, text]) => {
      if (typeof text === 'object') throw new HttpError(400, `${name}.${key} must be a string`)
      return [key, String(text)]
    })
  )
}

export function parseRecord(fields: Fields): RecordToSend {
  const value = readBytes(fields, 'value')
  if (value === undefined) throw new HttpError(400, 'The record has no value; a tombstone is "value": null')
  const headers = Object.entries(readTexts(fields.headers ?? {}, 'headers')).map(([key, text]) => ({
    key,
    value: text
  }))
  const partition = fields.partition === undefined ? undefined : wholeNumber(String(fields.partition), 'partition')
  return { key: readBytes(fields, 'key') ?? null, value, headers, partition }
}

function readBytes(fields: Fields, name: string): string | Buffer | null | undefined {
  const text = fields[name]
  const encoded = fields[`${name}Base64`]
  if (encoded !== undefined) {
    if (text !== undefined) throw new HttpError(400, `The record has both ${name} and ${name}Base64`)
    if (typeof encoded !== 'string' || !/^[\w+/-]*={0,2}$/.test(encoded))
      throw new HttpError(400, `${name}Base64 is not base64`)
    return Buffer.from(encoded, 'base64')
  }
  if (text === undefined || text === null || typeof text === 'string') return text
  // Large numbers would lose digits in JavaScript.
  throw new HttpError(400, `${name} must be a string or null: put JSON in quotes`)
}
