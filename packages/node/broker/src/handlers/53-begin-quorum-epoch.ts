import { BeginQuorumEpochRequest, BeginQuorumEpochResponse } from '@odradek/protocol'
import { CLUSTER_ACTION, needsCluster } from '../access/access.ts'
import { defineQuorumHandler } from '../cluster/quorum-requests.ts'

export const beginQuorumEpochHandler = defineQuorumHandler(
  BeginQuorumEpochRequest,
  BeginQuorumEpochResponse,
  needsCluster(CLUSTER_ACTION)
)
