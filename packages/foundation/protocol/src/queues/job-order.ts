// How a job's record carries its priority and its group (docs/internals/queue.md).
//
// The group is a part of the job's name, which is the value of its id header. Whatever keeps an id therefore keeps the
// group: retries, dead letters, lists, and restores.
import { isKeptRetryName, JOB_ID_BYTES_MAX, JOB_ID_HEADER } from './job-ids.ts'

/** One digit. It stays with the job in its retries and dead letters, and counts only beside an id header. */
export const JOB_PRIORITY_HEADER = 'odradek.job.priority'
export const JOB_PRIORITY_MAX = 9
/** Leaves room for a generated id in the job's name. */
export const JOB_GROUP_BYTES_MAX = 100

/** Starts a compound name, and precedes the user's id in it. */
const UNIT_SEPARATOR = '\x1f'
/** Precedes a generated id. */
const RECORD_SEPARATOR = '\x1e'

interface Header {
  readonly key: string
  readonly value: Buffer | null
}

/** Each is absent if the user has not given one. */
export interface JobName {
  readonly group?: string
  readonly id?: string
}

/** `token` is a generated id, which users never see. */
export function formatJobName(
  name: { readonly group?: string | undefined } & ({ readonly id: string } | { readonly token: string })
): string {
  const { group = '' } = name
  if ('token' in name) return UNIT_SEPARATOR + group + RECORD_SEPARATOR + name.token
  return group === '' ? name.id : UNIT_SEPARATOR + group + UNIT_SEPARATOR + name.id
}

export function parseJobName(name: string): JobName {
  const end = findGroupEnd(name)
  if (end < 0) return { id: name }
  return {
    ...(end > 1 && { group: name.slice(1, end) }),
    ...(name[end] === UNIT_SEPARATOR && { id: name.slice(end + 1) })
  }
}

/** The group of an entry in the leader's table, which may be a kept retry. Empty for none. */
export function findJobGroup(entryName: string): string {
  const name = isKeptRetryName(entryName) ? entryName.slice(JOB_ID_BYTES_MAX) : entryName
  const end = findGroupEnd(name)
  return end < 0 ? '' : name.slice(1, end)
}

/** -1 for a plain id. */
function findGroupEnd(name: string): number {
  if (name[0] !== UNIT_SEPARATOR) return -1

  for (let at = 1; at < name.length; at++) {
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
