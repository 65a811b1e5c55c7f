// Lists a queue's schedules, and cancels jobs and schedules by their ids.
import { type Content, toJsonContent } from '../records/contents.ts'
import { describeInterval } from './limits.ts'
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
  /** A job that waits for its retry counts as pending. */
  readonly hadJob: boolean
  readonly hadSchedule: boolean
  /** A running job is not cancelled, and is retried if it fails. */
  readonly isRunning: boolean
}

/** Earliest next run first, or by id with `after`. */
export async function listSchedules(
  clients: QueueClients,
  query: {
    queue: string
    limit?: number | undefined
    after?: string | undefined
    signal: AbortSignal
  }
): Promise<ScheduleRow[]> {
  const { limit = 100, after, signal } = query
  await using queue = await openExisting(clients, query.queue)
  return (await queue.listSchedules({ limit, after, signal })).map(({ value, ...schedule }) => ({
    ...schedule,
    value: toJsonContent(value)
  }))
}

/** Writes nothing for an id that has neither a job nor a schedule. */
export async function cancelJobs(
  clients: QueueClients,
  wanted: { queue: string; ids: readonly string[]; group?: string | undefined; isDryRun?: boolean }
): Promise<Cancellation[]> {
  await using queue = await openExisting(clients, wanted.queue)

  const options = wanted.group === undefined ? {} : { group: wanted.group }

  // Look all ids up first, so that an invalid one changes nothing.
  const found: Cancellation[] = []
  for (const id of wanted.ids) {
    const { pending, isRunning } = await queue.get(id, options)
    // A schedule has no group.
    const schedule = wanted.group === undefined ? await queue.getSchedule(id) : undefined
    found.push({ id, hadJob: pending !== undefined, hadSchedule: schedule !== undefined, isRunning })
  }

  if (wanted.isDryRun) return found

  for (const [at, { id, hadJob, hadSchedule, isRunning }] of found.entries()) {
    if (!hadJob && !hadSchedule && !isRunning) continue

    // Only the cancellation shows whether a retry was waiting, or whether a worker has taken the job since the lookup.
    const hasRemoved = await queue.cancel(id, options)
    const after = await queue.get(id, options)
    found[at] = { id, hadJob: hadSchedule ? hadJob : (hasRemoved ?? hadJob), hadSchedule, isRunning: after.isRunning }
  }
  return found
}

/** For example "the pending job and the schedule". Empty if nothing was cancelled. */
export function describeCancelled({ hadJob, hadSchedule }: Pick<Cancellation, 'hadJob' | 'hadSchedule'>): string {
  return [hadJob && 'the pending job', hadSchedule && 'the schedule'].filter(Boolean).join(' and ')
}

export function describeRule({ cron, timeZone, everyMs = 0 }: ScheduleRow): string {
  return cron === undefined ? `every ${describeInterval(everyMs)}` : `${cron} (${timeZone})`
}
