// Counts a queue's jobs by priority and by group.
import type { QueuePause } from '@odradek/queue'
import { openExisting, type QueueClients, readLimitFields } from './queues.ts'

export interface PriorityRow {
  readonly priority: number
  readonly waiting: number
}

export interface JobGroupRow {
  readonly group: string
  readonly waiting: number
  readonly active: number
  readonly delayed: number
  /** Absent unless the group has its own. */
  readonly pause?: QueuePause
  readonly concurrency?: number
}

export interface JobBreakdown {
  /** The priorities that have waiting jobs, highest first. */
  readonly priorities: readonly PriorityRow[]
  /** The 100 groups with the most jobs, largest first, and then the others that have a pause or a concurrency. */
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

  const rows = new Map<string, JobGroupRow>(groups.map((row) => [row.group, row]))
  for (const { group, pause, concurrency } of (await readLimitFields(queue, signal)).groups ?? []) {
    const { waiting, active, delayed } = rows.get(group) ?? (await queue.counts({ group, signal }))
    rows.set(group, {
      group,
      waiting,
      active,
      delayed,
      ...(pause && { pause }),
      ...(concurrency !== null && { concurrency })
    })
  }
  return {
    priorities: [...priorities, ...(ordinary > 0 ? [{ priority: 0, waiting: ordinary }] : [])],
    groups: [...rows.values()],
    groupCount
  }
}
