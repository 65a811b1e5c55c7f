// Reports a queue's jobs with ids, and its schedules (docs/internals/queue.md).
import type { BacklogQuery, BacklogRecord, BacklogReport, JobFilter, ListPosition } from '@odradek/protocol'
import type { UnfinishedRange } from '../../share/shared-records.ts'
import type { HeldGroup } from '../delivery/held-group.ts'
import type { HeldView } from '../delivery/held-records.ts'
import { isDecided, listInOrder, readContents } from './delayed-records.ts'
import { byDueTime, matchesFilter } from './held-index.ts'
import type { ListLimits, LogView } from './log-view.ts'

/** The unfinished record of a job that the leader has released. */
export interface ReleasedJob extends UnfinishedRange {
  readonly name: string
}

interface HeldQuery {
  readonly filter: JobFilter
  /** Named jobs are due until this time. They wait for the queue's own group, and are delayed for any other. */
  readonly nowMs: number
  readonly after: ListPosition | undefined
  readonly limits: Readonly<Record<'due' | 'delayed', ListLimits>>
}

type HeldReport = Record<'due' | 'delayed', { count: number; records: BacklogRecord[] }> & { retrying: number }

/** Takes its snapshot before it first waits. */
export async function describeHeld(view: LogView, { index }: HeldView, query: HeldQuery): Promise<HeldReport> {
  const { filter, nowMs, after, limits } = query
  const from = { dueMs: after?.dueMs ?? -Infinity, offset: after?.heldOffset ?? -1 }
  const counts = index.count(filter, nowMs)
  // The previous page may have exhausted the first group.
  const list = (state: 'due' | 'delayed') =>
    index.list(state, { filter, nowMs, from, countMax: limits[state].limit && limits[state].limit + 1 })
  const pages = { due: list('due'), delayed: list('delayed') }
  const unread = [...index.unread].filter((group) => isDecided(view, group))

  await view.log.writer.whenWritten(view.log.logEndOffset)
  for (const [group, { count, retries }] of await readContents(view, index, unread)) {
    if (!matchesFilter(group.id, filter)) continue

    const state = group.id !== undefined && group.dueMs <= nowMs ? 'due' : 'delayed'
    counts[state] += count
    if (state === 'delayed') counts.retrying += retries
    if (limits[state].limit > 0 && byDueTime(group, from) >= 0) pages[state].push(group)
  }

  const read = async (state: 'due' | 'delayed') => ({
    count: counts[state],
    records: await listInOrder(view, pages[state].sort(byDueTime), limits[state], after)
  })
  return { due: await read('due'), delayed: await read('delayed'), retrying: counts.retrying }
}

/** Both arguments are in ascending order of their offsets. `running` may have jobs that have finished. */
export function listReleased(
  running: ReadonlyMap<string, number>,
  unfinished: readonly UnfinishedRange[]
): ReleasedJob[] {
  const released: ReleasedJob[] = []
  let at = 0
  for (const [name, offset] of running) {
    while (at < unfinished.length && unfinished[at].lastOffset < offset) at++
    const range = unfinished.at(at)
    if (range === undefined || range.firstOffset > offset) continue
    released.push({ ...range, name, firstOffset: offset, lastOffset: offset })
  }
  return released
}

/** Pages follow the ids, because the order of the next runs changes with each occurrence. */
export function selectSchedules(
  { index, jobs }: HeldView,
  query: Pick<BacklogQuery, 'limit' | 'scheduleId' | 'sortsById' | 'afterId'>
): { count: number; groups: HeldGroup[] } {
  const { limit, scheduleId, sortsById, afterId = '' } = query
  if (scheduleId) {
    const groups = [jobs.find(scheduleId).schedule].filter((schedule) => schedule !== undefined)
    return { count: groups.length, groups }
  }

  const list = sortsById ? index.schedulesById : index.schedules
  const isPassed = ({ id = '' }: HeldGroup) => sortsById === true && id <= afterId
  return { count: list.size - list.countWhile(isPassed), groups: [...list.dropWhile(isPassed).take(limit)] }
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
