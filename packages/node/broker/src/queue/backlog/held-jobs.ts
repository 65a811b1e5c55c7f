// Reports a queue's jobs with ids, and its schedules (docs/internals/queue.md).
import { type BacklogReport, isKeptRetryName } from '@odradek/protocol'
import type { UnfinishedRange } from '../../share/shared-records.ts'
import type { HeldGroup } from '../delivery/held-group.ts'
import type { PartitionDelivery } from '../delivery/partition-delivery.ts'

type Kind = 'delayed' | 'due' | 'kept' | 'schedules'

/**
 * A due job is held until a worker asks for it. For the queue's group it counts as waiting, and for others as delayed.
 * Until then, a kept retry counts as acquired for that group, as it does while a worker holds it in memory.
 */
export function sortHeld(
  groups: readonly HeldGroup[],
  { nowMs, isOwnGroup }: { readonly nowMs: number; readonly isOwnGroup: boolean }
): Record<Kind, HeldGroup[]> {
  const sorted: Record<Kind, HeldGroup[]> = { delayed: [], due: [], kept: [], schedules: [] }
  for (const group of groups) {
    const isDue = isOwnGroup && group.id !== undefined && group.dueMs <= nowMs
    const early = isOwnGroup && isKeptRetryName(group.id) ? 'kept' : 'delayed'
    sorted[group.rule !== undefined ? 'schedules' : isDue ? 'due' : early].push(group)
  }
  return sorted
}

interface ScheduleQuery {
  readonly scheduleId?: string | undefined
  readonly sortsById?: boolean | undefined
  readonly afterId?: string | undefined
}

/** Pages follow the ids, because the order of the next runs changes with each occurrence. */
export function selectSchedules(
  delivery: PartitionDelivery | undefined,
  { scheduleId, sortsById, afterId = '' }: ScheduleQuery
): (HeldGroup | undefined)[] {
  if (scheduleId) return [delivery?.jobs?.find(scheduleId).schedule]

  const schedules = (delivery?.listWaiting() ?? []).filter(({ rule }) => rule)
  if (!sortsById) return schedules
  return schedules.filter(({ id = '' }) => id > afterId).sort(({ id: a = '' }, { id: b = '' }) => (a < b ? -1 : 1))
}

/** `releasedOffset` is that of the id's last released record, if the leader has not yet seen it finished. */
export function isRunning(releasedOffset: number | undefined, unfinished: readonly UnfinishedRange[]): boolean {
  if (releasedOffset === undefined) return false
  return unfinished.some(({ firstOffset, lastOffset }) => firstOffset <= releasedOffset && releasedOffset <= lastOffset)
}

/** The response to a query for one id or for the schedules, which counts nothing else. */
export const EMPTY_REPORT: BacklogReport = {
  logStartOffset: -1,
  startOffset: -1,
  delayed: 0,
  waiting: 0,
  acquired: 0,
  delayedRecords: [],
  unfinishedRecords: [],
  delayedLimit: 0,
  unfinishedLimit: 0,
  finishedLater: -1,
  bytesBeforeStart: -1,
  bytesToMove: -1,
  failedJobs: -1,
  runningJobs: -1,
  schedules: -1
}
