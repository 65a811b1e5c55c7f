// A batch's CRC excludes its offset, length and leader epoch, so a remote segment has separate block checksums.

import { crc32c } from '@odradek/base'
import type { Timers } from '@odradek/world'
import type { Checksums } from './manifest.ts'

/** A ranged read is widened to whole blocks. A segment of 1 GiB has 87 KB of checksums in its manifest. */
export const BLOCK_BYTES = 64 * 1024
/** Yield to the event loop after this many bytes. */
const SLICE_BYTES = 4 * BLOCK_BYTES

/** Passes a segment's chunks through, and writes the checksum of each block to `blocks`. */
export async function* withChecksums(
  pieces: AsyncIterable<Buffer>,
  blocks: Buffer,
  timers: Pick<Timers, 'defer'>
): AsyncGenerator<Buffer> {
  let position = 0
  for await (const piece of pieces) {
    for (let start = 0; start < piece.length;) {
      const end = Math.min(piece.length, start + BLOCK_BYTES - (position % BLOCK_BYTES))
      const at = 4 * Math.floor(position / BLOCK_BYTES)
      blocks.writeUInt32BE(crc32c(piece, start, end, blocks.readUInt32BE(at)), at)
      position += end - start
      start = end
      if (position % SLICE_BYTES === 0) await new Promise<void>((resolve) => timers.defer(resolve))
    }
    yield piece
  }
}

/** The position of the first damaged block. `bytes` are whole blocks of the segment from `position` on. */
export function findDamagedBlock(
  { blockBytes, blocks }: Checksums,
  bytes: Buffer,
  position: number
): number | undefined {
  for (let start = 0; start < bytes.length; start += blockBytes) {
    const actual = crc32c(bytes, start, Math.min(bytes.length, start + blockBytes))
    if (actual !== blocks.readUInt32BE((4 * (position + start)) / blockBytes)) return position + start
  }
  return undefined
}
