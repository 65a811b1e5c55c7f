// The partitions in which a share group may have unfinished jobs, each with the offset of a record to look at.
import { setAsideTopic } from '@odradek/base'
import { listShareGroupOffsets } from '../admin/share-groups.ts'
import { describeTopics } from '../admin/topics.ts'
import type { GroupOffset } from '../consumer/run/former-retry-topics.ts'
import type { Cluster } from '../network/cluster.ts'

export async function listUnfinished(cluster: Cluster, groupId: string, signal: AbortSignal): Promise<GroupOffset[]> {
  const [offsets] = (await listShareGroupOffsets(cluster, [groupId], { signal })).values()

  // A partition has no offset until its first job is finished, so only its key names it.
  const partitions = Array.from(offsets, ([key, known]) => {
    const dash = key.lastIndexOf('-')
    return { topic: key.slice(0, dash), partition: Number(key.slice(dash + 1)), offset: 0, known }
  })

  // The offsets count a job that is set aside as finished.
  const asideTopics = new Set(partitions.map(({ topic }) => setAsideTopic(topic)))
  const existing = (await describeTopics(cluster, [...asideTopics], { signal }).outcomes()).values

  return partitions.flatMap(({ known, ...first }) => {
    if (known === null || existing.has(setAsideTopic(first.topic))) return first
    return known.lag === 0 ? [] : { ...first, offset: known.startOffset }
  })
}
