// The traffic of share groups. As in Apache Kafka, a request counts once for each of its topics, also in the total of
// all topics.
import type { Uuid } from '@odradek/base'
import { ErrorCode } from '@odradek/protocol'
import type { Traffic } from '../instruments/traffic.ts'
import type { ReplicaManager } from '../replica/replica-manager.ts'

interface Outcome {
  readonly topicId: Uuid
  readonly errorCode?: number
}

export function countTopics(
  replicas: ReplicaManager,
  partitions: Iterable<Outcome>,
  key: Extract<keyof Traffic, `${string}hare${string}`>
): void {
  const topicIds = new Set<Uuid>()
  for (const { topicId } of partitions) topicIds.add(topicId)
  replicas.traffic[key] += topicIds.size
  for (const topicId of topicIds) {
    const topic = replicas.topicById(topicId)
    if (topic !== undefined) topic.traffic[key]++
  }
}

export const hasFailed = ({ errorCode }: Outcome): boolean => errorCode !== ErrorCode.NONE

export function countBytesOut(replicas: ReplicaManager, topicId: Uuid, records: readonly Buffer[]): void {
  let bytes = 0
  for (const { length } of records) bytes += length
  replicas.traffic.bytesOut += bytes
  const topic = replicas.topicById(topicId)
  if (topic !== undefined) topic.traffic.bytesOut += bytes
}
