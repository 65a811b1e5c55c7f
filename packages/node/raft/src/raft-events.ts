// The events and effects of a quorum member's state machine. They are plain data, except for the bytes of the log and
// the network, which the driver keeps.
import type { QuorumState } from './quorum-state.ts'
import type { SnapshotId } from './snapshot-file.ts'
import type { MembershipEntry, NodeKey, QuorumMembership, VoterEndpoint } from './voter-set.ts'

/** controller.quorum.*, in ms. */
export interface QuorumTimeouts {
  readonly electionTimeoutMs: number
  readonly electionBackoffMaxMs: number
  readonly fetchTimeoutMs: number
  readonly retryBackoffMs: number
}

export const DEFAULT_QUORUM_TIMEOUTS: QuorumTimeouts = {
  electionTimeoutMs: 1000,
  electionBackoffMaxMs: 1000,
  fetchTimeoutMs: 2000,
  retryBackoffMs: 20
}

/** The leader and epoch in every response of a quorum member. */
export interface LeaderInfo {
  readonly epoch: number
  /** -1 when the sender knows none. */
  readonly leaderId: number
  /** Empty when the sender does not report them. */
  readonly endpoints: readonly VoterEndpoint[]
}

/** The destination of a request. */
export interface Destination {
  /** -1 means any node at the endpoint. */
  readonly nodeId: number
  readonly endpoints: readonly VoterEndpoint[]
}

export type QuorumRequest =
  | {
      readonly type: 'vote'
      readonly epoch: number
      readonly voter: NodeKey
      readonly lastEpoch: number
      readonly lastOffset: number
      readonly isPreVote: boolean
    }
  | { readonly type: 'beginEpoch'; readonly epoch: number; readonly voter: NodeKey }
  /** `successors`: voters, beginning with the longest log. */
  | { readonly type: 'endEpoch'; readonly epoch: number; readonly successors: readonly NodeKey[] }
  | {
      readonly type: 'fetch'
      readonly epoch: number
      readonly fetchOffset: number
      readonly lastFetchedEpoch: number
      /** -1 if unknown. The leader responds immediately if its own high watermark is higher. */
      readonly highWatermark: number
    }

/** A leader's response to a fetch, compared with the follower's log by the driver. */
export type Fetched =
  /** Valid batches that continue the log; without any, `endOffset` is the current end of the log. */
  | { readonly type: 'records'; readonly endOffset: number; readonly lastEpoch: number; readonly highWatermark: number }
  /** The two logs diverge at `offset`. */
  | { readonly type: 'diverged'; readonly offset: number }
  | { readonly type: 'snapshot'; readonly id: SnapshotId }

export interface QuorumResponse {
  readonly errorCode: number
  /** Undefined when the whole request was refused. */
  readonly leader: LeaderInfo | undefined
  /** The result of a vote request. */
  readonly isGranted?: boolean
  /** The result of a fetch. */
  readonly fetched?: Fetched
}

/** Whether the leader's log contains the position that a fetch continues from. */
export type FetchPosition =
  | { readonly type: 'valid' }
  | { readonly type: 'diverging'; readonly epoch: number; readonly endOffset: number }
  | { readonly type: 'snapshot'; readonly id: SnapshotId }

export interface VoteRequested {
  readonly type: 'voteRequested'
  readonly token: number
  readonly candidate: NodeKey
  /** The intended receiver of the vote request; undefined when the request does not contain it. */
  readonly voter: NodeKey | undefined
  readonly epoch: number
  readonly lastEpoch: number
  readonly lastOffset: number
  readonly isPreVote: boolean
}

export interface FetchRequested {
  readonly type: 'fetchRequested'
  readonly token: number
  /** Id -1 for a client that is not a replica. */
  readonly replica: NodeKey
  readonly epoch: number
  readonly fetchOffset: number
  readonly position: FetchPosition
  readonly highWatermark: number
  readonly maxWaitMs: number
}

export interface EpochBegun {
  readonly type: 'epochBegun'
  readonly token: number
  readonly leader: LeaderInfo
  readonly voter: NodeKey | undefined
}

export interface EpochEnded {
  readonly type: 'epochEnded'
  readonly token: number
  readonly leader: LeaderInfo
  /** Directory id zero means any directory. */
  readonly successors: readonly NodeKey[]
}

