// The records of streams groups (KIP-1071) in `__consumer_offsets`.
import {
  StreamsGroupCurrentMemberAssignmentKey,
  StreamsGroupCurrentMemberAssignmentValue,
  StreamsGroupMemberMetadataKey,
  StreamsGroupMemberMetadataValue,
  StreamsGroupMetadataKey,
  StreamsGroupMetadataValue,
  StreamsGroupTargetAssignmentMemberKey,
  StreamsGroupTargetAssignmentMemberValue,
  StreamsGroupTargetAssignmentMetadataKey,
  StreamsGroupTargetAssignmentMetadataValue,
  StreamsGroupTopologyKey,
  StreamsGroupTopologyValue
} from '@odradek/protocol'
import { type FamilyRecord, ofGroup, ofMember, recordFamily } from '../group/record-family.ts'

interface Values {
  /** The group's epoch and its inputs: the hash of the topics, the validated topology, the settings. */
  readonly group: StreamsGroupMetadataValue
  readonly topology: StreamsGroupTopologyValue
  readonly member: StreamsGroupMemberMetadataValue
  readonly targetEpoch: StreamsGroupTargetAssignmentMetadataValue
  readonly target: StreamsGroupTargetAssignmentMemberValue
  readonly held: StreamsGroupCurrentMemberAssignmentValue
}

export type StreamsGroupRecord = FamilyRecord<'streamsGroup', Values>

const family = recordFamily<'streamsGroup', Values>('streamsGroup', {
  group: ofGroup(StreamsGroupMetadataKey, StreamsGroupMetadataValue),
  topology: ofGroup(StreamsGroupTopologyKey, StreamsGroupTopologyValue),
  member: ofMember(StreamsGroupMemberMetadataKey, StreamsGroupMemberMetadataValue),
  targetEpoch: ofGroup(StreamsGroupTargetAssignmentMetadataKey, StreamsGroupTargetAssignmentMetadataValue),
  target: ofMember(StreamsGroupTargetAssignmentMemberKey, StreamsGroupTargetAssignmentMemberValue),
  held: ofMember(StreamsGroupCurrentMemberAssignmentKey, StreamsGroupCurrentMemberAssignmentValue)
})

export const streamsRecord = family.record
export const encodeStreamsRecord = family.encode
export const decodeStreamsRecord = family.decode
