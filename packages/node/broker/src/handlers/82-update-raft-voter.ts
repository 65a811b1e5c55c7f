import { UpdateRaftVoterRequest, UpdateRaftVoterResponse } from '@odradek/protocol'
import { CLUSTER_ACTION, needsCluster } from '../access/access.ts'
import { defineQuorumHandler } from '../cluster/quorum-requests.ts'

export const updateRaftVoterHandler = defineQuorumHandler(
  UpdateRaftVoterRequest,
  UpdateRaftVoterResponse,
  needsCluster(CLUSTER_ACTION)
)
