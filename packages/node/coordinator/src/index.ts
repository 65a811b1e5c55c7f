export type { ClassicGroupState } from './classic/classic-group.ts'
export type { DescribedConsumerGroup } from './consumer/describe.ts'
export * from './group/config.ts'
export type { GroupRequestContext } from './group/context.ts'
export * from './group/group-coordinator.ts'
export type { GroupMetrics } from './group/metrics.ts'
export type { DeletedTopic } from './offsets/delete.ts'
export { compileRe2 } from './re2.ts'
export { type EndTransactionMarker, encodeEndMarker } from './runtime/end-transaction-marker.ts'
export { LoadError } from './runtime/loader.ts'
export type {
  CoordinatorAppendResult,
  CoordinatorLog,
  CoordinatorLogListener,
  CoordinatorLogOffsets,
  CoordinatorReadResult
} from './runtime/log.ts'
export type { RuntimeMetrics } from './runtime/metrics.ts'
export type { RuntimeConfig } from './runtime/partition-coordinator.ts'
export type { ProducerIdentity } from './runtime/pending-batch.ts'
export { CoordinatorRuntime } from './runtime/runtime.ts'
export type {
  CoordinatorOperation,
  CoordinatorResult,
  CoordinatorShard,
  CoordinatorWorld,
  RecordSerde,
  ShardEnvironment,
  ShardTasks,
  ShardTimers
} from './runtime/shard.ts'
export type { DescribedShareGroup } from './share/describe.ts'
export type { CountedLag } from './share/lag.ts'
export type { EndOffset, ShareGroups } from './share/share-groups.ts'
export type { StateBatch } from './share-state/batches.ts'
export type { ShareCoordinatorConfig } from './share-state/config.ts'
export type { SharePartitionKey } from './share-state/records.ts'
export * from './share-state/share-coordinator.ts'
export type {
  RateOutcome,
  ShareState,
  ShareStateOutcome,
  ShareStateRead,
  ShareStateWrite
} from './share-state/share-state-shard.ts'
export type { DescribedStreamsGroup } from './streams/describe.ts'
export type { StreamsHeartbeat } from './streams/heartbeat.ts'
export type { NewTopic } from './streams/topology.ts'
export type { TransactionCoordinatorConfig } from './transaction/config.ts'
export type { ProducerConnection } from './transaction/late-requests.ts'
export {
  TransactionCoordinator,
  type TransactionCoordinatorOptions,
  type TransactionWrite
} from './transaction/transaction-coordinator.ts'
export type { TransactionPartitions } from './transaction/transaction-metadata.ts'
export type { MarkerWriter, TransactionMarker } from './transaction/transaction-shard.ts'
export type {
  DeletableGroupResult,
  DescribedGroup,
  ListedGroup,
  OffsetFetchRequestGroup,
  OffsetFetchResponseGroup
} from './types.ts'
