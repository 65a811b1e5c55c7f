import { UnregisterControllerRequest, UnregisterControllerResponse } from '@odradek/protocol'
import { ALTER, needsCluster } from '../access/access.ts'
import { defineForwarded } from '../cluster/forwarded.ts'

export const unregisterControllerHandler = defineForwarded(
  UnregisterControllerRequest,
  UnregisterControllerResponse,
  'unregisterController',
  {
    access: needsCluster(ALTER)
  }
)
