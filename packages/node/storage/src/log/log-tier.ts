// A log's interface to tiered storage. Records from `logStartOffset` to `localLogStartOffset` are only in the remote
// store. The log keeps their leader epochs and the producer state after them; the broker copies segments and reads them
// back.

import type { OffsetSpan } from '@odradek/base'
import { ErrorCode, iterateBatches } from '@odradek/protocol'
import { addEpochMismatch } from '../damage/detect/batch-epochs.ts'
import { type EpochEntry, formatEpochCheckpoint } from '../directory/checkpoints.ts'
import { loadProducers } from '../producers/producer-rebuild.ts'
import { ProducerState } from '../producers/producer-state.ts'
import { type DamagedRange, Segment } from '../segment/segment.ts'
import { scanSegment } from '../segment/segment-scan.ts'
import { formatAbortedTxns } from '../segment/txn-index.ts'
import { abortedTxnsIn } from '../segment/txn-index-files.ts'
import { settled } from './log-lookup.ts'
import type { OpenLog } from './open-log.ts'
import type { ReadOptions, ReadResult } from './read-types.ts'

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
export async function readAnyTier(log: OpenLog, offset: number, options: ReadOptions): Promise<ReadResult> {
  const local = await log.read(offset, options)
  const isRemote = local.errorCode === ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE
  return isRemote && log.remote !== undefined ? log.remote.read(offset, options) : local
}

/**
 * Rebuilds the leader epochs of the local records before the first known epoch from their batches. Recovery reads only
 * the last segments, and a crash may restore a start offset whose epochs were already dropped. A compaction gap is
 * assigned the epoch of the batch after it.
 */
export async function recoverLocalEpochs(log: OpenLog): Promise<void> {
  const earlier = await settled(log, async () => {
    const epochs: EpochEntry[] = []
    const endOffset = log.leaderEpochs.at(0)?.startOffset ?? log.logEndOffset
    for (let offset = log.localLogStartOffset; offset < endOffset;) {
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
  // The caller retries. Without these epochs, no remote segment would match the log.
  if (log.status !== 'open')
    throw new Error(`cannot add earlier leader epochs to ${log.path}, because the log is ${log.status}`)
  log.prependEpochs(earlier)
}

/** The producer state below `offset`, which is in the local log. */
export function producerSnapshotAt(log: OpenLog, offset: number): Promise<Buffer> {
  return settled(log, async () => (await producersAt(log, offset)).snapshot())
}

/** Rebuilds the producer state at `offset` from the files, without changing the log's live producer state. */
export async function producersAt(log: OpenLog, offset: number): Promise<ProducerState> {
  const producers = new ProducerState()
  const { segments, snapshots, logStartOffset } = log.state
  const forgetSnapshots = (isForgotten: (at: number) => boolean): void => log.state.forgetSnapshots(isForgotten)
  await loadProducers(log, { producers, segments, snapshots, logStartOffset, forgetSnapshots }, offset)
  return producers
}

/** Returns the offset ranges within a segment that have no batch. Returns none for a damaged segment. */
export async function findOffsetGaps(log: OpenLog, segment: Segment): Promise<OffsetSpan[]> {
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
  log: OpenLog,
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
