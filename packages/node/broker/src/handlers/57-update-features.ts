// UpdateFeatures, which the controller decides. As in Apache Kafka, a rejected update lists no features, a successful
// update lists every feature, and the `allowDowngrade` flag of version 0 is ignored.

import { ErrorCode, errorByCode, type Input, UpdateFeaturesRequest, UpdateFeaturesResponse } from '@odradek/protocol'
import { ALTER, needsCluster } from '../access/access.ts'
import type { NodeContext } from '../context/node-context.ts'
import { defineHandler, type RequestContext } from '../request/handler.ts'

export const updateFeaturesHandler = defineHandler<NodeContext, UpdateFeaturesRequest, UpdateFeaturesResponse>(
  UpdateFeaturesRequest,
  UpdateFeaturesResponse,
  handleUpdateFeatures,
  {
    access: needsCluster(ALTER),
    failure: (_, errorCode) => ({ errorCode, errorMessage: errorByCode(errorCode).message })
  }
)

async function handleUpdateFeatures(
  node: NodeContext,
  request: UpdateFeaturesRequest,
  context: RequestContext
): Promise<Input<UpdateFeaturesResponse>> {
  const featureUpdates = request.featureUpdates.map((update) => ({ ...update, allowDowngrade: false }))
  const response = await node.callController('updateFeatures', { ...request, featureUpdates }, context)
  await node.whenMetadataApplied()
  if (response.errorCode !== ErrorCode.NONE) return { ...response, results: [] }
  return {
    ...response,
    results: response.results.map((result) => ({ ...result, errorMessage: result.errorMessage ?? 'NONE' }))
  }
}
