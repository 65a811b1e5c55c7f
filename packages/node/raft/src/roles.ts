// The roles of a quorum member. Each role is a new object, so that a response that arrives after the end of a role is
// recognised.
import type { Election } from './election.ts'
import type { Leadership } from './leadership.ts'
import type { Destination, QuorumRequest } from './raft-events.ts'
import type { NodeKey, VoterEndpoint } from './voter-set.ts'

export interface KnownLeader {
  readonly id: number
  readonly endpoints: readonly VoterEndpoint[]
}

export interface Unattached {
  readonly name: 'unattached'
  electionAtMs: number
}

export interface Follower {
  readonly name: 'follower'
  readonly leader: KnownLeader
  /** The time at which this voter starts an election if the leader is silent. */
  leaderUntilMs: number
  /** True when this node knows that the leader is alive, and refuses votes for others (KIP-996). */
  hasFetched: boolean
}

export interface Nominee {
  /** Counts the pre-votes of a prospective node, or the votes of a candidate. */
  readonly name: 'prospective' | 'candidate'
  readonly election: Election
  /** The previous leader of a prospective node. */
  readonly leader: KnownLeader | undefined
  untilMs: number
  isVotePersisted: boolean
}

export interface Leader {
  readonly name: 'leader'
  readonly epoch: number
  readonly leadership: Leadership
  isPersisted: boolean
}

export interface Resigned {
  readonly name: 'resigned'
  readonly untilMs: number
  /** Voters that are not informed yet. */
  readonly notices: Set<number>
  readonly successors: readonly NodeKey[]
}

export type Role = Unattached | Follower | Nominee | Leader | Resigned

/** A request, and the role that sent it. */
export interface Sent {
  readonly role: Role
  readonly to: Destination
  readonly request: QuorumRequest
}
