import { ReadShareGroupStateRequest, ReadShareGroupStateResponse } from '@odradek/protocol'
import { CLUSTER_ACTION, needsCluster } from '../access/access.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { defineHandler } from '../request/handler.ts'
import { handleEachPartition, refuseEach } from '../share/state-handlers.ts'

export const readShareGroupStateHandler = defineHandler<
  BrokerContext,
  ReadShareGroupStateRequest,
  ReadShareGroupStateResponse
>(
  ReadShareGroupStateRequest,
  ReadShareGroupStateResponse,
  (broker, request) =>
    handleEachPartition(request, async (key, { leaderEpoch }) => {
      const { errorCode, errorMessage, state } = await broker.sharing.coordinator.read(key, leaderEpoch)
      const { stateEpoch, startOffset, batches } = state ?? { stateEpoch: 0, startOffset: -1, batches: [] }
      return { errorCode, errorMessage, stateEpoch, startOffset, stateBatches: [...batches] }
    }),
  { access: needsCluster(CLUSTER_ACTION), failure: refuseEach }
)
