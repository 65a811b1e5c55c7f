// The headers by which a record of a queue names a job or a schedule, and says what the leader should do with it
// (docs/internals/queue.md). Clients write them; leaders and restores read them.
import { isUtf8 } from 'node:buffer'
import { DELIVER_AT_HEADER } from './deliver-at.ts'

/** Stays with the job in its retries and dead letters. */
export const JOB_ID_HEADER = 'odradek.job.id'
/** Is followed by a guard: a `deliverAt` that is not a time, so that a leader without job ids rejects the record. */
export const JOB_COMMAND_HEADER = 'odradek.job.command'
export const JOB_GUARD = 'a job command'
/** Clients of release 0.12 end the command of a job with a priority or a group with this suffix. */
const ORDERED_SUFFIX = ' ordered'
/** The command that cancels the group or the batch in its name. */
export const CANCEL_ALL = 'cancel-all'
export const JOB_ID_BYTES_MAX = 128
export const JOB_COMMAND_BYTES_MAX = 512
/** All jobs with ids are in this partition of the queue's topic. */
export const JOB_ID_PARTITION = 0

/** The headers of the control records HELD and DELIVERED. */
export const JobLabel = {
  ID: 'id',
  RULE: 'rule',
  PRIORITY: 'priority',
  RAISES: 'raises',
  /** On HELD and OPEN: the running jobs and the calls that are cancelled, as JSON. */
  CANCELLED: 'cancelled',
  /** The id of a kept retry. One of the next two follows it. */
  RETRY_OF: 'retryOf',
  FAILED_OFFSET: 'failedOffset',
  POSITION: 'position',
  /** These two have the `EarlierRun` of a kept retry. */
  FIRST_OFFSET: 'firstOffset',
  POSTPONED: 'postponed'
} as const

const RETRY_HEADER = 'queue.retry'
const OPENING_BRACE = 0x7b

export type ScheduleRule = { readonly cron: string; readonly timeZone: string } | { readonly everyMs: number }

/** The first three add a job, and differ in what happens to a pending one. `rule` is a formatted ScheduleRule. */
export type JobCommand =
  | {
      readonly action: 'keep' | 'replace' | 'update'
      readonly id: string
      /** Set for a job of a batch: the call that adds it. */
      readonly callId?: string
    }
  /** With `isAll`, `id` names a group or a batch. */
  | { readonly action: 'cancel'; readonly id: string; readonly isAll?: true }
  /**
   * Holds a job ahead of the id's pending one. `failedOffset` is that of the record whose handler threw. It is absent
   * if that record is finished already, as for a parked job and for `retryFailed`.
   */
  | { readonly action: 'retry'; readonly id: string; readonly failedOffset?: number | undefined }
  | { readonly action: 'schedule'; readonly id: string; readonly rule: string }

interface Header {
  readonly key: string
  readonly value: Buffer | null
}

export function formatScheduleRule(rule: ScheduleRule): string {
  return 'everyMs' in rule ? `every ${rule.everyMs}` : `cron ${rule.timeZone} ${rule.cron}`
}

export function parseScheduleRule(text: string): ScheduleRule | undefined {
  const interval = /^every ([1-9]\d{0,14})$/.exec(text)
  if (interval !== null) return { everyMs: Number(interval[1]) }

  const cron = /^cron (\S+) (.+)$/.exec(text)
  return cron === null ? undefined : { cron: cron[2], timeZone: cron[1] }
}

/** A leader without batches rejects this command. */
export function formatBatchCommand(action: string, callId: string): string {
  return `${action} batch ${callId}`
}

/** The headers that end a command. They follow the id, and the job's own `deliverAt`. */
export function toCommandHeaders(command: string): { key: string; value: string }[] {
  return [
    { key: JOB_COMMAND_HEADER, value: command },
    { key: DELIVER_AT_HEADER, value: JOB_GUARD }
  ]
}

/** The job's own headers. */
export function withoutJobCommand<H extends Header>(headers: readonly H[]): readonly H[] {
  const at = findBeforeTime(headers, JOB_COMMAND_HEADER)
  return at < 0 ? headers : headers.toSpliced(at, 2)
}

