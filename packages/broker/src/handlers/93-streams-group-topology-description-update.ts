// StreamsGroupTopologyDescriptionUpdate (KIP-1331). Descriptions are stored by a plugin of Java. As Apache Kafka
// without one, this broker never asks for a description and refuses those that arrive.
import {
  ErrorCode,
  StreamsGroupTopologyDescriptionUpdateRequest as Request,
  StreamsGroupTopologyDescriptionUpdateResponse as Response
} from '@odradek/protocol'
import { GROUP, needs, READ } from '../access/access.ts'
import type { BrokerContext } from '../node/broker-context.ts'
import { defineHandler } from '../request/handler.ts'

export const topologyDescriptionUpdateHandler = defineHandler<BrokerContext, Request, Response>(
  Request,
  Response,
  () => ({
    errorCode: ErrorCode.UNSUPPORTED_VERSION,
    errorMessage: 'This broker stores no descriptions of topologies.'
  }),
  { access: needs(READ, GROUP, ({ groupId }) => groupId) }
)
