// The records of `__remote_log_metadata`, as Apache Kafka writes them: no key, and a value in the frame of metadata
// records.
import { DecodeError, murmur2, toPositive, writeUuid } from '@odradek/base'
import {
  decodeMetadataRecordFrame,
  ExtensionTag,
  encodeMetadataRecordFrame,
  extensionField,
  RemoteLogSegmentMetadataRecord,
  RemoteLogSegmentMetadataUpdateRecord,
  RemotePartitionDeleteMetadataRecord,
  readExtension
} from '@odradek/protocol'
import {
  partitionDeleteStates,
  type RemoteLogMetadata,
  type RemoteSegment,
  type SegmentCompaction,
  segmentStates,
  type TopicIdPartition
} from './segment-metadata.ts'

export { REMOTE_LOG_METADATA_TOPIC } from '@odradek/base'

const COMPACTION_BYTES = 20

/** The partition of `__remote_log_metadata` with the records of a topic partition. */
export function remoteLogMetadataPartition({ topicId, partition }: TopicIdPartition, partitionCount: number): number {
  const bytes = Buffer.alloc(16)
  writeUuid(bytes, 0, topicId)
  // Java's hash of the list of the id's low half, its high half and the partition
  const parts = [bytes.readInt32BE(8) ^ bytes.readInt32BE(12), bytes.readInt32BE(0) ^ bytes.readInt32BE(4), partition]
  bytes.writeInt32BE(parts.reduce((hash, part) => (Math.imul(hash, 31) + part) | 0, 1))
  return toPositive(murmur2(bytes.subarray(0, 4))) % partitionCount
}

export function encodeRemoteLogMetadata(record: RemoteLogMetadata): Buffer {
  const { topic, topicId, partition } = record.topicIdPartition
  const topicIdPartition = { name: topic, id: topicId, partition }
  const event = { brokerId: record.brokerId, eventTimestampMs: record.eventTimestampMs }
  if (record.type === 'partitionDelete') {
    const remotePartitionDeleteState = partitionDeleteStates.indexOf(record.state)
    const fields = { ...event, topicIdPartition, remotePartitionDeleteState }
    return encodeMetadataRecordFrame(RemotePartitionDeleteMetadataRecord, fields, 0)
  }
  const update = {
    ...event,
    remoteLogSegmentId: { topicIdPartition, id: record.segmentId },
    customMetadata: record.customMetadata,
    remoteLogSegmentState: segmentStates.indexOf(record.state)
  }
  if (record.type === 'update') return encodeMetadataRecordFrame(RemoteLogSegmentMetadataUpdateRecord, update, 0)
  const fields = {
    ...update,
    startOffset: record.startOffset,
    endOffset: record.endOffset,
    maxTimestampMs: record.maxTimestampMs,
    segmentLeaderEpochs: record.leaderEpochs.map(({ leaderEpoch, startOffset }) => ({
      leaderEpoch,
      offset: startOffset
    })),
    segmentSizeInBytes: record.sizeInBytes,
    txnIndexEmpty: record.isTxnIndexEmpty,
    ...(record.compaction && { unknownTaggedFields: [encodeCompaction(record.compaction)] })
  }
  return encodeMetadataRecordFrame(RemoteLogSegmentMetadataRecord, fields, 0)
}

function encodeCompaction({ endOffset, leaderEpoch, removedOffset }: SegmentCompaction) {
  const data = Buffer.alloc(COMPACTION_BYTES)
  data.writeBigInt64BE(BigInt(endOffset), 0)
  data.writeInt32BE(leaderEpoch, 8)
  data.writeBigInt64BE(BigInt(removedOffset), 12)
  return extensionField(ExtensionTag.SEGMENT_COMPACTION, data)
}

function decodeCompaction(data: Buffer): SegmentCompaction {
  const [endOffset, removedOffset] = [0, 12].map((at) => Number(data.readBigInt64BE(at)))
  return { endOffset, leaderEpoch: data.readInt32BE(8), removedOffset }
}

/**
 * Throws DecodeError for malformed bytes, or for an unknown type, version or state. The result shares no memory with
 * `value`.
 */
export function decodeRemoteLogMetadata(value: Buffer): RemoteLogMetadata {
  const { apiKey, version, body } = decodeMetadataRecordFrame(value)
  if (version !== 0) throw new DecodeError(`Version ${version} of remote log metadata is not known`)
  if (apiKey === RemoteLogSegmentMetadataRecord.apiKey) return decodeSegment(body)
  if (apiKey === RemoteLogSegmentMetadataUpdateRecord.apiKey) {
    const data = RemoteLogSegmentMetadataUpdateRecord.decode(body, 0)
    return {
      type: 'update',
      topicIdPartition: toTopicIdPartition(data.remoteLogSegmentId.topicIdPartition),
      brokerId: data.brokerId,
      eventTimestampMs: data.eventTimestampMs,
      segmentId: data.remoteLogSegmentId.id,
      customMetadata: data.customMetadata && Buffer.from(data.customMetadata),
      state: stateById(segmentStates, data.remoteLogSegmentState)
    }
  }
  if (apiKey !== RemotePartitionDeleteMetadataRecord.apiKey)
    throw new DecodeError(`Type ${apiKey} of remote log metadata is not known`)
  const data = RemotePartitionDeleteMetadataRecord.decode(body, 0)
  return {
    type: 'partitionDelete',
    topicIdPartition: toTopicIdPartition(data.topicIdPartition),
    brokerId: data.brokerId,
    eventTimestampMs: data.eventTimestampMs,
    state: stateById(partitionDeleteStates, data.remotePartitionDeleteState)
  }
}

function decodeSegment(body: Buffer): RemoteSegment {
  const data = RemoteLogSegmentMetadataRecord.decode(body, 0)
  const { startOffset, endOffset, segmentLeaderEpochs } = data
  if (startOffset < 0 || endOffset < startOffset || segmentLeaderEpochs.length === 0 || data.segmentSizeInBytes < 0)
    throw new DecodeError(
      `A remote segment cannot have offsets ${startOffset} to ${endOffset}, ${data.segmentSizeInBytes} bytes and ${segmentLeaderEpochs.length} leader epochs`
    )
  const compaction = readExtension(data, ExtensionTag.SEGMENT_COMPACTION)
  return {
    type: 'segment',
    topicIdPartition: toTopicIdPartition(data.remoteLogSegmentId.topicIdPartition),
    brokerId: data.brokerId,
    eventTimestampMs: data.eventTimestampMs,
    segmentId: data.remoteLogSegmentId.id,
    startOffset,
    endOffset,
    maxTimestampMs: data.maxTimestampMs,
    leaderEpochs: segmentLeaderEpochs
      .map(({ leaderEpoch, offset }) => ({ leaderEpoch, startOffset: offset }))
      .sort((a, b) => a.leaderEpoch - b.leaderEpoch),
    sizeInBytes: data.segmentSizeInBytes,
    customMetadata: data.customMetadata && Buffer.from(data.customMetadata),
    state: stateById(segmentStates, data.remoteLogSegmentState),
    isTxnIndexEmpty: data.txnIndexEmpty,
    ...(compaction?.length === COMPACTION_BYTES && { compaction: decodeCompaction(compaction) })
  }
}

function toTopicIdPartition({
  name,
  id,
  partition
}: {
  name: string
  id: string
  partition: number
}): TopicIdPartition {
  return { topicId: id, topic: name, partition }
}

function stateById<State>(states: readonly State[], id: number): State {
  if (id < 0 || id >= states.length) throw new DecodeError(`State ${id} of remote log metadata is not known`)
  return states[id]
}
