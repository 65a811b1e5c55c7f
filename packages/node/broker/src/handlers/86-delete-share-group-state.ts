import { DeleteShareGroupStateRequest, DeleteShareGroupStateResponse } from '@odradek/protocol'
import { CLUSTER_ACTION, needsCluster } from '../access/access.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { defineHandler } from '../request/handler.ts'
import { handleEachPartition, refuseEach } from '../share/state-handlers.ts'

export const deleteShareGroupStateHandler = defineHandler<
  BrokerContext,
  DeleteShareGroupStateRequest,
  DeleteShareGroupStateResponse
>(
  DeleteShareGroupStateRequest,
  DeleteShareGroupStateResponse,
  (broker, request) => handleEachPartition(request, async (key) => broker.sharing.coordinator.delete(key)),
  { access: needsCluster(CLUSTER_ACTION), failure: refuseEach }
)
