import { FetchSnapshotRequest, FetchSnapshotResponse } from '@odradek/protocol'
import { CLUSTER_ACTION, needsCluster } from '../access/access.ts'
import { defineQuorumHandler } from '../cluster/quorum-requests.ts'

export const fetchSnapshotHandler = defineQuorumHandler(
  FetchSnapshotRequest,
  FetchSnapshotResponse,
  needsCluster(CLUSTER_ACTION)
)
