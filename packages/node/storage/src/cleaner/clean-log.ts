// Cleans one log: reads the dirty range for the latest offset of each key, writes the surviving records to new
// segments, and swaps them in. Reads continue meanwhile. Truncation, retention or deletion of the log cancels the swap.
// A crash leaves either the old or the new segments (interrupted-work.ts finishes the swap).

import { deletableEnd } from '@odradek/base'
import type { RecordBatch } from '@odradek/protocol'
import { openRecords } from '@odradek/protocol'
import { scrubSegment } from '../damage/detect/inspection.ts'
import { decompressedBytesMax, defaultLogConfig } from '../log/log-config.ts'
import type { PartitionLog } from '../log/partition-log.ts'
import { addSuccessors } from '../log/removals.ts'
import { parseEndTxnMarker } from '../producers/control-record.ts'
import type { Segment } from '../segment/segment.ts'
import { scanBatches } from '../segment/segment-scan.ts'
import { TIME_ENTRY_BYTES } from '../segment/time-index.ts'
import type { FilterContext, LastRecord } from './batch-filter.ts'
import { filterBatch } from './batch-filter.ts'
import type { CleanableRange } from './cleanable.ts'
import { CleanedTransactions } from './cleaned-transactions.ts'
import { KeyMap } from './key-map.ts'
import { NoRoom, SegmentOutput } from './segment-output.ts'
import { swapSegments } from './segment-swap.ts'
import type { Slicer } from './slicer.ts'
import { Stopped } from './slicer.ts'

/** Clients write batches of up to 1 MB before compression by default. */
const ROOM_BYTES = 1024 * 1024
/** Half of a segment's maximum size, because a batch can grow when it is compressed again. */
const MERGED_BYTES_MAX = 1024 ** 3
const INT32_MAX = 2147483647

export interface CleanOptions {
  slicer: Slicer
  keyMapBytes: number
  /** Called with the fraction of `keyMapBytes` that the keys of the dirty range use. */
  onKeysRead: (utilization: number) => void
  onSwapped?: () => void
}

/** Returns the offset up to which the log is clean now; undefined when the log changed under the cleaner. */
export async function cleanLog(range: CleanableRange, options: CleanOptions): Promise<number | undefined> {
  // Reuse one buffer: a new buffer per batch would create off-heap garbage, which triggers full collections.
  const { buffers } = range.log.node
  const room = buffers.take(ROOM_BYTES)
  try {
    return await range.log.damage.rewrites.run(() => cleanRange(range, options, room))
  } finally {
    buffers.release(room)
  }
}

async function cleanRange(range: CleanableRange, options: CleanOptions, room: Buffer): Promise<number | undefined> {
  const { log, firstUncleanableOffset } = range
  const now = log.node.world.clock.now()
  const { generation, cleanedOffset, logStartOffset } = log.state
  // A repair or a second copy has replaced the clean records since the range was chosen.
  if (range.firstDirtyOffset > Math.max(cleanedOffset, logStartOffset)) return undefined

  const keys = await latestOffsets(range, options, room)
  options.onKeysRead(keys.utilization)

  // The pass ends at the last offset in the key map.
  const endOffset = keys.latestOffset + 1
  const cleanable = log.state.segments.filter(
    (segment) => segment.baseOffset < endOffset && segment.baseOffset < firstUncleanableOffset
  )
  const context: FilterContext = {
    keys,
    transactions: new CleanedTransactions(),
    lastRecords: lastRecordsByProducer(log),
    now,
    deleteRetentionMs: log.config.deleteRetentionMs,
    removalHoldMs: 0,
    endOffset,
    decompressedBytesMax: cleanedBytesMax(log),
    room
  }
  if (generation !== log.state.generation) return undefined

  // Save the segment notes first, so that the next startup knows about the gaps that this pass creates, and about
  // the records that it relies on.
  await log.runTask(async () => {
    const { successors, epochs, highWatermark } = log.state
    log.state.setSuccessors(addSuccessors(successors, Math.min(endOffset, highWatermark), epochs))
    await log.damage.saveNotes({ cleanedOffset: endOffset, sync: false })
  })

  let lacksRoom = false
  for (const group of groupSegments(log, cleanable)) {
    // The records of a group that did not fit still need their tombstones and markers.
    context.removalHoldMs = lacksRoom ? Infinity : log.removalHoldMs()
    const output = await cleanGroup(log, group, context, options.slicer)
    if (output.lacksRoom) {
      // Continue the pass, because later segments may shrink enough to fit.
      lacksRoom = true
      continue
    }

    const isSwapped = await swapSegments(log, output, group, () => isSuperseded(log, group[0].baseOffset, endOffset))
    if (!isSwapped) return undefined
    options.onSwapped?.()
  }

  if (lacksRoom) throw new NoRoom(log)
  return endOffset
}

