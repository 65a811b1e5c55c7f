export { isReplacedBy } from './log-position.ts'
export { MembershipHistory } from './membership-history.ts'
export type { ConnectToPeer, Peer } from './peers.ts'
export { DEFAULT_QUORUM_SETTINGS, type QuorumSettings, quorumSettingsFrom } from './quorum-settings.ts'
export { decodeQuorumState, encodeQuorumState, NO_NODE, type QuorumState } from './quorum-state.ts'
export { RaftCore } from './raft-core.ts'
export type { QuorumTimeouts, RaftCoreOptions, RaftEffect, RaftEvent } from './raft-events.ts'
export type { EpochEnd, RaftLog, RaftLogListener } from './raft-log.ts'
export { type LoadedRaftNode, type RaftListener, RaftNode, type RaftNodeOptions } from './raft-node.ts'
export type { QuorumRequestContext } from './served-requests.ts'
export {
  BOOTSTRAP_SNAPSHOT_ID,
  decodeSnapshot,
  decodeSnapshotInSteps,
  parseSnapshotFileName,
  SnapshotBatches,
  type SnapshotContents,
  type SnapshotId,
  snapshotFileName
} from './snapshot-file.ts'
export { SnapshotStore, SnapshotWriter } from './snapshot-store.ts'
export {
  isVoter,
  type MembershipEntry,
  type NodeKey,
  type QuorumMembership,
  requireReachableQuorum,
  type Voter,
  type VoterEndpoint,
  votersFromRecord
} from './voter-set.ts'
