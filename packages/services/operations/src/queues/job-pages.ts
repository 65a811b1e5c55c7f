// Pages through, searches and sorts a queue's jobs and schedules. The brokers filter and page a list of any length.
// They cannot search or sort it, so those cover its first rows, and every job whose id, group or batch is the text.
import { hash } from 'node:crypto'
import { OdradekError } from '@odradek/base'
import type { JobFilter } from '@odradek/queue'
import type { Paging } from '../paging.ts'
import type { Content } from '../records/contents.ts'
import { Refusal } from '../refusal.ts'
import { findRowsWithId, listSchedules, type ScheduleRow } from './job-ids.ts'
import { type JobRow, listWhatFits, type QueueClients, readJobs } from './queues.ts'

type Row = JobRow | ScheduleRow

export interface JobPageQuery {
  readonly queue: string
  /** A state of jobs, or `schedules`. */
  readonly state: string
  /** Does not apply to schedules. */
  readonly filter: JobFilter
  /** The number of jobs in that state that match the filter, if it is known. */
  readonly count: number | undefined
  /** The number of a page of failed jobs, of schedules, or of a searched or sorted list. */
  readonly page: number
  /** For the other lists: the `next` of the previous page. */
  readonly after: string | undefined
  /** Matches a part of a custom id, group, batch, key, value or error, in any case. Empty for all rows. */
  readonly search: string
  /** One of JOB_SORTS, after a `-` for descending order. Empty for the order of the brokers. */
  readonly sort: string
  readonly signal: AbortSignal
}

export interface JobPage {
  readonly rows: readonly Row[]
  /** Absent for a list whose pages have tokens. */
  readonly paging?: Paging
  readonly next?: string | undefined
  /** For a search: the rows of all its pages. */
  readonly matches?: readonly Row[]
  /** Set if only this many rows could be listed, searched or sorted. */
  readonly cutAt?: number | undefined
}

const PAGE_SIZE = 100
const SEARCHED_MAX = 10_000
/** Unlike the other lists, that of failed jobs has no limit on its bytes. */
const FAILED_SEARCHED_MAX = 1000
const JOB_SORTS = ['time', 'priority', 'attempts'] as const

export async function readJobPage(clients: QueueClients, query: JobPageQuery): Promise<JobPage> {
  const { state, search, sort, count, after } = query
  const toPaging = (total: number): Paging => {
    const pages = Math.max(1, Math.ceil(total / PAGE_SIZE))
    return { total, pages, page: Math.min(query.page, pages) }
  }

  if (search === '' && sort === '' && state !== 'schedules') {
    if (state !== 'failed') return listWhatFits(PAGE_SIZE, (limit) => listRows(clients, query, { limit, after }))
    if (count !== undefined) {
      const paging = toPaging(count)
      const offset = (paging.page - 1) * PAGE_SIZE
      return { paging, ...(await listRows(clients, query, { limit: PAGE_SIZE, offset })) }
    }
  }

  const { rows, cutAt } = await findRows(clients, query)
  const paging = toPaging(rows.length)
  const end = paging.page * PAGE_SIZE
  return { paging, rows: rows.slice(end - PAGE_SIZE, end), cutAt, ...(search !== '' && { matches: rows }) }
}

/** Identifies a value in a list whose rows move, and need not have an id. */
export const digestValue = ({ text, base64 }: Content): string => hash('sha256', text ?? base64 ?? '', 'base64url')

/** Finds a value that a page has shown, by its digest. */
export async function readJobValue(clients: QueueClients, query: JobPageQuery, digest: string): Promise<Content> {
  // Failed jobs move to a neighbouring page when others fail or are removed.
  const pages = query.state === 'failed' ? [query.page, query.page + 1, Math.max(1, query.page - 1)] : [query.page]
  for (const page of pages) {
    const { rows, matches = rows } = await readJobPage(clients, { ...query, page })
    const found = matches.find(({ value }) => value !== null && digestValue(value) === digest)?.value
    if (found) return found
  }
  throw new Refusal('NOT_FOUND', 'The job has left this part of the list: go back and reload it')
}

