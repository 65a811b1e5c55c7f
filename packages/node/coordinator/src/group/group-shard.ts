import { ErrorCode } from '@odradek/protocol'
import { prepareRebalance } from '../classic/rebalance.ts'
import { resumeMembers } from '../consumer/epochs.ts'
import { scheduleExpiration } from '../offsets/expiration.ts'
import type { CoordinatorShard, ShardEnvironment } from '../runtime/shard.ts'
import { scheduleSession } from '../share/heartbeat.ts'
import { resumeStreamsMembers } from '../streams/epochs.ts'
import { type GroupShardParts, GroupState } from './group-state.ts'
import { groupTypes } from './group-types.ts'
import { countRecord } from './record-bytes.ts'
import type { GroupRecord } from './records.ts'

/** One partition of `__consumer_offsets` as a state machine. Only `replay` changes its durable state. */
export class GroupShard implements CoordinatorShard<GroupRecord> {
  readonly state: GroupState

  constructor(environment: ShardEnvironment<GroupRecord>, parts: GroupShardParts) {
    this.state = new GroupState(environment, parts, groupTypes)
  }

  replay(offset: number, producerId: number, _producerEpoch: number, record: GroupRecord): void {
    const { groups, offsets } = this.state
    switch (record.kind) {
      case 'offsetCommit':
        if (record.value !== null) groups.replayOffsetCommit(record.key.group)
        offsets.replay(offset, producerId, record)
        break
      case 'groupMetadata':
        groups.replayGroupMetadata(record)
        break
      case 'consumerGroup':
        groups.replayConsumerGroup(record)
        break
      case 'shareGroup':
        groups.replayShareGroup(record)
        break
      case 'streamsGroup':
        groups.replayStreamsGroup(record)
    }
    countRecord(this.state, record)
  }

  replayEndTransactionMarker(producerId: number, _producerEpoch: number, isCommit: boolean): void {
    this.state.offsets.replayEndTransactionMarker(producerId, isCommit)
  }

  onLoaded(): void {
    const { state } = this
    for (const [groupId, stored] of state.groups.entries()) {
      if (stored.type === 'consumer') resumeMembers(state, stored)
      if (stored.type === 'streams') resumeStreamsMembers(state, stored)
      if (stored.type === 'share') {
        for (const memberId of stored.members.keys()) scheduleSession(state, groupId, memberId)
      }
      if (stored.type !== 'classic' || stored.value.members.length === 0) continue
      // Restart the members' sessions, because the times of their last heartbeats are unknown.
      const group = state.classicGroup(groupId)
      if (group === undefined || group.members.size <= state.config.groupMembersMax) continue
      // The limit was lowered, so rebalance and reject the last members to rejoin. Nothing has to be written before
      // they rejoin.
      prepareRebalance(state, group, `its ${group.members.size} members exceed group.max.size`)
    }
    scheduleExpiration(state)
  }

  onUnloaded(): void {
    this.state.closeAll(ErrorCode.NOT_COORDINATOR)
  }
}
