// Asks the leader for the state of one id, or for the schedules.
import { type BacklogQuery, ErrorCode, JOB_ID_PARTITION, parseJobCommand, parseScheduleRule } from '@odradek/protocol'
import { askLeaders } from '../admin/backlog.ts'
import { describeTopics } from '../admin/topics.ts'
import type { Deserializer } from '../serdes/serde.ts'
import { noJobIds } from './commands.ts'
import { explainDenial, hasErrorCode, type QueueContext } from './context.ts'
import { type JobStatus, type Schedule, toListedJob } from './jobs.ts'

interface Lookup<V> {
  readonly context: QueueContext
  readonly serde: Deserializer<V>
  readonly signal: AbortSignal
}

export async function readJobStatus<V>(lookup: Lookup<V>, jobId: string): Promise<JobStatus<V>> {
  const { topic, groupId } = lookup.context.layout
  const permission = `Read on the topic ${topic}, and Describe on the group ${groupId}`
  const report = await ask(lookup, { groupId, jobId, limit: 1 }, permission)

  const isRunning = report?.runningJobs === 1
  const record = report?.delayedRecords.at(0)
  if (record === undefined) return { isRunning }

  const { value } = await toListedJob(record, lookup.serde, topic)
  return { pending: { value, dueAt: record.deliverAt }, isRunning }
}

/** `limitMet` is below `limit` if the response had no room for more schedules. */
export async function readSchedules<V>(lookup: Lookup<V>, limit: number) {
  const { topic } = lookup.context.layout
  const report = await ask(lookup, { groupId: '', listsSchedules: true, limit }, `Read on the topic ${topic}`)

  const schedules: Schedule<V>[] = []
  for (const record of report?.delayedRecords ?? []) {
    const command = parseJobCommand(record.headers)
    if (typeof command !== 'object' || command.action !== 'schedule') continue

    const { value } = await toListedJob(record, lookup.serde, topic)
    schedules.push({ id: command.id, value, ...parseScheduleRule(command.rule), nextRunAt: record.deliverAt })
  }
  return { schedules, limitMet: report?.delayedLimit ?? limit }
}

/** Undefined if the queue does not exist yet, so that a program can look before it adds. */
async function ask<V>({ context, signal }: Lookup<V>, query: Omit<BacklogQuery, 'isQueue'>, permission: string) {
  const { cluster, layout } = context
  const read = async () => {
    await describeTopics(cluster, [layout.topic], { signal })
    const partitions = [{ topic: layout.topic, partition: JOB_ID_PARTITION }]
    const [report] = (await askLeaders(cluster, partitions, { ...query, isQueue: true }, { signal })).values()
    return report
  }

  try {
    const report = await explainDenial(context, permission, read())
    if (report.runningJobs >= 0) return report
  } catch (error) {
    if (hasErrorCode(error, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)) return undefined
    if (!hasErrorCode(error, ErrorCode.UNSUPPORTED_VERSION)) throw error
  }
  throw noJobIds('the leader of the queue')
}
