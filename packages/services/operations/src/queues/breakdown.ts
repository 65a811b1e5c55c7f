// Counts a queue's jobs by priority and by group.
import { openExisting, type QueueClients } from './queues.ts'

export interface PriorityRow {
  readonly priority: number
  readonly waiting: number
}

export interface JobGroupRow {
  readonly group: string
  readonly waiting: number
  readonly active: number
  readonly delayed: number
}

export interface JobBreakdown {
  /** The priorities that have waiting jobs, highest first. */
  readonly priorities: readonly PriorityRow[]
  /** The 100 groups with the most jobs, largest first. */
  readonly groups: readonly JobGroupRow[]
  readonly groupCount: number
}

export async function readJobBreakdown(
  clients: QueueClients,
  { queue: name, signal }: { queue: string; signal: AbortSignal }
): Promise<JobBreakdown> {
  await using queue = await openExisting(clients, name)
  const { waiting, priorities, groups, groupCount } = await queue.counts({ breakdown: true, signal })
  const ordinary = priorities.reduce((rest, level) => rest - level.waiting, waiting)
  return {
    priorities: [...priorities, ...(ordinary > 0 ? [{ priority: 0, waiting: ordinary }] : [])],
    groups,
    groupCount
  }
}
