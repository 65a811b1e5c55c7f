// The records that coordinators write to their internal topics: the key begins with an int16 type, the value with an
// int16 version.
import { exactCodec } from './codec.ts'
import { type JsonValue, messageToJson } from './json.ts'

/** Names of the records by topic. With `Key` or `Value` appended they are the names of the messages. */
export const coordinatorRecords = {
  __consumer_offsets: [
    'LegacyOffsetCommit',
    'OffsetCommit',
    'GroupMetadata',
    'ConsumerGroupMetadata',
    'ConsumerGroupPartitionMetadata',
    'ConsumerGroupMemberMetadata',
    'ConsumerGroupTargetAssignmentMetadata',
    'ConsumerGroupTargetAssignmentMember',
    'ConsumerGroupCurrentMemberAssignment',
    'ConsumerGroupRegularExpression',
    'ShareGroupMemberMetadata',
    'ShareGroupMetadata',
    'ShareGroupTargetAssignmentMetadata',
    'ShareGroupTargetAssignmentMember',
    'ShareGroupCurrentMemberAssignment',
    'ShareGroupStatePartitionMetadata',
    'StreamsGroupMetadata',
    'StreamsGroupMemberMetadata',
    'StreamsGroupTargetAssignmentMetadata',
    'StreamsGroupTargetAssignmentMember',
    'StreamsGroupCurrentMemberAssignment',
    'StreamsGroupTopology'
  ],
  __transaction_state: ['TransactionLog'],
  __share_group_state: ['ShareSnapshot', 'ShareUpdate']
} as const satisfies Readonly<Record<string, readonly string[]>>

export interface CoordinatorRecord {
  /** `OffsetCommit`, `TransactionLog`, … */
  readonly name: string
  readonly key: JsonValue
  /** null in a record that deletes the previous one. */
  readonly value: JsonValue
}

/**
 * Returns a reader for the records of an internal topic, or undefined for other topics. The reader returns undefined
 * for records of newer releases.
 */
export function coordinatorRecordReader(
  topic: string
): ((key: Buffer | null, value: Buffer | null) => CoordinatorRecord | undefined) | undefined {
  if (!Object.hasOwn(coordinatorRecords, topic)) return undefined
  const kinds = new Map(
    coordinatorRecords[topic as keyof typeof coordinatorRecords].map((name) => {
      const key = exactCodec(`${name}Key`)
      return [key.apiKey, { name, key, value: exactCodec(`${name}Value`) }]
    })
  )
  return (key, value) => {
    const kind = key === null || key.length < 2 ? undefined : kinds.get(key.readInt16BE())
    if (key === null || kind === undefined) return undefined
    try {
      const version = value === null ? 0 : value.readInt16BE()
      return {
        name: kind.name,
        key: messageToJson(kind.key.name, kind.key.decodeAt(key, 2, 0).value, 0),
        value:
          value === null ? null : messageToJson(kind.value.name, kind.value.decodeAt(value, 2, version).value, version)
      }
    } catch {
      return undefined
    }
  }
}
