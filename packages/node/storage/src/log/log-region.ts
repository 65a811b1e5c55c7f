// Zero copy: uses a segment's index and a few batch headers to find complete batches, and returns them as a file
// region. It is synchronous and only touches the page cache. Small, uncached or unexpected ranges fall back to the
// ordinary read, which also reports damage.

import type { FileRegion, PageCache } from '@odradek/world'
import { batchNextOffset, batchSize, readInt64, WALK_BYTES } from '../segment/batch-walk.ts'
import type { Segment } from '../segment/segment.ts'

/** Copying less than this is cheaper than the system calls for a region. */
export const REGION_BYTES_MIN = 128 * 1024
/**
 * The default index interval and one header, so that one read usually reaches from an index entry to the wanted batch.
 */
const WINDOW_BYTES = 4096 + WALK_BYTES
/** Ends the search in a segment with a very sparse index. */
const WINDOWS_MAX = 16
const window = Buffer.allocUnsafeSlow(WINDOW_BYTES)

export interface RegionWanted {
  readonly offset: number
  /**
   * No batch at or after this offset is lent. It must not exceed the high watermark, above which truncations are
   * common.
   */
  readonly endOffset: number
  readonly minBytes: number
  readonly maxBytes: number
  readonly minOneBatch: boolean
}

/** A batch by its position in the file; `baseOffset` is -1 at the end of the file. */
interface Boundary {
  readonly position: number
  readonly baseOffset: number
  readonly size: number
  readonly nextOffset: number
  /** The offset after the batch before this one, if the walk has passed it. */
  readonly passedOffset: number | undefined
}

export function mayLend(segment: Segment): boolean {
  return segment.isIndexLoaded && !segment.offsets.needsLoad && segment.damage.length === 0
}

/** `knownPosition` is where the last read of a sequential reader has ended. */
export function lendRegion(
  segment: Segment,
  { offset, endOffset, minBytes, maxBytes, minOneBatch }: RegionWanted,
  knownPosition?: number
): { region: FileRegion; nextOffset: number; end: Boundary } | undefined {
  const { file, offsets } = segment
  if (offset >= endOffset || !mayLend(segment)) return undefined
  const from = knownPosition ?? offsets.lookup(offset)
  const cache = segment.writtenSize - from < minBytes ? undefined : file.pageCache
  if (cache === undefined) return undefined

  // Find the batch that contains the offset. One page cache check for the whole range covers the later checks.
  cache.has(from, Math.min(maxBytes + WINDOW_BYTES, segment.writtenSize - from))
  const first = walk(cache, segment, from, (_position, _size, nextOffset) => nextOffset > offset)
  if (first === undefined || first.baseOffset < 0) return undefined
  // Only a damaged index entry points past the offset.
  if (knownPosition === undefined && from > 0 && first.position === from && first.baseOffset > offset) return undefined

  // Find the first batch that is beyond the limit of bytes or of offsets.
  const limit = first.position + (minOneBatch ? Math.max(maxBytes, first.size) : maxBytes)
  // Every batch before this entry is within both limits.
  const entry = Math.min(
    offsets.positionAtOrBefore(Math.min(limit, segment.writtenSize)),
    offsets.lookup(endOffset - 1)
  )
  const isBeyond = (position: number, size: number, nextOffset: number): boolean =>
    position + size > limit || nextOffset > endOffset
  const end = walk(cache, segment, Math.max(entry, first.position), isBeyond)
  if (end === undefined || end.position - first.position < minBytes) return undefined
  const nextOffset = end.passedOffset ?? end.baseOffset
  if (nextOffset < first.nextOffset || nextOffset > endOffset) return undefined

  const region = file.lend(first.position, end.position - first.position)
  return region && { region, nextOffset, end }
}

/** Follows the headers from `position` to the first batch for which `stops` is true, or to the end of the file. */
function walk(
  cache: PageCache,
  { writtenSize }: Segment,
  position: number,
  stops: (position: number, size: number, nextOffset: number) => boolean
): Boundary | undefined {
  let passedOffset: number | undefined
  for (let windows = 0; windows < WINDOWS_MAX; windows++) {
    if (position === writtenSize) return { position, baseOffset: -1, size: 0, nextOffset: -1, passedOffset }
    const start = position
    const bytes = window.subarray(0, Math.max(0, Math.min(WINDOW_BYTES, writtenSize - start)))
    if (bytes.length < WALK_BYTES || !cache.peek(start, bytes)) return undefined
    for (let at = 0; at + WALK_BYTES <= bytes.length; at = position - start) {
      const size = batchSize(bytes, at)
      const nextOffset = batchNextOffset(bytes, at)
      // The headers of older formats do not have the first offset.
      if (bytes[at + 16] !== 2 || size < WALK_BYTES || position + size > writtenSize) return undefined
      if (stops(position, size, nextOffset))
        return { position, baseOffset: readInt64(bytes, at), size, nextOffset, passedOffset }
      passedOffset = nextOffset
      position += size
    }
  }
  return undefined
}
