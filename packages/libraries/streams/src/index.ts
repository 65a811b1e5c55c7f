// Kafka Streams: `new StreamsBuilder()` builds a topology.
import { checkOptionNames } from './dsl/checked-options.ts'

checkOptionNames()

export {
  type ApplicationState,
  type RackAwareOptimizationParams,
  TaskAssignmentUtils,
  type TaskAssignor
} from './assignment/assign-tasks.ts'
export type { AssignableMember } from './assignment/assignable-member.ts'
export type {
  CogroupedKStream,
  SessionWindowedCogroupedKStream,
  TimeWindowedCogroupedKStream
} from './dsl/cogrouped-stream.ts'
export {
  type Aggregator,
  EmitStrategy,
  type KGroupedStream,
  type SessionWindowedKStream,
  type TimeWindowedKStream
} from './dsl/grouped-stream.ts'
export type { KGroupedTable } from './dsl/grouped-table.ts'
export {
  AutoOffsetReset,
  Branched,
  BufferConfig,
  Consumed,
  Grouped,
  Joined,
  KeyValue,
  Materialized,
  Named,
  Printed,
  Produced,
  Repartitioned,
  StreamJoined,
  Suppressed,
  TableJoined
} from './dsl/java-names.ts'
export type {
  BranchedKStream,
  BranchedOptions,
  Branches,
  KStream,
  PrintOptions,
  ProcessOptions
} from './dsl/k-stream.ts'
export type { GlobalKTable, KTable, ToStreamOptions } from './dsl/k-table.ts'
export type {
  ConsumedOptions,
  GroupedOptions,
  JoinedOptions,
  MaterializedOptions,
  NamedOptions,
  ProducedOptions,
  RepartitionedOptions,
  StreamJoinedOptions,
  SuppressedOptions,
  TableJoinedOptions
} from './dsl/options.ts'
export { type BuildOptions, StreamsBuilder } from './dsl/streams-builder.ts'
export {
  type FixedWindows,
  JoinWindows,
  SessionWindows,
  SlidingWindows,
  TimeWindows,
  UnlimitedWindows,
  type Window,
  Windowed
} from './dsl/windows.ts'
export { ContextualFixedKeyProcessor, ContextualProcessor } from './processor/contextual.ts'
export type {
  ExtensibleSensor,
  MetricName,
  RecordingLevel,
  Statistic,
  StreamsMetrics,
  StreamsSensor
} from './processor/custom-metrics.ts'
export type { Joiner } from './processor/joins/stream-join.ts'
export type { GlobalJoiner } from './processor/joins/stream-table-join.ts'
export type { FailedRecord } from './processor/record.ts'
export { type FixedKeyRecord, type RecordContext, StreamRecord } from './processor/record.ts'
export { currentSignal } from './processor/stream-functions.ts'
export type { ValueTransformerWithKey } from './processor/table-functions.ts'
export type { TaskId } from './processor/task-id.ts'
export {
  type AppConfigs,
  type Cancellable,
  type FixedKeyProcessor,
  type FixedKeyProcessorContext,
  type FixedKeyProcessorSupplier,
  type Processor,
  type ProcessorContext,
  type ProcessorSupplier,
  type ProcessorWrapper,
  PunctuationType,
  type RecordMetadata,
  type StreamFunction,
  type StreamPartitioner,
  type TimestampExtractor,
  type TopicNameExtractor
} from './processor/types.ts'
export {
  type ReadOnlyRecord,
  TimestampedKeyWithHeadersQuery,
  TimestampedRangeWithHeadersQuery,
  TimestampedWindowKeyWithHeadersQuery,
  TimestampedWindowRangeWithHeadersQuery
} from './queries/header-queries.ts'
export type { ReadStoreOptions } from './queries/local-state.ts'
export {
  type FailureReason,
  KeyQuery,
  MultiVersionedKeyQuery,
  type Position,
  type QueryResult,
  RangeQuery,
  StateQueryRequest,
  type StateQueryResult,
  type StoreQuery,
  type StoreQueryRequest,
  TimestampedKeyQuery,
  TimestampedRangeQuery,
  VersionedKeyQuery,
  WindowKeyQuery,
  WindowRangeQuery
} from './queries/queries.ts'
export type { KeyMetadata } from './queries/streams-metadata.ts'
export {
  type ClientInstanceIds,
  KafkaStreams,
  type StoreLag,
  type StreamsCloseOptions,
  type StreamsState,
  type ThreadDescription
} from './runtime/kafka-streams.ts'
export type {
  FailureDecision,
  StandbyUpdateListener,
  StateRestoreListener,
  StreamsOptions,
  ThreadFailureDecision
} from './runtime/options.ts'
export type { ProcessingGuarantee } from './runtime/settings.ts'
export { Serdes, WindowedSerdes } from './serdes/java-serdes.ts'
export { sessionWindowed, timeWindowed } from './serdes/windowed.ts'
export {
  keyValueStore,
  keyValueStoreWithHeaders,
  sessionStore,
  sessionStoreWithHeaders,
  timestampedKeyValueStore,
  timestampedWindowStore,
  versionedKeyValueStore,
  windowStore,
  windowStoreWithHeaders
} from './state/create-store.ts'
export type {
  AggregationWithHeaders,
  KeyValueStoreWithHeaders,
  SessionStoreWithHeaders,
  ValueTimestampHeaders,
  WindowStoreWithHeaders
} from './state/headers-store.ts'
export { KeyValueIterator } from './state/key-value-iterator.ts'
export type {
  KeyValueStore,
  ReadOnlyKeyValueStore,
  TimestampedKeyValueStore,
  ValueAndTimestamp
} from './state/key-value-store.ts'
export type { ReadOnlySessionStore, SessionStore } from './state/session-store.ts'
export {
  type BytesStore,
  type ChangelogRecord,
  type OpenBytesStore,
  type StateStore,
  StoreBuilder,
  type StoreContext
} from './state/state-store.ts'
export {
  BuiltInDslStoreSuppliers,
  type BytesStoreSupplier,
  type DslStoreSuppliers,
  type StoreSupplier,
  Stores
} from './state/stores.ts'
export type { VersionedKeyValueStore, VersionedRecord } from './state/versioned-store.ts'
export type { ReadOnlyWindowStore, TimestampedWindowStore, WindowStore } from './state/window-store.ts'
export {
  type CapturedForward,
  type CapturedPunctuator,
  MockProcessorContext
} from './testing/mock-processor-context.ts'
export type { TestInputTopic, TestOutputTopic, TestRecord, TestRecordOptions } from './testing/test-topics.ts'
export {
  type InputOptions,
  type OutputOptions,
  TopologyTestDriver,
  type TopologyTestDriverOptions
} from './testing/topology-test-driver.ts'
export type { DescribedNode, DescribedSubtopology, TopologyDescription } from './topology/describe.ts'
export { type SinkOptions, type SourceOptions, type StoreFeed, Topology } from './topology/topology.ts'
export type { OffsetReset } from './topology/topology-builder.ts'
export { checkUpgrade, describeState } from './upgrade/check-upgrade.ts'
export type { StateDescription } from './upgrade/description.ts'
export type { UpgradeProblem } from './upgrade/problems.ts'
