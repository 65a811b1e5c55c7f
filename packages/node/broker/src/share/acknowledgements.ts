// The acknowledgements of ShareFetch and ShareAcknowledge requests, by partition.

import type { MetadataImage } from '@odradek/metadata'
import { ErrorCode, ExtensionTag, hasExtension, type UnknownTaggedField } from '@odradek/protocol'
import { READ, TOPIC } from '../access/access.ts'
import type { Gate } from '../access/gate.ts'
import type { ReplicaManager } from '../replica/replica-manager.ts'
import type { SharedTopicPartition } from './share-sessions.ts'
import { countTopics, hasFailed } from './share-traffic.ts'
import { type Acknowledgement, AcknowledgeType } from './shared-records.ts'
import type { Sharing } from './sharing.ts'

interface Acknowledging {
  readonly image: MetadataImage
  readonly replicas: ReplicaManager
  readonly sharing: Sharing
}

interface Batch {
  readonly firstOffset: number
  readonly lastOffset: number
  readonly acknowledgeTypes: readonly number[]
  readonly unknownTaggedFields?: readonly UnknownTaggedField[]
}

interface Topic {
  readonly topicId: string
  readonly partitions: readonly { readonly partitionIndex: number; readonly acknowledgementBatches: readonly Batch[] }[]
}

export interface AcknowledgeOutcome extends SharedTopicPartition {
  readonly errorCode: number
}

const RENEW_VERSION = 2

export function hasAcknowledgements(topics: readonly Topic[]): boolean {
  return topics.some(({ partitions }) =>
    partitions.some(({ acknowledgementBatches }) => acknowledgementBatches.length > 0)
  )
}

export async function acknowledge(
  broker: Acknowledging,
  member: { readonly groupId: string; readonly memberId: string },
  topics: readonly Topic[],
  request: { readonly apiVersion: number; readonly isRenewAck: boolean; readonly gate: Gate | undefined }
): Promise<AcknowledgeOutcome[]> {
  const isRenewable = request.apiVersion >= RENEW_VERSION && request.isRenewAck
  const outcomes = topics.flatMap(({ topicId, partitions }) =>
    partitions
      .filter(({ acknowledgementBatches }) => acknowledgementBatches.length > 0)
      .map(async ({ partitionIndex: partition, acknowledgementBatches }) => {
        const refusal = request.gate?.codeFor(READ, TOPIC, broker.image.topicById(topicId)?.name) ?? ErrorCode.NONE
        if (refusal !== ErrorCode.NONE) return { topicId, partition, errorCode: refusal }
        if (!areValid(acknowledgementBatches, isRenewable))
          return { topicId, partition, errorCode: ErrorCode.INVALID_REQUEST }
        const batches = acknowledgementBatches.map(
          (batch): Acknowledgement => ({
            firstOffset: batch.firstOffset,
            lastOffset: batch.lastOffset,
            types: batch.acknowledgeTypes,
            isUnseen: hasExtension(batch, ExtensionTag.SHARE_UNSEEN)
          })
        )
        const errorCode = await acknowledgeOne(broker, member, { topicId, partition }, batches)
        return { topicId, partition, errorCode }
      })
  )
  const settled = await Promise.all(outcomes)
  countTopics(broker.replicas, settled, 'shareAcknowledgements')
  countTopics(broker.replicas, settled.filter(hasFailed), 'failedShareAcknowledgements')
  return settled
}

async function acknowledgeOne(
  { sharing }: Acknowledging,
  { groupId, memberId }: { readonly groupId: string; readonly memberId: string },
  wanted: SharedTopicPartition,
  batches: readonly Acknowledgement[]
): Promise<number> {
  const opened = sharing.partitions.open(groupId, wanted)
  if (typeof opened === 'number') return opened
  const errorCode = await opened.acknowledge(memberId, batches)
  if (errorCode !== ErrorCode.NONE) return errorCode
  const { acknowledged } = sharing.partitions
  for (const { firstOffset, lastOffset, types } of batches) {
    for (const type of types) acknowledged[type] += types.length === 1 ? lastOffset - firstOffset + 1 : 1
  }
  return errorCode
}

function areValid(batches: readonly Batch[], isRenewable: boolean): boolean {
  const typesMax = isRenewable ? AcknowledgeType.RENEW : AcknowledgeType.REJECT
  let end = -1
  return batches.every(({ firstOffset, lastOffset, acknowledgeTypes }) => {
    const isInOrder = firstOffset <= lastOffset && firstOffset > end
    end = lastOffset
    const hasTypes = acknowledgeTypes.length === 1 || acknowledgeTypes.length === lastOffset - firstOffset + 1
    return isInOrder && hasTypes && acknowledgeTypes.every((type) => type >= 0 && type <= typesMax)
  })
}
