// Asks the leader for the state of one id, or for the schedules.

import type { Deserializer } from '@odradek/client'
import { askLeaders, describeTopics } from '@odradek/client/internal'
import {
  BACKLOG_LIMIT_MAX,
  type BacklogQuery,
  ErrorCode,
  JOB_ID_PARTITION,
  parseJobCommand,
  parseScheduleRule
} from '@odradek/protocol'
import { noJobIds } from './commands.ts'
import { explainDenial, hasErrorCode, type QueueContext } from './context.ts'
import { type JobStatus, type Schedule, toListedJob } from './jobs.ts'
import { readLastRun } from './retry-header.ts'

interface Lookup<V> {
  readonly context: QueueContext
  readonly serde: Deserializer<V>
  readonly signal: AbortSignal
}

export async function askForJob(lookup: Omit<Lookup<unknown>, 'serde'>, jobId: string) {
  const { topic, groupId } = lookup.context.layout
  const permission = `Read on the topic ${topic}, and Describe on the group ${groupId}`
  const report = await ask(lookup, { groupId, jobId, limit: 1 }, permission)
  return {
    pending: report?.delayedRecords.at(0),
    started: report?.unfinishedRecords.at(0),
    isRunning: report?.runningJobs === 1
  }
}

export async function readJobStatus<V>(lookup: Lookup<V>, jobId: string): Promise<JobStatus<V>> {
  const { pending, started, isRunning: hasStarted } = await askForJob(lookup, jobId)
  // A record that has just been released has no delivery yet. A leader of release 0.12 does not report `started`.
  const isWaiting = started?.isAcquired === false && (started.heldOffset !== -1 || started.deliveryCount > 0)
  const isRunning = hasStarted && !isWaiting
  const record = pending ?? (isWaiting ? started : undefined)
  if (record === undefined) return { isRunning }

  const { value, priority } = await toListedJob(record, lookup.serde, lookup.context.layout.topic)
  const dueAt = record === pending ? record.deliverAt : record.timestamp
  return { pending: { value, dueAt, ...(priority && { priority }), ...readLastRun(record.headers) }, isRunning }
}

export async function readSchedule<V>(lookup: Lookup<V>, scheduleId: string): Promise<Schedule<V> | undefined> {
  const { schedules } = await readSchedules(lookup, { scheduleId, limit: BACKLOG_LIMIT_MAX })
  return schedules.find(({ id }) => id === scheduleId)
}

/** Lists the schedules by their next run, or by id with `after`. Without a limit, it lists all of them. */
export async function listSchedules<V>(
  lookup: Lookup<V>,
  { limit, after }: { readonly limit: number | undefined; readonly after: string | undefined }
): Promise<{ schedules: Schedule<V>[]; limitMet: number }> {
  const readPage = (afterId: string | undefined) =>
    readSchedules(lookup, {
      limit: limit ?? BACKLOG_LIMIT_MAX,
      ...(afterId !== undefined && { sortsById: true, afterId })
    })

  const first = await readPage(after)
  if (limit !== undefined || !first.hasMore) return first

  let schedules = after === undefined ? [] : first.schedules
  for (let hasMore = true; hasMore;) {
    const page = await readPage(schedules.at(-1)?.id ?? after ?? '')
    schedules = schedules.concat(page.schedules)
    hasMore = page.hasMore && page.schedules.length > 0
  }
  if (after === undefined) schedules.sort((a, b) => a.nextRunAt - b.nextRunAt)
  return { schedules, limitMet: Infinity }
}

/** `limitMet` is below `limit` if the response had no room for more schedules. */
async function readSchedules<V>(
  lookup: Lookup<V>,
  query: Pick<BacklogQuery, 'limit' | 'scheduleId' | 'sortsById' | 'afterId'>
) {
  const { topic } = lookup.context.layout
  const report = await ask(lookup, { ...query, groupId: '', listsSchedules: true }, `Read on the topic ${topic}`)
  const { delayedRecords = [], delayed = 0, delayedLimit = query.limit } = report ?? {}

  const schedules: Schedule<V>[] = []
  for (const record of delayedRecords) {
    const command = parseJobCommand(record.headers)
    if (typeof command !== 'object' || command.action !== 'schedule') continue

    const { value } = await toListedJob(record, lookup.serde, topic)
    schedules.push({ id: command.id, value, ...parseScheduleRule(command.rule), nextRunAt: record.deliverAt })
  }

  return { schedules, limitMet: delayedLimit, hasMore: delayed > delayedRecords.length }
}

type Query = Omit<BacklogQuery, 'isQueue'>

export function askLeader({ context, signal }: Omit<Lookup<unknown>, 'serde'>, query: Query, permission: string) {
  const { cluster, layout } = context
  const read = async () => {
    await describeTopics(cluster, [layout.topic], { signal })
    const partitions = [{ topic: layout.topic, partition: JOB_ID_PARTITION }]
    const [report] = (await askLeaders(cluster, partitions, { ...query, isQueue: true }, { signal })).values()
    return report
  }
  return explainDenial(context, permission, read())
}

/** Undefined if the queue does not exist yet, so that a program can look before it adds. */
async function ask(lookup: Omit<Lookup<unknown>, 'serde'>, query: Query, permission: string) {
  try {
    const report = await askLeader(lookup, query, permission)
    // A leader that ignores `sortsById` would return the same page forever.
    if (report.runningJobs >= 0 && (!query.sortsById || report.schedules >= 0)) return report
  } catch (error) {
    if (hasErrorCode(error, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)) return undefined
    if (!hasErrorCode(error, ErrorCode.UNSUPPORTED_VERSION)) throw error
  }
  throw noJobIds('the leader of the queue')
}
