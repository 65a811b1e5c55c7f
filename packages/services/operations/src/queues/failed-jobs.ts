// Lists the errors of a queue's failed jobs, and retries or removes failed jobs.
import type { JobFilter, Queue } from '@odradek/queue'
import { type FailedJobSummary, queueLayout, SCAN_FAILED } from '@odradek/queue/internal'
import { Refusal } from '../refusal.ts'
import { ERROR_GROUPS_MAX, ErrorCounter, type ErrorGroups, matchErrorGroup } from './error-groups.ts'
import { isFiltered } from './filters.ts'
import { openExisting, type QueueClients } from './queues.ts'

export interface FailedJobsAction {
  readonly queue: string
  readonly action: 'retry' | 'remove'
  /** The ids of failed jobs, all of them, or the id of a group from `listErrorGroups`. */
  readonly selection: readonly string[] | 'all' | { readonly errorGroup: string }
  /** Restricts `all`. An error group needs the filter with which it was listed. */
  readonly filter?: JobFilter | undefined
  /** With `all`: only the jobs whose error contains this text, in any case. */
  readonly errorText?: string | undefined
  /** With `all`: only the jobs before these offsets of the failed-jobs topic, by partition. */
  readonly ends?: readonly number[] | undefined
  /** Only counts the jobs. */
  readonly isDryRun?: boolean
}

/** A million jobs can take longer than the client's default timeout. */
const ALL_JOBS_TIMEOUT_MS = 600_000

export async function listErrorGroups(
  clients: QueueClients,
  query: { queue: string; filter?: JobFilter; limit?: number | undefined; signal: AbortSignal }
): Promise<ErrorGroups> {
  const { filter, limit = 100, signal } = query
  if (!(limit >= 1 && limit <= ERROR_GROUPS_MAX)) {
    throw new Refusal('USAGE', `The limit must be from 1 to ${ERROR_GROUPS_MAX}`)
  }

  await using queue = await openExisting(clients, query.queue)
  const topicId = await identifyList(clients, query)
  const counter = new ErrorCounter()
  await queue[SCAN_FAILED]((job) => counter.add(job), { signal, timeoutMs: ALL_JOBS_TIMEOUT_MS }, filter)
  return counter.listLargest(topicId, limit)
}

/** Returns the number of affected jobs. Jobs that are no longer failed are skipped, so the call is idempotent. */
export async function resolveFailedJobs(clients: QueueClients, wanted: FailedJobsAction): Promise<number> {
  await using queue = await openExisting(clients, wanted.queue)
  return await resolveSelection(clients, queue, wanted)
}

async function resolveSelection(clients: QueueClients, queue: Queue, wanted: FailedJobsAction): Promise<number> {
  const { action, selection, filter = {}, errorText, ends, isDryRun } = wanted
  if (Array.isArray(selection) && isFiltered(filter)) {
    throw new Refusal('USAGE', 'The id of a failed job already identifies it, so it takes no group, batch or custom id')
  }
  if (errorText !== undefined && (selection !== 'all' || errorText.trim() === '')) {
    throw new Refusal('USAGE', 'The text of an error must not be empty, and applies only to all failed jobs')
  }

  const options = { timeoutMs: ALL_JOBS_TIMEOUT_MS }
  const resolve = (jobs: Parameters<Queue['retryFailed']>[0], call = {}) =>
    action === 'retry' ? queue.retryFailed(jobs, call) : queue.removeFailed(jobs, call)
  if (selection === 'all' && (ends ?? errorText) === undefined) {
    return isDryRun ? (await queue.counts(filter)).failed : await resolve(isFiltered(filter) ? filter : 'all')
  }
  if (Array.isArray(selection) && !isDryRun) return await resolve(selection)

  const isSelected = await matchSelection(clients, wanted)
  const ids: string[] = []
  await queue[SCAN_FAILED]((job) => void (isSelected(job) && ids.push(job.id)), options, filter)
  return isDryRun ? ids.length : await resolve(ids, options)
}

async function matchSelection(
  clients: QueueClients,
  wanted: FailedJobsAction
): Promise<(job: FailedJobSummary) => boolean> {
  const { selection, ends } = wanted
  if (selection === 'all') {
    const text = wanted.errorText?.toLowerCase() ?? ''
    // Foreign text: the message comes from the user's handler.
    return ({ partition, offset, error }) =>
      (ends === undefined || offset < (ends[partition] ?? 0)) &&
      `${error.name}: ${error.message}`.toLowerCase().includes(text)
  }
  if ('errorGroup' in selection) {
    return matchErrorGroup({ id: selection.errorGroup, topicId: await identifyList(clients, wanted) })
  }

  const ids = new Set(selection)
  return ({ id }) => ids.has(id)
}

/**
 * Binds an error group to its list. Offsets repeat in a queue that was deleted and created again, but the topic's id
 * does not. Without the filter, a group from one tenant's list would also select the jobs of the others.
 */
async function identifyList(
  { admin }: QueueClients,
  { queue, filter = {} }: Pick<FailedJobsAction, 'queue' | 'filter'>
): Promise<string> {
  const { failedTopic } = queueLayout(queue)
  const topicId = String((await admin.describeTopics([failedTopic])).get(failedTopic)?.topicId)
  return isFiltered(filter) ? JSON.stringify([topicId, filter.group, filter.batch, filter.id]) : topicId
}
