// Encodes and decodes the records of `__consumer_offsets` (key = int16 type + key message, value = int16 version +
// value message, null = tombstone), with the versions that Apache Kafka 4.3 writes.

import type { Input } from '@odradek/protocol'
import {
  decodeRecordType,
  decodeVersioned,
  encodeRecordKey,
  encodeVersioned,
  GroupMetadataKey,
  GroupMetadataValue,
  LegacyOffsetCommitKey,
  LegacyOffsetCommitValue,
  OffsetCommitKey,
  OffsetCommitValue
} from '@odradek/protocol'
import { type ConsumerGroupRecord, decodeConsumerRecord, encodeConsumerRecord } from '../consumer/records.ts'
import type { RecordSerde } from '../runtime/shard.ts'
import { decodeShareRecord, encodeShareRecord, type ShareGroupRecord } from '../share/records.ts'
import { decodeStreamsRecord, encodeStreamsRecord, type StreamsGroupRecord } from '../streams/records.ts'

export interface OffsetCommitRecord {
  readonly kind: 'offsetCommit'
  readonly key: { readonly group: string; readonly topic: string; readonly partition: number }
  readonly value: OffsetCommitValue | null
}

export interface GroupMetadataRecord {
  readonly kind: 'groupMetadata'
  readonly groupId: string
  readonly value: GroupMetadataValue | null
}

export type GroupRecord =
  OffsetCommitRecord | GroupMetadataRecord | ConsumerGroupRecord | ShareGroupRecord | StreamsGroupRecord

/** Only version 1 of the record can hold a commit's own expiration time (OffsetCommit requests up to version 4). */
const OFFSET_COMMIT_VERSION = 4
const OFFSET_COMMIT_VERSION_WITH_EXPIRY = 1
const GROUP_METADATA_VERSION = 3

export function offsetCommitRecord(
  group: string,
  topic: string,
  partition: number,
  value: Input<OffsetCommitValue>
): OffsetCommitRecord {
  return { kind: 'offsetCommit', key: { group, topic, partition }, value: OffsetCommitValue.create(value) }
}

export function offsetTombstone(group: string, topic: string, partition: number): OffsetCommitRecord {
  return { kind: 'offsetCommit', key: { group, topic, partition }, value: null }
}

export function groupMetadataRecord(groupId: string, value: Input<GroupMetadataValue>): GroupMetadataRecord {
  return { kind: 'groupMetadata', groupId, value: GroupMetadataValue.create(value) }
}

export function groupTombstone(groupId: string): GroupMetadataRecord {
  return { kind: 'groupMetadata', groupId, value: null }
}

export const groupRecordSerde: RecordSerde<GroupRecord> = {
  encode(record) {
    switch (record.kind) {
      case 'offsetCommit': {
        const { key, value } = record
        const version = value?.expireTimestamp === -1 ? OFFSET_COMMIT_VERSION : OFFSET_COMMIT_VERSION_WITH_EXPIRY
        return {
          key: encodeRecordKey(OffsetCommitKey, key),
          value: value === null ? null : encodeVersioned(OffsetCommitValue, value, version)
        }
      }
      case 'groupMetadata': {
        const { groupId: group, value } = record
        const bytes = value === null ? null : encodeVersioned(GroupMetadataValue, value, GROUP_METADATA_VERSION)
        return { key: encodeRecordKey(GroupMetadataKey, { group }), value: bytes }
      }
      case 'consumerGroup':
        return encodeConsumerRecord(record)
      case 'shareGroup':
        return encodeShareRecord(record)
      case 'streamsGroup':
        return encodeStreamsRecord(record)
    }
  },

  decode(key, value) {
    const type = decodeRecordType(key)
    const body = key.subarray(2)
    switch (type) {
      case LegacyOffsetCommitKey.apiKey: {
        const { group, topic, partition } = LegacyOffsetCommitKey.decode(body, 0)
        const legacy =
          value === null ? null : OffsetCommitValue.create(decodeVersioned(LegacyOffsetCommitValue, value).value)
        return { kind: 'offsetCommit', key: { group, topic, partition }, value: legacy }
      }
      case OffsetCommitKey.apiKey: {
        const { group, topic, partition } = OffsetCommitKey.decode(body, 0)
        const committed = value === null ? null : decodeVersioned(OffsetCommitValue, value).value
        return { kind: 'offsetCommit', key: { group, topic, partition }, value: committed }
      }
      case GroupMetadataKey.apiKey: {
        const metadata = value === null ? null : detached(decodeVersioned(GroupMetadataValue, value).value)
        return { kind: 'groupMetadata', groupId: GroupMetadataKey.decode(body, 0).group, value: metadata }
      }
      default:
        return (
          decodeConsumerRecord(type, body, value) ??
          decodeShareRecord(type, body, value) ??
          decodeStreamsRecord(type, body, value)
        )
    }
  }
}

/** The decoder returns views; they are copied, because a few bytes must not keep a large part of the log in memory. */
function detached(value: GroupMetadataValue): GroupMetadataValue {
  for (const member of value.members) {
    member.subscription = Buffer.from(member.subscription)
    member.assignment = Buffer.from(member.assignment)
  }
  return value
}
