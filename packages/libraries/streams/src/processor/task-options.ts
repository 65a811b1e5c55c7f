// The options that a driver passes to a task: its subtopology, its settings, and the callbacks that receive its output.
import type { OdradekError } from '@odradek/base'
import type { DefaultSerdes } from '../serdes/serde-source.ts'
import type { CacheBudget } from '../state/change-cache.ts'
import type { SortedBytes } from '../state/sorted-bytes.ts'
import type { DslStores, StateStore, StoreBuilder } from '../state/state-store.ts'
import type { TopologyBuilder, TopologyNode } from '../topology/topology-builder.ts'
import type { TimeSlicer } from './agenda.ts'
import type { StreamsMetrics } from './custom-metrics.ts'
import type { OutgoingRecord, RawRecord, RecordContext } from './record.ts'
import type { QueuedRecord, ReaderClock } from './record-queues.ts'
import type { TaskId } from './task-id.ts'
import type { AppConfigs, DropReason, Processor, ProcessorWrapper, TimestampExtractor } from './types.ts'

/**
 * Opens the storage of a store. `part` identifies one of the store's maps. `isRestorable` is true if the store can be
 * restored from a topic.
 */
export type OpenStorage = (store: StoreBuilder, part: string | undefined, isRestorable: boolean) => SortedBytes

/** Counts the records of sources and sinks. */
export interface TaskObserver {
  consumed(record: QueuedRecord, streamTime: number): void
  produced(sink: string, record: OutgoingRecord): void
  /** Calls `punctuate`, which returns whether a punctuation was due. */
  timePunctuation(punctuate: () => boolean): void
}

export interface TaskOptions {
  readonly id: TaskId
  readonly applicationId: string
  readonly appConfigs: AppConfigs
  readonly metrics: StreamsMetrics
  readonly topology: TopologyBuilder
  readonly nodes: readonly TopologyNode[]
  readonly serdes: DefaultSerdes
  readonly timestampExtractor?: TimestampExtractor
  readonly emitIntervalMs: number
  /** The maximum number of async calls in flight. */
  readonly callsMax: number
  /** Stream time follows the wall clock after this time without records. Default -1: never. */
  readonly idleAdvanceMs?: number
  /** The task's input topics that another subtopology writes. With any, the driver calls `advanceWatermark`. */
  readonly links?: readonly string[]
  /** The links that the task writes, and whose records need sort times. */
  readonly sortableLinks?: readonly string[]
  /** Identifies records from the future. Default: there are none, as with the invented times of a test. */
  readonly readerClock?: ReaderClock
  /** By store: the retention that it had before a deployment raised it. */
  readonly formerRetentions?: ReadonlyMap<string, number>
  readonly processorWrapper?: ProcessorWrapper
  /** Stores of global tables. */
  readonly globalStores: { get(name: string): StateStore | undefined }
  readonly dslStores?: DslStores
  readonly openStorage: OpenStorage
  /** Default: every change of a store is forwarded immediately. */
  readonly cache?: CacheBudget
  readonly observer?: TaskObserver
  /**
   * The processor instances, across all tasks, whose `init` has been called. Used to detect an instance that is shared.
   */
  readonly started?: WeakSet<Processor>
  /** Default: no time slicing. */
  readonly timeSlicer?: TimeSlicer
  readonly now: () => number
  readonly send: (record: OutgoingRecord) => void
  /** Called when `runDueSteps` has new work. */
  readonly onReady: () => void
  /** Called for each record that was skipped. */
  readonly onDropped?: (node: string, reason: DropReason, record: RecordContext) => void
  /**
   * Throws, unless the record is to be skipped, and may return a dead letter. `record` is undefined when a punctuation
   * failed, and `node` when the record could not be read.
   */
  readonly onFailure?: (
    failure: OdradekError,
    record: RawRecord | undefined,
    node: string | undefined
  ) => OutgoingRecord | undefined
  /** If true, caches keep the raw input record with each change, for `onFailure`. */
  readonly keepsRawRecords?: boolean
}
