// The log ends of a broker's leaderless partitions, from which the controller finds the most complete log (KIP-966).
// They are sent in a tagged field of the heartbeat, so the controller needs no connection to the brokers. Apache Kafka
// controllers ignore the field, and Apache Kafka brokers do not send it. The field is present only while the broker has
// such partitions.
import { readUuid, type Uuid, writeUuid } from '@odradek/base'
import { type BrokerHeartbeatRequest, ExtensionTag, type UnknownTaggedField } from '@odradek/protocol'

export interface LogEnd extends LogExtent {
  readonly topicId: Uuid
  readonly partition: number
  /** The epoch in which the partition has no leader. No replica appends in it. */
  readonly leaderEpoch: number
}

export interface LogExtent {
  /** `LOG_END_PENDING` while the log is being truncated. */
  readonly endOffset: number
  /** The log's leader epochs, ascending. Only the last ones are sent. */
  readonly epochs: readonly { readonly epoch: number; readonly startOffset: number }[]
}

export const LOG_END_PENDING = -1

const EPOCHS_MAX = 8
/** Topic id, partition, leader epoch, end offset, and the number of epochs. */
const HEAD_BYTES = 16 + 4 + 4 + 8 + 1
const EPOCH_BYTES = 4 + 8

export function encodeLogEnds(logEnds: readonly LogEnd[]): UnknownTaggedField[] | undefined {
  if (logEnds.length === 0) return undefined
  const data = Buffer.alloc(logEnds.length * (HEAD_BYTES + EPOCHS_MAX * EPOCH_BYTES))
  let position = 0
  for (const { topicId, partition, leaderEpoch, endOffset, epochs } of logEnds) {
    writeUuid(data, position, topicId)
    position = data.writeInt32BE(partition, position + 16)
    position = data.writeInt32BE(leaderEpoch, position)
    position = data.writeBigInt64BE(BigInt(endOffset), position)
    position = data.writeUInt8(Math.min(epochs.length, EPOCHS_MAX), position)
    for (const { epoch, startOffset } of epochs.slice(-EPOCHS_MAX))
      position = data.writeBigInt64BE(BigInt(startOffset), data.writeInt32BE(epoch, position))
  }
  return [{ tag: ExtensionTag.LOG_ENDS, data: data.subarray(0, position) }]
}

/** A malformed field counts as a missing one. */
export function decodeLogEnds({ unknownTaggedFields }: BrokerHeartbeatRequest): LogEnd[] {
  const data = unknownTaggedFields?.find(({ tag }) => tag === ExtensionTag.LOG_ENDS)?.data
  const logEnds: LogEnd[] = []
  for (let position = 0; data !== undefined && position < data.length;) {
    const first = position + HEAD_BYTES
    if (first > data.length) return []
    const length = data.readUInt8(first - 1)
    if (first + length * EPOCH_BYTES > data.length) return []
    logEnds.push({
      topicId: readUuid(data, position),
      partition: data.readInt32BE(position + 16),
      leaderEpoch: data.readInt32BE(position + 20),
      endOffset: Number(data.readBigInt64BE(position + 24)),
      epochs: Array.from({ length }, (_, index) => ({
        epoch: data.readInt32BE(first + index * EPOCH_BYTES),
        startOffset: Number(data.readBigInt64BE(first + index * EPOCH_BYTES + 4))
      }))
    })
    position = first + length * EPOCH_BYTES
  }
  return logEnds
}

/** A later epoch wins over a longer log, whose additional records were never committed. */
export function isMoreComplete(log: LogExtent, other: LogExtent): boolean {
  const epoch = log.epochs.at(-1)?.epoch
  const otherEpoch = other.epochs.at(-1)?.epoch
  // A log whose records were all deleted may have no epoch.
  if (epoch === undefined || otherEpoch === undefined || epoch === otherEpoch) return log.endOffset > other.endOffset
  return epoch > otherEpoch
}

/** True when `log` has the last record of `prefix`, and therefore all of them (L1). */
export function continues(log: LogExtent, prefix: LogExtent): boolean {
  if (log.endOffset < prefix.endOffset) return false
  const [epoch, prefixEpoch] = [log, prefix].map(
    ({ epochs }) => epochs.findLast(({ startOffset }) => startOffset < prefix.endOffset)?.epoch
  )
  return epoch === undefined || prefixEpoch === undefined || epoch === prefixEpoch
}
