// A classic group becomes a consumer group when the first member with the new protocol joins (KIP-848). The other
// members keep their partitions.
import { SnapshotRegistry } from '@odradek/base'
import { ConsumerGroupTargetAssignmentMetadataValue, ErrorCode } from '@odradek/protocol'
import type { GroupState } from '../group/group-state.ts'
import type { GroupRecord } from '../group/records.ts'
import { groupTombstone } from '../group/records.ts'
import { decodeSubscription, partitionsOfAssignment } from './classic-protocol.ts'
import { ConsumerGroup } from './consumer-group.ts'
import { groupRecord, scheduleSession } from './epochs.ts'
import { type ConsumerMember, heldSince, newMember, progressValue, subscriptionValue } from './member.ts'
import { type ConsumerGroupRecord, consumerRecord } from './records.ts'
import { targetRecord } from './target.ts'
import { SubscribedTopics } from './topics.ts'

interface Upgrade {
  readonly group: ConsumerGroup
  readonly records: readonly GroupRecord[]
  /**
   * Discards the classic membership. It is a callback because a rejected heartbeat must leave that membership intact.
   */
  readonly onAccepted: () => void
}

/** Converts the classic group to a consumer group, with the necessary records, or returns why that is impossible. */
export function upgrade(state: GroupState, groupId: string): Upgrade | string {
  const { canUpgrade, membersMax } = state.config.consumer
  const classic = state.classicGroup(groupId)
  if (!canUpgrade) return 'group.consumer.migration.policy forbids it'
  if (classic?.usesConsumerProtocol !== true) return 'its members do not use the consumer protocol type'
  if (classic.members.size > membersMax) return 'it has more members than group.consumer.max.size allows'

  const epoch = Math.max(classic.generationId, 1)
  const records: ConsumerGroupRecord[] = []
  const members: ConsumerMember[] = []
  for (const each of classic.members.values()) {
    const subscription = decodeSubscription(each.protocols[0].metadata, state.image())
    const partitions = partitionsOfAssignment(each.assignment, state.image())
    if (subscription === undefined) return `the subscription of member ${each.memberId} cannot be read`
    if (partitions === undefined) return 'its assignor adds custom user data, so switch to a built-in assignor first'

    const { memberId, clientId, clientHost, rebalanceTimeoutMs, sessionTimeoutMs } = each
    const member: ConsumerMember = {
      ...newMember(memberId),
      instanceId: each.groupInstanceId,
      clientId,
      clientHost,
      rebalanceTimeoutMs,
      rackId: subscription.rackId,
      topics: subscription.topics,
      classic: {
        sessionTimeoutMs,
        supportedProtocols: each.protocols.map(({ name, metadata }) => ({ name, metadata }))
      },
      epoch,
      previousEpoch: epoch,
      assigned: heldSince(epoch, partitions)
    }
    members.push(member)
    records.push(
      consumerRecord('member', groupId, memberId, subscriptionValue(member)),
      targetRecord(groupId, memberId, partitions),
      consumerRecord('held', groupId, memberId, progressValue(member))
    )
  }
  const target = ConsumerGroupTargetAssignmentMetadataValue.create({ assignmentEpoch: epoch, assignmentTimestamp: 0 })
  const group = new ConsumerGroup(new SnapshotRegistry(), groupId)
  const metadataHash = new SubscribedTopics(state, group).hash(members)
  records.push(consumerRecord('targetEpoch', groupId, '', target), groupRecord(groupId, epoch, metadataHash))
  for (const record of records) group.replay(record)
  const onAccepted = (): void => {
    state.log('INFO', groupId, `becomes a consumer group with ${members.length} members of the classic protocol`)
    // Members with a parked request rejoin, and get their generation from the consumer group.
    state.endMembership(groupId, ErrorCode.REBALANCE_IN_PROGRESS)
    for (const member of members) scheduleSession(state, groupId, member)
  }
  return { group, records: [groupTombstone(groupId), ...records], onAccepted }
}
