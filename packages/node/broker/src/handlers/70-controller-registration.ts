import { ControllerRegistrationRequest, ControllerRegistrationResponse } from '@odradek/protocol'
import { CLUSTER_ACTION, needsCluster } from '../access/access.ts'
import { defineForwarded } from '../cluster/forwarded.ts'

export const controllerRegistrationHandler = defineForwarded(
  ControllerRegistrationRequest,
  ControllerRegistrationResponse,
  'registerController',
  { access: needsCluster(CLUSTER_ACTION) }
)
