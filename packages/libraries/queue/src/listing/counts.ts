// Counts a queue's jobs, except the failed ones.
import { BACKLOG_LIMIT_MAX, type BacklogReport, ErrorCode } from '@odradek/protocol'
import { hasErrorCode, type QueueContext } from '../context.ts'
import type { JobCounts } from '../jobs.ts'
import type { JobFilter } from '../options.ts'
import { readGroupCounts } from '../order/counts.ts'
import { readParkedJobs } from '../parked-jobs.ts'
import { readProgress } from '../progress.ts'
import { readRetryState } from '../retry-header.ts'
import { matchesFilter, toFilterFields } from './filter.ts'
import { askLeadersForJobs, noFilters } from './lists.ts'

interface CountsQuery {
  readonly filter: JobFilter | undefined
  readonly retrying: boolean | undefined
  readonly signal: AbortSignal
}

type LeaderCounts = Record<'waiting' | 'acquired' | 'delayed' | 'retrying', number> & { readonly isExact: boolean }

/** The states are read in the order in which a job passes through them, so that none is missed. */
export async function countJobs(context: QueueContext, query: CountsQuery): Promise<Omit<JobCounts, 'failed'>> {
  const { filter, signal } = query
  const { waiting, acquired, delayed, retrying, isExact } = await askLeaders(context, query)

  const parked = await readParkedJobs(context, filter === undefined ? 0 : Infinity, signal)
  const matching = parked.records.filter(({ headers }) => matchesFilter(headers, filter))
  const running = filter === undefined ? parked.acquired : matching.filter(({ isAcquired }) => isAcquired).length
  const orphans = filter === undefined ? parked.waiting : matching.length - running
  return {
    waiting: waiting + orphans,
    active: acquired + running,
    delayed,
    isExact,
    ...(query.retrying && { retrying })
  }
}

async function askLeaders(context: QueueContext, query: CountsQuery): Promise<LeaderCounts> {
  const { filter, retrying, signal } = query
  try {
    const reports = await askLeadersForJobs(context, { view: 'counts', ...toFilterFields(filter) }, signal)
    const sum = (name: keyof BacklogReport & keyof LeaderCounts) =>
      reports.reduce((total, report) => total + (report[name] ?? 0), 0)

    // A leader of release 0.12 counts all jobs, and no retries.
    if ((filter === undefined && !retrying) || reports.every((report) => report.retrying !== -1)) {
      const [waiting, acquired, delayed] = [sum('waiting'), sum('acquired'), sum('delayed')]
      return { waiting, acquired, delayed, retrying: sum('retrying'), isExact: true }
    }
  } catch (error) {
    if (!hasErrorCode(error, ErrorCode.UNSUPPORTED_VERSION)) throw error
  }
  return askOtherLeaders(context, query)
}

/** For release 0.12 and Apache Kafka. */
async function askOtherLeaders(
  context: QueueContext,
  { filter, retrying, signal }: CountsQuery
): Promise<LeaderCounts> {
  if ((filter?.batch ?? filter?.id) !== undefined) throw noFilters('counts() with a batch or an id')
  if (filter?.group !== undefined) {
    return { ...(await readGroupCounts(context, filter.group, signal)), retrying: 0, isExact: true }
  }

  const { delayedRecords, ...counts } = await readProgress(context, { signal, limit: retrying ? BACKLOG_LIMIT_MAX : 0 })
  // A job beyond the end of the list counts as a retry, so that a program that waits for 0 never stops too early.
  const scheduled = delayedRecords.filter(({ headers }) => readRetryState(headers) === undefined).length
  const isComplete = !retrying || delayedRecords.length === counts.delayed
  return { ...counts, retrying: counts.delayed - scheduled, isExact: counts.isExact && isComplete }
}
