// The clients with which the cut-over check reads a flow's two clusters.

import { topicPartitionKey } from '@odradek/base'
import type { Admin, Kafka, Outcomes } from '@odradek/client'
import type { TopicFacts } from '../copy-safety.ts'
import { type LogRange, LogReader, listPartitions } from '../log-reader.ts'
import type { ClusterPair } from '../pair.ts'
import { readTopicFacts } from '../topic-facts.ts'
import { parseTopicId } from '../topic-ids.ts'

export interface ClusterView {
  readonly admin: Admin
  readonly committed: LogReader
  readonly uncommitted: LogReader
  /** Every visible topic. */
  readonly topicIds: ReadonlyMap<string, string | undefined>
  /** The topics of the flow. */
  readonly topics: ReadonlyMap<string, TopicFacts>
  /** The partitions of those topics, by partition key. `end` is the last stable offset. */
  readonly logs: ReadonlyMap<string, LogRange & { readonly highWatermark: number }>
}

export interface Clusters {
  readonly pair: ClusterPair
  readonly source: ClusterView
  readonly target: ClusterView
}

/** Throws the first error, because partial evidence proves nothing. */
export function requireAll<T>({ values, errors }: Outcomes<T>): ReadonlyMap<string, T> {
  for (const error of errors.values()) throw error
  return values
}

/** Excludes heartbeat topics, because they are written continuously and no application depends on them. */
export async function viewClusters(pair: ClusterPair): Promise<Clusters> {
  const isSelected = pair.topicFilter()
  const source = await viewCluster(
    pair,
    pair.sourceKafka,
    (topic) => isSelected(topic) && !pair.policy.isHeartbeats(topic)
  )
  const copies = new Set(source.topics.keys().map((topic) => pair.copyName(topic)))
  return { pair, source, target: await viewCluster(pair, pair.targetKafka, (topic) => copies.has(topic)) }
}

async function viewCluster(
  pair: ClusterPair,
  kafka: Kafka,
  isWanted: (topic: string) => boolean
): Promise<ClusterView> {
  const admin = pair.admin(kafka)
  const committed = new LogReader(pair, kafka, 'read_committed')
  const uncommitted = new LogReader(pair, kafka, 'read_uncommitted')
  const topicIds = new Map(
    (await admin.listTopics()).values().map(({ name, topicId }) => [name, parseTopicId(topicId)])
  )
  const topics = requireAll(await readTopicFacts(admin, [...topicIds.keys()].filter(isWanted).sort()))

  // High watermarks are read first. A plain write between the two reads would otherwise look like an open transaction.
  const partitions = [...topics].flatMap(([topic, { partitionCount }]) => listPartitions(topic, partitionCount))
  const written = await uncommitted.ranges(partitions)
  const stable = await committed.ranges(partitions)
  const logs = new Map(stable.map((log, at) => [topicPartitionKey(log), { ...log, highWatermark: written[at].end }]))
  return { admin, committed, uncommitted, topicIds, topics, logs }
}