/** A released retry has its id last, so that it is not held again in a topic to which a mirror copies it. */
export function toReleasedHeaders<H extends Header>(headers: readonly H[]): readonly H[] {
  const own = withoutJobCommand(headers)
  if (own !== headers) return own

  const isId = ({ key }: H) => key === JOB_ID_HEADER
  return [...headers.filter((header) => !isId(header)), ...headers.filter(isId)]
}

export function readJobId(headers: readonly Header[]): string | undefined {
  return headers.findLast(({ key }) => key === JOB_ID_HEADER)?.value?.toString()
}

/**
 * Returns undefined for an ordinary record. Release 0.11 stored retries without a command header.
 * An id alone is not a command, because other clients may copy it to unrelated jobs.
 */
export function parseJobCommand(headers: readonly Header[]): JobCommand | 'invalid' | undefined {
  const idAt = headers.findLastIndex(({ key }) => key === JOB_ID_HEADER)
  const idBytes = idAt < 0 ? undefined : headers[idAt].value
  if (idBytes == null) return undefined

  const isValidId = idBytes.length > 0 && idBytes.length <= JOB_ID_BYTES_MAX && isUtf8(idBytes)
  const id = isValidId ? idBytes.toString() : undefined
  const at = findBeforeTime(headers, JOB_COMMAND_HEADER)
  if (at < 0) {
    const retryAt = findBeforeTime(headers, RETRY_HEADER)
    const isRetry = retryAt > idAt && headers[retryAt].value?.[0] === OPENING_BRACE
    if (!isRetry || id === undefined) return undefined

    return { action: 'retry', id, failedOffset: parseFailedOffset(String(headers[retryAt].value)) }
  }

  const { value } = headers[at]
  if (id === undefined || value === null || value.length > JOB_COMMAND_BYTES_MAX) return 'invalid'
  const text = value.toString()
  const action = text.endsWith(ORDERED_SUFFIX) ? text.slice(0, -ORDERED_SUFFIX.length) : text
  if (action === 'keep' || action === 'replace' || action === 'update' || action === 'cancel') return { action, id }
  if (text === CANCEL_ALL) return { action: 'cancel', id, isAll: true }
  const [, ifPending, callId] = /^(keep|replace|update) batch ([\w-]+)$/.exec(text) ?? []
  if (ifPending === 'keep' || ifPending === 'replace' || ifPending === 'update')
    return { action: ifPending, id, callId }
  if (text === 'keep-retry') {
    const failedOffset = parseFailedOffset(String(headers.findLast(({ key }) => key === RETRY_HEADER)?.value))
    return { action: 'retry', id, failedOffset }
  }
  return parseScheduleRule(text) === undefined ? 'invalid' : { action: 'schedule', id, rule: text }
}

function parseFailedOffset(retryState: string): number | undefined {
  const field = /"failedOffset":(\d{1,15})[,}]/.exec(retryState)
  return field === null ? undefined : Number(field[1])
}

/** What a worker's retry says about the job's past. */
export interface EarlierRun {
  /** The offset of the job's first record, which orders the retries of a group. */
  readonly firstOffset: number
  /** True if the last run threw `RetryLater`. */
  readonly isPostponed: boolean
}

/** Takes the headers of a retry. Undefined for a job of `retryFailed`, which starts afresh. */
export function readEarlierRun(headers: readonly Header[]): EarlierRun | undefined {
  const state = String(headers.findLast(({ key }) => key === RETRY_HEADER)?.value)
  const field = /"offset":(\d{1,15})[,}]/.exec(state)
  return field === null
    ? undefined
    : { firstOffset: Number(field[1]), isPostponed: state.includes('"isPostponed":true') }
}

/** The index of the last header with this name, if `deliverAt` follows it; otherwise -1. */
function findBeforeTime(headers: readonly Header[], name: string): number {
  const at = headers.findLastIndex(({ key }) => key === name)
  return at >= 0 && headers.at(at + 1)?.key === DELIVER_AT_HEADER ? at : -1
}

/** The headers of a schedule's job: the schedule's own, and a lineage (queue/src/lineage.ts) with its time. */
export function toOccurrenceHeaders(schedule: readonly Header[], lineageId: string, dueMs: number): Header[] {
  return [
    ...withoutJobCommand(schedule),
    { key: RETRY_HEADER, value: Buffer.from(`${lineageId} ${dueMs} 0 ${dueMs}`) },
    { key: DELIVER_AT_HEADER, value: Buffer.from(String(dueMs)) }
  ]
}

