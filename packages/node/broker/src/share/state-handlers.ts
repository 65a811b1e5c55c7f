// The requests of brokers to the share coordinator of another broker. A request has partitions of one group, each with
// a response of its own.
import type { SharePartitionKey } from '@odradek/coordinator'

interface Partition {
  readonly partition: number
}

export interface StateRequest<P extends Partition> {
  readonly groupId: string
  readonly topics: readonly { readonly topicId: string; readonly partitions: readonly P[] }[]
}

/** The number of partitions of one request that are processed at once. */
const AT_ONCE_MAX = 100

export async function handleEachPartition<P extends Partition, Result extends object>(
  { groupId, topics }: StateRequest<P>,
  respond: (key: SharePartitionKey, partition: P) => Promise<Result>
): Promise<{ results: { topicId: string; partitions: (Result & Partition)[] }[] }> {
  const results = topics.map(({ topicId }) => ({ topicId, partitions: [] as (Result & Partition)[] }))
  const all = topics.flatMap(({ topicId, partitions }, index) =>
    partitions.map((wanted) => ({ topicId, index, wanted }))
  )
  for (let from = 0; from < all.length; from += AT_ONCE_MAX) {
    const some = all.slice(from, from + AT_ONCE_MAX)
    const responses = await Promise.all(
      some.map(({ topicId, wanted }) => respond({ groupId, topicId, partition: wanted.partition }, wanted))
    )
    for (const [at, { index, wanted }] of some.entries())
      results[index].partitions.push({ partition: wanted.partition, ...responses[at] })
  }
  return { results }
}

export function refuseEach<P extends Partition>({ topics }: StateRequest<P>, errorCode: number) {
  return {
    results: topics.map(({ topicId, partitions }) => ({
      topicId,
      partitions: partitions.map(({ partition }) => ({ partition, errorCode }))
    }))
  }
}
