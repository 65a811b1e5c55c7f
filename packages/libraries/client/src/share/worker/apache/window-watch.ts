// Finds the partitions that are about to stall because of a worker's jobs. A broker limits the number of locked records
// per partition, and Apache Kafka counts every record from the oldest unfinished one, including finished records.

import { listOffsets } from '../../../admin/offsets.ts'
import { listShareGroupOffsets } from '../../../admin/share-groups.ts'
import { describeRecord } from '../../../failures/failures.ts'
import type { Cluster } from '../../../network/cluster.ts'
import { partitionKey } from '../../../types.ts'
import type { Delivery } from '../delivery.ts'

interface WindowQuery {
  readonly groupId: string
  /** Jobs that have had their broker's lock for a while. */
  readonly jobs: readonly Delivery[]
  /** The highest offset that this worker has fetched from each partition, by its id. */
  readonly newestOffsets: ReadonlyMap<string, number>
  /** True if the worker has a free handler, and has received no job for a while. */
  readonly isStarved: boolean
  readonly locksMax: number
  readonly signal: AbortSignal
}

interface FullWindow {
  /** The jobs that have to leave the window. */
  readonly jobs: readonly Delivery[]
  /** The warning to log if the jobs cannot be parked. */
  readonly warning: string
}

const FULL = 0.75

export async function findFullWindows(cluster: Cluster, query: WindowQuery): Promise<FullWindow[]> {
  const { groupId, jobs, locksMax } = query
  const windows: FullWindow[] = []

  for (const [key, held] of Map.groupBy(jobs, ({ record }) => partitionKey(record.topic, record.partition))) {
    const oldest = held.reduce((a, b) => (a.record.offset < b.record.offset ? a : b))
    const used = await countPassed(cluster, oldest, query)
    if (used < FULL * locksMax) continue

    const warning = `${key} is held up by the job ${describeRecord(oldest.record)}: ${used} jobs are in the broker's window of ${locksMax}, and it delivers none beyond that. Raise share.partition.max.record.locks of the group ${groupId}, add partitions, or let the worker park jobs`
    windows.push({ jobs: held, warning })
  }
  return windows
}

/** The number of records that were delivered after the job, or 0 if no record waits beyond the window. */
async function countPassed(cluster: Cluster, job: Delivery, query: WindowQuery): Promise<number> {
  const { groupId, locksMax, newestOffsets, signal } = query
  const { topic, partition, offset } = job.record
  const key = partitionKey(topic, partition)

  const ends = await listOffsets(cluster, [{ topic, partition, spec: 'latest' }], { signal })
  const behind = (ends.get(key)?.offset ?? offset) - offset
  if (behind <= locksMax) return 0

  // The rest of the window may be locked by other workers, which Apache Kafka does not report.
  if (query.isStarved) return locksMax

  // A worker without a free handler fetches nothing, so it learns from the lag what the others have finished.
  const groups = await listShareGroupOffsets(cluster, [{ groupId, topicPartitions: [{ topic, partition }] }], {
    signal
  })
  const lag = groups.get(groupId)?.get(key)?.lag ?? behind
  return Math.max((newestOffsets.get(job.lock.partitionId) ?? offset) - offset, behind - lag)
}
