// How recovery handles damage that a crash cannot have caused: it corrects a base offset or leader epoch that the
// neighbouring batches prove, and saves the bytes that it removes from a log. Apache Kafka ignores the saved files.

import { BatchLayout } from '@odradek/protocol'
import type { BatchPosition } from '../damage/detect/batch-epochs.ts'
import { isDiskFull } from '../directory/disk-full.ts'
import { offsetName } from '../directory/layout.ts'
import { DAMAGED_SUFFIX } from '../directory/own-files.ts'
import { writeInt64 } from './batch-walk.ts'
import type { Segment } from './segment.ts'
import { type SegmentHome, unlinkIfThere } from './segment-files.ts'
import { scanSegment } from './segment-scan.ts'

const CHUNK_BYTES = 1024 * 1024

/**
 * Corrects base offsets, which the CRC does not cover. A batch that fits exactly between its neighbours has only one
 * possible base offset. `endOffset` is the offset after the last batch, if known. Returns whether the file changed.
 */
export async function repairBaseOffsets(
  home: SegmentHome,
  segment: Segment,
  { fileBytes, endOffset }: { fileBytes: number; endOffset: number | undefined }
): Promise<boolean> {
  // A batch that does not begin at the end of the last one is repaired if it fits exactly before the next one.
  const repairs: { position: number; baseOffset: number }[] = []
  let expected = segment.baseOffset
  let suspect: { position: number; baseOffset: number; fittingEnd: number } | undefined
  const range = { from: 0, to: fileBytes, checkCrc: true }
  const { problem } = await scanSegment(segment.file, home.node.buffers, range, (batch, position) => {
    if (batch.magic < 2) return false
    if (suspect?.fittingEnd === batch.baseOffset) {
      repairs.push(suspect)
      expected = batch.baseOffset
    }
    const fittingEnd = expected + batch.lastOffsetDelta + 1
    suspect = batch.baseOffset === expected ? undefined : { position, baseOffset: expected, fittingEnd }
    expected = batch.nextOffset
  })
  if (suspect !== undefined && problem === undefined && suspect.fittingEnd === endOffset) repairs.push(suspect)

  for (const { position, baseOffset } of repairs) {
    const bytes = Buffer.alloc(8)
    writeInt64(bytes, 0, baseOffset)
    await segment.file.write(position, [bytes])
    await segment.file.sync()
    const message = `${segment.file.path} had a damaged base offset at byte ${position}. It is ${baseOffset} again, and no record is lost. Check the disk`
    home.node.world.logger.log('WARN', 'kafka.log.UnifiedLog', message)
  }

  return repairs.length > 0
}

export async function repairLeaderEpoch(
  home: SegmentHome,
  { segment: { file }, position }: BatchPosition,
  epoch: number
): Promise<void> {
  const bytes = Buffer.alloc(4)
  bytes.writeInt32BE(epoch)
  await file.write(position + BatchLayout.partitionLeaderEpoch, [bytes])
  await file.sync()
  const message = `${file.path} had a damaged leader epoch at byte ${position}. It is ${epoch} again. Check the disk`
  home.node.world.logger.log('WARN', 'kafka.log.UnifiedLog', message)
}

/** The timestamp in the name avoids overwriting the files of an earlier recovery. */
export function damagedPath(home: Pick<SegmentHome, 'node' | 'path'>, offset: number): string {
  return `${home.path}/${offsetName(offset)}.${Math.floor(home.node.world.clock.now())}${DAMAGED_SUFFIX}`
}

/** Copies a range of the segment's file to `path`. A full disk must not fail the startup. */
export async function keepDamagedBytes(
  { node }: SegmentHome,
  segment: Segment,
  { from, to, path }: { from: number; to: number; path: string }
): Promise<void> {
  const { disk, logger } = node.world
  const buffer = Buffer.allocUnsafe(Math.min(CHUNK_BYTES, to - from))
  try {
    const copy = await disk.open(path, 'create')
    try {
      for (let position = from; position < to; position += buffer.length) {
        const read = await segment.file.read(position, buffer, 0, Math.min(buffer.length, to - position))
        await copy.write(position - from, [buffer.subarray(0, read)])
      }
      await copy.sync()
    } finally {
      await copy.close()
    }
  } catch (error) {
    if (!isDiskFull(error)) throw error
    await unlinkIfThere(node, path)
    logger.log('ERROR', 'kafka.log.UnifiedLog', `The disk has no room for ${path}, so those bytes are not kept`)
  }
}

export async function keepDamagedSegment(home: SegmentHome, segment: Segment): Promise<void> {
  const { disk, logger } = home.node.world
  await disk.rename(segment.file.path, damagedPath(home, segment.baseOffset)).catch((error: unknown) => {
    if (!isDiskFull(error)) throw error
    logger.log(
      'ERROR',
      'kafka.log.UnifiedLog',
      `The disk has no room to rename ${segment.file.path}, so it is not kept`
    )
  })
}
