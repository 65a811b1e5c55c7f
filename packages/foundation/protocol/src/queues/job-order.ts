// How a job's record carries its priority, its group and its batch (docs/internals/queue.md).
//
// The group and the batch are parts of the job's name, which is the value of its id header. Whatever keeps an id
// therefore keeps both: retries, dead letters, lists, and restores.
import { isKeptRetryName, JOB_ID_BYTES_MAX, JOB_ID_HEADER } from './job-ids.ts'

/** One digit. It stays with the job in its retries and dead letters, and counts only beside an id header. */
export const JOB_PRIORITY_HEADER = 'odradek.job.priority'
export const JOB_PRIORITY_MAX = 9
/** Leaves room for a generated id in the job's name. */
export const JOB_GROUP_BYTES_MAX = 100
/** For a group and a batch together. Leaves room for a generated id with the id of its call. */
export const JOB_BATCH_BYTES_MAX = 85

/** Starts a compound name, and precedes the user's id in it. */
const UNIT_SEPARATOR = '\x1f'
/** Precedes a generated id. */
const RECORD_SEPARATOR = '\x1e'
/** These precede a batch. It stands where release 0.12 expects a generated id, so its workers read the right group. */
const PART = '\x1d'
const LAST = '\x1c'

interface Header {
  readonly key: string
  readonly value: Buffer | null
}

/** Each is absent if the user has not given one. */
export interface JobName {
  readonly group?: string
  readonly batch?: string
  /** Set for a job that waits for the others of its batch. */
  readonly isLast?: true
  readonly id?: string
}

/** The jobs that have each of the given parts. A batch belongs to its group: without `group`, it is one that has none. */
export interface JobScope {
  readonly group?: string | undefined
  readonly batch?: string | undefined
}

/** `token` is a generated id, which users never see. */
export function formatJobName(
  name: JobScope & { readonly isLast?: boolean | undefined } & ({ readonly id: string } | { readonly token: string })
): string {
  const { group = '', batch, isLast } = name
  const own = 'token' in name ? RECORD_SEPARATOR + name.token : UNIT_SEPARATOR + name.id
  if (batch !== undefined) return UNIT_SEPARATOR + group + RECORD_SEPARATOR + (isLast ? LAST : PART) + batch + own
  return group === '' && 'id' in name ? name.id : UNIT_SEPARATOR + group + own
}

export function parseJobName(name: string): JobName {
  const groupEnd = findGroupEnd(name)
  if (groupEnd < 0) return { id: name }

  const end = findBatchEnd(name, groupEnd)
  const parts: { -readonly [Part in keyof JobName]: JobName[Part] } = {}
  if (groupEnd > 1) parts.group = name.slice(1, groupEnd)
  if (end > groupEnd) parts.batch = name.slice(groupEnd + 2, end)
  if (end > groupEnd && name[groupEnd + 1] === LAST) parts.isLast = true
  if (name[end] === UNIT_SEPARATOR) parts.id = name.slice(end + 1)
  return parts
}

/** Like `parseJobName`, for an entry in the leader's table, which may be a kept retry. */
export function parseEntryName(entryName: string): JobName {
  return parseJobName(withoutRetryLabel(entryName))
}

export function isInScope(name: JobName, { group, batch }: JobScope): boolean {
  if (batch !== undefined) return name.batch === batch && name.group === group
  return group === undefined || name.group === group
}

/** `id` is the one that `add` gave the job. Without `group`, it matches in every group. */
export interface JobFilter extends JobScope {
  readonly id?: string | undefined
}

export function matchesJobFilter(name: JobName, filter: JobFilter): boolean {
  return isInScope(name, filter) && (filter.id === undefined || name.id === filter.id)
}

/** The group of an entry in the leader's table, which may be a kept retry. Empty for none. */
export function findJobGroup(entryName: string): string {
  const name = withoutRetryLabel(entryName)
  const end = findGroupEnd(name)
  return end < 0 ? '' : name.slice(1, end)
}

/** A key for the batch of an entry in the leader's table, which includes the group. Empty for a job without a batch. */
export function findBatchKey(entryName: string): string {
  const name = withoutRetryLabel(entryName)
  const groupEnd = findGroupEnd(name)
  const end = groupEnd < 0 ? groupEnd : findBatchEnd(name, groupEnd)
  return end === groupEnd ? '' : toBatchKey({ group: name.slice(1, groupEnd), batch: name.slice(groupEnd + 2, end) })
}

export function toBatchKey({ group = '', batch }: JobScope & { readonly batch: string }): string {
  return group + UNIT_SEPARATOR + batch
}

/** The generated id of a job in a batch. It starts with the id of the call that adds the batch. */
export function formatBatchToken(callId: string, token: string): string {
  return `${callId}.${token}`
}

/** The calls that have added those entries that are in a batch, and have a generated id. */
export function findCallIds(entryNames: readonly string[]): Set<string> {
  const callIds = new Set<string>()
  // The jobs of a call are usually neighbours, and their names are equal up to the end of its id.
  let prefix: string | undefined
  for (const name of entryNames) {
    if (name.slice(0, prefix?.length) === prefix) continue

    const { batch, id } = parseEntryName(name)
    if (batch === undefined || id !== undefined) continue

    const tokenAt = name.lastIndexOf(RECORD_SEPARATOR) + 1
    const match = /^([\w-]{1,32})\./.exec(name.slice(tokenAt))
    if (match === null) continue

    callIds.add(match[1])
    prefix = name.slice(0, tokenAt + match[0].length)
  }
  return callIds
}

function withoutRetryLabel(entryName: string): string {
  return isKeptRetryName(entryName) ? entryName.slice(JOB_ID_BYTES_MAX) : entryName
}

/** `groupEnd` for a job without a batch. */
function findBatchEnd(name: string, groupEnd: number): number {
  const hasBatch = name[groupEnd] === RECORD_SEPARATOR && (name[groupEnd + 1] === PART || name[groupEnd + 1] === LAST)
  return hasBatch ? Math.max(groupEnd, findSeparator(name, groupEnd + 2)) : groupEnd
}

/** -1 for a plain id. */
function findGroupEnd(name: string): number {
  return name[0] === UNIT_SEPARATOR ? findSeparator(name, 1) : -1
}

function findSeparator(name: string, from: number): number {
  for (let at = from; at < name.length; at++) {
    if (name[at] === UNIT_SEPARATOR || name[at] === RECORD_SEPARATOR) return at
  }
  return -1
}

/** 0 without the header, and undefined if it is malformed. */
export function readJobPriority(headers: readonly Header[]): number | undefined {
  const header = headers.findLast(({ key }) => key === JOB_PRIORITY_HEADER)
  if (header === undefined) return 0

  const text = String(header.value)
  return /^\d$/.test(text) ? Number(text) : undefined
}

/** The headers of a held job, whose priority a later `add` may have raised. */
export function withJobPriority(headers: readonly Header[], priority: number | undefined): readonly Header[] {
  if (!priority || readJobPriority(headers) === priority) return headers

  // The headers after the id are recognized by their positions.
  const others = headers.filter(({ key }) => key !== JOB_PRIORITY_HEADER)
  const idAt = others.findLastIndex(({ key }) => key === JOB_ID_HEADER)
  return others.toSpliced(idAt, 0, { key: JOB_PRIORITY_HEADER, value: Buffer.from(String(priority)) })
}
