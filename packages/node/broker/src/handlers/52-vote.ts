import { VoteRequest, VoteResponse } from '@odradek/protocol'
import { CLUSTER_ACTION, needsCluster } from '../access/access.ts'
import { defineQuorumHandler } from '../cluster/quorum-requests.ts'

export const voteHandler = defineQuorumHandler(VoteRequest, VoteResponse, needsCluster(CLUSTER_ACTION))
