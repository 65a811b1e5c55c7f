// Calls handlers with the parts of a broker that a test has, without a connection.

import { anonymous } from '@odradek/security'
import { handleAdmitted } from '../../src/access/access.ts'
import type { Handler } from '../../src/request/handler.ts'
import type { RequestContext } from '../../src/request/request-context.ts'
import { createRequestContext } from './request-context.ts'

export function contextFor(apiKey: number, apiVersion: number, fields: object = {}): RequestContext {
  return Object.assign(createRequestContext({ apiKey, apiVersion, identity: anonymous('127.0.0.1') }), fields)
}

/** By default in the highest version. The response has the defaults of its fields. */
export async function callHandler<R>(
  handler: Pick<Handler<never>, 'api' | 'maxVersion' | 'request' | 'response'>,
  broker: object,
  request: object,
  context: number | RequestContext = handler.maxVersion
): Promise<R> {
  const given = typeof context === 'number' ? contextFor(handler.api.key, context) : context
  const response = await handleAdmitted(handler as never, broker as never, handler.request.create(request), given)
  return (typeof response === 'symbol' ? response : handler.response.create(response as object)) as R
}

/** All error codes of a response, in the order of its fields. */
export function errorCodesIn(response: unknown): number[] {
  if (typeof response !== 'object' || response === null || Buffer.isBuffer(response)) return []
  return Object.entries(response).flatMap(([name, value]) => (/rrorCode$/.test(name) ? value : errorCodesIn(value)))
}
