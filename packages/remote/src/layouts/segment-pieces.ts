import { assert, type Uuid } from '@odradek/base'
import type { LogSegmentData } from '../remote-storage.ts'
import type { RemoteSegment } from '../segment-metadata.ts'

export const PIECE_BYTES = 1024 * 1024

/** The segment file in pieces of `pieceBytes`. */
export async function* readPieces(
  { sizeInBytes }: RemoteSegment,
  data: LogSegmentData,
  pieceBytes = PIECE_BYTES
): AsyncGenerator<Buffer> {
  for (let position = 0; position < sizeInBytes; position += pieceBytes) {
    const length = Math.min(pieceBytes, sizeInBytes - position)
    const piece = await data.readLog(position, length)
    assert(piece.length === length, 'readLog returns the bytes that it was asked for')
    yield piece
  }
}

/** The name of a segment's objects in both layouts, without the suffix. */
export function segmentName({ startOffset, segmentId }: RemoteSegment): string {
  return `${String(startOffset).padStart(20, '0')}-${segmentId}`
}

/** The segments that have an object with this suffix among `names`. */
export function segmentsWithSuffix(names: readonly string[], suffix: string): { name: string; segmentId: Uuid }[] {
  return names.flatMap((name) => {
    const [, segmentId, found] = /^\d{20}-([\w-]{22})\.(.+)$/.exec(name) ?? []
    return found === suffix ? [{ name, segmentId }] : []
  })
}
