import { ZERO_UUID } from '@odradek/base'
import { ErrorCode, PushTelemetryRequest, PushTelemetryResponse } from '@odradek/protocol'
import { anyone } from '../access/access.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { defineHandler, type RequestContext } from '../request/handler.ts'
import { matchSubscription, noSubscription } from '../telemetry/client-telemetry.ts'

const COMPRESSION_MAX = 4

/** Takes the metrics of clients for /metrics. A broker without /metrics checks and drops them. */
export const pushTelemetryHandler = defineHandler<BrokerContext, PushTelemetryRequest, PushTelemetryResponse>(
  PushTelemetryRequest,
  PushTelemetryResponse,
  (broker, request, context) => ({ errorCode: take(broker, request, context) }),
  { access: anyone, isAdvertised: (broker) => broker.telemetry !== undefined }
)

function take(broker: BrokerContext, request: PushTelemetryRequest, context: RequestContext): number {
  const { clientInstanceId, subscriptionId, compressionType, metrics } = request
  const { telemetry, image } = broker
  if (clientInstanceId === ZERO_UUID) return ErrorCode.INVALID_REQUEST
  const subscription = telemetry === undefined ? noSubscription : matchSubscription(image, clientInstanceId, context)
  if (subscriptionId !== subscription.id) {
    if (telemetry !== undefined) telemetry.pushes.outdated++
    return ErrorCode.UNKNOWN_SUBSCRIPTION_ID
  }
  if (compressionType < 0 || compressionType > COMPRESSION_MAX) return ErrorCode.UNSUPPORTED_COMPRESSION_TYPE
  if (metrics.length > broker.config.get('telemetry.max.bytes')) return ErrorCode.TELEMETRY_TOO_LARGE
  return (
    telemetry?.take(subscription, request, { clientId: context.clientId, owner: context.identity.owner }) ??
    ErrorCode.NONE
  )
}
