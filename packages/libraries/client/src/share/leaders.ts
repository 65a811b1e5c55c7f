// Finds the leaders from which a share consumer fetches.
import { ErrorCode } from '@odradek/protocol'
import type { TopicIdPartitions } from '../consumer/group/consumer-member.ts'
import type { Cluster } from '../network/cluster.ts'

export interface Wanted {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
}

export const noSuchLeader: ReadonlySet<number> = new Set([
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.FENCED_LEADER_EPOCH,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.UNKNOWN_TOPIC_ID,
  ErrorCode.INCONSISTENT_TOPIC_ID,
  ErrorCode.KAFKA_STORAGE_ERROR
])

/** Omits the partitions without a known leader, and refreshes their topics. */
export function groupByLeader(
  topics: readonly TopicIdPartitions[],
  { cluster, refresh }: { readonly cluster: Cluster; readonly refresh: (topic: string) => void }
): Map<number, Wanted[]> {
  const byLeader = new Map<number, Wanted[]>()
  for (const { topicId, partitions } of topics) {
    const topic = cluster.topicName(topicId)
    if (topic === undefined) continue
    for (const partition of partitions) {
      const leader = cluster.findLeader(topic, partition)
      if (leader === undefined) refresh(topic)
      else byLeader.getOrInsert(leader.nodeId, []).push({ topic, topicId, partition })
    }
  }
  return byLeader
}
