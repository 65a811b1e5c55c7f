import { AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse, errorByCode } from '@odradek/protocol'
import { ALTER, needsCluster } from '../access/access.ts'
import { defineForwarded } from '../cluster/forwarded.ts'

export const alterPartitionReassignmentsHandler = defineForwarded(
  AlterPartitionReassignmentsRequest,
  AlterPartitionReassignmentsResponse,
  'alterPartitionReassignments',
  {
    access: needsCluster(ALTER),
    failure: ({ topics }, errorCode) => {
      const error = { errorCode, errorMessage: errorByCode(errorCode).message }
      const responses = topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, ...error }))
      }))
      return { ...error, responses }
    }
  }
)
