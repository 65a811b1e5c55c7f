// What the resume checks need from a consumer or producer, beyond their public methods.
import type { Cluster } from '../../network/cluster.ts'
import type { TopicPartition } from '../../types.ts'
import type { Isolation } from '../fetch/log-offsets.ts'
import type { PartitionState } from '../fetch/partition-state.ts'
import type { FetchedSpan } from './decide-removals.ts'

export const INSPECT = Symbol('inspect')
export const FIND_LEADER_EPOCH = Symbol('findLeaderEpoch')

/** Returns what was read since the last call or seek. Call it for each assigned partition after each poll. */
export type TakeSpans = (partition: TopicPartition) => FetchedSpan[]

export interface ConsumerInspection {
  readonly cluster: Cluster
  readonly isolation: Isolation
  readonly assignment: { require(partition: TopicPartition): PartitionState }
  readonly fetcher: { watchesRemovals: boolean; endSeenAtMs(state: PartitionState): number }
}

/** A consumer, or a substitute for one, which has no spans. */
export interface Watchable {
  readonly [INSPECT]?: Pick<ConsumerInspection, 'assignment' | 'fetcher'>
}

/** Makes the consumer ask its brokers what compaction has removed. Call it before the first poll. */
export function watchRemovals({ [INSPECT]: inspection }: Watchable): TakeSpans {
  if (inspection !== undefined) inspection.fetcher.watchesRemovals = true
  return (partition) => inspection?.assignment.require(partition).spans.splice(0) ?? []
}