/** The time of the occurrence from which a job descends. Undefined unless the lineage is that of a schedule's job. */
export function parseOccurrenceMs(lineage: string | undefined): number | undefined {
  const match = /^s\d+-(\d{1,16}) /.exec(lineage ?? '')
  return match === null ? undefined : Number(match[1])
}

/** True for a job that a schedule has added, but not for its retry. */
export function isOccurrence(headers: readonly Header[]): boolean {
  return /^s\d+-\d+ \d+ 0 /.test(String(headers.findLast(({ key }) => key === RETRY_HEADER)?.value))
}

/** Why a leader rejected a command. `crowded` means that the job's group holds too many jobs, and `neighbour` that only other records of the batch were at fault. */
export type JobRefusal = 'full' | 'crowded' | 'invalid' | 'neighbour'

/** Produce has one error code for a whole batch, so the cause is a prefix of the record's error message. */
export function formatJobRefusal(kind: JobRefusal, message: string): string {
  return `[job ${kind}] ${message}`
}

export function parseJobRefusal(text: string): { readonly kind: JobRefusal; readonly message: string } | undefined {
  const match = /\[job (full|crowded|invalid|neighbour)\] (.*)$/s.exec(text)
  return match === null ? undefined : { kind: match[1] as JobRefusal, message: match[2] }
}

// In memory, a kept retry is an entry like the pending job of an id, under a name that is too long to be an id. Release
// 0.11 stored that name as the id. Since 0.12, the control records have the retry's fields instead.
const AHEAD = 'ahead '

/** `position` is an offset of the append that holds the retry, which no other entry has. */
export type KeptRetry = { readonly id: string } & ({ readonly failedOffset: number } | { readonly position: number })

/**
 * A record that fails twice, because its acknowledgement was lost, gets the same name. The names of an id sort in the
 * order of their runs: the retry of the job that has begun, and then the others as they were written.
 */
export function nameKeptRetry(retry: KeptRetry): string {
  const label = 'failedOffset' in retry ? retry.failedOffset : `new ${String(retry.position).padStart(16, '0')}`
  return `${AHEAD}${label}`.padEnd(JOB_ID_BYTES_MAX) + retry.id
}

/** Undefined for any other name. */
export function parseKeptRetryName(name: string | undefined): KeptRetry | undefined {
  if (name === undefined || !isKeptRetryName(name)) return undefined

  const match = /^ahead (new )?(\d+) +$/.exec(name.slice(0, JOB_ID_BYTES_MAX))
  if (match === null) return undefined

  const [id, offset] = [name.slice(JOB_ID_BYTES_MAX), Number(match[2])]
  return match[1] === undefined ? { id, failedOffset: offset } : { id, position: offset }
}

export function toRetryLabels(retry: KeptRetry): { key: string; value: string }[] {
  return [
    { key: JobLabel.RETRY_OF, value: retry.id },
    'failedOffset' in retry
      ? { key: JobLabel.FAILED_OFFSET, value: String(retry.failedOffset) }
      : { key: JobLabel.POSITION, value: String(retry.position) }
  ]
}

/** The name of the entry in a HELD record, or those of the entries that a DELIVERED record releases. */
export function readEntryNames(labels: readonly Header[]): string[] {
  return labels.flatMap(({ key, value }, at) => {
    if (key === JobLabel.ID && value?.length) return value.toString()
    if (key !== JobLabel.RETRY_OF) return []

    const next = labels[at + 1]
    const [id, offset] = [String(value), Number(String(next.value))]
    return nameKeptRetry(next.key === JobLabel.POSITION ? { id, position: offset } : { id, failedOffset: offset })
  })
}

export function isKeptRetryName(name: string | undefined): boolean {
  return name !== undefined && name.length > JOB_ID_BYTES_MAX
}

/** The id that is running while the entry with this name runs. Release 0.11 also stored retries that block no id. */
export function findRunningId(name: string): string {
  return isKeptRetryName(name) && name.startsWith(AHEAD) ? name.slice(JOB_ID_BYTES_MAX) : name
}
