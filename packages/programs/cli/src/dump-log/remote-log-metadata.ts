// Records of `__remote_log_metadata` as Kafka's tool prints them, which is not JSON.
import { decodeRemoteLogMetadata } from '@odradek/remote'

function javaObject(name: string, fields: Readonly<Record<string, string | number | boolean>>): string {
  const texts = Object.entries(fields).map(([field, value]) => `${field}=${value}`)
  return `${name}{${texts.join(', ')}}`
}

export function remoteLogMetadataText(value: Buffer): string {
  const record = decodeRemoteLogMetadata(value)
  const { state, eventTimestampMs, brokerId } = record
  const { topicId, topic, partition } = record.topicIdPartition
  const topicIdPartition = `${topicId}:${topic}-${partition}`
  if (record.type === 'partitionDelete')
    return javaObject('RemotePartitionDeleteMetadata', {
      topicPartition: topicIdPartition,
      state,
      eventTimestampMs,
      brokerId
    })
  const remoteLogSegmentId = javaObject('RemoteLogSegmentId', { topicIdPartition, id: record.segmentId })
  const customMetadata =
    record.customMetadata === null
      ? 'Optional.empty'
      : `Optional[CustomMetadata{${record.customMetadata.length} bytes}]`
  if (record.type === 'update')
    return javaObject('RemoteLogSegmentMetadataUpdate', {
      remoteLogSegmentId,
      customMetadata,
      state,
      eventTimestampMs,
      brokerId
    })
  const epochs = record.leaderEpochs.map(({ leaderEpoch, startOffset }) => [leaderEpoch, startOffset])
  return javaObject('RemoteLogSegmentMetadata', {
    remoteLogSegmentId,
    startOffset: record.startOffset,
    endOffset: record.endOffset,
    brokerId,
    maxTimestampMs: record.maxTimestampMs,
    eventTimestampMs,
    segmentLeaderEpochs: `{${epochs.map((entry) => entry.join('=')).join(', ')}}`,
    segmentSizeInBytes: record.sizeInBytes,
    customMetadata,
    state,
    txnIdxEmpty: record.isTxnIndexEmpty
  })
}
