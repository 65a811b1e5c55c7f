// Placeholder remote segments without records, for lost offsets that the user has given up on. They are ordinary
// segments, so readers on every broker skip those offsets, and the records before them are kept.
import type { OffsetSpan } from '@odradek/base'
import { BatchLayout, encodeEndTransactionMarker, RecordBatchBuilder } from '@odradek/protocol'
import { isRemoteLoss, type LogSegmentData, type RemoteSegment } from '@odradek/remote'
import {
  type AbortedTxn,
  formatAbortedTxns,
  formatEpochCheckpoint,
  type PartitionLog,
  parseProducerSnapshot,
  producerSnapshotAt
} from '@odradek/storage'
import { spansOver } from '../metadata/lineage.ts'
import type { RemoteSegments } from '../metadata/remote-segments.ts'
import type { SegmentChunks } from '../read/segment-chunks.ts'

const NOTHING = Buffer.alloc(0)
const OFFSETS_MAX = 2 ** 31 - 1

export interface StandIn extends OffsetSpan {
  readonly batches: Buffer
  readonly maxTimestamp: number
  readonly indexes: LogSegmentData['indexes']
}

const unlessLost = <T>(read: Promise<T>): Promise<T | undefined> =>
  read.catch((error: unknown) => (isRemoteLoss(error) ? undefined : Promise.reject(error)))

export async function* buildStandIns(
  chunks: SegmentChunks,
  segments: RemoteSegments,
  log: PartitionLog,
  lost: OffsetSpan
): AsyncGenerator<StandIn> {
  const copiesOver = (span: OffsetSpan) => spansOver(segments, log.state, span).map(({ segment }) => segment)
  const snapshotAt = async (endOffset: number): Promise<Buffer> => {
    if (endOffset === log.localLogStartOffset) return producerSnapshotAt(log, endOffset)
    const before = copiesOver({ startOffset: endOffset - 1, endOffset }).find(
      (copy) => copy.endOffset === endOffset - 1
    )
    return (before && (await unlessLost(chunks.fetchIndex(before, 'producerSnapshot')))) ?? NOTHING
  }
  for (let { startOffset } = lost; startOffset < lost.endOffset; startOffset += OFFSETS_MAX) {
    const span = { startOffset, endOffset: Math.min(lost.endOffset, startOffset + OFFSETS_MAX) }
    const copies = copiesOver(span)
    const aborted = (await readAborted(chunks, copies, span)) ?? abortOpen(await snapshotAt(startOffset), span)
    yield {
      ...span,
      batches: encodeBatches(log, span, aborted),
      maxTimestamp: copies.reduce((max, { maxTimestampMs }) => Math.max(max, maxTimestampMs), 0),
      indexes: {
        offset: NOTHING,
        timestamp: NOTHING,
        transaction: formatAbortedTxns(aborted),
        producerSnapshot: await snapshotAt(span.endOffset),
        leaderEpoch: formatEpochCheckpoint(log.leaderEpochs.filter((entry) => entry.startOffset < span.endOffset))
      }
    }
  }
}

/** The transactions whose abort markers were in `span`; undefined when that is lost too. */
async function readAborted(chunks: SegmentChunks, copies: readonly RemoteSegment[], span: OffsetSpan) {
  const byMarker = new Map<number, AbortedTxn>()
  for (const copy of copies) {
    const txns = await unlessLost(chunks.abortedTxns(copy))
    if (txns === undefined) return undefined
    for (const txn of txns) {
      if (span.startOffset <= txn.lastOffset && txn.lastOffset < span.endOffset) byMarker.set(txn.lastOffset, txn)
    }
  }
  return copies.length === 0 ? undefined : [...byMarker.values()].sort((a, b) => a.lastOffset - b.lastOffset)
}

/** A read_committed consumer must not get records whose outcome nobody knows. */
function abortOpen(snapshot: Buffer, { startOffset, endOffset }: OffsetSpan): AbortedTxn[] {
  return (parseProducerSnapshot(snapshot) ?? [])
    .filter(({ currentTxnFirstOffset }) => currentTxnFirstOffset >= 0)
    .sort((a, b) => a.currentTxnFirstOffset - b.currentTxnFirstOffset)
    .slice(0, endOffset - startOffset)
    .map(({ producerId, currentTxnFirstOffset: firstOffset }, index) => ({
      producerId,
      firstOffset,
      lastOffset: startOffset + index,
      lastStableOffset: firstOffset
    }))
}

/** Without its marker, a consumer would also drop the later transactions of an aborted producer. */
function encodeBatches({ state: { epochs } }: PartitionLog, span: OffsetSpan, aborted: readonly AbortedTxn[]): Buffer {
  const batches: Buffer[] = []
  for (let baseOffset = span.startOffset, index = 0; baseOffset < span.endOffset;) {
    const header = { baseOffset, partitionLeaderEpoch: epochs.epochForOffset(baseOffset) }
    const txn = aborted.at(index)
    if (txn?.lastOffset === baseOffset) {
      const producer = { producerId: txn.producerId, producerEpoch: 0, coordinatorEpoch: 0 }
      batches.push(encodeEndTransactionMarker({ ...header, ...producer, type: 'ABORT', timestamp: 0 }))
      baseOffset++
      index++
    } else {
      const endOffset = Math.min(txn?.lastOffset ?? span.endOffset, epochs.nextStartAfter(baseOffset))
      const builder = new RecordBatchBuilder(header, BatchLayout.records)
      batches.push(builder.close({ lastOffsetDelta: endOffset - baseOffset - 1, maxTimestamp: -1 }))
      baseOffset = endOffset
    }
  }
  return Buffer.concat(batches)
}
