import { ElectLeadersRequest, ElectLeadersResponse, ErrorCode, errorByCode } from '@odradek/protocol'
import { ALTER, needsCluster } from '../access/access.ts'
import { defineForwarded } from '../cluster/forwarded.ts'

/** Before this version only partitions had errors. */
const TOP_LEVEL_ERROR_VERSION = 1

export const electLeadersHandler = defineForwarded(ElectLeadersRequest, ElectLeadersResponse, 'electLeaders', {
  access: needsCluster(ALTER),
  failure: ({ topicPartitions }, errorCode, { apiVersion }) => ({
    errorCode: apiVersion >= TOP_LEVEL_ERROR_VERSION ? errorCode : ErrorCode.NONE,
    replicaElectionResults: (topicPartitions ?? []).map(({ topic, partitions }) => ({
      topic,
      partitionResult: partitions.map((partitionId) => ({
        partitionId,
        errorCode,
        errorMessage: errorByCode(errorCode).message
      }))
    }))
  }),
  forVersion: (response, apiVersion) =>
    apiVersion >= TOP_LEVEL_ERROR_VERSION ? response : { ...response, errorCode: ErrorCode.NONE }
})