export type RaftEvent =
  /** The state and the log are loaded. */
  | { readonly type: 'start' }
  /** The time `wakeAtMs` has been reached. */
  | { readonly type: 'tick' }
  | { readonly type: 'quorumStatePersisted'; readonly state: QuorumState }
  /** The leader's own records are appended to the log. */
  | { readonly type: 'append'; readonly recordCount: number }
  /** Everything below `offset` is on disk. */
  | { readonly type: 'logSynced'; readonly offset: number }
  /** The log was truncated, or continues after a snapshot; all of it is on disk. */
  | { readonly type: 'logTruncated'; readonly endOffset: number; readonly lastEpoch: number }
  /** The outcome of a `fetchSnapshot` effect. */
  | { readonly type: 'snapshotFetched'; readonly id: SnapshotId; readonly outcome: 'part' | 'whole' | 'failed' }
  /** A replica has received a part of this leader's snapshot. */
  | { readonly type: 'snapshotRead'; readonly replica: NodeKey }
  /** The log contains a new definition of the quorum. */
  | { readonly type: 'membershipChanged'; readonly entry: MembershipEntry }
  /** From now on, this node uses these endpoints instead of its advertised endpoints. */
  | { readonly type: 'endpointsChanged'; readonly endpoints: readonly VoterEndpoint[] }
  /** A leader lets another voter take over, and stays in the quorum. */
  | { readonly type: 'handOver' }
  /** This node leaves: it resigns as leader and never becomes a candidate. */
  | { readonly type: 'resign' }
  | VoteRequested
  | FetchRequested
  | EpochBegun
  | EpochEnded
  /** The response to the request of the `send` effect with that id. */
  | { readonly type: 'responded'; readonly id: number; readonly response: QuorumResponse }
  /** There was no usable response. `isRefused`: no process listens at the address. */
  | { readonly type: 'failed'; readonly id: number; readonly isRefused?: boolean }

export type RaftEffect =
  /** Write the quorum-state file so that it survives a power loss, then report `quorumStatePersisted`. */
  | { readonly type: 'persistQuorumState'; readonly state: QuorumState }
  /** Append the control records that begin the epoch, and sync. */
  | {
      readonly type: 'beginEpoch'
      readonly epoch: number
      readonly baseOffset: number
      readonly grantingVoters: readonly number[]
      /** Written after the LeaderChange record; applies from there on. */
      readonly membership: QuorumMembership | undefined
    }
  /** Append the records of the `append` event at `baseOffset`, and sync. */
  | { readonly type: 'appendRecords'; readonly epoch: number; readonly baseOffset: number }
  /** Append the batches that were fetched, and sync. */
  | { readonly type: 'appendFetched' }
  /** Drop everything at or after `offset`, then report `logTruncated`. */
  | { readonly type: 'truncateLog'; readonly offset: number }
  /** Fetch the snapshot from the leader; report its progress, end or failure with `snapshotFetched`. */
  | { readonly type: 'fetchSnapshot'; readonly id: SnapshotId; readonly from: Destination; readonly epoch: number }
  /** Let the log continue after the fetched snapshot, then report `logTruncated`. */
  | { readonly type: 'installSnapshot'; readonly id: SnapshotId }
  /** Send a request to another node, then report `responded` or `failed` within the request's timeout. */
  | { readonly type: 'send'; readonly id: number; readonly to: Destination; readonly request: QuorumRequest }
  /** Respond to the request of that token. */
  | {
      readonly type: 'respond'
      readonly token: number
      readonly errorCode: number
      readonly leader: LeaderInfo
      readonly isGranted?: boolean
    }
  /** Answers a fetch with the result for its position, or with the records from `fetchOffset` up to `endOffset`. */
  | {
      readonly type: 'respondToFetch'
      readonly token: number
      readonly leader: LeaderInfo
      readonly fetchOffset: number
      readonly endOffset: number
      readonly highWatermark: number
    }
  /** This node leads: it may append from now on. */
  | { readonly type: 'becameLeader'; readonly epoch: number; readonly epochStartOffset: number }
  | { readonly type: 'resigned'; readonly epoch: number }
  /** Another node leads, or (-1) no leader is known. */
  | { readonly type: 'leaderChanged'; readonly leaderId: number; readonly epoch: number }
  /** Everything below `offset` is committed. */
  | { readonly type: 'highWatermark'; readonly offset: number }

export interface RaftCoreOptions {
  readonly node: NodeKey
  readonly quorumState: QuorumState | undefined
  readonly membership: MembershipEntry
  readonly logEndOffset: number
  /** The node has acknowledged records that it no longer has. Default: false. */
  readonly hasLostLog?: boolean | undefined
  /** Default: all of the log. */
  readonly syncedOffset?: number
  /** Everything below this offset is in a snapshot, and therefore committed. Default: nothing. */
  readonly snapshotOffset?: number
  /** The epoch of the last record of log or snapshot. */
  readonly lastEpoch: number
  readonly timeouts?: QuorumTimeouts
  /** A random integer in [0, bound). Default: 0. */
  readonly randomBelow?: (bound: number) => number
  /** The nodes to ask for the leader when none is known. Default: the voters. */
  readonly bootstrapServers?: readonly VoterEndpoint[]
  /** This node's advertised endpoints. Default: the endpoints in its voter set entry. */
  readonly endpoints?: readonly VoterEndpoint[]
}
