// JoinGroup and SyncGroup requests, which wait in the group coordinator for the requests of other members.
import type { ExactMessage, JoinGroupRequest, SyncGroupRequest } from '@odradek/protocol'
import type { RequestContext } from '../request/handler.ts'

/**
 * Call this after the coordinator has copied the fields that it keeps, within its own limits. The request releases its
 * buffers and stops counting towards the request memory budget, which is needed to read the other members' requests.
 */
export function park<T>(
  context: RequestContext,
  request: JoinGroupRequest | SyncGroupRequest,
  response: T | Promise<T>
): T | Promise<T> {
  dropBytes(request)
  context.releaseRequest()
  if (!(response instanceof Promise)) return response
  context.releaseRequest('stored')
  return whileWanted(context, response)
}

/**
 * The dispatcher and the coordinator keep the request until its response, and any buffer in it would keep the whole
 * frame.
 */
function dropBytes(request: (JoinGroupRequest | SyncGroupRequest) & Pick<ExactMessage, 'unknownTaggedFields'>): void {
  request.unknownTaggedFields?.splice(0)
  if ('assignments' in request) {
    request.assignments.length = 0
  } else {
    request.protocols.length = 0
    request.reason = null
  }
}

/**
 * As in Kafka, a coordinator keeps a waiting JoinGroup or SyncGroup after its connection closes, and the member stays
 * in the group until its session expires. The closed connection must not stay in memory, because it no longer counts
 * towards any limit. Abandoning the response therefore drops every reference to the connection.
 */
function whileWanted<T>(context: RequestContext, response: Promise<T>): Promise<T> {
  const waiting: { resolve?: (value: T) => void; reject?: (error: unknown) => void } = {}
  forward(response, waiting)
  context.whenAbandoned(() => {
    waiting.resolve = undefined
    waiting.reject = undefined
  })
  return new Promise((resolve, reject) => {
    waiting.resolve = resolve
    waiting.reject = reject
  })
}

/** A separate function, so that its closures refer to nothing else. */
function forward<T>(
  response: Promise<T>,
  waiting: { resolve?: (value: T) => void; reject?: (error: unknown) => void }
): void {
  response.then(
    (value) => waiting.resolve?.(value),
    (error) => waiting.reject?.(error)
  )
}
