export type { AppendOrigin } from '@odradek/protocol'
export { findDamagedRanges } from './damage/detect/damaged-ranges.ts'
export { compareGaps } from './damage/detect/inherited-gaps.ts'
export { inspect, scrubSegment } from './damage/detect/inspection.ts'
export type { ReadCopy } from './damage/repair/copies.ts'
export { patchRange } from './damage/repair/patch.ts'
export { repairLog, repairWithoutTornTail } from './damage/repair/repair-log.ts'
export { isHole, readSegmentNotes } from './damage/segment-notes.ts'
export type { EpochEntry, MetaProperties, OffsetEntry } from './directory/checkpoints.ts'
export {
  formatEpochCheckpoint,
  formatMetaProperties,
  formatOffsetCheckpoint,
  formatPartitionMetadata,
  parseEpochCheckpoint,
  parseMetaProperties,
  parseOffsetCheckpoint,
  parsePartitionMetadata
} from './directory/checkpoints.ts'
export { readCheckpointOffsets, readMetaProperties, writeMetaProperties } from './directory/directory-files.ts'
export { isDiskFull } from './directory/disk-full.ts'
export type { TopicPartition } from './directory/layout.ts'
export {
  hasRoomForFutureName,
  META_PROPERTIES,
  METADATA_TOPIC,
  offsetName,
  parsePartitionDirectory,
  partitionName
} from './directory/layout.ts'
export { type LogBounds, readLogBounds } from './directory/log-bounds.ts'
export type { LogDirectory } from './directory/log-directory.ts'
export * from './directory/own-files.ts'
export { findRemoteData } from './directory/remote-data.ts'
export { SharedRun } from './directory/shared-run.ts'
export { defaultStorageLimits, type StorageLimits } from './directory/storage-node.ts'
export {
  type CopyVerdict,
  describeCopy,
  describeSource,
  findGapEnd,
  inheritRecord,
  judgeCopy,
  type SourceFacts,
  UNKNOWN_ID
} from './log/continuation.ts'
export { EpochCache } from './log/epoch-cache.ts'
export type { LogConfig, TierConfig } from './log/log-config.ts'
export { decompressedBytesMax, defaultLogConfig, localRetention, mayHaveDelayedRecords } from './log/log-config.ts'
export { logConfigFrom, logManagerSettingsFrom } from './log/log-config-from.ts'
export { assignTopicId } from './log/log-flush.ts'
export { ensureMaxTimestamp, firstRecordFrom } from './log/log-lookup.ts'
export {
  findOffsetGaps,
  type LogHistory,
  prepareCopy,
  producerSnapshotAt,
  readAnyTier,
  recoverLocalEpochs
} from './log/log-tier.ts'
export type { AppendOptions, AppendResult, LogListener } from './log/log-types.ts'
export { PartitionLog } from './log/partition-log.ts'
export type {
  ReadOptions,
  ReadResult,
  RemoteLoad,
  RemoteRead,
  RemoteReadOptions,
  RemoteRecords,
  TimestampAndOffset
} from './log/read-types.ts'
export { RecordsLoan } from './log/records-loan.ts'
export {
  addSuccessors,
  findTombstoneEndOffset,
  NO_REMOVALS,
  NO_SUCCESSORS,
  type Removals,
  type Successors
} from './log/removals.ts'
export { deleteOldSegments } from './log/retention.ts'
export { removeTieredFile, saveTieredFile } from './log/tiered-file.ts'
export type { DirectoryInfo, LogManagerOptions } from './manager/log-manager.ts'
export { LogManager } from './manager/log-manager.ts'
export type { CleanerSettings, LogManagerSettings } from './manager/log-settings.ts'
export { defaultLogManagerSettings } from './manager/log-settings.ts'
export type { FindOwner, LostRecords } from './manager/lost-records.ts'
export { type FileChanges, lockState, previewReplay } from './manager/replay-preview.ts'
export { SecondCopy } from './manager/second-copy.ts'
export { copyToStray } from './manager/stray-copy.ts'
export { findStoredBatch } from './producers/batch-search.ts'
export type { ProducerStateEntry } from './producers/producer-snapshot.ts'
export { parseProducerSnapshot } from './producers/producer-snapshot.ts'
export {
  type ForgottenBatch,
  RETRY_DISTANCE_MAX,
  type SequencedBatch,
  type VerificationState
} from './producers/producer-state.ts'
export type { DamagedRange, Segment } from './segment/segment.ts'
export { locate } from './segment/segment-files.ts'
export type { RequiredRecords } from './segment/segment-recovery.ts'
export { TimeIndex } from './segment/time-index.ts'
export { type AbortedTxn, collectAbortedTxns, formatAbortedTxns, parseAbortedTxns } from './segment/txn-index.ts'
