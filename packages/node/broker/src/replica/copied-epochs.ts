// A follower learns where a leader epoch begins from its first batch. Compaction may have removed that batch, or the
// whole epoch, so the leader of a compacted log sends its epochs with the records. With a wrong start, this replica
// could later tell another follower to keep records that were never committed, or to drop committed ones (O1, L4).
import type { OffsetSpan } from '@odradek/base'
import { ExtensionTag, extensionField, readExtension, type UnknownTaggedField } from '@odradek/protocol'
import type { EpochEntry, PartitionLog } from '@odradek/storage'
import type { FetchedRecords } from './fetched-records.ts'

const ENTRY_BYTES = 12

/** The tagged field with the epochs that begin within the fetched offsets, if there are any. */
export function reportEpochs({ leaderEpochs }: PartitionLog, fetched: OffsetSpan): UnknownTaggedField[] {
  const first = leaderEpochs.findLastIndex(({ startOffset }) => startOffset < fetched.startOffset) + 1
  const entries = leaderEpochs.slice(first).filter(({ startOffset }) => startOffset < fetched.endOffset)
  if (entries.length === 0) return []

  const data = Buffer.allocUnsafe(ENTRY_BYTES * entries.length)
  for (const [index, { epoch, startOffset }] of entries.entries()) {
    data.writeInt32BE(epoch, ENTRY_BYTES * index)
    data.writeBigInt64BE(BigInt(startOffset), ENTRY_BYTES * index + 4)
  }
  return [extensionField(ExtensionTag.EPOCH_STARTS, data)]
}

/** Corrects the epochs of the records that were just appended from `fromOffset` on. */
export function takeEpochs(log: PartitionLog, fetched: FetchedRecords, fromOffset: number): void {
  const data = readExtension(fetched, ExtensionTag.EPOCH_STARTS)
  if (data === undefined) return

  const starts = new Map(log.leaderEpochs.map(({ epoch, startOffset }) => [epoch, startOffset]))
  const earlierEpoch = log.state.epochs.epochForOffset(fromOffset - 1)
  let hasChanged = false
  for (let at = 0; at + ENTRY_BYTES <= data.length; at += ENTRY_BYTES) {
    const [epoch, startOffset] = [data.readInt32BE(at), Number(data.readBigInt64BE(at + 4))]
    const isAppended = earlierEpoch < epoch && epoch <= log.latestEpoch && fromOffset <= startOffset
    if (!isAppended || startOffset >= (starts.get(epoch) ?? log.logEndOffset)) continue
    starts.set(epoch, startOffset)
    hasChanged = true
  }
  if (!hasChanged) return

  const entries = Array.from(starts, ([epoch, startOffset]): EpochEntry => ({ epoch, startOffset }))
  log.replaceEpochs(entries.sort((a, b) => a.epoch - b.epoch))
}
