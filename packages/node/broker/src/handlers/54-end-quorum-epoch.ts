import { EndQuorumEpochRequest, EndQuorumEpochResponse } from '@odradek/protocol'
import { CLUSTER_ACTION, needsCluster } from '../access/access.ts'
import { defineQuorumHandler } from '../cluster/quorum-requests.ts'

export const endQuorumEpochHandler = defineQuorumHandler(
  EndQuorumEpochRequest,
  EndQuorumEpochResponse,
  needsCluster(CLUSTER_ACTION)
)
