// Finds failed jobs. The leader of the failed-jobs topic answers from its table, at a cost that depends on the response.
// The topic is read instead if the leader is Apache Kafka or release 0.12, if its table is full, or if the topic has
// several partitions, of which no leader knows all resolution records.
import { askLeaders, backoffMs, describeTopics, sleep } from '@odradek/client/internal'
import { ErrorCode, type JobFilter } from '@odradek/protocol'
import { hasErrorCode, type QueueContext } from '../context.ts'
import {
  type FailedRecord,
  indexFailedJobs,
  parseFailedRecord,
  readFailedRanges,
  readFailedRecords
} from './failed-log.ts'

interface Wanted {
  /** Undefined for all jobs. */
  readonly filter?: JobFilter | undefined
  readonly ids?: readonly string[] | undefined
  readonly offset?: number
  readonly limit?: number
  readonly order?: 'oldest' | 'newest'
  /** Saves a request if `read` will be called. */
  readonly needsRecords?: boolean
}

interface Selected {
  /** The number of matching jobs, on any page. */
  readonly count: number
  readonly ids: readonly string[]
  /** The id of the failed-jobs topic, if the leader's table has answered. Such a leader also deletes resolved jobs. */
  readonly leaderTopicId?: string
  /** Yields the jobs in the order of `ids`. Those deleted in the meantime are skipped. */
  read(): AsyncIterable<FailedRecord>
}

const RECORDS_PER_REQUEST = 1000
const OPEN_TRANSACTION_BACKOFF = { initialMs: 5, maxMs: 500 }

export async function countFailedJobs(context: QueueContext, signal: AbortSignal, filter?: JobFilter): Promise<number> {
  return (await selectFailedJobs(context, { filter, limit: 0 }, signal)).count
}

export async function selectFailedJobs(context: QueueContext, wanted: Wanted, signal: AbortSignal): Promise<Selected> {
  if (wanted.ids?.length === 0) return { count: 0, ids: [], async *read() {} }

  try {
    const selected = await selectAtLeader(context, wanted, signal)
    if (selected !== undefined) return selected
  } catch (error) {
    // An empty topic can be counted without the Read permission.
    if (!hasErrorCode(error, ErrorCode.UNSUPPORTED_VERSION, ErrorCode.TOPIC_AUTHORIZATION_FAILED)) throw error
  }
  return selectFromTopic(context, wanted, signal)
}

async function selectAtLeader(
  context: QueueContext,
  wanted: Wanted,
  signal: AbortSignal
): Promise<Selected | undefined> {
  const { cluster, layout } = context
  const [{ partitions, topicId }] = (await describeTopics(cluster, [layout.failedTopic], { signal })).values()
  if (partitions.length > 1) return undefined

  const { filter, ids = [], offset: skip = 0, limit: length = Number.MAX_SAFE_INTEGER } = wanted
  const { group = '', batch = '', id: customId = '' } = filter ?? {}
  const failedQueries = [{ group, batch, customId, ids, skip, length, isNewestFirst: wanted.order === 'newest' }]
  const query = { groupId: '', isQueue: true, limit: wanted.needsRecords ? RECORDS_PER_REQUEST : 0, failedQueries }
  const topic = [{ topic: layout.failedTopic, partition: 0 }]

  let endOffset = Infinity
  for (let waits = 0; ; waits++) {
    const [{ failedPages, failedJobs, unfinishedRecords }] = (
      await askLeaders(cluster, topic, query, { signal })
    ).values()
    const page = failedPages?.at(0)
    if (page === undefined) {
      // A leader of release 0.12 ignores the query, and counts all failed jobs.
      const isEnough = failedJobs >= 0 && length === 0 && filter === undefined
      return isEnough ? { count: failedJobs, ids: [], async *read() {} } : undefined
    }

    // The leader cannot read the first letter, for example because someone has enabled compaction.
    if (wanted.needsRecords && page.ids.length > 0 && unfinishedRecords.length === 0) return undefined

    // A transaction that was open at the start may resolve jobs.
    endOffset = Math.min(endOffset, page.highWatermark)
    if (page.stableOffset >= endOffset) {
      const first = unfinishedRecords.map(({ key, value, ...record }) =>
        parseFailedRecord({ ...record, partition: 0, rawKey: key, rawValue: value })
      )
      return {
        count: page.count,
        ids: page.ids,
        leaderTopicId: topicId,
        read: () => readInParts(context, { ...wanted, ...page, first }, signal)
      }
    }
    await sleep(cluster.world, backoffMs(OPEN_TRANSACTION_BACKOFF, waits, cluster.world), signal)
  }
}

/** A response has a limited size, so it may have only the `first` records. */
async function* readInParts(
  context: QueueContext,
  {
    ids,
    first,
    order = 'oldest'
  }: Wanted & { readonly ids: readonly string[]; readonly first: readonly FailedRecord[] },
  signal: AbortSignal
): AsyncGenerator<FailedRecord> {
  yield* first
  for (let at = first.length; at < ids.length; at += RECORDS_PER_REQUEST) {
    const part = { ids: ids.slice(at, at + RECORDS_PER_REQUEST), order, needsRecords: true }
    yield* (await selectFailedJobs(context, part, signal)).read()
  }
}

async function selectFromTopic(context: QueueContext, wanted: Wanted, signal: AbortSignal): Promise<Selected> {
  const { filter, offset = 0, limit = Infinity, order } = wanted
  const index = await indexFailedJobs(context, await readFailedRanges(context, signal), { filter, signal })
  const ids = wanted.ids && new Set(wanted.ids)
  const matching = index.listFailed().filter(({ id }) => ids?.has(id) ?? true)
  const page = (order === 'newest' ? matching.reverse() : matching).slice(offset, offset + limit)

  return {
    count: matching.length,
    ids: page.map(({ id }) => id),
    async *read() {
      if (order !== 'newest') return yield* readFailedRecords(context, page, signal)
      yield* (await Array.fromAsync(readFailedRecords(context, page.toReversed(), signal))).reverse()
    }
  }
}
