import { BrokerHeartbeatRequest, BrokerHeartbeatResponse } from '@odradek/protocol'
import { CLUSTER_ACTION, needsCluster } from '../access/access.ts'
import { defineForwarded } from '../cluster/forwarded.ts'

export const brokerHeartbeatHandler = defineForwarded(
  BrokerHeartbeatRequest,
  BrokerHeartbeatResponse,
  'brokerHeartbeat',
  {
    access: needsCluster(CLUSTER_ACTION)
  }
)
