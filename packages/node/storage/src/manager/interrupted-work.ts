// Completes the deletions, cleanings and writes that a crash has interrupted in the folder of a log. `.deleted`,
// `.cleaned` and `.tmp` files are removed. A `.swap` file is complete and replaces the segments between its first and
// last offset, unless a `.cleaned` file of the same or an earlier segment shows that the swap had not begun.

import {
  CLEANED_SUFFIX,
  DELETED_SUFFIX,
  LOG_SUFFIX,
  parseSegmentFile,
  SEGMENT_SUFFIXES,
  SWAP_SUFFIX,
  TEMPORARY_SUFFIX
} from '../directory/layout.ts'
import { CHECKED_DIRECTORIES } from '../directory/own-files.ts'
import { LogFile } from '../segment/file-pool.ts'
import { Segment } from '../segment/segment.ts'
import { resumeSegment, type SegmentHome, unlinkIfThere } from '../segment/segment-files.ts'

/** Takes the file names in the partition directory, and returns the names after the cleanup. */
export async function finishInterruptedWork(home: SegmentHome, names: string[]): Promise<string[]> {
  if (!names.some((name) => isGarbage(name) || name.endsWith(SWAP_SUFFIX))) return names
  const { disk } = home.node.world

  const cleaned = names.filter((name) => name.endsWith(CLEANED_SUFFIX))
  const firstCleaned = Math.min(...cleaned.map((name) => parseSegmentFile(name)?.baseOffset ?? 0))
  const swaps: string[] = []
  for (const name of names.filter((each) => each.endsWith(SWAP_SUFFIX))) {
    const isValid = (parseSegmentFile(name)?.baseOffset ?? Infinity) < firstCleaned
    if (isValid) swaps.push(name)
    else await disk.unlink(`${home.path}/${name}`)
  }

  // Remove the `.cleaned` files last: without them, the next startup would treat the other `.swap` files as valid.
  for (const name of names.filter(isGarbage)) await disk.unlink(`${home.path}/${name}`)

  if (swaps.length > 0) await finishSwap(home, { names, swaps })
  return disk.readdir(home.path)
}

async function finishSwap(home: SegmentHome, { names, swaps }: { names: string[]; swaps: string[] }): Promise<void> {
  const { node, path: folder } = home
  const { disk } = node.world

  // Find the offsets that the new segments cover.
  let startOffset = Infinity
  let endOffset = 0
  for (const name of swaps.filter((swap) => swap.endsWith(LOG_SUFFIX + SWAP_SUFFIX))) {
    const { baseOffset } = parseSegmentFile(name)!
    const path = `${folder}/${name}`
    const { size } = await disk.stat(path)
    const segment = new Segment(baseOffset, new LogFile(node.files, path, true), 0)
    const nextOffset = await resumeSegment(home, segment, size)
    await segment.file.close()
    startOffset = Math.min(startOffset, baseOffset)
    endOffset = Math.max(endOffset, nextOffset ?? baseOffset)
  }

  // Remove the old segments of those offsets.
  for (const name of names) {
    const file = parseSegmentFile(name)
    if (file === undefined || !SEGMENT_SUFFIXES.some((suffix) => suffix === file.suffix)) continue
    if (startOffset <= file.baseOffset && file.baseOffset < endOffset) await unlinkIfThere(node, `${folder}/${name}`)
  }

  for (const name of swaps) await disk.rename(`${folder}/${name}`, `${folder}/${name.slice(0, -SWAP_SUFFIX.length)}`)
}

/** A temporary file of a segment. Other `.tmp` files always have the same name and are overwritten. */
function isGarbage(name: string): boolean {
  if (name === CHECKED_DIRECTORIES) return false
  const isTemporary = name.endsWith(TEMPORARY_SUFFIX) && parseSegmentFile(name) !== undefined
  return isTemporary || name.endsWith(DELETED_SUFFIX) || name.endsWith(CLEANED_SUFFIX)
}
