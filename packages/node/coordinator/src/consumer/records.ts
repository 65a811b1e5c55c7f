// The records of consumer groups (KIP-848) in `__consumer_offsets`. Each member has three records: its subscription,
// its part of the group's target assignment, and the partitions that it holds. The tombstone of the group's own record
// deletes the group.
import {
  ConsumerGroupCurrentMemberAssignmentKey,
  ConsumerGroupCurrentMemberAssignmentValue,
  ConsumerGroupMemberMetadataKey,
  ConsumerGroupMemberMetadataValue,
  ConsumerGroupMetadataKey,
  ConsumerGroupMetadataValue,
  ConsumerGroupPartitionMetadataKey,
  ConsumerGroupPartitionMetadataValue,
  ConsumerGroupRegularExpressionKey,
  ConsumerGroupRegularExpressionValue,
  ConsumerGroupTargetAssignmentMemberKey,
  ConsumerGroupTargetAssignmentMemberValue,
  ConsumerGroupTargetAssignmentMetadataKey,
  ConsumerGroupTargetAssignmentMetadataValue
} from '@odradek/protocol'
import { type FamilyRecord, ofGroup, ofMember, recordFamily } from '../group/record-family.ts'

interface Values {
  /** The epoch of the group, and the hash of its topics at that time. */
  readonly group: ConsumerGroupMetadataValue
  /** Topic metadata that Kafka stored before 4.1; it is only deleted now. */
  readonly topics: ConsumerGroupPartitionMetadataValue
  readonly member: ConsumerGroupMemberMetadataValue
  readonly targetEpoch: ConsumerGroupTargetAssignmentMetadataValue
  readonly target: ConsumerGroupTargetAssignmentMemberValue
  readonly held: ConsumerGroupCurrentMemberAssignmentValue
  readonly regex: ConsumerGroupRegularExpressionValue
}

export type ConsumerGroupRecord = FamilyRecord<'consumerGroup', Values>

const family = recordFamily<'consumerGroup', Values>('consumerGroup', {
  group: ofGroup(ConsumerGroupMetadataKey, ConsumerGroupMetadataValue),
  topics: ofGroup(ConsumerGroupPartitionMetadataKey, ConsumerGroupPartitionMetadataValue),
  member: ofMember(ConsumerGroupMemberMetadataKey, ConsumerGroupMemberMetadataValue),
  targetEpoch: ofGroup(ConsumerGroupTargetAssignmentMetadataKey, ConsumerGroupTargetAssignmentMetadataValue),
  target: ofMember(ConsumerGroupTargetAssignmentMemberKey, ConsumerGroupTargetAssignmentMemberValue),
  held: ofMember(ConsumerGroupCurrentMemberAssignmentKey, ConsumerGroupCurrentMemberAssignmentValue),
  regex: {
    key: ConsumerGroupRegularExpressionKey,
    value: ConsumerGroupRegularExpressionValue,
    keyOf: (groupId: string, regularExpression: string) => ({ groupId, regularExpression }),
    ofKey: ({ regularExpression }: ConsumerGroupRegularExpressionKey) => regularExpression
  }
})

export const consumerRecord = family.record
export const encodeConsumerRecord = family.encode
export const decodeConsumerRecord = family.decode
