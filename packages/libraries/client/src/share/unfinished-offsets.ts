// Lists the partitions in which a share group has unfinished jobs, each with the offset of a record to inspect.
import { listShareGroupOffsets } from '../admin/share-groups.ts'
import type { GroupOffset } from '../consumer/run/read-next.ts'
import type { Cluster } from '../network/cluster.ts'
import { ParkingLog, type ParkingLogOptions } from './worker/apache/parking-log.ts'

interface Query {
  readonly cluster: Cluster
  readonly groupId: string
  readonly createReader: ParkingLogOptions['createReader'] | undefined
  readonly isSkipped: (topic: string) => boolean
}

export async function listUnfinished(query: Query, signal: AbortSignal): Promise<GroupOffset[]> {
  const [offsets] = (await listShareGroupOffsets(query.cluster, [query.groupId], { signal })).values()

  const unfinished: GroupOffset[] = []
  const finishedTopics = new Map<string, GroupOffset[]>()
  for (const [key, known] of offsets) {
    // A partition has no offset until its first job is finished, so its topic and index must be parsed from the key.
    const dash = key.lastIndexOf('-')
    const first = { topic: key.slice(0, dash), partition: Number(key.slice(dash + 1)), offset: 0 }
    if (query.isSkipped(first.topic)) continue

    if (known?.lag === 0) finishedTopics.getOrInsert(first.topic, []).push(first)
    else unfinished.push({ ...first, offset: known?.startOffset ?? 0 })
  }

  // The group's offsets count a parked job as finished. A job is parked before it is accepted, so reading in this order
  // misses none.
  for (const [topic, partitions] of finishedTopics) {
    if (await mayHaveParkedJobs(query, topic, signal)) unfinished.push(...partitions)
  }
  return unfinished
}

async function mayHaveParkedJobs(query: Query, jobsTopic: string, signal: AbortSignal): Promise<boolean> {
  const { cluster, groupId, createReader } = query
  if (createReader === undefined) return false

  const log = new ParkingLog({ cluster, groupId, jobsTopic, createReader })
  try {
    await log.catchUp(signal)
    return log.entries.size > 0
  } catch {
    return true
  } finally {
    await log.close()
  }
}
