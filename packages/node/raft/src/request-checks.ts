// The checks of other nodes' requests against a member's role and quorum state.
import { ErrorCode } from '@odradek/protocol'
import { NO_NODE, type QuorumState } from './quorum-state.ts'
import type { LeaderInfo } from './raft-events.ts'
import type { Role } from './roles.ts'
import { isVoter, type NodeKey } from './voter-set.ts'

/** True unless the member is the leader or has recently fetched from it. */
export function mayGrantPreVote(role: Role, now: number): boolean {
  return role.name !== 'leader' && !(role.name === 'follower' && role.hasFetched && role.leaderUntilMs > now)
}

/** Older request versions do not identify the intended voter. */
export function isAddressedTo(node: NodeKey, voter: NodeKey | undefined): boolean {
  return voter === undefined || isVoter([voter], node)
}

/** The error for a request of a leader whose epoch has ended, or has another leader. */
export function checkLeader(state: QuorumState, { epoch, leaderId }: LeaderInfo): number {
  if (epoch < state.epoch) return ErrorCode.FENCED_LEADER_EPOCH
  const isSecond = epoch === state.epoch && ![NO_NODE, leaderId].includes(state.leaderId)
  return leaderId < 0 || isSecond ? ErrorCode.INVALID_REQUEST : ErrorCode.NONE
}

/** The error of a member that does not lead the epoch of a fetch. */
export function fetchRefusal(state: QuorumState, epoch: number): number {
  if (epoch === state.epoch) return ErrorCode.NOT_LEADER_OR_FOLLOWER
  return epoch < state.epoch ? ErrorCode.FENCED_LEADER_EPOCH : ErrorCode.UNKNOWN_LEADER_EPOCH
}
