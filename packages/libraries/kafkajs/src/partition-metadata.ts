import type { TopicPartitionInfo } from '@odradek/client'
import { ErrorCode } from '@odradek/protocol'
import type { PartitionMetadata } from './types.ts'

type Partition = Pick<TopicPartitionInfo, 'partition' | 'leader' | 'replicas' | 'isr' | 'offlineReplicas'>

/** Converts partitions to the format of kafkajs. */
export function partitionMetadata(partitions: readonly Partition[]): PartitionMetadata[] {
  const ids = (nodes: readonly { readonly id: number }[]): number[] => nodes.map(({ id }) => id)
  return partitions.map(({ partition, leader, replicas, isr, offlineReplicas }) => ({
    partitionErrorCode: leader === undefined ? ErrorCode.LEADER_NOT_AVAILABLE : ErrorCode.NONE,
    partitionId: partition,
    leader: leader?.id ?? -1,
    replicas: ids(replicas),
    isr: ids(isr),
    offlineReplicas: ids(offlineReplicas)
  }))
}
