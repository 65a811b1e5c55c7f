// Lists the errors of a queue's failed jobs, and retries or removes failed jobs.
import type { Queue } from '@odradek/queue'
import { type FailedJobSummary, queueLayout, SCAN_FAILED } from '@odradek/queue/internal'
import { Refusal } from '../refusal.ts'
import { ERROR_GROUPS_MAX, ErrorCounter, type ErrorGroups, matchErrorGroup } from './error-groups.ts'
import { openExisting, type QueueClients } from './queues.ts'

export interface FailedJobsAction {
  readonly queue: string
  readonly action: 'retry' | 'remove'
  /** The ids of failed jobs, all of them, or the id of a group from `listErrorGroups`. */
  readonly selection: readonly string[] | 'all' | { readonly errorGroup: string }
  /** With `all`: only the jobs before these offsets of the failed-jobs topic, by partition. */
  readonly ends?: readonly number[] | undefined
  /** Only counts the jobs. */
  readonly isDryRun?: boolean
  /** For a server: returns before the jobs are erased, so that the removals of many requests share one erasure. */
  readonly defersErasure?: boolean
}

/** A million jobs can take longer than the client's default timeout. */
const ALL_JOBS_TIMEOUT_MS = 600_000

export async function listErrorGroups(
  clients: QueueClients,
  query: { queue: string; limit?: number | undefined; signal: AbortSignal }
): Promise<ErrorGroups> {
  const { limit = 100, signal } = query
  if (!(limit >= 1 && limit <= ERROR_GROUPS_MAX)) {
    throw new Refusal('USAGE', `The limit must be from 1 to ${ERROR_GROUPS_MAX}`)
  }

  await using queue = await openExisting(clients, query.queue)
  const topicId = await readFailedTopicId(clients, query.queue)
  const counter = new ErrorCounter()
  await queue[SCAN_FAILED]((job) => counter.add(job), { signal, timeoutMs: ALL_JOBS_TIMEOUT_MS })
  return counter.listLargest(topicId, limit)
}

/** Returns the number of affected jobs. Jobs that are no longer failed are skipped, so the call is idempotent. */
export async function resolveFailedJobs(clients: QueueClients, wanted: FailedJobsAction): Promise<number> {
  const queue = await openExisting(clients, wanted.queue)
  try {
    return await resolveSelection(clients, queue, wanted)
  } finally {
    // A queue that stays open has only the connections that its `Kafka` object shares.
    if (!wanted.defersErasure) await queue.close({ timeoutMs: ALL_JOBS_TIMEOUT_MS })
  }
}

async function resolveSelection(clients: QueueClients, queue: Queue, wanted: FailedJobsAction): Promise<number> {
  const { action, selection, ends, isDryRun } = wanted
  const resolve = (ids: readonly string[] | 'all', options = {}) =>
    action === 'retry' ? queue.retryFailed(ids, options) : queue.removeFailed(ids, options)
  if (!isDryRun && ends === undefined && (selection === 'all' || !('errorGroup' in selection))) {
    return await resolve(selection)
  }

  const options = { timeoutMs: ALL_JOBS_TIMEOUT_MS }
  const isSelected = await matchSelection(clients, wanted)
  const ids: string[] = []
  await queue[SCAN_FAILED]((job) => void (isSelected(job) && ids.push(job.id)), options)
  return isDryRun ? ids.length : await resolve(ids, options)
}

async function matchSelection(
  clients: QueueClients,
  { queue, selection, ends }: FailedJobsAction
): Promise<(job: FailedJobSummary) => boolean> {
  if (selection === 'all') return ({ partition, offset }) => ends === undefined || offset < (ends[partition] ?? 0)
  if ('errorGroup' in selection) {
    return matchErrorGroup({ id: selection.errorGroup, topicId: await readFailedTopicId(clients, queue) })
  }

  const ids = new Set(selection)
  return ({ id }) => ids.has(id)
}

/** Offsets repeat in a queue that was deleted and created again, but the topic's id does not. */
async function readFailedTopicId({ admin }: QueueClients, queue: string): Promise<string> {
  const { failedTopic } = queueLayout(queue)
  return String((await admin.describeTopics([failedTopic])).get(failedTopic)?.topicId)
}
