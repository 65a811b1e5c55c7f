// The side of a log that faces tiered storage. Records from `logStartOffset` to `localLogStartOffset` are only in the remote store. The log
// keeps their leader epochs and the producer state after them; the broker copies segments and reads them back.

import type { OffsetSpan } from '@odradek/base'
import { ErrorCode, iterateBatches } from '@odradek/protocol'
import { addEpochMismatch } from '../damage/detect/batch-epochs.ts'
import { type EpochEntry, formatEpochCheckpoint } from '../directory/checkpoints.ts'
import { loadProducers } from '../producers/producer-rebuild.ts'
import { ProducerState } from '../producers/producer-state.ts'
import { type DamagedRange, Segment } from '../segment/segment.ts'
import { scanSegment } from '../segment/segment-scan.ts'
import { type AbortedTxn, formatAbortedTxns } from '../segment/txn-index.ts'
import { abortedTxnsIn } from '../segment/txn-index-files.ts'
import { settled, type TimestampAndOffset } from './log-lookup.ts'
import type { ReadOptions, ReadResult } from './log-reader.ts'
import type { PartitionLog } from './partition-log.ts'

export interface RemoteReadOptions extends ReadOptions {
  readonly needsAborted?: boolean
  /** The client whose share of the pending reads a poll uses. */
  readonly owner?: string | undefined
}

export interface RemoteRead extends ReadResult {
  readonly aborted?: readonly AbortedTxn[]
}

/** A read whose bytes are on their way from the store. */
export interface RemoteLoad {
  readonly isDone: boolean
}

/** The remote records of a log. Promises reject when the store or the metadata of its segments cannot be read. */
export interface RemoteRecords {
  /** Never waits. Waiting fetches of the partition are woken when the returned load is done. */
  poll(offset: number, options: RemoteReadOptions): RemoteRead | RemoteLoad
  read(offset: number, options: RemoteReadOptions): Promise<RemoteRead>
  /** Includes those whose markers are local. */
  abortedTransactions(from: number, to: number): Promise<AbortedTxn[]>
  /** Searches the remote records, and then the local ones. */
  offsetForTimestamp(timestamp: number): Promise<TimestampAndOffset | undefined>
  offsetOfMaxTimestamp(): Promise<TimestampAndOffset | undefined>
  /** -1 when the store has no record of the log. */
  lastCopiedOffset(): Promise<number>
  /** Checked batches from the one with `offset` on, also where local ones exist; undefined when no copy returns that offset. */
  readCopy(offset: number): Promise<Buffer | undefined>
  /** Never waits. Reads the copies of the segments below `endOffset` back, and calls `deleteOldSegments` with that evidence. */
  offload(endOffset: number): void
  /** Checks that the remote segments exist. With `pace` it also reads those that local segments could replace. */
  scrub(pace?: (bytes: number) => Promise<void>): Promise<void>
  /** Lets readers pass the lost offsets within `spans`, unless a replica has them. */
  giveUp(spans: readonly OffsetSpan[], isElsewhere: (span: OffsetSpan) => Promise<boolean>): Promise<void>
}

/** The state that a log needs from the records before its first segment. */
export interface LogHistory {
  readonly logStartOffset: number
  readonly epochs: readonly EpochEntry[]
  readonly producerSnapshot: Buffer
}

/** The contents of the files beside a segment. */
export interface SegmentIndexes {
  readonly offset: Buffer
  readonly timestamp: Buffer
  readonly transaction: Buffer
  readonly producerSnapshot: Buffer
  readonly leaderEpoch: Buffer
}

const READ_BYTES = 1024 * 1024
/** Remote reads begin and end at entries of the offset index. */
const INDEX_INTERVAL_BYTES_MAX = 64 * 1024

/** Like `log.read`, and waits for the store when the records are only there. */
export async function readAnyTier(log: PartitionLog, offset: number, options: ReadOptions): Promise<ReadResult> {
  const local = await log.read(offset, options)
  const isRemote = local.errorCode === ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE
  return isRemote && log.remote !== undefined ? log.remote.read(offset, options) : local
}

/**
 * Reads the leader epochs of local records before the first known one from their batches. A recovery reads only the last segments, and a
 * crash may restore a start offset whose epochs were already dropped. A gap of compaction gets the epoch of the batch after it.
 */
