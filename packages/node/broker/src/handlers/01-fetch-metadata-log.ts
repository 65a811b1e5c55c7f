// Fetch on a controller's listener: other members of the quorum read the metadata log, the only log of a controller.

import { FetchRequest, FetchResponse } from '@odradek/protocol'
import { CLUSTER_ACTION, needsCluster } from '../access/access.ts'
import { defineQuorumHandler } from '../cluster/quorum-requests.ts'

export const fetchMetadataLogHandler = defineQuorumHandler(FetchRequest, FetchResponse, needsCluster(CLUSTER_ACTION))
