// Parses the indexes of a remote segment. Not every store has checksums, so an unparsable index counts as a corrupt
// copy.
import type { RemoteSegment } from '@odradek/remote'
import {
  type AbortedTxn,
  type EpochEntry,
  parseAbortedTxns,
  parseEpochCheckpoint,
  parseProducerSnapshot,
  TimeIndex
} from '@odradek/storage'
import { damaged } from './chunk-layout.ts'

export const indexParsers = {
  transaction(segment: RemoteSegment, bytes: Buffer): AbortedTxn[] {
    const txns = parseAbortedTxns(bytes, segment.startOffset)
    if (txns === undefined) throw damaged(segment, 'its transaction index is not valid')
    return txns
  },
  timestamp(segment: RemoteSegment, bytes: Buffer): TimeIndex {
    const index = new TimeIndex(segment.startOffset)
    if (!index.load(bytes)) throw damaged(segment, 'its time index is not valid')
    return index
  },
  /** A placeholder segment (stand-ins.ts) may have an empty snapshot. */
  producerSnapshot(segment: RemoteSegment, bytes: Buffer): void {
    if (bytes.length > 0 && parseProducerSnapshot(bytes) === undefined)
      throw damaged(segment, 'its producer snapshot is not valid')
  },
  leaderEpoch(segment: RemoteSegment, bytes: Buffer): EpochEntry[] {
    try {
      return parseEpochCheckpoint(bytes)
    } catch {
      throw damaged(segment, 'its leader epochs are not valid')
    }
  }
}
