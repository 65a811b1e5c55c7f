// Counts a queue's held and released jobs by priority and by group (docs/internals/queue.md). It reads no log, and
// visits only the released jobs and the groups that it reports.
import {
  type BacklogReport,
  findGroupLimit,
  findJobGroup,
  type JobGroupCounts,
  type QueueSettings
} from '@odradek/protocol'
import type { HeldIndex } from './held-index.ts'
import type { ReleasedJob } from './held-jobs.ts'

const LISTED_GROUPS_MAX = 100

interface JobSnapshot {
  readonly index: HeldIndex
  readonly released: readonly ReleasedJob[]
  readonly nowMs: number
}

/** Returns the groups that have a released job, and a function that counts any group. */
function countByGroup({ index, released, nowMs }: JobSnapshot) {
  const due = index.breakDownDue(nowMs)
  const releasedByGroup = Map.groupBy(released, ({ name }) => findJobGroup(name))
  releasedByGroup.delete('')

  const count = (group: string): JobGroupCounts => {
    const own = releasedByGroup.get(group) ?? []
    const acquired = own.filter(({ isAcquired }) => isAcquired).length
    const held = due.byGroup.get(group)
    return { group, waiting: held + own.length - acquired, acquired, delayed: index.heldByGroup.get(group) - held }
  }
  return { due, busyGroups: [...releasedByGroup.keys()], count }
}

/** Lists the largest groups, or only the wanted one. */
export function reportBreakdown(
  snapshot: JobSnapshot,
  wanted: string | undefined
): Pick<BacklogReport, 'waitingByPriority' | 'jobGroups' | 'jobGroupCount'> {
  const { heldByGroup } = snapshot.index
  const { due, busyGroups, count } = countByGroup(snapshot)
  const measure = ({ waiting, acquired, delayed }: JobGroupCounts) => waiting + acquired + delayed

  const candidates = wanted ? [wanted] : new Set([...heldByGroup.listLargest(LISTED_GROUPS_MAX), ...busyGroups])
  const listed = Array.from(candidates, count).filter((counts) => measure(counts) > 0)
  return {
    waitingByPriority: [...due.byPriority],
    jobGroups: listed.sort((a, b) => measure(b) - measure(a)).slice(0, LISTED_GROUPS_MAX),
    jobGroupCount: heldByGroup.groupCount + busyGroups.filter((group) => heldByGroup.get(group) === 0).length
  }
}

/** The waiting jobs that no further worker could start, because their groups are paused or would exceed their limits. */
export function countBeyondLimit(snapshot: JobSnapshot, settings: QueueSettings): number {
  const { concurrencyPerGroup = Infinity, groups } = settings
  const { due, busyGroups, count } = countByGroup(snapshot)

  let sum = due.byGroup.sumBeyond(concurrencyPerGroup)
  for (const group of new Set([...busyGroups, ...(groups?.keys() ?? [])])) {
    const { waiting, acquired } = count(group)
    const places = Math.max(0, findGroupLimit(settings, group, snapshot.nowMs) - acquired)
    sum += Math.max(0, waiting - places) - Math.max(0, due.byGroup.get(group) - concurrencyPerGroup)
  }
  return sum
}
