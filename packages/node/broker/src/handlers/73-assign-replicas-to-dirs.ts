import { AssignReplicasToDirsRequest, AssignReplicasToDirsResponse } from '@odradek/protocol'
import { CLUSTER_ACTION, needsCluster } from '../access/access.ts'
import { defineForwarded } from '../cluster/forwarded.ts'

export const assignReplicasToDirsHandler = defineForwarded(
  AssignReplicasToDirsRequest,
  AssignReplicasToDirsResponse,
  'assignReplicasToDirs',
  { access: needsCluster(CLUSTER_ACTION) }
)
