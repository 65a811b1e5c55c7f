// Divides a remote segment at entries of its offset index into units of whole batches. A chunk is one or more units.
// Pure functions.
import { countUpTo, type OffsetSpan } from '@odradek/base'
import { batchSizeAt, RecordDecodeError, readBatchHeader } from '@odradek/protocol'
import { epochRange, type RemoteSegment, remoteCorrupt } from '@odradek/remote'
import type { Sized } from './remote-cache.ts'

export interface Chunk extends Sized {
  /** Valid only during the event loop turn of the lookup, unless held through ChunkMemory. */
  readonly bytes: Buffer
  /** For each batch: the offset after it, and the position after it. */
  readonly nextOffsets: readonly number[]
  readonly endPositions: readonly number[]
  readonly baseOffset: number
  /** The offsets of its batches: one span, unless there are gaps. */
  readonly runs: readonly OffsetSpan[]
  readonly hasTransactions: boolean
}

/**
 * Unit `i` begins at `positions[i]`, with a batch that begins at or before `offsets[i]`. The last position is the
 * segment's size.
 */
export interface ChunkLayout extends Sized {
  readonly offsets: readonly number[]
  readonly positions: readonly number[]
  /** By unit, the chunk that was last loaded for it. */
  readonly extents: Map<number, Extent>
  /** Maps the end offset of a chunk to the next unit, so that a reader does not load the previous chunk again. */
  readonly knownStarts: Map<number, number>
}

/** The units of a chunk, and their bytes. */
export interface Extent {
  readonly first: number
  readonly end: number
  readonly position: number
  readonly length: number
}

const OFFSET_ENTRY_BYTES = 8
/** The memory of a cached object without its lists. */
export const ENTRY_BYTES = 256

/** The batch with `offset` is in this unit, or begins the next. */
export function unitAt({ offsets, knownStarts }: ChunkLayout, offset: number): number {
  return knownStarts.get(offset) ?? countUpTo(offsets, offset) - 1
}

/** As many units from `first` on as `bytes` allow, and at least one. */
export function chunkExtent(
  { positions }: ChunkLayout,
  first: number,
  bytes: number,
  isTaken?: (unit: number) => boolean
): Extent {
  const position = positions[first]
  let end = first + 1
  while (end + 1 < positions.length && positions[end + 1] - position <= bytes && !isTaken?.(end)) end++
  return { first, end, position, length: positions[end] - position }
}

export function damaged({ segmentId, startOffset, endOffset }: RemoteSegment, problem: string): Error {
  return remoteCorrupt(
    `The remote segment ${segmentId} with offsets ${startOffset} to ${endOffset} is damaged: ${problem}`
  )
}

export function divide(segment: RemoteSegment, offsetIndex: Buffer, unitBytes: number): ChunkLayout {
  const offsets = [segment.startOffset]
  const positions = [0]
  for (let at = 0; at + OFFSET_ENTRY_BYTES <= offsetIndex.length; at += OFFSET_ENTRY_BYTES) {
    const position = offsetIndex.readInt32BE(at + 4)
    if (position - positions[positions.length - 1] < unitBytes) continue
    const offset = segment.startOffset + offsetIndex.readInt32BE(at)
    if (position >= segment.sizeInBytes || offset <= offsets[offsets.length - 1] || offset > segment.endOffset)
      throw damaged(segment, 'its offset index is not valid')
    offsets.push(offset)
    positions.push(position)
  }
  positions.push(segment.sizeInBytes)
  return {
    offsets,
    positions,
    extents: new Map(),
    knownStarts: new Map(),
    sizeInBytes: 2 * ENTRY_BYTES + 32 * offsets.length
  }
}

/**
 * Throws if the bytes cannot be the expected chunk. In the result, `isRegular` is true if the offsets have no gaps and
 * the epochs match the metadata.
 */
export function checkChunk(segment: RemoteSegment, { offsets, positions }: ChunkLayout, extent: Extent, bytes: Buffer) {
  const { first: index, end, length } = extent
  if (bytes.length !== length) throw damaged(segment, `it has ${bytes.length} of ${length} bytes`)

  const runs: { startOffset: number; endOffset: number }[] = []
  const nextOffsets: number[] = []
  const endPositions: number[] = []
  const offsetMax = offsets.at(end) ?? segment.endOffset + 1
  let baseOffset = segment.endOffset + 1
  let nextOffset = segment.startOffset
  let hasTransactions = false
  let isRegular = true

  for (let at = 0; at < bytes.length; at = endPositions[endPositions.length - 1]) {
    const batch = checkedBatch(bytes, at)
    if (batch === undefined || batch.baseOffset < nextOffset || batch.nextOffset > offsetMax)
      throw damaged(segment, `the batch at byte ${positions[index] + at} is not valid`)
    if (at === 0) baseOffset = batch.baseOffset

    const epoch = epochRange(segment, batch.partitionLeaderEpoch)
    const isInEpoch =
      epoch !== undefined && batch.lastOffset >= epoch.startOffset && batch.lastOffset <= epoch.endOffset
    isRegular &&= (batch.baseOffset === nextOffset || (at === 0 && index > 0)) && isInEpoch
    hasTransactions ||= batch.isTransactional

    if (at > 0 && batch.baseOffset === nextOffset) runs[runs.length - 1].endOffset = batch.nextOffset
    else runs.push({ startOffset: batch.baseOffset, endOffset: batch.nextOffset })
    nextOffset = batch.nextOffset
    nextOffsets.push(nextOffset)
    endPositions.push(at + batch.sizeInBytes)
  }

  if (index > 0 && baseOffset > offsets[index]) throw damaged(segment, 'its offset index does not match its batches')
  isRegular &&= index === 0 || nextOffsets[0] === offsets[index] + 1

  const sizeInBytes = ENTRY_BYTES + bytes.length + 16 * nextOffsets.length + 48 * (runs.length - 1)
  return { chunk: { bytes, nextOffsets, endPositions, baseOffset, runs, hasTransactions, sizeInBytes }, isRegular }
}

function checkedBatch(bytes: Buffer, position: number) {
  try {
    const size = batchSizeAt(bytes, position, bytes.length)
    const batch = size < 0 || position + size > bytes.length ? undefined : readBatchHeader(bytes, position)
    return batch?.isValid() ? batch : undefined
  } catch (error) {
    if (error instanceof RecordDecodeError) return undefined
    throw error
  }
}
