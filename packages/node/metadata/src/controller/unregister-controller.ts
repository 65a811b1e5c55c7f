// UnregisterController: removes the registration of a controller that will not return, whose features would otherwise
// prevent upgrades.
import type { UnregisterControllerRequest, UnregisterControllerResponse } from '@odradek/protocol'
import { CONTROLLER_UNREGISTRATION_LEVEL } from '../features.ts'
import { metadataRecord } from '../records.ts'
import { apiError, NO_ERROR } from './api-error.ts'
import type { ControllerOutcome, ControllerState } from './controller-state.ts'

export function unregisterController(
  { image, options }: ControllerState,
  { controllerId }: UnregisterControllerRequest
): ControllerOutcome<UnregisterControllerResponse> {
  if (controllerId === options.nodeId)
    return apiError('INVALID_REQUEST', 'Controller cannot unregister itself while it is active.')
  if (image.metadataVersion.level < CONTROLLER_UNREGISTRATION_LEVEL)
    return apiError('UNSUPPORTED_VERSION', 'Unregistering a controller needs metadata.version 4.4-IV2 or later.')
  if (!image.controllers.has(controllerId))
    return apiError('CONTROLLER_ID_NOT_REGISTERED', `Controller ID ${controllerId} is not currently registered.`)
  return {
    records: [metadataRecord('UnregisterControllerRecord', 0, { controllerId })],
    response: { throttleTimeMs: 0, ...NO_ERROR }
  }
}
