// What the resume checks need from a consumer or producer, beyond their public methods.
import type { Cluster } from '../../network/cluster.ts'
import type { TopicPartition } from '../../types.ts'
import type { Isolation } from '../fetch/log-offsets.ts'
import type { PartitionState } from '../fetch/partition-state.ts'

export const INSPECT = Symbol('inspect')
export const FIND_LEADER_EPOCH = Symbol('findLeaderEpoch')

export interface ConsumerInspection {
  readonly cluster: Cluster
  readonly isolation: Isolation
  readonly assignment: { require(partition: TopicPartition): PartitionState }
  readonly fetcher: { endSeenAtMs(state: PartitionState): number }
}
