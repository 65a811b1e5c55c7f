// The record of compaction that a leader sends with its records, in two tagged fields. Release 0.9 sends only the
// removals. Apache Kafka and earlier releases send neither.
import { ExtensionTag, extensionField, readExtension, removalsField, type UnknownTaggedField } from '@odradek/protocol'
import { describeSource, findTombstoneEndOffset, type PartitionLog, type Successors } from '@odradek/storage'
import type { FetchedRecords } from './fetched-records.ts'

const SUCCESSORS_BYTES = 16

const mayBeCompacted = ({ state, config }: PartitionLog): boolean =>
  config.isCompact || state.removals.id !== 0 || state.successors.endOffset !== 0

/** The tagged fields of a leader's response to a follower; undefined for a log that was never compacted. */
export function reportCompaction(log: PartitionLog): UnknownTaggedField[] | undefined {
  if (!mayBeCompacted(log)) return undefined
  const { removals, successors } = describeSource(log.state)

  const second = Buffer.allocUnsafe(SUCCESSORS_BYTES)
  second.writeBigInt64BE(BigInt(successors.endOffset), 0)
  second.writeInt32BE(successors.epoch, 8)
  second.writeInt32BE(successors.lossEpoch, 12)
  return [removalsField(removals), extensionField(ExtensionTag.SUCCESSORS, second)]
}

/** The field for a consumer that has asked for the removals. Only replicas need the markers. */
export function reportRemovals(log: PartitionLog): UnknownTaggedField[] | undefined {
  if (!mayBeCompacted(log)) return undefined
  const { removals } = describeSource(log.state)
  return [removalsField({ ...removals, endOffset: findTombstoneEndOffset(log.state.removals) })]
}

/** The fields of a response without records. A follower needs them only if the leader has lost keys. */
export function reportLosses(log: PartitionLog): UnknownTaggedField[] | undefined {
  return log.state.successors.lossEpoch < 0 ? undefined : reportCompaction(log)
}

export function readSuccessors(fetched: FetchedRecords): Successors | undefined {
  const data = readExtension(fetched, ExtensionTag.SUCCESSORS)
  if (data?.length !== SUCCESSORS_BYTES) return undefined
  return { endOffset: Number(data.readBigInt64BE(0)), epoch: data.readInt32BE(8), lossEpoch: data.readInt32BE(12) }
}
