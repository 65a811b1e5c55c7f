import type { GroupRequestContext } from '@odradek/coordinator'
import type { RequestContext } from '../request/handler.ts'

/** The details of a client that the group coordinator needs. Addresses begin with a slash, as in Java. */
export function groupContext(context: RequestContext): GroupRequestContext {
  return {
    apiVersion: context.apiVersion,
    clientId: context.clientId,
    clientHost: `/${context.clientAddress}`,
    owner: context.identity.owner
  }
}
