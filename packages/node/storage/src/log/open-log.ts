// The view of `PartitionLog` for the modules that flush, read, search, truncate and check it. They do not append or
// change its status. partition-log.ts documents the members.

import type { Uuid } from '@odradek/base'
import type { LogDamage } from '../damage/log-damage.ts'
import type { EpochEntry } from '../directory/checkpoints.ts'
import type { TopicPartition } from '../directory/layout.ts'
import type { LogDirectory, LogStatus } from '../directory/log-directory.ts'
import type { StorageNode } from '../directory/storage-node.ts'
import type { Segment } from '../segment/segment.ts'
import type { LogConfig } from './log-config.ts'
import type { LogStateView } from './log-state.ts'
import type { LogWriter } from './log-writer.ts'
import type { ReadOptions, ReadResult, RemoteRecords } from './read-types.ts'
import type { LogTail } from './tail-cache.ts'

/** The content of the log's small files as last written. A file is written again when the state differs. */
export interface SmallFiles {
  /** The topic id in partition.metadata. */
  topicId: Uuid | undefined
  /**
   * The version of the epoch cache that was last written to leader-epoch-checkpoint, and the last one that was synced.
   */
  epochsVersion: number
  syncedEpochsVersion: number
  /** The start offset has moved since this log last had it checkpointed. */
  hasStartMoved: boolean
  /** True when the folder and its partition.metadata are durable. */
  isFolderSynced: boolean
  /** True when the marker that permits a replay of the journal is durable. */
  hasJournalMarker: boolean
  /** When the log was flushed last, by the monotonic clock. */
  flushedMs: number
}

export interface OpenLog {
  readonly topicPartition: TopicPartition
  readonly name: string
  topicId: Uuid | undefined
  readonly node: StorageNode
  readonly directory: LogDirectory
  readonly path: string
  readonly config: LogConfig
  readonly indexIntervalBytes: number
  readonly status: LogStatus
  readonly isClosed: boolean

  readonly state: LogStateView
  readonly files: SmallFiles
  readonly tail: LogTail
  readonly writer: LogWriter
  readonly damage: LogDamage
  readonly remote: RemoteRecords | undefined

  readonly logStartOffset: number
  readonly localLogStartOffset: number
  readonly highWatermark: number
  readonly logEndOffset: number
  readonly leaderEpochs: readonly EpochEntry[]

  read(offset: number, options: ReadOptions): ReadResult | Promise<ReadResult>
  flush(): Promise<void>
  runTask(task: () => Promise<void>): Promise<void>
  hasMovedSince(generation: number): Promise<boolean>
  newSegment(baseOffset: number, now: number): Segment
  prependEpochs(earlier: readonly EpochEntry[]): void
  onSynced(offset: number): void
  onFlushed(offset: number): void
}
