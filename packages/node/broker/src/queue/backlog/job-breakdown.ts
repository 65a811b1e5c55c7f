// Counts a queue's held and released jobs by priority and by group (docs/internals/queue.md). It reads no log.
import { type BacklogReport, findJobGroup, JOB_PRIORITY_MAX, type JobGroupCounts } from '@odradek/protocol'
import type { UnfinishedRange } from '../../share/shared-records.ts'
import type { HeldGroup } from '../delivery/held-group.ts'
import { sortHeld } from './held-jobs.ts'

const LISTED_GROUPS_MAX = 100

interface JobSnapshot {
  readonly held: readonly HeldGroup[]
  /** The offsets of the released jobs by name, in ascending order. Some may have finished. */
  readonly running: ReadonlyMap<string, number>
  /** In ascending order. */
  readonly unfinished: readonly UnfinishedRange[]
  readonly nowMs: number
}

interface JobBreakdown {
  /** The due held jobs. The index is their priority. */
  readonly waitingByPriority: number[]
  readonly groups: Map<string, JobGroupCounts>
}

export function breakDownJobs({ held, running, unfinished, nowMs }: JobSnapshot): JobBreakdown {
  const waitingByPriority = Array.from({ length: JOB_PRIORITY_MAX + 1 }, () => 0)
  const groups = new Map<string, JobGroupCounts>()
  const count = (name: string, state: 'waiting' | 'acquired' | 'delayed'): void => {
    const group = findJobGroup(name)
    if (group === '') return

    const counts = groups.get(group) ?? { group, waiting: 0, acquired: 0, delayed: 0 }
    groups.set(group, counts)
    counts[state]++
  }

  const sorted = sortHeld(held, { nowMs, isOwnGroup: true })
  for (const { id = '', priority = 0 } of sorted.due) {
    waitingByPriority[priority]++
    count(id, 'waiting')
  }
  for (const { id = '' } of sorted.delayed) count(id, 'delayed')
  for (const { id = '' } of sorted.kept) count(id, 'acquired')

  let at = 0
  for (const [name, offset] of running) {
    while (at < unfinished.length && unfinished[at].lastOffset < offset) at++
    const range = unfinished.at(at)
    if (range !== undefined && range.firstOffset <= offset) count(name, range.isAcquired ? 'acquired' : 'waiting')
  }
  return { waitingByPriority, groups }
}

/** Lists the largest groups, or only the wanted one. */
export function reportBreakdown(
  { waitingByPriority, groups }: JobBreakdown,
  wanted: string | undefined
): Pick<BacklogReport, 'waitingByPriority' | 'jobGroups' | 'jobGroupCount'> {
  const measure = ({ waiting, acquired, delayed }: JobGroupCounts) => waiting + acquired + delayed
  const listed = [...groups.values()].filter(({ group }) => !wanted || group === wanted)
  const jobGroups = listed.sort((a, b) => measure(b) - measure(a)).slice(0, LISTED_GROUPS_MAX)
  return { waitingByPriority, jobGroups, jobGroupCount: groups.size }
}

/** The waiting jobs that no further worker could start, because their groups would exceed the limit. */
export function countBeyondLimit(snapshot: JobSnapshot, concurrencyPerGroup: number): number {
  const { groups } = breakDownJobs(snapshot)
  return groups.values().reduce((sum, { waiting, acquired }) => {
    const places = Math.max(0, concurrencyPerGroup - acquired)
    return sum + Math.max(0, waiting - places)
  }, 0)
}
