// Operations on the queues of `kafka.queue`: counting and listing jobs.

import { errorText, OdradekError } from '@odradek/base'
import type { Admin } from '@odradek/client'
import type { DelayedJob, FailedJob, JobCounts, JobFilter, Queue, QueueLimits, WaitingJob } from '@odradek/queue'
import { queueLayout } from '@odradek/queue/internal'
import { BRIEFLY } from '../briefly.ts'
import { type Content, toContent } from '../records/contents.ts'
import { Refusal } from '../refusal.ts'
import { listQueueNames } from './queue-names.ts'

export interface QueueClients {
  readonly admin: Admin
  openQueue(name: string): Queue
}

export const JOB_STATES = ['waiting', 'delayed', 'failed'] as const
export const JOB_ORDERS = ['oldest', 'newest'] as const
export type JobState = (typeof JOB_STATES)[number]

export interface QueueRow {
  readonly name: string
  readonly waiting?: number
  readonly active?: number
  readonly delayed?: number
  readonly failed?: number
  /** False on Apache Kafka, where `waiting` is the group's lag and includes the active jobs. */
  readonly isExact?: boolean
  /** Why the counts are missing. */
  readonly problem?: string
  /** Each of these six is absent if it does not apply. */
  readonly pause?: NonNullable<QueueLimits['pause']>
  readonly concurrency?: number
  readonly concurrencyPerGroup?: number
  readonly rate?: NonNullable<QueueLimits['rate']>
  readonly heldBy?: NonNullable<QueueLimits['heldBy']>
  readonly groups?: NonNullable<QueueLimits['groups']>
  /** Why the pause and the limits are unknown. */
  readonly limitsProblem?: string
}

export interface JobRow {
  /** A delayed job gets its id when it is due, unless it is a retry. */
  readonly id?: string
  /** The `id` that `add` or `schedule` gave the job. */
  readonly customId?: string
  /** Absent for 0. */
  readonly priority?: number
  readonly group?: string
  readonly batch?: string
  readonly isLast?: true
  /** The ticket that `submit` has returned for the job. */
  readonly ticket?: string
  readonly state: JobState | 'active'
  /** When the job was added, is due, or has failed. */
  readonly time: number
  readonly key: string | null
  readonly value: Content | null
  readonly attempts?: number
  readonly error?: string
  readonly cause?: string | undefined
  readonly stack?: string | undefined
}

export interface JobQuery extends JobFilter {
  readonly queue: string
  readonly state: string
  readonly limit?: number | undefined
  /** Only for waiting and delayed jobs: the `next` of the previous page. */
  readonly after?: string | undefined
  /** Only for failed jobs: the number to skip, and one of JOB_ORDERS. */
  readonly offset?: number | undefined
  readonly order?: string | undefined
  readonly signal: AbortSignal
}

const COUNTED_AT_ONCE = 8
const COUNT_TIMEOUT_MS = 15_000
const JOBS_MAX = 10_000

/** The queue that owns the group or topic with this name. */
export async function findOwningQueue(admin: Admin, name: string): Promise<string | undefined> {
  const queue = /^(.+)\.jobs(\.failed)?$/.exec(name)?.[1]
  if (queue === undefined || (await listQueueNames(admin)).includes(queue)) return queue
  if (!(await mayBeHiddenQueue(admin, queue))) return undefined

  throw new Refusal(
    'PROTECTED',
    `Nothing was changed: ${name} may belong to a queue, whose finished jobs would run again. Checking this requires the Describe permission on the topics ${queue}.jobs and ${queue}.jobs.failed`
  )
}

/**
 * True if ACLs hide some of the queue's topics, no topic is known to be missing, and the queue's share group exists.
 */
async function mayBeHiddenQueue(admin: Admin, queue: string): Promise<boolean> {
  const groupId = `${queue}.jobs`
  const { errors } = await admin.describeTopics([groupId, `${groupId}.failed`]).outcomes()
  const isHidden = errors.size > 0 && errors.values().every(({ code }) => code === 'TOPIC_AUTHORIZATION_FAILED')
  return isHidden && (await admin.describeShareGroups([groupId]).outcomes()).values.size > 0
}

/** Counts the jobs that match the filter. A queue that cannot be counted is listed with its problem. */
export async function countQueues(
  clients: QueueClients,
  names: readonly string[],
  signal: AbortSignal,
  filter: JobFilter = {}
): Promise<QueueRow[]> {
  const count = async (name: string): Promise<QueueRow> => {
    try {
      await using queue = clients.openQueue(name)
      const counts = await queue.counts({ ...filter, timeoutMs: COUNT_TIMEOUT_MS, signal })
      return { name, ...counts, ...(await readLimitFields(queue, signal)) }
    } catch (error) {
      signal.throwIfAborted()
      return { name, problem: errorText(error) }
    }
  }

  const rows: QueueRow[] = []
  for (let at = 0; at < names.length; at += COUNTED_AT_ONCE) {
    rows.push(...(await Promise.all(names.slice(at, at + COUNTED_AT_ONCE).map(count))))
  }
  return rows
}

