// The records of `__share_group_state`: snapshots of share partition states, and updates since the last snapshot.
// Odradek adds the rate windows of queues.
import type { Uuid } from '@odradek/base'
import {
  decodeRecordType,
  decodeVersioned,
  ExtensionValue,
  encodeRecordKey,
  encodeVersioned,
  RateState,
  ShareSnapshotKey,
  ShareSnapshotValue,
  ShareUpdateKey,
  ShareUpdateValue
} from '@odradek/protocol'
import type { RecordSerde } from '../runtime/shard.ts'

export interface SharePartitionKey {
  readonly groupId: string
  readonly topicId: Uuid
  readonly partition: number
}

export type ShareStateRecord =
  | { readonly kind: 'snapshot'; readonly key: SharePartitionKey; readonly value: ShareSnapshotValue | null }
  | { readonly kind: 'update'; readonly key: SharePartitionKey; readonly value: ShareUpdateValue | null }
  | { readonly kind: 'rate'; readonly key: SharePartitionKey; readonly value: RateState | null }

const VALUE_VERSION = 0

/** The key that finds the coordinator of a share partition, in Apache Kafka's format. */
export function coordinatorKey({ groupId, topicId, partition }: SharePartitionKey): string {
  return `${groupId}:${topicId}:${partition}`
}

export const shareStateSerde: RecordSerde<ShareStateRecord> = {
  encode(record) {
    if (record.kind === 'rate') {
      // The key has the layout of a snapshot's key.
      const key = encodeRecordKey(ShareSnapshotKey, record.key)
      key.writeInt16BE(ExtensionValue.RATE_RECORD)
      return { key, value: record.value === null ? null : encodeVersioned(RateState, record.value, VALUE_VERSION) }
    }
    if (record.kind === 'snapshot') {
      const value = record.value === null ? null : encodeVersioned(ShareSnapshotValue, record.value, VALUE_VERSION)
      return { key: encodeRecordKey(ShareSnapshotKey, record.key), value }
    }
    const value = record.value === null ? null : encodeVersioned(ShareUpdateValue, record.value, VALUE_VERSION)
    return { key: encodeRecordKey(ShareUpdateKey, record.key), value }
  },

  decode(key, value) {
    const body = key.subarray(2)
    switch (decodeRecordType(key)) {
      case ShareSnapshotKey.apiKey:
        return {
          kind: 'snapshot',
          key: ShareSnapshotKey.decode(body, 0),
          value: value === null ? null : decodeVersioned(ShareSnapshotValue, value).value
        }
      case ShareUpdateKey.apiKey:
        return {
          kind: 'update',
          key: ShareUpdateKey.decode(body, 0),
          value: value === null ? null : decodeVersioned(ShareUpdateValue, value).value
        }
      case ExtensionValue.RATE_RECORD:
        return {
          kind: 'rate',
          key: ShareSnapshotKey.decode(body, 0),
          value: value === null ? null : decodeVersioned(RateState, value).value
        }
      default:
        return undefined
    }
  }
}
