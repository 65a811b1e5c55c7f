// Forwards requests that another worker must handle. Most changes go to the leader, and a task restart goes to the
// worker that runs the task.

import type { ForwardRequestError, WorkerOptions } from '../herder/herder.ts'
import { RestError } from '../plugins.ts'
import type { RestRequest, RestResponse } from './api.ts'

export const SIGNATURE = 'x-connect-authorization'
export const SIGNATURE_ALGORITHM = 'x-connect-request-signature-algorithm'

const TIMEOUT_MS = 90_000
const RESPONSE_BYTES_MAX = 64 * 1024 * 1024
const METHODS = ['GET', 'POST', 'PUT', 'PATCH', 'DELETE'] as const

type Sender = Pick<WorkerOptions, 'world' | 'forwardingTls'>

export interface WorkerRequest {
  readonly method: (typeof METHODS)[number]
  readonly url: string
  readonly headers: Readonly<Record<string, string>>
  readonly body: string
}

/** A request is forwarded at most twice: to the leader, and from the leader to the worker of the task. */
export async function forward(
  sender: Sender,
  request: RestRequest,
  { url }: ForwardRequestError
): Promise<RestResponse> {
  const { pathname, searchParams } = new URL(request.url, 'http://worker')
  const hop = searchParams.get('forward')
  if (hop === 'false')
    throw new RestError(409, 'Cannot complete request because of a conflicting operation (e.g. worker rebalance)')
  if (url === undefined)
    throw new RestError(
      409,
      'Cannot complete request momentarily due to no known leader URL, likely because a rebalance was underway.'
    )
  searchParams.set('forward', String(hop === null))
  const passed = ['authorization', SIGNATURE, SIGNATURE_ALGORITHM].flatMap((name): [string, string][] => {
    const value = request.headers?.[name]
    return typeof value === 'string' ? [[name, value]] : []
  })
  return sendToWorker(sender, {
    method: METHODS.find((method) => method === request.method) ?? 'GET',
    url: `${url.replace(/\/$/, '')}${pathname}?${searchParams}`,
    headers: Object.fromEntries(passed),
    body: request.body
  })
}

/**
 * Sends a request to another worker and returns its response, even an error response. Throws a RestError if there is no
 * response.
 */
export async function sendToWorker(
  { world, forwardingTls }: Sender,
  { method, url, headers, body }: WorkerRequest
): Promise<RestResponse> {
  const type: Record<string, string> = body === '' ? {} : { 'content-type': 'application/json' }
  try {
    const { status, body: responses } = await world.network.request({
      method,
      url,
      headers: { accept: 'application/json', ...type, ...headers },
      body: body === '' ? undefined : body,
      tls: url.startsWith('https:') ? await forwardingTls?.() : undefined,
      timeoutMs: TIMEOUT_MS,
      bodyBytesMax: RESPONSE_BYTES_MAX
    })
    return { status, body: responses.length === 0 ? undefined : JSON.parse(responses.toString()) }
  } catch (error) {
    throw new RestError(500, `IO Error trying to forward REST request: ${(error as Error).message}`)
  }
}
