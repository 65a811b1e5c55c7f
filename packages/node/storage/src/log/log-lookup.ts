// Lookups that need the log's files: offsets by time, aborted transactions.

import type { RecordBatch } from '@odradek/protocol'
import { forEachRecord } from '@odradek/protocol'
import type { Segment } from '../segment/segment.ts'
import { ensureIndexes, withIndexes } from '../segment/segment-files.ts'
import { scanSegment } from '../segment/segment-scan.ts'
import type { AbortedTxn } from '../segment/txn-index.ts'
import { collectAbortedTxns } from '../segment/txn-index.ts'
import { abortedTxnsIn } from '../segment/txn-index-files.ts'
import type { OpenLog } from './open-log.ts'
import type { TimestampAndOffset } from './read-types.ts'

export function abortedTransactions(log: OpenLog, from: number, to: number): AbortedTxn[] | Promise<AbortedTxn[]> {
  if (!log.damage.permits('readCommitted'))
    return Promise.reject(new Error('the outcome of transactions is unknown until its repair'))
  const found: AbortedTxn[] = []
  for (let i = Math.max(log.state.segmentIndexFor(from), 0); i < log.state.segments.length; i++) {
    const { abortedTxns, damage } = log.state.segments[i]
    if (abortedTxns === undefined || damage.length > 0) return settled(log, () => loadAndCollect(log, from, to))
    if (collectAbortedTxns(abortedTxns, from, to, found)) break
  }
  return found
}

/** Repeats the lookup if files of the log were replaced during it. */
export async function settled<T>(log: OpenLog, lookUp: () => Promise<T>): Promise<T> {
  for (;;) {
    const { generation } = log.state
    try {
      const found = await lookUp()
      if (generation === log.state.generation) return found
    } catch (error) {
      if (log.isClosed || !(await log.hasMovedSince(generation))) throw error
    }
  }
}

async function loadAndCollect(log: OpenLog, from: number, to: number): Promise<AbortedTxn[]> {
  const found: AbortedTxn[] = []
  for (const segment of log.state.segments.slice(Math.max(log.state.segmentIndexFor(from), 0))) {
    const { txns, isComplete } = await abortedTxnsIn(log, log.state, segment, { from, to })
    for (const txn of txns) found.push(txn)
    if (isComplete) break
    if (segment.undecidedOffset < to && segment.intactAround(from).next !== undefined)
      throw new Error(`the outcome of the transaction at offset ${segment.undecidedOffset} is in a missing segment`)
  }
  return found
}

export function findOffsetForTimestamp(log: OpenLog, timestamp: number): Promise<TimestampAndOffset | undefined> {
  return settled(log, () => searchForTimestamp(log, timestamp))
}

async function searchForTimestamp(log: OpenLog, timestamp: number): Promise<TimestampAndOffset | undefined> {
  await log.writer.whenWritten(log.logEndOffset)
  for (const segment of [...log.state.segments]) {
    if (segment.size === 0 && segment.damage.length === 0) continue
    await ensureMaxTimestamp(log, segment)
    if (segment.largestTimestamp < timestamp) continue
    // The segment's records with that time may be below the log start offset.
    const found = await findInSegment(log, segment, timestamp)
    // The wanted record may be a damaged one, and a later offset would skip it.
    const damaged = segment.damage.find(
      ({ startOffset, endOffset }) => endOffset > Math.max(startOffset, log.logStartOffset)
    )
    if (damaged !== undefined && damaged.startOffset < (found?.offset ?? Infinity))
      return { timestamp, offset: Math.max(damaged.startOffset, log.logStartOffset), leaderEpoch: -1 }
    if (found !== undefined) return found
  }
  return undefined
}

async function findInSegment(
  log: OpenLog,
  segment: Segment,
  timestamp: number
): Promise<TimestampAndOffset | undefined> {
  const { startOffset, from } = await withIndexes(log, segment, () => {
    const offset = Math.max(segment.times.lookup(timestamp), log.logStartOffset)
    return { startOffset: offset, from: Math.max(segment.offsets.lookup(offset), segment.intactAround(offset).from) }
  })
  let found: TimestampAndOffset | undefined
  await scanSegment(segment.file, log.node.buffers, { from, to: segment.writtenSize, checkCrc: false }, (batch) => {
    if (batch.maxTimestamp < timestamp || batch.lastOffset < startOffset) return true
    found = firstRecordFrom(batch, timestamp, log.logStartOffset)
    return found === undefined
  })
  return found
}

export function firstRecordFrom(
  batch: RecordBatch,
  timestamp: number,
  startOffset: number
): TimestampAndOffset | undefined {
  let found: TimestampAndOffset | undefined
  forEachRecord(batch, (record) => {
    if (found === undefined && record.timestamp >= timestamp && record.offset >= startOffset) {
      found = { timestamp: record.timestamp, offset: record.offset, leaderEpoch: batch.partitionLeaderEpoch }
    }
  })
  return found
}

export function findOffsetOfMaxTimestamp(log: OpenLog): Promise<TimestampAndOffset | undefined> {
  return settled(log, () => searchMaxTimestamp(log))
}

/** As in Apache Kafka, a deleted record counts until its segment is gone. */
async function searchMaxTimestamp(log: OpenLog): Promise<TimestampAndOffset | undefined> {
  await log.writer.whenWritten(log.logEndOffset)
  let latest: Segment | undefined
  for (const segment of [...log.state.segments]) {
    if (segment.size === 0) continue
    await ensureMaxTimestamp(log, segment)
    if (latest === undefined || segment.maxTimestamp > latest.maxTimestamp) latest = segment
  }
  if (latest === undefined) return undefined
  const { maxTimestamp, offsets, offsetOfMaxTimestamp } = latest
  const from = await withIndexes(log, latest, () => offsets.lookup(offsetOfMaxTimestamp))
  let found: TimestampAndOffset | undefined
  await scanSegment(latest.file, log.node.buffers, { from, to: latest.writtenSize, checkCrc: false }, (batch) => {
    if (batch.maxTimestamp === maxTimestamp) found = firstRecordFrom(batch, maxTimestamp, 0)
    return found === undefined
  })
  return found
}

/** The largest timestamp of a sealed segment is read from the end of its time index on request. */
export async function ensureMaxTimestamp(log: OpenLog, segment: Segment): Promise<void> {
  if (segment.maxTimestamp >= 0 || segment.isIndexLoaded) return
  await ensureIndexes(log, segment)
}
