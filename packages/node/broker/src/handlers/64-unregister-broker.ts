import { UnregisterBrokerRequest, UnregisterBrokerResponse } from '@odradek/protocol'
import { ALTER, needsCluster } from '../access/access.ts'
import { defineForwarded } from '../cluster/forwarded.ts'

export const unregisterBrokerHandler = defineForwarded(
  UnregisterBrokerRequest,
  UnregisterBrokerResponse,
  'unregisterBroker',
  {
    access: needsCluster(ALTER)
  }
)
