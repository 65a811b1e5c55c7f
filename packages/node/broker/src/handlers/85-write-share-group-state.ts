import {
  ExtensionTag,
  RateState,
  rateField,
  readExtension,
  WriteShareGroupStateRequest,
  WriteShareGroupStateResponse
} from '@odradek/protocol'
import { CLUSTER_ACTION, needsCluster } from '../access/access.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { defineHandler } from '../request/handler.ts'
import { handleEachPartition, refuseEach } from '../share/state-handlers.ts'

export const writeShareGroupStateHandler = defineHandler<
  BrokerContext,
  WriteShareGroupStateRequest,
  WriteShareGroupStateResponse
>(
  WriteShareGroupStateRequest,
  WriteShareGroupStateResponse,
  (broker, request) =>
    handleEachPartition(request, async (key, partition) => {
      const { coordinator } = broker.sharing
      const change = readExtension(partition, ExtensionTag.QUEUE_RATE)
      if (change !== undefined) {
        const { rate, ...outcome } = await coordinator.exchangeRate(key, RateState.decode(change, 0))
        return { ...outcome, unknownTaggedFields: rate && [rateField(rate)] }
      }

      const { stateEpoch, leaderEpoch, startOffset, deliveryCompleteCount, stateBatches: batches } = partition
      return coordinator.write(key, { stateEpoch, leaderEpoch, startOffset, deliveryCompleteCount, batches })
    }),
  { access: needsCluster(CLUSTER_ACTION), failure: refuseEach }
)
