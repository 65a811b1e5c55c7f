// Lists a page of the waiting or the delayed jobs (docs/internals/queue.md). The page is merged from sorted sources: the
// partitions, and the parked jobs. The token for the next page has the position in each of them.
import { KafkaError } from '@odradek/client'
import { invalidConfig, quoted, readBacklogReports } from '@odradek/client/internal'
import { type BacklogQuery, type BacklogRecord, ErrorCode, type ListPosition } from '@odradek/protocol'
import { explainDenial, hasErrorCode, type QueueContext } from '../context.ts'
import { jobId } from '../jobs.ts'
import type { JobFilter } from '../options.ts'
import { readParkedJobs } from '../parked-jobs.ts'
import { matchesFilter, toFilterFields } from './filter.ts'

type View = 'waiting' | 'delayed'
type ListedRecord = BacklogRecord & { readonly partition: number }

export interface PageQuery {
  readonly filter: JobFilter | undefined
  readonly limit: number
  readonly after: string | undefined
}

interface Cursor {
  readonly view: View
  readonly positions: readonly ListPosition[]
  /** The timestamp and the id of the last parked job. */
  readonly parked: readonly [number, string]
}

const START = { offset: -1, dueMs: -1, heldOffset: -1, heldIndex: -1 }

export function askLeadersForJobs(context: QueueContext, query: Partial<BacklogQuery>, signal: AbortSignal) {
  const { topic, groupId } = context.layout
  const reading = readBacklogReports(context.cluster, topic, { groupId, isQueue: true, limit: 0, ...query }, { signal })
  return explainDenial(context, `Read on the topic ${topic}, and Describe on the group ${groupId}`, reading)
}

export function noFilters(what: string): KafkaError {
  const message = `${what} needs Odradek 0.13 or later, which the leader of the queue does not run`
  return new KafkaError(ErrorCode.UNSUPPORTED_VERSION, { message })
}

export function requireCompleteList(limit: number, limitMet: number): void {
  if (limitMet >= limit) return
  const message = `The jobs are too large for a list of ${limit}: set limit to ${limitMet} or less`
  throw new KafkaError(ErrorCode.MESSAGE_TOO_LARGE, { message })
}

/** `next` is undefined if the list ends with this page. */
export async function readPage(
  context: QueueContext,
  view: View,
  { filter, limit, after, signal }: PageQuery & { readonly signal: AbortSignal }
): Promise<{ records: ListedRecord[]; next: string | undefined }> {
  const isWaiting = view === 'waiting'
  const what = isWaiting ? 'listWaiting()' : 'listDelayed()'
  const cursor = parseCursor(after, view, what)
  const query = { view, limit, ...toFilterFields(filter), after: cursor.positions }
  const reports = await askLeadersForJobs(context, query, signal).catch((cause) => {
    if (!hasErrorCode(cause, ErrorCode.UNSUPPORTED_VERSION)) throw cause
    const message = `${what} needs current brokers of Odradek: Apache Kafka does not report which jobs wait. Failed ones can be listed (odradek queue jobs --state failed)`
    throw new KafkaError(cause.errorCode, { message, cause })
  })
  const hasPages = reports.every(({ retrying = -1 }) => retrying >= 0)
  if (!hasPages && (filter ?? after) !== undefined) throw noFilters(`${what} with a filter or a further page`)
  requireCompleteList(limit, Math.min(...reports.map((each) => (isWaiting ? each.unfinishedLimit : each.delayedLimit))))

  const sources = reports.map(({ partition, unfinishedRecords, delayedRecords }) =>
    (isWaiting ? unfinishedRecords : delayedRecords).map((record) => ({ ...record, partition }))
  )
  const parked = isWaiting ? await listParked(context, { filter, cursor, signal }) : []
  const readTime = (record: ListedRecord) => (isWaiting ? record.timestamp : record.deliverAt)
  const taken = takeEarliest([...sources, parked], limit, readTime)

  const total = reports.reduce((sum, each) => sum + (isWaiting ? each.waiting + each.acquired : each.delayed), 0)
  const hasMore = taken.flat().length === limit && (after !== undefined || total + parked.length > limit)
  // The records of a leader without pages have no positions.
  const next = hasMore ? formatCursor(hasPages ? advance(cursor, taken) : cursor) : undefined
  return { records: taken.flat().sort((a, b) => readTime(a) - readTime(b)), next }
}

