// DescribeQuorum. Only the leader of the quorum knows the positions of its members: a broker asks the leader, and a
// controller that does not lead returns an error.

import { DescribeQuorumRequest, DescribeQuorumResponse } from '@odradek/protocol'
import { DESCRIBE, needsCluster } from '../access/access.ts'
import { defineQuorumHandler, defineQuorumLeaderHandler } from '../cluster/quorum-requests.ts'

export const describeQuorumHandler = defineQuorumLeaderHandler(
  DescribeQuorumRequest,
  DescribeQuorumResponse,
  needsCluster(DESCRIBE)
)

/** The handler on controller listeners. */
export const describeOwnQuorumHandler = defineQuorumHandler(
  DescribeQuorumRequest,
  DescribeQuorumResponse,
  needsCluster(DESCRIBE)
)