/** Old values may be deleted only while the newer values are still committed and intact. */
function isSuperseded({ highWatermark, damage }: PartitionLog, startOffset: number, endOffset: number): boolean {
  const unwanted = [{ startOffset: 0, endOffset: Math.min(highWatermark, damage.segments[0]?.baseOffset ?? Infinity) }]
  return deletableEnd({ startOffset, endOffset }, { unwanted }) === endOffset
}

/** The decompressed size limit: twice the append limit, because earlier settings may have allowed larger batches. */
function cleanedBytesMax({ config }: PartitionLog): number {
  const withDefaultRatio = { ...config, decompressionRatioMax: defaultLogConfig.decompressionRatioMax }
  return 2 * Math.max(decompressedBytesMax(config), decompressedBytesMax(withDefaultRatio))
}

/** The latest offset of each key in the dirty range, up to the memory limit. */
async function latestOffsets(
  range: CleanableRange,
  { slicer, keyMapBytes }: CleanOptions,
  room: Buffer
): Promise<KeyMap> {
  const { log, firstDirtyOffset, firstUncleanableOffset } = range
  const keys = new KeyMap(keyMapBytes, log.node.world.clock.now())
  const transactions = new CleanedTransactions()
  transactions.add(await log.abortedTransactions(firstDirtyOffset, firstUncleanableOffset))
  const limit = cleanedBytesMax(log)
  const dirty = log.state.segments.filter(
    (segment, i) => log.state.segmentEnd(i) > firstDirtyOffset && segment.baseOffset < firstUncleanableOffset
  )

  for (const segment of dirty) {
    let areIndexesChecked = false
    for await (const batch of batchesIn(log, segment)) {
      await slicer.pause(batch.sizeInBytes)

      // Verify the indexes at the first abort marker; a suspect segment cancels the swaps. With a damaged transaction
      // index, aborted values would replace committed values.
      if (!areIndexesChecked && isAbortMarker(batch)) {
        areIndexesChecked = true
        await scrubSegment(log, segment, async (bytes) => slicer.pause(bytes))
      }

      const isDirty = batch.lastOffset >= firstDirtyOffset
      if (batch.isControl) {
        transactions.passMarker(batch)
      } else {
        const isAborted = transactions.passData(batch)
        if (isDirty && !isAborted && putKeys(batch, firstDirtyOffset, keys, { limit, room }) === 'full') return keys
      }
      if (isDirty) keys.latestOffset = Math.max(keys.latestOffset, batch.lastOffset)
    }
  }

  // The range may end with a gap, which would otherwise stay dirty forever.
  keys.latestOffset = firstUncleanableOffset - 1
  return keys
}

function isAbortMarker(batch: RecordBatch): boolean {
  return batch.isControl && batch.count > 0 && parseEndTxnMarker(batch)?.isAbort === true
}

/** The batches of a sealed segment, with a check of their CRCs and of their offsets, which no CRC covers. */
async function* batchesIn(log: PartitionLog, segment: Segment): AsyncGenerator<RecordBatch, void> {
  let next = segment.baseOffset
  const { generation } = log.state
  const index = log.state.segments.indexOf(segment)
  if (index < 0) throw new Stopped()
  const end = log.state.segmentEnd(index)

  try {
    for await (const batch of scanBatches(segment.file, log.node.buffers, { from: 0, to: segment.writtenSize })) {
      const isInOrder = next <= batch.baseOffset && batch.baseOffset <= batch.lastOffset && batch.lastOffset < end
      if (!isInOrder) {
        throw new Error(`a batch of ${segment.file.path} has offsets ${batch.baseOffset} to ${batch.lastOffset}`)
      }

      // A corrupt key could remove another key's values, and the cleaned batch's new CRC would hide the corruption.
      if (!batch.isValid()) throw new Error(`the batch at offset ${batch.baseOffset} is damaged`)
      next = batch.nextOffset
      yield batch
    }
  } catch (error) {
    if (generation === log.state.generation) log.damage.suspect(segment)
    throw error
  }
}

