// Lists a queue's schedules, and cancels jobs and schedules: by their ids, or all jobs of a group or a batch.
import { counted } from '@odradek/base'
import type { CancelOptions, DelayedJob, JobFilter, JobList, Queue, WaitingJob } from '@odradek/queue'
import { type Content, toJsonContent } from '../records/contents.ts'
import { Refusal } from '../refusal.ts'
import { describeInterval } from './limits.ts'
import { type JobRow, listWhatFits, openExisting, type QueueClients, toJobRow } from './queues.ts'
import { isUnsupported } from './share-progress.ts'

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
  /** An id can have several pending jobs, because its retries are kept beside a new job. */
  readonly jobCount: number
  readonly hadSchedule: boolean
  /** A job that has started is not cancelled, even if its worker has died. It is retried if it fails. */
  readonly isRunning: boolean
}

/** The jobs that a group or a batch had when it was cancelled. */
export type CancelledCounts = Readonly<Record<'waiting' | 'active' | 'delayed', number>>

/** An id is unique only within these. */
export interface IdScope extends Omit<JobFilter, 'id'> {
  readonly isLast?: boolean | undefined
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

/** The waiting, active and delayed jobs and the schedule of exactly this id. */
export async function findRowsWithId(
  clients: QueueClients,
  { queue: name, id, ...scope }: IdScope & { queue: string; id: string }
): Promise<(JobRow | ScheduleRow)[]> {
  await using queue = await openExisting(clients, name)
  const schedule = await findSchedule(queue, id, scope)
  const jobs = (await listJobsWithId(queue, id, scope)).map(toJobRow)
  return schedule === undefined ? jobs : [...jobs, { ...schedule, value: toJsonContent(schedule.value) }]
}

/** A schedule has no group and no batch. */
async function findSchedule(queue: Queue, id: string, { group, batch }: IdScope) {
  return (group ?? batch) === undefined ? await queue.getSchedule(id) : undefined
}

async function listJobsWithId(queue: Queue, id: string, { group, batch, isLast = false }: IdScope) {
  const jobs: (WaitingJob<unknown> | DelayedJob<unknown>)[] = []
  for (const list of ['listDelayed', 'listWaiting'] as const) {
    let after: string | undefined
    do {
      const page = await listWhatFits<JobList<(typeof jobs)[number]>>(1000, (limit) =>
        queue[list]({ group, batch, id, limit, after })
      )
      jobs.push(...page)
      after = page.next
    } while (after !== undefined)
  }
  // The filter also matches the id in the groups and batches that it does not name.
  return jobs.filter((job) => job.group === group && job.batch === batch && (job.isLast ?? false) === isLast)
}

async function planCancellation(queue: Queue, id: string, scope: IdScope): Promise<Cancellation> {
  const status = await queue.get(id, scope)
  const hadSchedule = (await findSchedule(queue, id, scope)) !== undefined
  const jobs = await listJobsWithId(queue, id, scope).catch((error) => {
    if (!isUnsupported(error)) throw error
  })

  const isRunning = status.isRunning || (jobs ?? []).some((job) => 'isActive' in job && job.deliveryCount > 0)
  const jobCount =
    jobs === undefined ? Number(status.pending !== undefined) : Math.max(0, jobs.length - Number(isRunning))
  return { id, hadJob: jobCount > 0, jobCount, hadSchedule, isRunning }
}

/** Writes nothing for an id that has neither a job nor a schedule. */
export async function cancelJobs(
  clients: QueueClients,
  { queue: name, ids, isDryRun, ...scope }: IdScope & { queue: string; ids: readonly string[]; isDryRun?: boolean }
): Promise<Cancellation[]> {
  await using queue = await openExisting(clients, name)

  // Look all ids up first, so that an invalid one changes nothing.
  const found: Cancellation[] = []
  for (const id of ids) found.push(await planCancellation(queue, id, scope))
  if (isDryRun) return found

  for (const [at, planned] of found.entries()) {
    const { id, hadSchedule } = planned
    if (!planned.hadJob && !hadSchedule && !planned.isRunning) continue

    // Only the cancellation shows whether a worker has taken the job, or stored its retry, since the lookup.
    const hasRemoved = await queue.cancel(id, scope)
    const { isRunning } = await planCancellation(queue, id, scope)
    const hadJob = hadSchedule ? planned.hadJob : (hasRemoved ?? planned.hadJob)
    found[at] = { id, hadJob, jobCount: hadJob ? Math.max(1, planned.jobCount) : 0, hadSchedule, isRunning }
  }
  return found
}

/** Cancels all jobs of a group or a batch, and resolves to their counts just before. Failed jobs stay. */
export async function cancelAllJobs(
  clients: QueueClients,
  { queue: name, filter, isDryRun }: { queue: string; filter: JobFilter; isDryRun?: boolean }
): Promise<CancelledCounts> {
  const { group, batch, id } = filter
  if ((group ?? batch) === undefined || id !== undefined) {
    throw new Refusal('USAGE', 'To cancel all jobs of a group or a batch, give the group or the batch, and no id')
  }

  await using queue = await openExisting(clients, name)
  const { waiting, active, delayed } = await queue.counts(filter)
  if (!isDryRun) await queue.cancel({ group, ...(batch !== undefined && { batch }) } as CancelOptions)
  return { waiting, active, delayed }
}

/** For example "the pending job and the schedule". Empty if nothing was cancelled. */
export function describeCancelled({ jobCount, hadSchedule }: Pick<Cancellation, 'jobCount' | 'hadSchedule'>): string {
  const jobs = jobCount === 1 ? 'the pending job' : counted(jobCount, 'pending job')
  return [jobCount > 0 && jobs, hadSchedule && 'the schedule'].filter(Boolean).join(' and ')
}

export function describeRule({ cron, timeZone, everyMs = 0 }: ScheduleRow): string {
  return cron === undefined ? `every ${describeInterval(everyMs)}` : `${cron} (${timeZone})`
}
