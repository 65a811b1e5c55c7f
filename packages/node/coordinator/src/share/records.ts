// The records of share groups (KIP-932) in `__consumer_offsets`.
import {
  ShareGroupCurrentMemberAssignmentKey,
  ShareGroupCurrentMemberAssignmentValue,
  ShareGroupMemberMetadataKey,
  ShareGroupMemberMetadataValue,
  ShareGroupMetadataKey,
  ShareGroupMetadataValue,
  ShareGroupStatePartitionMetadataKey,
  ShareGroupStatePartitionMetadataValue,
  ShareGroupTargetAssignmentMemberKey,
  ShareGroupTargetAssignmentMemberValue,
  ShareGroupTargetAssignmentMetadataKey,
  ShareGroupTargetAssignmentMetadataValue
} from '@odradek/protocol'
import { type FamilyRecord, ofGroup, ofMember, recordFamily } from '../group/record-family.ts'

interface Values {
  /** The epoch of the group, and the hash of its topics at that time. */
  readonly group: ShareGroupMetadataValue
  readonly member: ShareGroupMemberMetadataValue
  readonly targetEpoch: ShareGroupTargetAssignmentMetadataValue
  readonly target: ShareGroupTargetAssignmentMemberValue
  readonly held: ShareGroupCurrentMemberAssignmentValue
  /** Partitions with a state at the share coordinator, and those whose state is being created or deleted. */
  readonly partitions: ShareGroupStatePartitionMetadataValue
}

export type ShareGroupRecord = FamilyRecord<'shareGroup', Values>

const family = recordFamily<'shareGroup', Values>('shareGroup', {
  group: ofGroup(ShareGroupMetadataKey, ShareGroupMetadataValue),
  member: ofMember(ShareGroupMemberMetadataKey, ShareGroupMemberMetadataValue),
  targetEpoch: ofGroup(ShareGroupTargetAssignmentMetadataKey, ShareGroupTargetAssignmentMetadataValue),
  target: ofMember(ShareGroupTargetAssignmentMemberKey, ShareGroupTargetAssignmentMemberValue),
  held: ofMember(ShareGroupCurrentMemberAssignmentKey, ShareGroupCurrentMemberAssignmentValue),
  partitions: ofGroup(ShareGroupStatePartitionMetadataKey, ShareGroupStatePartitionMetadataValue)
})

export const shareRecord = family.record
export const encodeShareRecord = family.encode
export const decodeShareRecord = family.decode
