// Builds the topic lists of ShareFetch and ShareAcknowledge requests.
import { topicIdPartitionKey } from '@odradek/base'
import { AcknowledgeType, ExtensionTag, extensionField } from '@odradek/protocol'
import { type AcknowledgementRun, mergeRuns } from './acknowledgements.ts'
import type { AcknowledgementBatch } from './outbox.ts'
import type { SharePartitionId } from './share-session.ts'

export const UNSEEN_FIELDS = [extensionField(ExtensionTag.SHARE_UNSEEN)]

export function toRequestTopics(
  added: readonly { topicId: string; partition: number }[],
  batches: readonly AcknowledgementBatch[],
  asksRefunds: boolean
) {
  const rows = new Map<string, { topicId: string; partition: number; runs: AcknowledgementRun[] }>()
  for (const each of added) rows.set(topicIdPartitionKey(each), { ...each, runs: [] })
  for (const { partition, runs } of batches) {
    const { topicId, partition: index } = partition.location
    const key = topicIdPartitionKey({ topicId, partition: index })
    rows.set(key, { topicId, partition: index, runs: mergeRuns([...(rows.get(key)?.runs ?? []), ...runs]) })
  }
  return [...Map.groupBy(rows.values(), ({ topicId }) => topicId)].map(([topicId, list]) => ({
    topicId,
    partitions: list.map(({ partition, runs }) => ({
      partitionIndex: partition,
      acknowledgementBatches: runs.map(({ firstOffset, lastOffset, type, isUnseen }) => ({
        firstOffset,
        lastOffset,
        acknowledgeTypes: [type],
        ...(asksRefunds && isUnseen && type === AcknowledgeType.RELEASE && { unknownTaggedFields: UNSEEN_FIELDS })
      }))
    }))
  }))
}

export function toForgottenTopics(forgotten: readonly SharePartitionId[]) {
  return [...Map.groupBy(forgotten, ({ topicId }) => topicId)].map(([topicId, list]) => ({
    topicId,
    partitions: list.map(({ partition }) => partition)
  }))
}
