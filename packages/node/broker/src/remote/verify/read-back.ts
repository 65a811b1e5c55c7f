// Reads a copy as a consumer would, but bypasses all caches, and reports which offsets the copy really has. If the
// store is unavailable or denies access, the read throws instead of reporting a fault in the copy.
import { atMost, errorText, type OffsetSpan } from '@odradek/base'
import { type IndexType, isRemoteLoss, isRemoteNotFound, type RemoteSegment } from '@odradek/remote'
import { type RemoteSpan, subtract } from '../metadata/lineage.ts'
import { type ChunkLayout, chunkExtent, divide, type Extent, unitAt } from '../read/chunk-layout.ts'
import { fetchRemoteIndex } from '../read/fetch-index.ts'
import { indexParsers } from '../read/remote-indexes.ts'
import type { SegmentChunks } from '../read/segment-chunks.ts'
import type { RemoteServices } from '../remote-services.ts'

/** Sequential requests would be slower than a busy partition grows. */
const REQUESTS_AT_ONCE = 4

export interface ReadBack {
  /** The offsets of the valid batches. */
  readonly runs: OffsetSpan[]
  /** The offsets that cannot be served. Some indexes are not needed for that. */
  readonly lost: OffsetSpan[]
  /** The offsets for which the offset index leads to damage. Those that are not lost begin the next unit. */
  readonly spoiled: OffsetSpan[]
  /** Undefined when all was intact. */
  reason?: string
  /** True if an object does not exist, which would also be the case in the wrong store. */
  isMissing?: boolean
}

/**
 * Checks that a copy exists. Records and indexes are separate objects, and reading the last byte of the records also
 * detects a truncated object.
 */
export function probe({ storage, limits, closing }: RemoteServices, segment: RemoteSegment): Promise<void> {
  return limits.checks.run(async () => {
    storage.forget(segment)
    await storage.fetchIndex(segment, 'leaderEpoch', closing)
    if (segment.sizeInBytes > 0)
      await storage.fetchSegment(segment, { position: segment.sizeInBytes - 1, length: 1 }, closing)
  })
}

export async function readBack(
  services: RemoteServices,
  chunks: SegmentChunks,
  span: RemoteSpan,
  signal: AbortSignal
): Promise<ReadBack> {
  const { storage, limits } = services
  const { segment } = span
  const result: ReadBack = { runs: [], lost: [], spoiled: [] }
  const note = (error: unknown): void => {
    if (!isRemoteLoss(error)) throw error
    result.reason ??= errorText(error)
    result.isMissing ||= isRemoteNotFound(error)
  }

  const readExtent = async (layout: ChunkLayout, extent: Extent): Promise<void> => {
    signal.throwIfAborted()
    try {
      const { runs, bytes } = await chunks.readUncached(segment, layout, extent)
      chunks.memory.release(bytes)
      for (const run of runs) result.runs.push(run)
    } catch (error) {
      if (!isRemoteLoss(error) || isRemoteNotFound(error)) throw error
      const { first, end } = extent
      if (end > first + 1) {
        for (let unit = first; unit < end; unit++) await readExtent(layout, chunkExtent(layout, unit, 0))
      } else {
        note(error)
        result.spoiled.push({
          startOffset: layout.offsets[first],
          endOffset: layout.offsets[end] ?? segment.endOffset + 1
        })
      }
    }
  }

  try {
    storage.forget(segment)
    const index = (type: IndexType) => limits.checks.run(() => fetchRemoteIndex(services, segment, type))
    const layout = divide(segment, await index('offset'), chunks.unitBytes)
    const check = async (type: keyof typeof indexParsers) => indexParsers[type](segment, await index(type))
    if (!segment.isTxnIndexEmpty) await check('transaction')
    await Promise.all(
      (['timestamp', 'producerSnapshot', 'leaderEpoch'] as const).map((type) => check(type).catch(note))
    )

    await atMost(REQUESTS_AT_ONCE, extentsOver(layout, span, chunks.chunkBytesMax), (each) => readExtent(layout, each))

    // An entry of the offset index has the last offset of its batch, so the loss may begin and end before one.
    const unread = subtract(span, result.runs)
    const lost = result.spoiled.map(({ startOffset, endOffset }) => {
      const around = unread.find((gap) => gap.startOffset <= startOffset && startOffset < gap.endOffset)
      // No CRC covers the offset of the next batch, so it cannot claim the one that the index gives to the damage.
      const next = result.runs.find((run) => startOffset < run.startOffset && run.startOffset < endOffset)
      return { startOffset: around?.startOffset ?? startOffset, endOffset: next?.startOffset ?? endOffset }
    })
    return { ...result, lost }
  } catch (error) {
    note(error)
    const lost = [{ startOffset: segment.startOffset, endOffset: segment.endOffset + 1 }]
    return { ...result, runs: [], lost, spoiled: lost }
  }
}

/** The first batch of the unit after the span may begin within it. */
function extentsOver(layout: ChunkLayout, { startOffset, endOffset }: OffsetSpan, bytes: number): Extent[] {
  const extents: Extent[] = []
  const end = Math.min(unitAt(layout, endOffset - 1) + 2, layout.offsets.length)
  for (let unit = unitAt(layout, startOffset); unit < end; unit = extents[extents.length - 1].end)
    extents.push(chunkExtent(layout, unit, bytes))
  return extents
}
