import type { Uuid } from '@odradek/base'
import type { LogSegmentData } from '../remote-storage.ts'
import type { RemoteSegment } from '../segment-metadata.ts'

/** Each piece costs two thread pool calls, which briefly take a core away from requests. */
export const PIECE_BYTES = 4 * 1024 * 1024

/**
 * Reads the segment file in pieces of `pieceBytes`. All pieces share one buffer, because garbage of this size triggers
 * full collections.
 */
export async function* readPieces(
  { sizeInBytes }: RemoteSegment,
  data: LogSegmentData,
  pieceBytes = PIECE_BYTES
): AsyncGenerator<Buffer> {
  const memory = Buffer.allocUnsafeSlow(Math.min(pieceBytes, sizeInBytes))
  for (let position = 0; position < sizeInBytes; position += pieceBytes) {
    const piece = memory.subarray(0, sizeInBytes - position)
    await data.readLog(position, piece)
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
