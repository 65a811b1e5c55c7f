// A consumer group becomes a classic group again when its last member with the new protocol leaves (KIP-848). The other
// members keep their partitions.
import { assert } from '@odradek/base'
import { ErrorCode } from '@odradek/protocol'
import { prepareRebalance } from '../classic/rebalance.ts'
import type { GroupState } from '../group/group-state.ts'
import { groupMetadataRecord } from '../group/records.ts'
import type { GroupStep } from '../group/result.ts'
import { cancelTimers } from './cancel-timers.ts'
import { assignmentBytes } from './classic-protocol.ts'
import type { ConsumerGroup } from './consumer-group.ts'
import type { ConsumerMember } from './member.ts'

/**
 * Converts the consumer group to a classic group if only classic members are left. Returns undefined if that is
 * impossible.
 */
export function downgrade(
  state: GroupState,
  group: ConsumerGroup,
  members: readonly ConsumerMember[],
  { needsRebalance }: { readonly needsRebalance: boolean }
): GroupStep | undefined {
  const { canDowngrade } = state.config.consumer
  if (!canDowngrade || members.length === 0 || members.length > state.config.groupMembersMax) return undefined

  // All members must use the classic protocol, and must have an assignor in common.
  const classics = members.flatMap((member) => (member.classic === null ? [] : [{ member, classic: member.classic }]))
  if (classics.length < members.length) return undefined
  const protocol = classics[0].classic.supportedProtocols.find(({ name }) =>
    classics.every(({ classic }) => classic.supportedProtocols.some((other) => other.name === name))
  )
  if (protocol === undefined) return undefined

  const { groupId } = group
  const value = {
    protocolType: 'consumer',
    generation: group.epoch,
    protocol: protocol.name,
    leader: members[0].memberId,
    currentStateTimestamp: state.now,
    members: classics.map(({ member, classic }) => ({
      memberId: member.memberId,
      groupInstanceId: member.instanceId,
      clientId: member.clientId,
      clientHost: member.clientHost,
      rebalanceTimeout: member.rebalanceTimeoutMs,
      sessionTimeout: classic.sessionTimeoutMs,
      subscription: classic.supportedProtocols.find(({ name }) => name === protocol.name)?.metadata,
      assignment: assignmentBytes(member.assigned, classic, state.image())
    }))
  }
  state.log('INFO', groupId, `becomes a classic group again: no member of the consumer protocol is left`)
  // A member in epoch 0 has just joined, and has no partitions to keep.
  const owners = members.filter(({ epoch }) => epoch > 0)
  state.downgrading.set(groupId, new Map(owners.map(({ memberId, epoch }) => [memberId, epoch])))

  return {
    records: [...group.tombstones(), groupMetadataRecord(groupId, value)],
    response: undefined,
    onAppended: (errorCode) => {
      if (errorCode !== ErrorCode.NONE) {
        state.downgrading.delete(groupId)
        return
      }
      for (const { memberId } of members) cancelTimers(state, groupId, memberId, { keepSession: true })
      // Restoring the classic group starts the sessions of its members.
      const classic = state.classicGroup(groupId)
      state.downgrading.delete(groupId)
      if (!needsRebalance || classic?.state !== 'Stable') return
      const { records } = prepareRebalance(state, classic, 'the last member of the consumer protocol left')
      assert(records.length === 0, 'a group with members starts its rebalance without a write')
    }
  }
}
