// The file `odradek-segments` records what the segments of a log cannot show: which gaps between them were created by
// compaction, how far it has removed tombstones and markers, and which segments are damaged. Only a compacted or damaged
// log has the file. Apache Kafka ignores it.
//
// It holds the same line of JSON twice, then a trailer with the format version and the CRC-32C of that line. Releases
// up to 0.5 compare the two lines, and neither write nor read the trailer.

import { crc32c, type OffsetSpan } from '@odradek/base'
import type { Disk } from '@odradek/world'
import { parsePartitionDirectory } from '../directory/layout.ts'
import { CHECKED_DIRECTORIES, SEGMENT_NOTES } from '../directory/own-files.ts'
import type { Removals, Successors } from '../log/removals.ts'

const INT32_MAX = 2147483647
const FORMAT_VERSION = 1

export interface SegmentNotes {
  /** A higher offset in cleaner-offset-checkpoint shows that a broker has cleaned the log without noting its gaps. */
  readonly cleanedOffset: number
  readonly gaps: readonly OffsetSpan[]
  /** Some gaps are inherited, and were not compared with the other replicas yet. */
  readonly hasUnverifiedGaps: boolean
  /** The base offsets of damaged segments. */
  readonly damaged: readonly number[]
  /** Releases up to 0.8 do not record removals, and drop this field when they clean the log. */
  readonly removals?: Removals | undefined
  /** Releases up to 0.9 drop this field when they write the notes, so it is never out of date. */
  readonly successors?: Successors | undefined
  /** At least `ProducerState.gapEndOffset`, which no snapshot stores. Releases up to 0.11 drop this field. */
  readonly producerGapEndOffset?: number | undefined
}

/** The file stores `hasUnverifiedGaps` as `hasDoubts`. */
type StoredNotes = Omit<SegmentNotes, 'hasUnverifiedGaps'> & { readonly hasDoubts?: boolean }

function formatTrailer(line: string): string {
  return `version=${FORMAT_VERSION} crc32c=${crc32c(Buffer.from(line)).toString(16).padStart(8, '0')}`
}

export function formatSegmentNotes({
  cleanedOffset,
  gaps,
  hasUnverifiedGaps,
  damaged,
  removals,
  successors,
  producerGapEndOffset
}: SegmentNotes): Buffer {
  const stored: StoredNotes = {
    cleanedOffset,
    gaps,
    hasDoubts: hasUnverifiedGaps,
    damaged,
    removals,
    successors,
    producerGapEndOffset
  }
  const line = JSON.stringify(stored)
  return Buffer.from(`${line}\n${line}\n${formatTrailer(line)}\n`)
}

/** Returns undefined if the file is damaged or has an unknown version. */
export function parseSegmentNotes(text: string): SegmentNotes | undefined {
  const [line, copy, trailer = ''] = text.split('\n')
  if (line !== copy || !line.startsWith('{"cleanedOffset":')) return undefined
  if (trailer !== '' && trailer !== formatTrailer(line)) return undefined

  try {
    const { hasDoubts: hasUnverifiedGaps = false, ...notes }: StoredNotes = JSON.parse(line)
    return { ...notes, hasUnverifiedGaps }
  } catch {
    return undefined
  }
}

/** Undefined when the notes are missing, damaged or out of date. */
export async function readSegmentNotes(
  disk: Disk,
  folder: string,
  cleanerOffset: number
): Promise<SegmentNotes | undefined> {
  const path = `${folder}/${SEGMENT_NOTES}`
  if (!(await disk.exists(path))) return undefined

  const notes = parseSegmentNotes(String(await disk.readFile(path)))
  return notes !== undefined && notes.cleanedOffset >= cleanerOffset ? notes : undefined
}

/** Returns the log directories that no other program has used since their gaps were recorded. */
export async function readCheckedDirectories(disk: Disk, metadataFolder: string): Promise<string[]> {
  return String(await disk.readFile(`${metadataFolder}/${CHECKED_DIRECTORIES}`).catch(() => '')).split('\n')
}

/** Ignores a failed write: the next startup then treats the gaps as inherited again. */
export async function writeCheckedDirectories(disk: Disk, metadataFolder: string, ids: string[]): Promise<void> {
  const path = `${metadataFolder}/${CHECKED_DIRECTORIES}`
  await disk.writeFileAtomic(path, Buffer.from(ids.join('\n'))).catch(() => undefined)
}

/** For a log directory in which another program may have made gaps. */
export async function removeSegmentNotes(disk: Disk, directory: string): Promise<void> {
  for (const name of await disk.readdir(directory)) {
    const folder = `${directory}/${name}`
    if (parsePartitionDirectory(name) === undefined || !(await disk.stat(folder)).isDirectory) continue
    if (!(await disk.exists(`${folder}/${SEGMENT_NOTES}`))) continue
    await disk.unlink(`${folder}/${SEGMENT_NOTES}`)
    await disk.syncDir(folder)
  }
}

/** True if no entry in `gaps` explains `missing`, the offsets missing at the end of the segment at `baseOffset`. */
export function isHole(baseOffset: number, missing: OffsetSpan, gaps: readonly OffsetSpan[]): boolean {
  const { startOffset, endOffset } = missing
  // A replica of a compacted log rolls a segment at a batch whose relative offset would overflow the index.
  if (startOffset >= endOffset || endOffset - baseOffset > INT32_MAX) return false
  return !gaps.some((gap) => gap.startOffset <= startOffset && endOffset <= gap.endOffset)
}
