import { RemoveRaftVoterRequest, RemoveRaftVoterResponse } from '@odradek/protocol'
import { ALTER, needsCluster } from '../access/access.ts'
import { defineQuorumHandler, defineQuorumLeaderHandler } from '../cluster/quorum-requests.ts'

export const removeRaftVoterHandler = defineQuorumLeaderHandler(
  RemoveRaftVoterRequest,
  RemoveRaftVoterResponse,
  needsCluster(ALTER)
)

/** The handler on controller listeners. */
export const removeOwnRaftVoterHandler = defineQuorumHandler(
  RemoveRaftVoterRequest,
  RemoveRaftVoterResponse,
  needsCluster(ALTER)
)
