// JoinGroup and SyncGroup requests, which wait in the group coordinator for the requests of other members.
import type { ExactMessage, JoinGroupRequest, SyncGroupRequest } from '@odradek/protocol'
import type { RequestContext } from '../request/handler.ts'

/**
 * Call it when the coordinator has seen the request and copied the parts that it keeps, within its own limits. The
 * request gives up its bytes and stops counting as memory for requests, which the requests of the other members need to
 * be read.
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
 * As in Kafka, a coordinator keeps a waiting JoinGroup or SyncGroup when its connection closes: the member counts until
 * its session ends. The closed connection must not be kept, because no limit counts it any more. Abandoning the
 * response therefore releases everything that refers to it.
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
