// Parses the query parameters of the read routes. Unknown and repeated parameters are rejected, because ignoring a
// misspelt `key` or `cursor` would return the wrong records.
import { HttpError, readHeader } from '@odradek/http'
import type { Cursor, KeyFilter, Start } from '@odradek/operations/follower'
import type { Call } from '../call.ts'
import { parseCursor } from './cursor.ts'
import { allowsKey, findKeyLimits, readTopic } from './grants.ts'

export interface ReadQuery {
  readonly topic: string
  readonly from: Start | Cursor
  readonly filter: KeyFilter | undefined
  readonly isCommittedOnly: boolean
  readonly isKeyPartitioned: boolean
  readonly isContinued: boolean
  readonly replayOffsetsMax: number | undefined
}

const MAX_REPLAY = { min: 0, max: 10 ** 15 - 1, byDefault: 0 }

export function parseReadQuery(call: Call): ReadQuery {
  const topic = readTopic(call)
  const filter = parseFilter(call, topic)
  const isolation = call.query.get('isolation') ?? 'read_committed'
  if (isolation !== 'read_committed' && isolation !== 'read_uncommitted')
    throw new HttpError(400, 'isolation must be read_committed or read_uncommitted')

  // An EventSource reconnects to its original URL, and sends the id of its last event in a header.
  const cursor = readHeader(call.request, 'last-event-id') || (call.query.get('cursor') ?? undefined)
  const start = parseStart(call.query.get('from') ?? 'latest')
  const from = cursor === undefined ? start : parseCursor(topic, cursor)
  return {
    topic,
    from,
    filter,
    isCommittedOnly: isolation === 'read_committed',
    isKeyPartitioned: isKeyPartitioned(call.query, filter),
    isContinued: /;\s*continued=true\b/i.test(readHeader(call.request, 'accept') ?? ''),
    replayOffsetsMax: call.query.has('maxReplay') ? parseNumber(call.query, 'maxReplay', MAX_REPLAY) : undefined
  }
}

function isKeyPartitioned(query: URLSearchParams, filter: KeyFilter | undefined): boolean {
  const partitions = query.get('partitions') ?? 'all'
  if (partitions === 'all') return false
  if (partitions !== 'key') throw new HttpError(400, 'partitions must be all or key')
  if (filter?.prefixes.length === 0) return true
  throw new HttpError(400, 'partitions=key requires an exact key: add the key parameter, or use partitions=all')
}

export function requireParameters(query: URLSearchParams, known: readonly string[]): void {
  for (const name of query.keys()) {
    if (!known.includes(name)) {
      const others = known.length === 0 ? '' : `, only ${known.join(', ')}`
      throw new HttpError(400, `This route has no parameter ${name.slice(0, 100)}${others}`)
    }
    if (query.getAll(name).length > 1) throw new HttpError(400, `The parameter ${name} is given twice`)
  }
}

export function parseNumber(
  query: URLSearchParams,
  name: string,
  { min, max, byDefault }: { readonly min: number; readonly max: number; readonly byDefault: number }
): number {
  const text = query.get(name) ?? String(byDefault)
  if (/^\d{1,15}$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text)
  throw new HttpError(400, `${name} must be a whole number from ${min} to ${max}`)
}

function parseStart(text: string): Start {
  if (text === 'earliest' || text === 'latest') return text
  // A bare number could be meant as an offset.
  if (/^@\d{1,15}$/.test(text)) return { timestamp: Number(text.slice(1)) }
  throw new HttpError(400, 'from must be earliest, latest, or @ and a time in ms since 1970')
}

/** A query parameter can narrow the keys of a token. Without one, the caller reads all keys that the token allows. */
function parseFilter(call: Call, topic: string): KeyFilter | undefined {
  const limits = findKeyLimits(call, topic, 'read')
  const [key, prefix] = [call.query.get('key'), call.query.get('keyPrefix')]
  if (key !== null && prefix !== null) throw new HttpError(400, 'Give key or keyPrefix, not both')

  const wanted = key ?? prefix
  if (wanted === null) {
    const listed = (field: 'key' | 'keyPrefix') => limits?.flatMap((grant) => grant[field] ?? []).map(asBytes) ?? []
    return limits && { keys: listed('key'), prefixes: listed('keyPrefix') }
  }

  const covering = key === null ? limits?.filter(({ keyPrefix }) => keyPrefix !== undefined) : limits
  if (covering !== undefined && !allowsKey(covering, Buffer.from(wanted)))
    throw new HttpError(403, `The token does not allow this ${key === null ? 'keyPrefix' : 'key'}`)
  return key === null ? { keys: [], prefixes: [asBytes(wanted)] } : { keys: [asBytes(wanted)], prefixes: [] }
}

const asBytes = (text: string): string => Buffer.from(text).toString('latin1')
