// The context of a request for tests that call a handler without a socket.
import type { Identity } from '@odradek/security'
import type { Parking } from '../../src/request/parking.ts'
import { RequestContext } from '../../src/request/request-context.ts'

interface TestRequest {
  readonly apiKey: number
  readonly apiVersion: number
  readonly identity: Identity
  readonly listenerName?: string
  readonly parking?: Parking
  readonly isResumed?: boolean
}

export function createRequestContext(request: TestRequest): RequestContext {
  const { apiKey, apiVersion, identity, listenerName = 'PLAINTEXT', parking, isResumed = false } = request
  const socket = {
    remoteAddress: identity.host,
    remotePort: 1,
    localAddress: '127.0.0.1',
    localPort: 1,
    sendsFiles: false
  }
  return new RequestContext(
    { apiKey, apiVersion, correlationId: 1, clientId: 'test' },
    {
      id: 'test',
      listenerName,
      identity,
      software: undefined,
      socket,
      requests: 1,
      isClosed: false,
      hasPeerClosed: false,
      openedMs: 0,
      quietSinceMs: 0,
      muteFor: () => undefined
    },
    { frameBytes: 0, now: Date.now(), hasQuotas: false, isResumed, release: () => undefined, parking }
  )
}