/** Unlike `countQueues`, it rejects if the queue is missing or the filter is invalid. */
export async function countJobs(
  clients: QueueClients,
  { queue: name, filter, signal }: { queue: string; filter: JobFilter; signal: AbortSignal }
): Promise<JobCounts> {
  await using queue = await openExisting(clients, name)
  return await queue.counts({ ...filter, signal })
}

/** The number of running workers of each queue. It is undefined if the queue's group cannot be described. */
export async function countWorkers(admin: Admin, names: readonly string[]): Promise<(number | undefined)[]> {
  const groupIds = names.map((name) => queueLayout(name).groupId)
  if (groupIds.length === 0) return []

  const { values, errors } = await admin.describeShareGroups(groupIds, BRIEFLY).outcomes()
  return groupIds.map((id) => (errors.get(id)?.code === 'GROUP_ID_NOT_FOUND' ? 0 : values.get(id)?.members.length))
}

/** Brokers that do not support pauses and limits enforce none. */
export async function readLimitFields(queue: Queue, signal: AbortSignal): Promise<Partial<QueueRow>> {
  try {
    const { pause, concurrency, concurrencyPerGroup, rate, heldBy, groups } = await queue.limits({
      timeoutMs: COUNT_TIMEOUT_MS,
      signal
    })
    return {
      ...(pause && { pause }),
      ...(concurrency !== null && { concurrency }),
      ...(concurrencyPerGroup !== null && { concurrencyPerGroup }),
      ...(rate && { rate }),
      ...(heldBy && { heldBy }),
      ...(groups && { groups })
    }
  } catch (error) {
    signal.throwIfAborted()
    const isUnsupported = error instanceof OdradekError && error.code === 'UNSUPPORTED_VERSION'
    return isUnsupported ? {} : { limitsProblem: errorText(error) }
  }
}

/** One page of the jobs in a state. The waiting jobs include the active ones. */
export async function readJobs(
  clients: QueueClients,
  query: JobQuery
): Promise<{ rows: JobRow[]; next?: string | undefined }> {
  const { state, limit = 100, offset = 0, after, group, batch, id, signal } = query
  if (!JOB_STATES.some((known) => known === state)) {
    throw new Refusal('USAGE', `The state must be one of ${JOB_STATES.join(', ')}, not ${state}`)
  }
  if (!(limit >= 1 && limit <= JOBS_MAX)) throw new Refusal('USAGE', `The limit must be from 1 to ${JOBS_MAX}`)
  const order = JOB_ORDERS.find((known) => known === (query.order ?? 'oldest'))
  if (order === undefined) throw new Refusal('USAGE', `The order must be oldest or newest, not ${query.order}`)
  if (state !== 'failed' && (offset !== 0 || order !== 'oldest')) {
    throw new Refusal('USAGE', 'The offset and the order apply only to the state "failed"')
  }
  if (state === 'failed' && after !== undefined) {
    throw new Refusal('USAGE', 'The pages of failed jobs take an offset instead of "after"')
  }

  await using queue = await openExisting(clients, query.queue)
  const page = { group, batch, id, limit, signal }
  if (state === 'failed') return { rows: (await queue.listFailed({ ...page, offset, order })).map(toJobRow) }

  const jobs = await (state === 'waiting'
    ? queue.listWaiting({ ...page, after })
    : queue.listDelayed({ ...page, after }))
  return { rows: jobs.map(toJobRow), next: jobs.next }
}

export function toJobRow(job: WaitingJob<unknown> | DelayedJob<unknown> | FailedJob<unknown>): JobRow {
  const { id, customId, priority, group, batch, isLast, ticket, key, rawValue, attempts, error } = job
  const position: Pick<JobRow, 'state' | 'time'> =
    'failedAt' in job
      ? { state: 'failed', time: job.failedAt }
      : 'isActive' in job
        ? { state: job.isActive ? 'active' : 'waiting', time: job.timestamp }
        : { state: 'delayed', time: job.deliverAt }
  return {
    ...(id && { id }),
    ...position,
    ...(customId !== undefined && { customId }),
    ...(priority !== undefined && { priority }),
    ...(group !== undefined && { group }),
    ...(batch !== undefined && { batch }),
    ...(isLast && { isLast }),
    ...(ticket !== undefined && { ticket }),
    key,
    value: toContent(rawValue),
    ...(attempts !== undefined && { attempts }),
    ...(error && { error: `${error.name}: ${error.message}` }),
    ...('failedAt' in job && { cause: job.error.cause, stack: job.error.stack })
  }
}

/** Calls `list` with a smaller limit if the jobs are too large for a response. */
export async function listWhatFits<T>(limit: number, list: (limit: number) => Promise<T>): Promise<T> {
  try {
    return await list(limit)
  } catch (error) {
    if (!(error instanceof OdradekError && error.code === 'MESSAGE_TOO_LARGE' && limit > 1)) throw error
    return listWhatFits(Math.max(1, Math.floor(limit / 3)), list)
  }
}

export async function openExisting({ admin, openQueue }: QueueClients, name: string): Promise<Queue> {
  if ((await listQueueNames(admin)).includes(name)) return openQueue(name)

  const { topic, failedTopic } = queueLayout(name)
  throw new Refusal(
    'NOT_FOUND',
    `There is no queue ${name}: the topic ${topic} or ${failedTopic} is missing, or hidden by ACLs`
  )
}
