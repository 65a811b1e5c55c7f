// Finds the partitions that are about to stand still because of a worker's jobs. A broker locks a limited number of
// records in a partition, and Apache Kafka counts all from the oldest unfinished one on, also the finished ones.
import { describeBacklog } from '../../../admin/backlog.ts'
import { listOffsets } from '../../../admin/offsets.ts'
import { listShareGroupOffsets } from '../../../admin/share-groups.ts'
import { describeRecord } from '../../../failures/failures.ts'
import type { Cluster } from '../../../network/cluster.ts'
import type { Job } from '../job.ts'

interface WindowQuery {
  readonly groupId: string
  /** Jobs that have had their broker's lock for a while. */
  readonly jobs: readonly Job[]
  /** The highest offset that this worker has fetched from the job's partition. */
  readonly newestOffset: (job: Job) => number
  /** True if the worker has a free handler, and has got no job for a while. */
  readonly isStarved: boolean
  readonly locksMax: number
  /** True for Odradek, whose window has only the locked records. */
  readonly passesFinished: boolean
  readonly signal: AbortSignal
}

interface FullWindow {
  /** The jobs that have to leave the window. */
  readonly jobs: readonly Job[]
  /** For the case that they cannot. */
  readonly warning: string
}

const FULL = 0.75
/** A worker with this part of a window asks Odradek for the locks of all workers. */
const NOTABLE = 0.01

export async function findFullWindows(cluster: Cluster, query: WindowQuery): Promise<FullWindow[]> {
  const { groupId, jobs, locksMax, passesFinished } = query
  const windows: FullWindow[] = []

  // On Odradek a running job takes one lock, and the limit on those is the user's wish.
  const candidates = passesFinished ? jobs.filter(({ state }) => state === 'waiting') : jobs
  for (const [key, held] of Map.groupBy(candidates, ({ partition }) => partition.key)) {
    const oldest = held.reduce((a, b) => (a.record.offset < b.record.offset ? a : b))
    const used = await (passesFinished ? countLocked(cluster, held, query) : countPassed(cluster, oldest, query))
    if (used < FULL * locksMax) continue

    const warning = `${key} is held up by the job ${describeRecord(oldest.record)}: ${used} jobs are in the broker's window of ${locksMax}, and it delivers none beyond that. Raise share.partition.max.record.locks of the group ${groupId}, add partitions, or let the worker set jobs aside`
    windows.push({ jobs: held, warning })
  }
  return windows
}

/** The number of records that all workers hold in the jobs' partition. */
async function countLocked(cluster: Cluster, held: readonly Job[], query: WindowQuery): Promise<number> {
  const { groupId, locksMax, signal } = query
  if (held.length < NOTABLE * locksMax) return held.length

  const [{ record }] = held
  return describeBacklog(cluster, record.topic, { groupId, signal }).then(
    ({ partitions }) => partitions[record.partition].acquired,
    () => held.length
  )
}

/** The number of records that were delivered after the job, or 0 if no record waits beyond the window. */
async function countPassed(cluster: Cluster, job: Job, query: WindowQuery): Promise<number> {
  const { groupId, locksMax, newestOffset, signal } = query
  const { topic, partition, offset } = job.record

  const ends = await listOffsets(cluster, [{ topic, partition, spec: 'latest' }], { signal })
  const behind = (ends.get(job.partition.key)?.offset ?? offset) - offset
  if (behind <= locksMax) return 0

  // The rest of the window may be locked by other workers, which Apache Kafka does not report.
  if (query.isStarved) return locksMax

  // A worker without a free handler fetches nothing, so it learns from the lag what the others have finished.
  const groups = await listShareGroupOffsets(cluster, [{ groupId, topicPartitions: [{ topic, partition }] }], {
    signal
  })
  const lag = groups.get(groupId)?.get(job.partition.key)?.lag ?? behind
  return Math.max(newestOffset(job) - offset, behind - lag)
}
