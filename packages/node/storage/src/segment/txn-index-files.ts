// The transaction index file of a segment: it is read on request, and built again from the batches if it is damaged.

import type { RecordBatch } from '@odradek/protocol'
import { TXN_INDEX_SUFFIX } from '../directory/layout.ts'
import type { ProducerSource } from '../producers/producer-rebuild.ts'
import { loadProducers } from '../producers/producer-rebuild.ts'
import { ProducerState } from '../producers/producer-state.ts'
import type { Segment } from './segment.ts'
import { RESIDENT_TXNS_MAX } from './segment.ts'
import type { SegmentHome } from './segment-files.ts'
import { readIfThere } from './segment-files.ts'
import { scanSegment } from './segment-scan.ts'
import type { AbortedTxn, TxnBlocks } from './txn-index.ts'
import {
  collectAbortedTxns,
  countMarkersBelow,
  formatAbortedTxns,
  parseAbortedTxns,
  TXN_BLOCK_ENTRIES,
  TXN_ENTRY_BYTES,
  toTxnBlocks
} from './txn-index.ts'

interface OffsetRange {
  readonly from: number
  readonly to: number
}

interface Collected {
  readonly txns: AbortedTxn[]
  /** True when later segments cannot matter. */
  readonly isComplete: boolean
}

/** The aborted transactions of a segment that a reader of `range` must skip. */
export async function abortedTxnsIn(
  home: SegmentHome,
  log: ProducerSource,
  segment: Segment,
  range: OffsetRange
): Promise<Collected> {
  if (segment.renaming !== undefined) await segment.renaming
  if (segment.abortedTxns === undefined && segment.txnBlocks !== undefined) {
    // The whole file is read after any failure, which reports or repairs it.
    const collected = await collectFromBlocks(home, segment, segment.txnBlocks, range).catch(() => undefined)
    if (collected !== undefined) return collected
  }
  const txns: AbortedTxn[] = []
  return { txns, isComplete: collectAbortedTxns(await readAbortedTxns(home, log, segment), range.from, range.to, txns) }
}

/** Undefined when the file does not have the expected blocks. */
async function collectFromBlocks(
  home: SegmentHome,
  segment: Segment,
  blocks: TxnBlocks,
  range: OffsetRange
): Promise<Collected | undefined> {
  const { entryCount, firsts } = blocks
  const txns: AbortedTxn[] = []
  const buffer = Buffer.allocUnsafe(TXN_BLOCK_ENTRIES * TXN_ENTRY_BYTES)
  const file = await home.node.world.disk.open(segment.path(home.path, TXN_INDEX_SUFFIX), 'read')
  try {
    for (let block = Math.max(countMarkersBelow(firsts, range.from) - 1, 0); block < firsts.length; block++) {
      const length = Math.min(buffer.length, entryCount * TXN_ENTRY_BYTES - block * buffer.length)
      if ((await file.read(block * buffer.length, buffer, 0, length)) < length) return undefined
      const entries = parseAbortedTxns(buffer.subarray(0, length), segment.baseOffset)
      if (entries?.[0].lastOffset !== firsts[block].lastOffset) return undefined
      if (collectAbortedTxns(entries, range.from, range.to, txns)) return { txns, isComplete: true }
    }
    return { txns, isComplete: false }
  } finally {
    await file.close()
  }
}

/** All aborted transactions of a segment. A long list is not kept in memory. */
async function readAbortedTxns(
  home: SegmentHome,
  log: ProducerSource,
  segment: Segment
): Promise<readonly AbortedTxn[]> {
  if (segment.abortedTxns !== undefined) return segment.abortedTxns
  if (segment.renaming !== undefined) await segment.renaming
  const bytes = await readIfThere(home, segment.path(home.path, TXN_INDEX_SUFFIX))
  if (bytes === undefined && (segment.isRemoved || home.isClosed === true)) return []
  // The file was there at startup, and without it aborted records would count as committed.
  const txns = (bytes && parseAbortedTxns(bytes, segment.baseOffset)) ?? (await rebuild(home, log, segment))
  if (txns.length <= RESIDENT_TXNS_MAX) segment.keepAbortedTxns(txns)
  else segment.txnBlocks ??= toTxnBlocks(txns)
  return txns
}

/** Loads the list of the active segment, which is needed to add entries. */
export async function loadAbortedTxns(home: SegmentHome, log: ProducerSource, segment: Segment): Promise<void> {
  if (segment.abortedTxns === undefined) segment.keepAbortedTxns([...(await readAbortedTxns(home, log, segment))])
}

/** Rebuilds transaction indexes, which are usually deleted along with the offset index. `segments` must ascend. */
export async function restoreTxnIndexes(
  home: SegmentHome & ProducerSource,
  segments: readonly Segment[],
  onBatch?: (batch: RecordBatch, segment: Segment) => unknown
): Promise<void> {
  const producers = new ProducerState()
  for (const segment of segments) {
    const txns = await findAbortedTxns(home, home, segment, producers, (batch) => onBatch?.(batch, segment))
    if (txns.length === 0) continue
    await home.node.world.disk.writeFileAtomic(segment.path(home.path, TXN_INDEX_SUFFIX), formatAbortedTxns(txns))
    segment.abortedTxns = undefined
  }
}

async function rebuild(home: SegmentHome, log: ProducerSource, segment: Segment): Promise<AbortedTxn[]> {
  const { node, path } = home
  const file = segment.path(path, TXN_INDEX_SUFFIX)
  node.world.logger.log('WARN', 'kafka.log.UnifiedLog', `rebuilding ${file}: it is damaged`)
  const txns = await findAbortedTxns(home, log, segment, new ProducerState())
  await node.world.disk.writeFileAtomic(file, formatAbortedTxns(txns))
  return txns
}

/** Loads `producers` at the segment's base offset if necessary, and then applies the segment's batches. */
async function findAbortedTxns(
  home: SegmentHome,
  log: ProducerSource,
  segment: Segment,
  producers: ProducerState,
  onBatch?: (batch: RecordBatch) => unknown
) {
  const { segments, snapshots, logStartOffset } = log
  const forgetSnapshots = (isForgotten: (offset: number) => boolean): void => log.forgetSnapshots(isForgotten)
  if (producers.mapEndOffset !== segment.baseOffset)
    await loadProducers(home, { producers, segments, snapshots, logStartOffset, forgetSnapshots }, segment.baseOffset)
  const txns: AbortedTxn[] = []
  await scanSegment(segment.file, home.node.buffers, { from: 0, to: segment.writtenSize, checkCrc: false }, (batch) => {
    onBatch?.(batch)
    const completed = batch.producerId >= 0 ? producers.apply(batch) : undefined
    if (completed !== undefined) producers.onHighWatermark(batch.nextOffset)
    if (completed?.isAborted) txns.push(completed)
  })
  producers.mapEndOffset = segments.at(segments.indexOf(segment) + 1)?.baseOffset ?? Infinity
  return txns
}
