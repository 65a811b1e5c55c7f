// ConsumerGroupHeartbeat (KIP-848), where the cluster has group.version 1 or later.

import { ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, ErrorCode } from '@odradek/protocol'
import { DESCRIBE, describesTopics, GROUP, inOrder, needs, READ, TOPIC } from '../access/access.ts'
import { createGate } from '../access/gate.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { groupContext } from '../groups/group-context.ts'
import { defineHandler, type RequestContext } from '../request/handler.ts'

export const consumerGroupHeartbeatHandler = defineHandler<
  BrokerContext,
  ConsumerGroupHeartbeatRequest,
  ConsumerGroupHeartbeatResponse
>(
  ConsumerGroupHeartbeatRequest,
  ConsumerGroupHeartbeatResponse,
  (broker, request, context) =>
    hasConsumerGroups(broker)
      ? broker.groups.consumerGroupHeartbeat({ ...groupContext(context), maySee: seenBy(broker, context) }, request)
      : {
          errorCode: ErrorCode.UNSUPPORTED_VERSION,
          errorMessage:
            'Consumer groups need group.version 1 (kafka-features) and consumer in group.coordinator.rebalance.protocols.'
        },
  {
    access: inOrder(
      needs(READ, GROUP, ({ groupId }) => groupId),
      describesTopics(({ subscribedTopicNames }) => subscribedTopicNames)
    )
  }
)

function seenBy(broker: BrokerContext, context: RequestContext): ((topic: string) => boolean) | undefined {
  const gate = createGate(broker, context)
  return gate === undefined ? undefined : (topic) => gate.shows(DESCRIBE, TOPIC, topic)
}

export function hasConsumerGroups({ image, config }: Pick<BrokerContext, 'image' | 'config'>): boolean {
  return (
    (image.featureLevels.get('group.version') ?? 0) > 0 &&
    config.get('group.coordinator.rebalance.protocols').includes('consumer')
  )
}
