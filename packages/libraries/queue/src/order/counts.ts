// Counts a queue's jobs by priority and by group.
import { ErrorCode, type JobGroupCounts } from '@odradek/protocol'
import { hasErrorCode, type QueueContext } from '../context.ts'
import type { JobBreakdown } from '../jobs.ts'
import { askLeader } from '../lookups.ts'
import { noJobOrder } from './options.ts'

export async function readBreakdown(context: QueueContext, signal: AbortSignal): Promise<JobBreakdown> {
  const { waitingByPriority = [], jobGroups = [], jobGroupCount = 0 } = await ask(context, '', signal)
  const priorities = waitingByPriority.map((waiting, priority) => ({ priority, waiting }))
  return {
    priorities: priorities.filter(({ priority, waiting }) => priority > 0 && waiting > 0).reverse(),
    groups: jobGroups.map((counts) => ({ group: counts.group, ...toCounts(counts) })),
    groupCount: jobGroupCount
  }
}

/** For a leader of release 0.12. */
export async function readGroupCounts(context: QueueContext, group: string, signal: AbortSignal) {
  const { jobGroups = [] } = await ask(context, group, signal)
  return jobGroups.at(0) ?? { waiting: 0, acquired: 0, delayed: 0 }
}

function toCounts({ waiting, acquired, delayed }: JobGroupCounts) {
  return { waiting, active: acquired, delayed }
}

async function ask(context: QueueContext, jobGroup: string, signal: AbortSignal) {
  const { topic, groupId } = context.layout
  const permission = `Read on the topic ${topic}, and Describe on the group ${groupId}`
  try {
    const report = await askLeader({ context, signal }, { groupId, limit: 0, breaksDown: true, jobGroup }, permission)
    if (report.waitingByPriority?.length) return report
  } catch (error) {
    if (!hasErrorCode(error, ErrorCode.UNSUPPORTED_VERSION)) throw error
  }
  throw noJobOrder('the leader of the queue')
}
