// Client telemetry (KIP-714). A broker with /metrics or a collector receives the metrics that kafka-client-metrics
// subscribes to. Otherwise the broker does not advertise the API and requests no metrics, like Apache Kafka without a
// receiver plugin.

import { randomUuid, ZERO_UUID } from '@odradek/base'
import { ErrorCode, GetTelemetrySubscriptionsRequest, GetTelemetrySubscriptionsResponse } from '@odradek/protocol'
import { anyone } from '../access/access.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { defineHandler } from '../request/handler.ts'
import { matchSubscription } from '../telemetry/client-telemetry.ts'

/** zstd, lz4, gzip, snappy: in the order of preference. */
const COMPRESSION: readonly number[] = [4, 3, 1, 2]

export const getTelemetrySubscriptionsHandler = defineHandler<
  BrokerContext,
  GetTelemetrySubscriptionsRequest,
  GetTelemetrySubscriptionsResponse
>(
  GetTelemetrySubscriptionsRequest,
  GetTelemetrySubscriptionsResponse,
  (broker, request, context) => {
    const isNew = request.clientInstanceId === ZERO_UUID
    const clientInstanceId = isNew ? randomUuid((size) => broker.world.random.bytes(size)) : request.clientInstanceId
    const { id, intervalMs, metrics } = matchSubscription(broker.image, clientInstanceId, context)
    const isReceived = broker.telemetry !== undefined
    return {
      errorCode: ErrorCode.NONE,
      clientInstanceId,
      subscriptionId: isReceived ? id : 0,
      acceptedCompressionTypes: COMPRESSION,
      pushIntervalMs: intervalMs,
      telemetryMaxBytes: broker.config.get('telemetry.max.bytes'),
      deltaTemporality: true,
      requestedMetrics: isReceived ? metrics : []
    }
  },
  { access: anyone, isAdvertised: (broker) => broker.telemetry !== undefined }
)
