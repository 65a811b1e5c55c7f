// Offset ranges: the ranges that backups need, and the ranges that chunks cover.
import { type Chunk, seriesFolder } from './archive.ts'
import { type Manifest, offsetCount, type SavedLog, savedLogs } from './manifest.ts'

export interface OffsetRange {
  readonly startOffset: number
  /** The first offset after the range. */
  readonly endOffset: number
}

export const overlaps = (a: OffsetRange, b: OffsetRange): boolean =>
  a.startOffset < b.endOffset && b.startOffset < a.endOffset

/** The parts of a range that have no chunk, or only chunks that are marked as damaged. */
export function findMissingRanges(chunks: readonly Chunk[], range: OffsetRange): OffsetRange[] {
  const usable = chunks.filter((chunk) => !chunk.isDamaged && overlaps(chunk, range))
  const holes: OffsetRange[] = []
  let offset = range.startOffset
  for (const chunk of usable.sort((a, b) => a.startOffset - b.startOffset)) {
    if (offset < chunk.startOffset) holes.push({ startOffset: offset, endOffset: chunk.startOffset })
    offset = Math.max(offset, chunk.endOffset)
  }

  if (offset < range.endOffset) holes.push({ startOffset: offset, endOffset: range.endOffset })
  return holes
}

/**
 * The offsets that a set of backups needs. Backups share most chunks, so overlapping and adjacent ranges are merged.
 */
export class NeededRanges {
  readonly #byFolder = new Map<string, SavedLog[]>()

  get all(): SavedLog[] {
    return [...this.#byFolder.values()].flat()
  }

  add(manifest: Manifest): void {
    for (const log of manifest.topics.flatMap(savedLogs)) {
      if (offsetCount(log) === 0) continue

      const folder = seriesFolder(log)
      const known = this.#byFolder.get(folder) ?? []
      const touches = (range: OffsetRange) => range.startOffset <= log.endOffset && log.startOffset <= range.endOffset
      const joined = [log, ...known.filter(touches)]
      const startOffset = Math.min(...joined.map((range) => range.startOffset))
      const endOffset = Math.max(...joined.map((range) => range.endOffset))
      this.#byFolder.set(folder, [...known.filter((range) => !touches(range)), { ...log, startOffset, endOffset }])
    }
  }

  needs(folder: string, chunk: Chunk): boolean {
    return this.#byFolder.get(folder)?.some((range) => overlaps(range, chunk)) ?? false
  }
}
