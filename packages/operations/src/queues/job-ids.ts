// Lists a queue's schedules, and cancels jobs and schedules by their ids.
import { BACKLOG_LIMIT_MAX } from '@odradek/protocol'
import { type Content, toContent } from '../records/contents.ts'
import { openExisting, type QueueClients } from './queues.ts'

export interface ScheduleRow {
  readonly id: string
  readonly cron?: string
  readonly timeZone?: string
  readonly everyMs?: number
  readonly nextRunAt: number
  /** Null unless the value is JSON. */
  readonly value: Content | null
}

export interface Cancellation {
  readonly id: string
  readonly hadJob: boolean
  readonly hadSchedule: boolean
  /** A running job is not cancelled, and neither is its retry. */
  readonly isRunning: boolean
}

/** Earliest next run first. Longer values than `valueBytesMax` are truncated. */
export async function listSchedules(
  clients: QueueClients,
  query: { queue: string; limit?: number | undefined; valueBytesMax?: number; signal: AbortSignal }
): Promise<ScheduleRow[]> {
  const { limit = 100, valueBytesMax, signal } = query
  await using queue = await openExisting(clients, query.queue)
  return (await queue.listSchedules({ limit, signal })).map(({ value, ...schedule }) => ({
    ...schedule,
    value: toContent(value === undefined ? null : Buffer.from(JSON.stringify(value)), valueBytesMax)
  }))
}

/** Writes nothing for an id that has neither a pending job nor a schedule. */
export async function cancelJobs(
  clients: QueueClients,
  wanted: { queue: string; ids: readonly string[]; isDryRun?: boolean }
): Promise<Cancellation[]> {
  await using queue = await openExisting(clients, wanted.queue)
  const scheduled = new Set((await queue.listSchedules()).map(({ id }) => id))
  const mayHaveMore = scheduled.size === BACKLOG_LIMIT_MAX

  // Look all ids up first, so that an invalid one changes nothing.
  const found: Cancellation[] = []
  for (const id of wanted.ids) {
    const { pending, isRunning } = await queue.get(id)
    found.push({ id, hadJob: pending !== undefined, hadSchedule: scheduled.has(id), isRunning })
  }

  for (const { id, hadJob, hadSchedule } of wanted.isDryRun ? [] : found) {
    if (hadJob || hadSchedule || mayHaveMore) await queue.cancel(id)
  }
  return found
}

/** For example "the pending job and the schedule". Empty if nothing was cancelled. */
export function describeCancelled({ hadJob, hadSchedule }: Pick<Cancellation, 'hadJob' | 'hadSchedule'>): string {
  return [hadJob && 'the pending job', hadSchedule && 'the schedule'].filter(Boolean).join(' and ')
}

export function describeRule({ cron, timeZone, everyMs }: ScheduleRow): string {
  return cron === undefined ? `every ${everyMs} ms` : `${cron} (${timeZone})`
}
