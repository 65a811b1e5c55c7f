// Cleans one batch. The result is the same bytes, a new batch with the remaining records, an empty batch that keeps a
// producer's sequence or the end of the range, or nothing. Offsets never change. A tombstone, and a marker without
// remaining records, first get a delete horizon (KIP-534) and are removed by a later pass.

import type { RecordBatch, RecordPart, RecordReader } from '@odradek/protocol'
import { openRecords, rebuildBatch, recordPart } from '@odradek/protocol'
import type { CleanedTransactions } from './cleaned-transactions.ts'
import type { KeyMap } from './key-map.ts'

/** The last batch of a producer whose sequence must be kept, according to the producer state. */
export interface LastRecord {
  /** -1 when the producer's last entry is a marker. */
  lastDataOffset: number
  producerEpoch: number
}

export interface FilterContext {
  keys: KeyMap
  transactions: CleanedTransactions
  lastRecords: ReadonlyMap<number, LastRecord>
  now: number
  deleteRetentionMs: number
  /** See PartitionLog.removalHoldMs. */
  removalHoldMs: number
  /** Called with the offset after each tombstone or marker that is removed. */
  onRemoval?(endOffset: number, kind: 'tombstone' | 'marker'): void
  /** Called with the delete horizon of each batch that keeps a tombstone. */
  onTombstone?(horizonMs: number): void
  /** A batch that ends here keeps its header even without records. */
  endOffset: number
  decompressedBytesMax: number
  /** The buffer into which each batch is decompressed. */
  room?: Buffer
}

/** The remaining bytes; undefined when nothing remains. A view of the batch when everything remains. */
export function filterBatch(batch: RecordBatch, context: FilterContext): Buffer | undefined {
  const { transactions } = context
  const canDiscard = batch.isControl ? transactions.passMarker(batch) : transactions.passData(batch)
  const dropsRecords = canDiscard && (!batch.isControl || isPastHorizon(batch, context))
  const keepsHeader =
    isLastOfProducer(batch, context.lastRecords) ||
    batch.nextOffset === context.endOffset ||
    transactions.abortsDelayedRecords(batch)
  // Records of magic 0 and 1 are no longer written; the ones in old logs are kept.
  if (batch.magic < 2) return batch.bytes()
  if (dropsRecords && batch.isControl && batch.count > 0) context.onRemoval?.(batch.nextOffset, 'marker')
  const isEmpty = dropsRecords || batch.count === 0
  const kept = isEmpty ? undefined : keepRecords(batch, context, batch.isControl && canDiscard)
  return kept ?? (keepsHeader ? rebuildBatch(batch, batch.buffer, []) : undefined)
}

function isPastHorizon({ deleteHorizonMs }: RecordBatch, { now, removalHoldMs }: FilterContext): boolean {
  return deleteHorizonMs !== undefined && deleteHorizonMs + removalHoldMs <= now
}

function isLastOfProducer(batch: RecordBatch, lastRecords: ReadonlyMap<number, LastRecord>): boolean {
  if (batch.producerId < 0) return false
  const last = lastRecords.get(batch.producerId)
  if (last === undefined) return false
  return last.lastDataOffset >= 0
    ? batch.lastOffset === last.lastDataOffset
    : batch.isControl && batch.producerEpoch === last.producerEpoch
}

/** Undefined when no record remains. */
function keepRecords(batch: RecordBatch, context: FilterContext, isMarkerOfNothing: boolean): Buffer | undefined {
  const { isControl, count } = batch
  const reader = openRecords(batch, context.decompressedBytesMax, context.room)

  const kept: RecordPart[] = []
  let hasTombstone = false
  for (let i = 0; i < count; i++) {
    reader.next()
    if (!isControl && !staysRecord(batch, reader, context)) continue
    if (reader.valueLength < 0) hasTombstone = true
    kept.push(recordPart(batch, reader))
  }
  if (kept.length === 0) return undefined

  // A tombstone, or a marker whose records are gone, gets a delete horizon, after which a later pass may remove it.
  const needsHorizon = (hasTombstone || isMarkerOfNothing) && batch.deleteHorizonMs === undefined
  const deleteHorizonMs = needsHorizon ? context.now + context.deleteRetentionMs : batch.deleteHorizonMs
  if (hasTombstone && !isControl) context.onTombstone?.(deleteHorizonMs ?? Infinity)
  if (kept.length === count && !needsHorizon) return batch.bytes()
  return rebuildBatch(batch, reader.buffer, kept, { deleteHorizonMs })
}

function staysRecord(batch: RecordBatch, reader: RecordReader, context: FilterContext): boolean {
  const offset = batch.baseOffset + reader.offsetDelta
  if (offset > context.keys.latestOffset) return true
  // A compacted topic refuses records without a key. A topic that became compacted later may contain some, which are
  // removed.
  if (reader.keyLength < 0) return false
  if (context.keys.isReplaced(reader.buffer, reader.keyStart, reader.keyStart + reader.keyLength, offset)) return false
  if (reader.valueLength >= 0 || !isPastHorizon(batch, context)) return true
  context.onRemoval?.(offset + 1, 'tombstone')
  return false
}
