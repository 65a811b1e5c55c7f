// Reads the replicas of a cluster, and plans the moves that balance them.
import { OdradekError, topicPartitionKey } from '@odradek/base'
import type { Admin } from '@odradek/client'
import { type Move, planBalance } from '@odradek/placement'

export type { Move }

const usageError = (message: string) => new OdradekError('USAGE', message)

export async function planMoves(admin: Admin, without: ReadonlySet<number>): Promise<Move[]> {
  const { nodes } = await admin.describeCluster()
  const topics = await admin.describeTopics([...(await admin.listTopics({ listInternal: true })).keys()])
  const alive = new Set(nodes.filter(({ isFenced }) => !isFenced).map(({ id }) => id))
  const sizes = await describeSizes(admin, [...alive])
  const partitions = [...topics.values()].flatMap(({ name: topic, partitions: own }) =>
    own.map(({ partition, replicas }) => ({
      topic,
      partition,
      replicas: replicas.map(({ id }) => id),
      bytes: sizes.get(topicPartitionKey({ topic, partition })) ?? 0
    }))
  )
  const holders = new Set(partitions.flatMap(({ replicas }) => replicas))
  for (const id of without) if (!alive.has(id) && !holders.has(id)) await checkRegistered(admin, id)
  const away = [...holders].find((id) => !alive.has(id) && !without.has(id))
  if (away !== undefined)
    throw usageError(
      `Broker ${away} is down and has replicas: start it, or move them to the others with --without ${away}`
    )
  return planBalance(
    partitions,
    nodes.filter(({ id }) => alive.has(id) && !without.has(id)).map(({ id, rack }) => ({ id, rack: rack ?? undefined }))
  )
}

/** With a mistyped id the command would report success, and the broker that is then stopped would still have its replicas. */
async function checkRegistered(admin: Admin, id: number): Promise<void> {
  const ids = (await admin.describeCluster({ includeFencedBrokers: true })).nodes
    .map((node) => node.id)
    .sort((a, b) => a - b)
  if (!ids.includes(id)) throw usageError(`--without ${id}: the cluster has no such broker, only ${ids.join(', ')}`)
}

/** The size of each partition's largest replica. */
async function describeSizes(admin: Admin, brokers: readonly number[]): Promise<Map<string, number>> {
  const sizes = new Map<string, number>()
  for (const directories of (await admin.describeLogDirs(brokers)).values())
    for (const { replicas } of directories)
      for (const replica of replicas.values())
        sizes.set(topicPartitionKey(replica), Math.max(replica.size, sizes.get(topicPartitionKey(replica)) ?? 0))
  return sizes
}
