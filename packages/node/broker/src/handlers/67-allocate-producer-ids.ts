import { AllocateProducerIdsRequest, AllocateProducerIdsResponse } from '@odradek/protocol'
import { CLUSTER_ACTION, needsCluster } from '../access/access.ts'
import { defineForwarded } from '../cluster/forwarded.ts'

export const allocateProducerIdsHandler = defineForwarded(
  AllocateProducerIdsRequest,
  AllocateProducerIdsResponse,
  'allocateProducerIds',
  {
    access: needsCluster(CLUSTER_ACTION)
  }
)
