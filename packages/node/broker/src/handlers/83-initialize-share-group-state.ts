import { InitializeShareGroupStateRequest, InitializeShareGroupStateResponse } from '@odradek/protocol'
import { CLUSTER_ACTION, needsCluster } from '../access/access.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { defineHandler } from '../request/handler.ts'
import { handleEachPartition, refuseEach } from '../share/state-handlers.ts'

export const initializeShareGroupStateHandler = defineHandler<
  BrokerContext,
  InitializeShareGroupStateRequest,
  InitializeShareGroupStateResponse
>(
  InitializeShareGroupStateRequest,
  InitializeShareGroupStateResponse,
  (broker, request) =>
    handleEachPartition(request, async (key, { stateEpoch, startOffset }) =>
      broker.sharing.coordinator.initialize(key, { stateEpoch, startOffset })
    ),
  { access: needsCluster(CLUSTER_ACTION), failure: refuseEach }
)
