import { ReadShareGroupStateSummaryRequest, ReadShareGroupStateSummaryResponse } from '@odradek/protocol'
import { CLUSTER_ACTION, needsCluster } from '../access/access.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { defineHandler } from '../request/handler.ts'
import { handleEachPartition, refuseEach } from '../share/state-handlers.ts'

/** The summary of a partition that the group has not started to read. */
const NOT_READ = { stateEpoch: 0, leaderEpoch: 0, startOffset: -1, deliveryCompleteCount: -1 }

export const readShareGroupStateSummaryHandler = defineHandler<
  BrokerContext,
  ReadShareGroupStateSummaryRequest,
  ReadShareGroupStateSummaryResponse
>(
  ReadShareGroupStateSummaryRequest,
  ReadShareGroupStateSummaryResponse,
  (broker, request) =>
    handleEachPartition(request, async (key) => {
      const { errorCode, errorMessage, state } = await broker.sharing.coordinator.readSummary(key)
      const { stateEpoch, leaderEpoch, startOffset, deliveryCompleteCount } = state ?? NOT_READ
      return { errorCode, errorMessage, stateEpoch, leaderEpoch, startOffset, deliveryCompleteCount }
    }),
  { access: needsCluster(CLUSTER_ACTION), failure: refuseEach }
)