/** Adds the keys from offset `from` on. When the map is full, the pass ends after the last added key. */
function putKeys(
  batch: RecordBatch,
  from: number,
  keys: KeyMap,
  output: { limit: number; room: Buffer }
): 'added' | 'full' {
  const { count, magic } = batch
  if (magic < 2) return 'added'

  const reader = openRecords(batch, output.limit, output.room)
  for (let i = 0; i < count; i++) {
    reader.next()
    const offset = batch.baseOffset + reader.offsetDelta
    if (reader.keyLength < 0 || offset < from) continue
    if (keys.isFull) return 'full'
    keys.put(reader.buffer, reader.keyStart, reader.keyStart + reader.keyLength, offset)
  }
  return 'added'
}

/** The last record of each active producer, which stays so that the log keeps its sequence and epoch. */
function lastRecordsByProducer(log: PartitionLog): Map<number, LastRecord> {
  const records = new Map<number, LastRecord>()
  for (const { producerId, producerEpoch, batches } of log.state.producers.entries) {
    const last = batches.length === 0 ? -1 : batches[batches.length - 1].lastOffset
    records.set(producerId, { lastDataOffset: last, producerEpoch })
  }
  return records
}

/** Neighbouring segments are merged while the result stays within the limits. */
function groupSegments(log: PartitionLog, segments: readonly Segment[]): Segment[][] {
  const { segmentIndexBytes } = log.config
  const segmentBytes = Math.min(log.config.segmentBytes, log.directory.backgroundRoomBytes, MERGED_BYTES_MAX)

  // No group spans an unverified gap, because a hole could no longer be found within a segment.
  const unverified = log.damage.hasUnverifiedGaps ? log.damage.gaps : []
  const keptBases = new Set(unverified.map(({ endOffset }) => endOffset))

  const groups: Segment[][] = []
  let bytes = 0
  let entries = 0
  for (const segment of segments) {
    const group = groups[groups.length - 1]
    const end = log.state.segmentEnd(log.state.segments.indexOf(segment))
    const fits =
      group !== undefined &&
      !keptBases.has(segment.baseOffset) &&
      bytes + segment.size <= segmentBytes &&
      (entries + segment.times.count) * TIME_ENTRY_BYTES <= segmentIndexBytes &&
      end - group[0].baseOffset <= INT32_MAX

    if (fits) group.push(segment)
    else groups.push([segment])
    bytes = (fits ? bytes : 0) + segment.size
    entries = (fits ? entries : 0) + segment.times.count
  }
  return groups
}

/** Writes the segments' surviving records to one `.cleaned` segment, which is discarded if disk space runs out. */
async function cleanGroup(
  log: PartitionLog,
  group: readonly Segment[],
  context: FilterContext,
  slicer: Slicer
): Promise<SegmentOutput> {
  const output = await SegmentOutput.open(log, group[0].baseOffset)
  context.onRemoval = (endOffset, kind) => {
    output.removedEndOffset = endOffset
    if (kind === 'tombstone') output.tombstoneEndOffset = endOffset
  }
  let tombstoneHorizonMs = Infinity
  context.onTombstone = (horizonMs) => {
    tombstoneHorizonMs = Math.min(tombstoneHorizonMs, horizonMs)
  }
  try {
    for (const segment of group) {
      const endOffset = log.state.segmentEnd(log.state.segments.indexOf(segment))
      context.transactions.add(await log.abortedTransactions(segment.baseOffset, endOffset))

      for await (const batch of batchesIn(log, segment)) {
        await slicer.pause(batch.sizeInBytes)
        const kept = filterBatch(batch, context)
        if (kept === undefined || output.lacksRoom) continue

        const wantsWrite = output.add(kept, batch)
        if (wantsWrite) await output.tryWrite()
      }
    }

    output.segment.tombstoneHorizonMs = tombstoneHorizonMs
    output.segment.abortedTxns = context.transactions.kept.splice(0)
    const isWritten = await output.tryWrite()
    if (isWritten) await output.finish(group[group.length - 1].lastModifiedMs)
    else await output.drop()
  } catch (error) {
    // The partial files must not keep a full disk full.
    await output.drop().catch(() => undefined)
    throw error
  }
  return output
}
