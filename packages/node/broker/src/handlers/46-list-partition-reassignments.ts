import { ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse } from '@odradek/protocol'
import { DESCRIBE, needsCluster } from '../access/access.ts'
import { defineForwarded } from '../cluster/forwarded.ts'

export const listPartitionReassignmentsHandler = defineForwarded(
  ListPartitionReassignmentsRequest,
  ListPartitionReassignmentsResponse,
  'listPartitionReassignments',
  { access: needsCluster(DESCRIBE) }
)
