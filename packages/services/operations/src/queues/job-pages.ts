// Pages through and searches a queue's jobs and schedules. Brokers list only the first jobs of a state, so a search
// also asks for its text as an id, which finds that job among any number.
import { hash } from 'node:crypto'
import { KafkaError } from '@odradek/client'
import { JOB_ID_BYTES_MAX } from '@odradek/protocol'
import type { Clients } from '../cluster/clients.ts'
import type { Paging } from '../paging.ts'
import { type Content, toJsonContent } from '../records/contents.ts'
import { Refusal } from '../refusal.ts'
import { listSchedules, type ScheduleRow } from './job-ids.ts'
import { type JobRow, listJobs, openExisting } from './queues.ts'

type Row = JobRow | ScheduleRow

export interface JobPageQuery {
  readonly queue: string
  /** A state of jobs, or `schedules`. */
  readonly state: string
  /** The number of jobs in that state, if it is known. */
  readonly count: number | undefined
  readonly page: number
  /** Matches a part of an id, ticket, key, value or error, in any case. Empty for all rows. */
  readonly search: string
  readonly signal: AbortSignal
}

export interface JobPage extends Paging {
  readonly rows: readonly Row[]
  /** Set if only this many rows could be listed or searched. */
  readonly cutAt: number | undefined
}

const PAGE_SIZE = 100
const LISTED_MAX = 10_000
/** Unlike the other lists, that of failed jobs has no limit on its bytes. */
const FAILED_SEARCHED_MAX = 1000

export async function readJobPage(clients: Clients, query: JobPageQuery): Promise<JobPage> {
  const { state, search, count } = query
  const paging = (total: number): Paging => {
    const pages = Math.max(1, Math.ceil(total / PAGE_SIZE))
    return { total, pages, page: Math.min(query.page, pages) }
  }
  const cut = (rows: readonly Row[], total: number, cutAt?: number): JobPage => {
    const end = paging(total).page * PAGE_SIZE
    return { ...paging(total), rows: rows.slice(end - PAGE_SIZE, end), cutAt }
  }

  if (search !== '' || count === undefined) {
    const { rows, cutAt } = await findRows(clients, query)
    return cut(rows, rows.length, cutAt)
  }
  if (state === 'failed') {
    const offset = (paging(count).page - 1) * PAGE_SIZE
    return { ...paging(count), rows: await listRows(clients, query, { limit: PAGE_SIZE, offset }), cutAt: undefined }
  }

  const limit = Math.min(query.page * PAGE_SIZE, LISTED_MAX)
  const { rows, cutAt } = await listFirst(clients, query, limit)
  if (cutAt !== limit) return cut(rows, rows.length, cutAt)
  return cut(rows, Math.min(Math.max(count, limit), LISTED_MAX), count > LISTED_MAX ? LISTED_MAX : undefined)
}

/** Identifies a value in a list whose rows move, and need not have an id. */
export const digestValue = ({ text, base64 }: Content): string => hash('sha256', text ?? base64 ?? '', 'base64url')

/** Finds a value that a page has shown, by its digest. */
export async function readJobValue(clients: Clients, query: JobPageQuery, digest: string): Promise<Content> {
  // Failed jobs move to a neighbouring page when others fail or are removed.
  const nearby = { limit: 3 * PAGE_SIZE, offset: Math.max(0, query.page - 2) * PAGE_SIZE }
  const isPaged = query.state === 'failed' && query.search === ''
  const rows = isPaged ? await listRows(clients, query, nearby) : (await findRows(clients, query)).rows

  const found = rows.find(({ value }) => value !== null && digestValue(value) === digest)?.value
  if (!found) throw new Refusal('NOT_FOUND', 'The job has left this part of the list: go back and reload it')
  return found
}

/** The rows of the list that have exactly the id in `search`. */
export async function findRowsWithId(clients: Clients, query: JobPageQuery): Promise<Row[]> {
  return (await findRows(clients, query)).rows.filter(
    (row) => ('state' in row ? row.customId : row.id) === query.search
  )
}

async function findRows(clients: Clients, query: JobPageQuery) {
  const { rows, cutAt } = await listFirst(clients, query, query.state === 'failed' ? FAILED_SEARCHED_MAX : LISTED_MAX)
  const wanted = query.search.toLowerCase()
  const matches = rows.filter((row) => searchedTexts(row).some((text) => text?.toLowerCase().includes(wanted)))

  const isListed = matches.some((row) => ('state' in row ? row.customId : row.id) === query.search)
  const unlisted = cutAt === undefined || wanted === '' || isListed ? [] : await findById(clients, query)
  return { rows: [...unlisted, ...matches], cutAt }
}

function searchedTexts(row: Row): (string | null | undefined)[] {
  const ofJob = 'state' in row ? [row.customId, row.group, row.ticket, row.key, row.error] : []
  return [row.id ?? '', row.value?.text, ...ofJob]
}

function listRows(
  clients: Clients,
  { queue, state, signal }: JobPageQuery,
  range: { limit: number; offset?: number }
): Promise<Row[]> {
  if (state === 'schedules') return listSchedules(clients, { queue, limit: range.limit, signal })
  return listJobs(clients, { queue, state, ...range, order: state === 'failed' ? 'newest' : 'oldest', signal })
}

/** Lists fewer rows if they are too large for a response. `cutAt` is set if there may be more. */
async function listFirst(
  clients: Clients,
  query: JobPageQuery,
  limit: number
): Promise<{ rows: Row[]; cutAt: number | undefined }> {
  try {
    const rows = await listRows(clients, query, { limit })
    return { rows, cutAt: rows.length === limit ? limit : undefined }
  } catch (error) {
    if (!(error instanceof KafkaError && error.code === 'MESSAGE_TOO_LARGE' && limit > 1)) throw error
    return listFirst(clients, query, Math.max(1, Math.floor(limit / 3)))
  }
}

async function findById(clients: Clients, { queue: name, state, search: id, signal }: JobPageQuery): Promise<Row[]> {
  if (state === 'failed' || Buffer.byteLength(id) > JOB_ID_BYTES_MAX) return []
  await using queue = await openExisting(clients, name)

  if (state === 'schedules') {
    const schedule = await queue.getSchedule(id, { signal })
    return schedule === undefined ? [] : [{ ...schedule, value: toJsonContent(schedule.value) }]
  }

  const { pending } = await queue.get(id, { signal })
  if (pending === undefined) return []
  const found = pending.dueAt > clients.world.clock.now() ? 'delayed' : 'waiting'
  return found === state
    ? [{ customId: id, state, time: pending.dueAt, key: null, value: toJsonContent(pending.value) }]
    : []
}
