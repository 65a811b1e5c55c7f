// Reads the offset ranges and sizes of a topic's partitions, for counting a loss. Ranges end at the log end offset:
// while a follower is dead or slow, the high watermark stalls and hides the records that were sent with acks=1.
import { topicPartitionKey } from '@odradek/base'
import { BRIEFLY } from '../briefly.ts'
import type { Clients } from '../cluster/clients.ts'

/** Values that a partition does not report are undefined. */
export interface Extent {
  readonly partition: number
  readonly start: number | undefined
  readonly end: number | undefined
  /** On the leader's disk. */
  readonly bytes: number | undefined
}

interface LedTopic {
  readonly name: string
  readonly partitions: readonly { readonly partition: number; readonly leader: { readonly id: number } | undefined }[]
}

export async function readExtents(
  { admin }: Pick<Clients, 'admin'>,
  { name: topic, partitions }: LedTopic,
  { withSizes }: { readonly withSizes: boolean }
): Promise<Extent[]> {
  const led = partitions.flatMap(({ partition, leader }) => (leader ? { partition, leaderId: leader.id } : []))
  const topicPartitions = led.map(({ partition }) => ({ topic, partition }))
  const leaders = withSizes ? [...new Set(led.map(({ leaderId }) => leaderId))] : []

  const startQueries = topicPartitions.map((one) => ({ ...one, spec: 'earliest' as const }))
  const [starts, directories] = await Promise.all([
    admin.listOffsets(startQueries, BRIEFLY).outcomes(),
    admin.describeLogDirs(leaders, { ...BRIEFLY, topicPartitions }).outcomes()
  ])
  const sizes = new Map([...directories.values.values()].flat().flatMap(({ replicas }) => [...replicas]))

  // A follower would also return its log end offset, so send this after the request that found the current leaders.
  const endQueries = Array.from(starts.values.values(), ({ partition }) => ({
    topic,
    partition,
    spec: 'latest' as const
  }))
  const ends = await admin.listOffsets(endQueries, { ...BRIEFLY, includeUnreplicated: true }).outcomes()

  return partitions.map(({ partition }) => {
    const key = topicPartitionKey({ topic, partition })
    const [start, end] = [starts, ends].map(({ values }) => values.get(key)?.offset)
    return { partition, start, end, bytes: sizes.get(key)?.size }
  })
}