async function listParked(
  context: QueueContext,
  { filter, cursor, signal }: Pick<PageQuery, 'filter'> & { readonly cursor: Cursor; readonly signal: AbortSignal }
): Promise<ListedRecord[]> {
  const compare = ([aMs, a]: Cursor['parked'], [bMs, b]: Cursor['parked']) => aMs - bMs || (a < b ? -1 : Number(a > b))
  const { records } = await readParkedJobs(context, Infinity, signal)
  return records
    .map((record) => ({ ...record, deliverAt: -1 }))
    .filter((record) => matchesFilter(record.headers, filter) && compare(locateParked(record), cursor.parked) > 0)
    .sort((a, b) => compare(locateParked(a), locateParked(b)))
}

function locateParked(record: ListedRecord): Cursor['parked'] {
  return [record.timestamp, jobId(record)]
}

/** Returns a prefix of each source, with `limit` records in all. */
function takeEarliest<T>(sources: readonly (readonly T[])[], limit: number, readTime: (record: T) => number): T[][] {
  const taken = sources.map((): T[] => [])
  for (let count = 0; count < limit; count++) {
    const times = sources.map((source, at) =>
      taken[at].length < source.length ? readTime(source[taken[at].length]) : Infinity
    )
    const earliestMs = Math.min(...times)
    if (earliestMs === Infinity) break

    const at = times.indexOf(earliestMs)
    taken[at].push(sources[at][taken[at].length])
  }
  return taken
}

/** The last of `taken` are the parked jobs. */
function advance({ view, positions, parked }: Cursor, taken: readonly ListedRecord[][]): Cursor {
  const byPartition = new Map(positions.map((position) => [position.partition, position]))
  for (const { partition, offset, timestamp, deliverAt, heldOffset = -1, heldIndex = -1 } of taken
    .slice(0, -1)
    .flat()) {
    const dueMs = view === 'waiting' ? timestamp : deliverAt
    const reached = heldOffset < 0 ? { offset } : { dueMs, heldOffset, heldIndex }
    byPartition.set(partition, { partition, ...START, ...byPartition.get(partition), ...reached })
  }

  const lastParked = taken.at(-1)?.at(-1)
  return { view, positions: [...byPartition.values()], parked: lastParked ? locateParked(lastParked) : parked }
}

function formatCursor({ view, positions, parked }: Cursor): string {
  const rows = positions.map((each) => [each.partition, each.offset, each.dueMs, each.heldOffset, each.heldIndex])
  return `${view}.${Buffer.from([...parked, ...rows].join(' ')).toString('base64url')}`
}

function parseCursor(token: string | undefined, view: View, what: string): Cursor {
  if (token === undefined) return { view, positions: [], parked: [-2, ''] }

  const text = typeof token === 'string' ? Buffer.from(token.slice(view.length + 1), 'base64url').toString() : ''
  const [timestamp, id = '', ...rows] = text.split(' ')
  const numbers = rows.map((row) => row.split(',').map(Number))
  const positions = numbers.map(([partition, offset, dueMs, heldOffset, heldIndex]) => ({
    partition,
    offset,
    dueMs,
    heldOffset,
    heldIndex
  }))
  const cursor: Cursor = { view, positions, parked: [Number(timestamp), id] }
  if ([cursor.parked[0], ...numbers.flat()].every(Number.isSafeInteger) && formatCursor(cursor) === token) return cursor
  throw invalidConfig(`after must be the \`next\` of a page of ${what}, not ${quoted(token)}`)
}
