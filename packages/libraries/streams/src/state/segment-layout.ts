// Chooses the layout with which a window or session store opens. Each stored key begins with `time / segmentMs`, and
// `segmentMs` follows from the retention, so existing entries can only be found with the value that wrote them.
import { longIn, longText } from './bytes.ts'
import { decideReuse, type SegmentLayout } from './checkpoint.ts'
import { DiskBytes } from './disk/disk-bytes.ts'
import type { SortedBytes } from './sorted-bytes.ts'

/** Reads the keys of a store, without their segment number. */
export interface KeySchema {
  time(key: string): number
  indexKey(key: string): string
}

interface LayoutOptions {
  readonly retentionMs: number
  readonly byTime: SortedBytes | undefined
  readonly schema: KeySchema
}

export const SEGMENT_MS_MIN = 60_000
/** Segment numbers are not negative. A custom store keeps its time index above this key. */
const SEGMENTS_END = '\x80'
/** The number of entries per segment that are compared with the expected layout. */
const SAMPLE_ENTRIES = 256
const noBytes = Buffer.alloc(0)

export function segmentLength(retentionMs: number): number {
  return Math.max(Math.trunc(retentionMs / 2), SEGMENT_MS_MIN)
}

/**
 * Returns the segment length to use. A store that can be restored is emptied if its layout is unknown or its index has
 * changed. If only its retention has changed, `verifyState` decides once the changelog has been inspected.
 */
export function openLayout(map: SortedBytes, options: LayoutOptions): number {
  const { retentionMs, byTime, schema } = options
  const segmentMs = segmentLength(retentionMs)
  const owner = map instanceof DiskBytes ? map.owner : undefined
  if (owner === undefined) return segmentMs

  const { details, hasChangelog } = owner
  const current = { segmentMs, hasIndex: byTime !== undefined }
  const recorded = details.segments ?? { segmentMs, hasIndex: byTime?.entries().next().done === false }
  details.segments = current
  if (liveSegments(map).length === 0) return segmentMs

  // Earlier releases record no layout, but each key contains both its time and its segment.
  const sampled = possibleLengths(map, schema, SAMPLE_ENTRIES)
  const isConfirmed = sampled.min <= recorded.segmentMs && recorded.segmentMs <= sampled.max
  const layout = { stored: isConfirmed ? formatLayout(recorded) : 'other', current: formatLayout(current) }
  if (decideReuse({ hasChangelog, layout }) !== 'reuse') {
    if (!isConfirmed || recorded.hasIndex !== current.hasIndex) {
      owner.clear()
      return segmentMs
    }
    details.nextSegments = current
  }

  if (byTime !== undefined && !recorded.hasIndex) {
    for (const [key] of map.entries({ to: SEGMENTS_END })) byTime.set(schema.indexKey(key.slice(8)), noBytes)
  }
  details.segments = { ...current, segmentMs: isConfirmed ? recorded.segmentMs : deriveLength(map, schema, segmentMs) }
  return details.segments.segmentMs
}

/** The numbers of the segments that have entries, in order. */
export function liveSegments(map: SortedBytes): number[] {
  return [...listSegments(map), ...(map.joinLog?.segmentNumbers() ?? [])].sort((a, b) => a - b)
}

function listSegments(map: SortedBytes): number[] {
  const found: number[] = []
  for (let from = ''; ; from = longText(found[found.length - 1] + 1)) {
    const { value: entry } = map.entries({ from, to: SEGMENTS_END }).next()
    if (entry === undefined) return found
    found.push(longIn(entry[0], 0))
  }
}

export function formatLayout({ segmentMs, hasIndex }: SegmentLayout): string {
  return `${segmentMs} ${hasIndex}`
}

/**
 * Derives a segment length with which every entry can be found. No such length exists if an earlier release has mixed
 * several layouts.
 */
function deriveLength(map: SortedBytes, schema: KeySchema, preferredMs: number): number {
  const { min, max } = possibleLengths(map, schema, Number.POSITIVE_INFINITY)
  return min <= max ? Math.min(Math.max(preferredMs, min), max) : preferredMs
}

/** The range of segment lengths that are consistent with the first `entriesMax` entries of each segment. */
function possibleLengths(map: SortedBytes, schema: KeySchema, entriesMax: number): { min: number; max: number } {
  let [min, max] = [SEGMENT_MS_MIN, Number.POSITIVE_INFINITY]
  for (const segment of listSegments(map)) {
    let count = 0
    for (const [key] of map.entries({ from: longText(segment), to: longText(segment + 1) })) {
      const time = schema.time(key.slice(8))
      min = Math.max(min, Math.floor(time / (segment + 1)) + 1)
      if (segment > 0) max = Math.min(max, Math.floor(time / segment))
      if (++count === entriesMax) break
    }
  }
  return { min, max }
}
