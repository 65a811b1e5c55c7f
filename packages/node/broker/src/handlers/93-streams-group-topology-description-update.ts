// StreamsGroupTopologyDescriptionUpdate (KIP-1331). Apache Kafka stores descriptions through a Java plugin. Like Apache
// Kafka without that plugin, this broker never requests a description, and rejects any that it receives.
import {
  ErrorCode,
  StreamsGroupTopologyDescriptionUpdateRequest as Request,
  StreamsGroupTopologyDescriptionUpdateResponse as Response
} from '@odradek/protocol'
import { GROUP, needs, READ } from '../access/access.ts'
import type { BrokerContext } from '../context/broker-context.ts'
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
