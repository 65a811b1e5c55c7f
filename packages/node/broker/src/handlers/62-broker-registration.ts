import {
  BrokerRegistrationRequest,
  BrokerRegistrationResponse,
  describeTooOldNode,
  ErrorCode,
  findTooOldRelease
} from '@odradek/protocol'
import { CLUSTER_ACTION, needsCluster } from '../access/access.ts'
import type { NodeContext } from '../context/node-context.ts'
import { defineHandler } from '../request/handler.ts'

const LOGGER = 'kafka.server.ControllerApis'

export const brokerRegistrationHandler = defineHandler<
  NodeContext,
  BrokerRegistrationRequest,
  BrokerRegistrationResponse
>(
  BrokerRegistrationRequest,
  BrokerRegistrationResponse,
  async (node, request, context) => {
    const version = findTooOldRelease(context.software)
    if (version !== undefined) {
      // The response has no field for a message.
      node.world.logger.log('ERROR', LOGGER, describeTooOldNode({ id: request.brokerId, version }))
      return { errorCode: ErrorCode.UNSUPPORTED_VERSION }
    }

    const response = await node.callController('registerBroker', request, context)
    await node.whenMetadataApplied()
    return response
  },
  { access: needsCluster(CLUSTER_ACTION) }
)
