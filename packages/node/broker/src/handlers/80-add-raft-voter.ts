import { AddRaftVoterRequest, AddRaftVoterResponse } from '@odradek/protocol'
import { ALTER, needsCluster } from '../access/access.ts'
import { defineQuorumHandler, defineQuorumLeaderHandler } from '../cluster/quorum-requests.ts'

export const addRaftVoterHandler = defineQuorumLeaderHandler(
  AddRaftVoterRequest,
  AddRaftVoterResponse,
  needsCluster(ALTER)
)

/** The handler on controller listeners. */
export const addOwnRaftVoterHandler = defineQuorumHandler(
  AddRaftVoterRequest,
  AddRaftVoterResponse,
  needsCluster(ALTER)
)
