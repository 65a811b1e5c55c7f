import { AlterPartitionRequest, AlterPartitionResponse } from '@odradek/protocol'
import { CLUSTER_ACTION, needsCluster } from '../access/access.ts'
import { defineForwarded } from '../cluster/forwarded.ts'

export const alterPartitionHandler = defineForwarded(AlterPartitionRequest, AlterPartitionResponse, 'alterPartition', {
  access: needsCluster(CLUSTER_ACTION)
})