export async function recoverLocalEpochs(log: PartitionLog): Promise<void> {
  const earlier = await settled(log, async () => {
    const epochs: EpochEntry[] = []
    const endOffset = log.leaderEpochs.at(0)?.startOffset ?? log.logEndOffset
    for (let offset = log.localLogStartOffset; offset < endOffset; ) {
      const read = await log.read(offset, { maxBytes: READ_BYTES, minOneBatch: true })
      if (read.sizeInBytes === 0) throw new Error(`${log.path} cannot be read at offset ${offset}`)
      for (const batch of read.buffers.flatMap((bytes) => iterateBatches(bytes))) {
        const { partitionLeaderEpoch: epoch, baseOffset } = batch
        if (epoch > (epochs.at(-1)?.epoch ?? -1)) epochs.push({ epoch, startOffset: Math.min(baseOffset, offset) })
        offset = batch.nextOffset
      }
      read.release?.()
      offset = read.nextOffset
    }
    return epochs
  })
  if (earlier.length === 0) return
  // The caller tries again. Without these epochs no copy would count for the log.
  if (log.status !== 'open') throw new Error(`${log.path} is ${log.status}`)
  log.prependEpochs(earlier)
}

/** The producer state below `offset`, which is in the local log. */
export function producerSnapshotAt(log: PartitionLog, offset: number): Promise<Buffer> {
  return settled(log, async () => (await producersAt(log, offset)).snapshot())
}

/** Reads the files, and leaves the log's own producers unchanged. */
export async function producersAt(log: PartitionLog, offset: number): Promise<ProducerState> {
  const producers = new ProducerState()
  const { segments, snapshots, logStartOffset } = log.state
  const forgetSnapshots = (isForgotten: (at: number) => boolean): void => log.state.forgetSnapshots(isForgotten)
  await loadProducers(log, { producers, segments, snapshots, logStartOffset, forgetSnapshots }, offset)
  return producers
}

/** The offsets within a segment for which it has no batch. None are known of a damaged one. */
export async function findOffsetGaps(log: PartitionLog, segment: Segment): Promise<OffsetSpan[]> {
  const gaps: OffsetSpan[] = []
  const endOffset = log.state.segmentEnd(log.state.segments.indexOf(segment))
  let startOffset = segment.baseOffset
  const range = { from: 0, to: segment.size, checkCrc: true, inBackground: log.node.world.timers }
  const { problem } = await scanSegment(segment.file, log.node.buffers, range, ({ baseOffset, nextOffset }) => {
    if (baseOffset < startOffset || nextOffset > endOffset) return false
    if (baseOffset > startOffset) gaps.push({ startOffset, endOffset: baseOffset })
    startOffset = nextOffset
  })
  return problem === undefined ? [...gaps, { startOffset, endOffset }] : []
}

/** Checks every batch of a sealed segment and builds its indexes from them. Rejects for a damaged segment. */
export async function prepareCopy(
  log: PartitionLog,
  segment: Segment
): Promise<{ indexes: SegmentIndexes; maxTimestamp: number }> {
  const { state } = log
  const endOffset = state.segmentEnd(state.segments.indexOf(segment))
  if (!log.damage.mayCopy(segment)) throw new Error(`${segment.file.path} is damaged, and waits for its repair`)

  const { truncationCount } = log.damage
  const rebuilt = new Segment(segment.baseOffset, segment.file, segment.lastModifiedMs)
  let nextOffset = segment.baseOffset
  const epochMismatches: DamagedRange[] = []
  const range = { from: 0, to: segment.size, checkCrc: true, inBackground: log.node.world.timers }
  const { problem } = await scanSegment(segment.file, log.node.buffers, range, (batch) => {
    if (batch.baseOffset < nextOffset || batch.nextOffset > endOffset || log.isClosed) return false
    addEpochMismatch(epochMismatches, log, batch, rebuilt.size)
    rebuilt.addBatch(
      batch.lastOffset,
      batch.maxTimestamp,
      batch.sizeInBytes,
      Math.min(log.indexIntervalBytes, INDEX_INTERVAL_BYTES_MAX)
    )
    nextOffset = batch.nextOffset
  })
  if (problem !== undefined) {
    log.damage.suspect(segment)
    throw new Error(`${segment.file.path} is damaged: ${problem}`)
  }

  // Wrong leader epochs are corrected now, while the other replicas still have the segment.
  if (epochMismatches.length > 0 && truncationCount === log.damage.truncationCount) {
    await log.node.correctEpochs?.(log.topicPartition, segment, epochMismatches)
  }

  rebuilt.seal()
  const { txns } = await settled(log, () => abortedTxnsIn(log, state, segment, { from: 0, to: Infinity }))
  const indexes = {
    offset: rebuilt.offsets.unsaved(),
    timestamp: rebuilt.times.unsaved(),
    transaction: formatAbortedTxns(txns),
    producerSnapshot: await producerSnapshotAt(log, endOffset),
    leaderEpoch: formatEpochCheckpoint(log.leaderEpochs.filter(({ startOffset }) => startOffset < endOffset))
  }
  return { indexes, maxTimestamp: rebuilt.largestTimestamp }
}