async function findRows(clients: QueueClients, query: JobPageQuery) {
  const { search } = query
  const { rows, cutAt } = await listFirst(clients, query)
  let found = rows.filter((row) => matchesSearch(row, search))

  if (cutAt !== undefined && search !== '') {
    for (const name of ['batch', 'group', 'id'] as const) {
      const named = await listNamed(clients, query, name)
      // These rows include the earlier ones that have this name.
      if (named.length > 0) found = [...named, ...found.filter((row) => !isNamed(row, query, name))]
    }
  }
  return { rows: sortRows(found, query.sort), cutAt }
}

/** A job's own id and its ticket must match completely, because any short number would occur in some of them. */
function matchesSearch(row: Row, search: string): boolean {
  if ('state' in row && (row.id === search || row.ticket === search)) return true
  const texts = 'state' in row ? [row.customId, row.group, row.batch, row.key, row.error] : [row.id]
  const wanted = search.toLowerCase()
  return [...texts, row.value?.text ?? ''].some((text) => text?.toLowerCase().includes(wanted))
}

function sortRows(rows: Row[], sort: string): Row[] {
  if (sort === '') return rows
  const field = JOB_SORTS.find((each) => each === sort.replace(/^-/, ''))
  if (field === undefined) throw new Refusal('USAGE', `The list can be sorted by ${JOB_SORTS.join(', ')}, not ${sort}`)

  const read = (row: Row) => ('state' in row ? (row[field] ?? 0) : row.nextRunAt)
  return rows.sort((a, b) => (sort.startsWith('-') ? -1 : 1) * (read(a) - read(b)))
}

function isNamed(row: Row, { search, filter }: JobPageQuery, name: keyof JobFilter): boolean {
  if (!('state' in row)) return row.id === search
  return name === 'batch'
    ? row.batch === search && row.group === filter.group
    : search === (name === 'id' ? row.customId : row.group)
}

/** The rows that have the searched text as their id, group or batch, anywhere in the list. */
async function listNamed(clients: QueueClients, query: JobPageQuery, name: keyof JobFilter): Promise<Row[]> {
  const { queue, state, filter, search } = query
  try {
    if (state === 'schedules') {
      return name === 'id'
        ? (await findRowsWithId(clients, { queue, id: search })).filter((row) => 'nextRunAt' in row)
        : []
    }
    // A batch without a group is not part of any group.
    if (filter[name] !== undefined || (name === 'group' && filter.batch !== undefined)) return []
    return (await listFirst(clients, { ...query, filter: { ...filter, [name]: search } })).rows
  } catch (error) {
    // The text is not a valid name, so no job has it.
    if (error instanceof OdradekError && error.code === 'INVALID_CONFIG') return []
    throw error
  }
}

async function listRows(
  clients: QueueClients,
  { queue, state, filter, signal }: JobPageQuery,
  range: { limit: number; offset?: number; after?: string | undefined }
): Promise<{ rows: Row[]; next?: string | undefined }> {
  if (state === 'schedules') return { rows: await listSchedules(clients, { queue, limit: range.limit, signal }) }
  const order = state === 'failed' ? 'newest' : 'oldest'
  return readJobs(clients, { queue, state, ...filter, ...range, order, signal })
}

/** `cutAt` is set if there may be more rows. */
function listFirst(clients: QueueClients, query: JobPageQuery): Promise<{ rows: Row[]; cutAt: number | undefined }> {
  return listWhatFits(query.state === 'failed' ? FAILED_SEARCHED_MAX : SEARCHED_MAX, async (limit) => {
    const { rows } = await listRows(clients, query, { limit })
    return { rows, cutAt: rows.length === limit ? limit : undefined }
  })
}
